/**
 * Keeps a failed write of a log line from ending the process.
 *
 * Once the reader of stdout or stderr has gone, each write emits an `error` there, which is uncaught without a listener. `console` and
 * process warnings survive only the first one. The streams belong to the application, so a listener stays only while a line is under way.
 */
import { queueMicrotask } from './timers.ts'
const guarded = new Set<NodeJS.WriteStream>()

function ignore(): void {}

/** Ignores the errors of what is written to stdout and stderr in this tick, and in the ticks that follow from it. */
export function guardOutput(): void {
  for (const stream of [process.stdout, process.stderr]) {
    if (guarded.has(stream)) continue
    guarded.add(stream.on('error', ignore))
    afterTicks(() => releaseOnceWritten(stream))
  }
}

function releaseOnceWritten(stream: NodeJS.WriteStream): void {
  if (stream.writable && stream.writableLength > 0) stream.write('', () => afterTicks(() => releaseOnceWritten(stream)))
  else guarded.delete(stream.off('error', ignore))
}

/** A microtask that a tick has queued runs when no tick is left. */
function afterTicks(run: () => void): void {
  process.nextTick(() => queueMicrotask(run))
}

export function toStderr(line: string): void {
  guardOutput()
  process.stderr.write(`${line}\n`)
}

/** As `process.emitWarning`. */
export function emitWarning(warning: string | Error, ...options: [] | [string | NodeJS.EmitWarningOptions]): void {
  guardOutput()
  process.emitWarning(warning, ...(options as [string]))
}
