/** The files through which other processes find the replica of a folder, and are admitted by it. */
import { readFile, stat } from 'node:fs/promises'
import path from 'node:path'
import { QuorateError } from '../../core/base/errors.ts'
import { unusable } from '../../runtime/storage/disk/level-directory.ts'
import { replaceFile } from '../../runtime/system/replace-file.ts'
import { randomSecret } from '../../runtime/transport/key-id.ts'

/** The content of `address.json`, which the process with the replica writes for the others. */
export interface Address {
  readonly url: string
  readonly cluster?: string
  readonly size?: number
}

const ADDRESS = 'address.json'
const SECRET = 'quorate.secret'

async function identityOf(folder: string): Promise<string> {
  const { dev, ino } = await stat(folder, { bigint: true })
  return `${dev}:${ino}`
}

/**
 * The file is only a hint, so an unreadable one is ignored. So is that in a copied folder, which points to the original's
 * replica.
 */
export async function readAddress(folder: string): Promise<Address | undefined> {
  try {
    const address = JSON.parse(await readFile(path.join(folder, ADDRESS), 'utf8')) as Address & {
      readonly folder: string
    }
    return (address.url === '' || URL.canParse(address.url)) && address.folder === (await identityOf(folder))
      ? address
      : undefined
  } catch {
    return undefined
  }
}

/** Throws `QUORATE_STORAGE`. */
export function writeAddress(folder: string, address: Address): Promise<void> {
  return inFolder(folder, async () =>
    replaceFile(path.join(folder, ADDRESS), `${JSON.stringify({ ...address, folder: await identityOf(folder) })}\n`),
  )
}

/** The secret of a lone store, if it has drawn one. */
export async function readSecret(folder: string): Promise<string | undefined> {
  return (await readFile(path.join(folder, SECRET), 'utf8').catch(() => '')).trim() || undefined
}

/** For the holder of the folder's lock. The secret stays, since other workers redial with it. Throws `QUORATE_STORAGE`. */
export async function drawSecret(folder: string): Promise<string> {
  const secret = (await readSecret(folder)) ?? randomSecret()
  await inFolder(folder, () => replaceFile(path.join(folder, SECRET), `${secret}\n`))
  return secret
}

async function inFolder(folder: string, write: () => Promise<void>): Promise<void> {
  try {
    await write()
  } catch (error) {
    throw new QuorateError('QUORATE_STORAGE', unusable(folder, error), { cause: error })
  }
}
