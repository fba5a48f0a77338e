/**
 * Files that a replica reads again while it runs: its certificates, and its list of clients.
 *
 * It looks whether they have changed, since those that a system mounts or links send no event that could be relied on. With
 * SIGHUP it reads them at once. What cannot be used changes nothing.
 */
import { statSync } from 'node:fs'
import type { Output } from '../terminal/output.ts'

export interface FileUser {
  readonly files: readonly string[]
  /** Reads the files and uses them. Throws if that cannot be. */
  readonly use: () => void | Promise<void>
}

type Reloaded = FileUser & { used: string; failed: string }

const LOOK_MS = 1_000

export class ReloadedFiles {
  readonly #output: Output
  readonly #users: readonly Reloaded[]
  readonly #timer: NodeJS.Timeout
  /** One at a time, so that an older content never follows a newer one. */
  #reading = Promise.resolve()

  /** @param users have used their files already */
  constructor(users: readonly FileUser[], output: Output) {
    this.#output = output
    this.#users = users.map((user) => ({ ...user, used: stampOf(user), failed: '' }))
    this.#timer = setInterval(() => this.#inTurn((user) => this.#look(user)), LOOK_MS).unref()
    process.on('SIGHUP', this.#readAll)
  }

  close(): void {
    clearInterval(this.#timer)
    process.off('SIGHUP', this.#readAll)
  }

  readonly #readAll = (): void => this.#inTurn((user) => this.#read(user, stampOf(user), true))

  #inTurn(work: (user: Reloaded) => Promise<void>): void {
    for (const user of this.#users) this.#reading = this.#reading.then(() => work(user))
  }

  /** Files that belong together change one after the other: a mistake is told if it is still there at the next look. */
  async #look(user: Reloaded): Promise<void> {
    const stamp = stampOf(user)
    if (stamp !== user.used) await this.#read(user, stamp, stamp === user.failed)
  }

  async #read(user: Reloaded, stamp: string, tellsFailure: boolean): Promise<void> {
    const { files } = user
    const names = files.join(', ')
    try {
      await user.use()
      this.#output.tell({ event: 'reloaded', files }, `read again, and in use: ${names}`)
      user.used = stamp
    } catch (error) {
      user.failed = stamp
      if (!tellsFailure) return
      const { message } = error as Error
      this.#output.tell(
        { event: 'not-reloaded', files, reason: message },
        `not used, what was read before stays: ${message}`,
      )
      // Told once.
      user.used = stamp
    }
  }
}

/** Another text once one of the files has changed. */
function stampOf({ files }: FileUser): string {
  return files
    .map((file) => {
      try {
        const { ctimeMs, mtimeMs, size, ino } = statSync(file)
        return `${ctimeMs} ${mtimeMs} ${size} ${ino}`
      } catch (error) {
        return (error as NodeJS.ErrnoException).code
      }
    })
    .join()
}
