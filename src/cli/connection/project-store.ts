/** Finds the store that `open()` runs for the project in which a command is called. */
import { existsSync } from 'node:fs'
import path from 'node:path'
import { defaultFolder } from '../../api/node/default-folder.ts'
import { environment } from '../../api/service/environment.ts'
import { readAddress, readSecret, type Address } from '../../api/service/folder-access.ts'
import { REPLICA_SETTINGS } from '../../api/service/replica-settings.ts'
import { Settings, type Setting } from '../../api/service/settings.ts'

/** Looks in `QUORATE_DATA`, or else in the default folder of the working directory and of the package around it. */
export async function projectStore(): Promise<(Address & { readonly secret: string | undefined }) | undefined> {
  const named = new Settings({ data: REPLICA_SETTINGS['data'] as Setting }, { flags: {}, env: environment() }).text(
    'data',
  )
  for (const folder of named === undefined ? [defaultFolder(), ...inPackage(process.cwd())] : [named]) {
    const address = await readAddress(folder)
    if (address !== undefined && address.url !== '') return { ...address, secret: await readSecret(folder) }
  }
  return undefined
}

function inPackage(directory: string): readonly string[] {
  if (existsSync(path.join(directory, 'package.json'))) return [path.join(directory, path.basename(defaultFolder()))]
  return path.dirname(directory) === directory ? [] : inPackage(path.dirname(directory))
}
