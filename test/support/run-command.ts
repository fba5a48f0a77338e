/**
 * Runs a command of `quorate` in this process, which is faster than one of its own.
 */
import { Writable } from 'node:stream'
import { Input, type Command } from '../../src/cli/terminal/command.ts'
import { failureOf } from '../../src/cli/terminal/failure.ts'
import { Output } from '../../src/cli/terminal/output.ts'
import type { LocalCluster } from '../../src/index.ts'

export interface Ran {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
  /** What `--json` prints of a failure. */
  readonly data?: object
}

export async function runCommand(
  command: Command,
  { urls }: Pick<LocalCluster, 'urls'>,
  args: readonly string[],
): Promise<Ran> {
  const told = { stdout: '', stderr: '' }
  const streamOf = (name: keyof typeof told): NodeJS.WriteStream =>
    new Writable({
      write(chunk: Buffer, _encoding, done) {
        told[name] += chunk.toString()
        done()
      },
    }) as NodeJS.WriteStream
  const [stdout, stderr] = [streamOf('stdout'), streamOf('stderr')]
  try {
    const replicas = Object.entries(urls).flatMap(([id, url]) => ['--replica', `${id}=${url}`])
    const input = new Input(command, [...args, ...replicas])
    await command.run(input, new Output({ json: args.includes('--json'), stdout, stderr }))
    return { code: 0, ...told }
  } catch (error) {
    const { exitCode, line, data } = failureOf(error, { onTerminal: false, takesOperation: false })
    return { code: exitCode, ...told, stderr: line, data }
  }
}
