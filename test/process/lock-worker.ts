/** A process of crowded-lock.test.ts. It opens a node, and then makes many calls of `withLock` at once. */
import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { openNode, type Lock, type Node, type NodeOptions } from '../../src/index.ts'
import { answerQuestions } from '../../src/tools/processes/child.ts'

export type Question = { readonly open: NodeOptions } | { readonly calls: number; readonly file: string }

/** It leaves room for a busy machine. */
const TIMEOUT_MS = 20_000

let node: Node

answerQuestions(async (asked) => {
  const question = asked as Question
  if ('open' in question) {
    node = await openNode(question.open)
    return node.withLock(node.id, () => 0, { timeoutMs: 60_000 })
  }
  const work = async ({ token }: Lock): Promise<void> => {
    appendFileSync(question.file, `${token}\n`)
    await sleep(1)
    appendFileSync(question.file, `${token}\n`)
  }
  const calls = Array.from({ length: question.calls }, () => node.withLock('stock', work, { timeoutMs: TIMEOUT_MS }))
  return (await Promise.allSettled(calls)).filter(({ status }) => status === 'fulfilled').length
})
