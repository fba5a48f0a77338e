/** Tells the files of a replica from those that a user has put into its data directory, which must never be deleted. */
import { open, readdir } from 'node:fs/promises'
import { join } from 'node:path'

/** What file systems, file managers and Git put into an empty directory. */
const OF_THE_SYSTEM = [
  /^(lost\+found|\.snapshot|\.zfs|@eaDir|\.directory|\.Trash-\d+|\.nfs[\da-f]+)$/,
  /^(\._.*|\.DS_Store|\.localized|\.fseventsd|\.Spotlight-V100|\.Trashes|\.TemporaryItems|\.metadata_never_index|Icon\r)$/,
  /^(Thumbs\.db|desktop\.ini|System Volume Information|\$RECYCLE\.BIN)$/i,
  /^\.(gitignore|gitkeep|keep)$/,
]

const FIXED_NAME = /^(CURRENT|LOCK|LOG|LOG\.old|commits-\d+)$/
/** LevelDB takes each of these for its own, and deletes it once its manifest has no use for it. */
const NUMBERED = /^(?:(\d+)\.(?:log|ldb|sst|dbtmp)|MANIFEST-(\d+))$/
/** The manifest lacks the files of a compaction that was cut short, which are far fewer. */
const UNLISTED_MAX = 100_000
/** A log has a zero in its first 19 bytes: the highest byte of a sequence number. */
const HEAD_BYTES = 32

export function isOfTheSystem(name: string): boolean {
  return OF_THE_SYSTEM.some((pattern) => pattern.test(name))
}

/** The name of a file of LevelDB, without its ending. */
export function numbered(file: number): string {
  return String(file).padStart(6, '0')
}

/** The user's files that LevelDB would delete, such as `20270105.log`. `newest` is the highest number in the manifest. */
export async function endangeredIn(directory: string, newest: number): Promise<readonly string[]> {
  const endangered: string[] = []
  for (const name of await readdir(directory)) {
    const digits = NUMBERED.exec(name)?.slice(1).join('')
    if (digits === undefined) continue
    const isOwnName = digits === numbered(Number(digits)) && Number(digits) <= newest + UNLISTED_MAX
    if (!isOwnName || (name.endsWith('.log') && (await isText(join(directory, name))))) endangered.push(name)
  }
  return endangered
}

/** The names that are neither the replica's nor the system's. */
export async function foreignIn(directory: string): Promise<readonly string[]> {
  const others = (await readdir(directory)).filter(
    (name) => !FIXED_NAME.test(name) && !NUMBERED.test(name) && !isOfTheSystem(name),
  )
  return [...others, ...(await endangeredIn(directory, Infinity))]
}

/** False for a file that is gone, which a process that still holds the lock may just have removed. */
async function isText(file: string): Promise<boolean> {
  const handle = await open(file).catch(() => undefined)
  try {
    const { buffer, bytesRead = 0 } = (await handle?.read(Buffer.alloc(HEAD_BYTES))) ?? {}
    // The seventh byte of a log is the type of its first record, from 1 to 4.
    return bytesRead >= 7 && buffer?.subarray(0, bytesRead).every((byte) => byte >= 0x09 && byte !== 0xff) === true
  } finally {
    await handle?.close()
  }
}
