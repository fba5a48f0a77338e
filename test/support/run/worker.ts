/** In each worker of a run, before its tests: what is temporary goes into the folder of the run. */
import path from 'node:path'
import { inject } from 'vitest'

// Windows reads the last two.
for (const name of ['TMPDIR', 'TEMP', 'TMP']) process.env[name] = inject('runFolder')
// No test needs the authorities of this machine, and reading them can take each new process longer than all else.
delete process.env['NODE_EXTRA_CA_CERTS']
// Child processes then compile each file only once in a run.
process.env['NODE_COMPILE_CACHE'] = path.join(inject('runFolder'), 'compile-cache')
