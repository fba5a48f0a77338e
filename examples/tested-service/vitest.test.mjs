/** Run it: `npx vitest run vitest.test.mjs` */
import { test } from 'vitest'
import scenarios from './scenarios.cjs'

// 100 runs can take longer than Vitest's 5 s.
// oxlint-disable-next-line vitest/expect-expect -- the assertions are in scenarios.cjs
scenarios((name, run) => test(name, run, 120_000))
