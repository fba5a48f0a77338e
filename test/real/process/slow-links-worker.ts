/** A process of slow-links.test.ts. It opens a node, and then makes many calls of `withLock` at once, or steady writes. */
import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { openNode, type Lock, type Node, type NodeOptions } from '../../../src/index.ts'
import { answerQuestions } from '../../../src/tools/processes/child.ts'

export type Question =
  | { readonly open: NodeOptions }
  | { readonly calls: number; readonly file: string }
  | { readonly writeForMs: number }

/** It leaves room for a busy machine. */
const TIMEOUT_MS = 20_000

let node: Node

/** Begins 30 writes of 20 kB a second. Returns the time that each took, or -1 if it failed. */
async function write(forMs: number): Promise<number[]> {
  const pages = node.map('pages')
  const startedAtMs = performance.now()
  const calls: Promise<number>[] = []
  for (let dueMs = 0; dueMs < forMs; dueMs += 1_000 / 30) {
    await sleep(Math.max(0, startedAtMs + dueMs - performance.now()))
    const atMs = performance.now()
    calls.push(
      pages.set(`page-${atMs}`, new Uint8Array(20_000)).then(
        () => Math.round(performance.now() - atMs),
        () => -1,
      ),
    )
  }
  return Promise.all(calls)
}

answerQuestions(async (asked) => {
  const question = asked as Question
  if ('open' in question) {
    node = await openNode(question.open)
    return node.withLock(node.id, () => 0, { timeoutMs: 60_000 })
  }
  if ('writeForMs' in question) return write(question.writeForMs)
  const work = async ({ token }: Lock): Promise<void> => {
    appendFileSync(question.file, `${token}\n`)
    await sleep(1)
    appendFileSync(question.file, `${token}\n`)
  }
  const calls = Array.from({ length: question.calls }, () => node.withLock('stock', work, { timeoutMs: TIMEOUT_MS }))
  return (await Promise.allSettled(calls)).filter(({ status }) => status === 'fulfilled').length
})
