/** Removes the temporary files of a command that is stopped. */
import { rmSync } from 'node:fs'

/** Without a listener for SIGHUP, a command under nohup goes on. */
const STOPS = ['SIGINT', 'SIGTERM'] as const

/** Until the returned function is called, a signal removes the file or folder before it ends the process. */
export function removeOnStop(path: string): () => void {
  const abandon = (signal: NodeJS.Signals): void => {
    rmSync(path, { force: true, recursive: true })
    process.kill(process.pid, signal)
  }
  for (const signal of STOPS) process.once(signal, abandon)
  return () => {
    for (const signal of STOPS) process.off(signal, abandon)
  }
}
