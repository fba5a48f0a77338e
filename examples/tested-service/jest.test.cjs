/** Run it: `npx jest jest.test.cjs` */

/** @type {(name: string, run: () => Promise<void>, timeoutMs: number) => void} */
const test = Reflect.get(globalThis, 'test')

// 100 runs can take longer than Jest's 5 s.
require('./scenarios.cjs')((name, run) => test(name, run, 120_000))
