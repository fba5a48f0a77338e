/** A store in the tools that services have: pino, and OpenTelemetry with the recipe of the manual. */
import { readFileSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { SpanStatusCode, trace } from '@opentelemetry/api'
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
import { transformSync } from 'esbuild'
import { pino } from 'pino'
import { expect, test } from 'vitest'
import { connect, openNode, type Logger } from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { until } from '../../support/patience.ts'
import { compiledFile } from '../../support/built-cli.ts'

test('the recipe for OpenTelemetry: gives each call a span below that of its caller', async () => {
  const exporter = new InMemorySpanExporter()
  const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] })
  provider.register()
  const page = readFileSync(new URL('../../../docs/reference/metrics.md', import.meta.url), 'utf8')
  const [, recipe = ''] = /```ts\n(import \{ tracingChannel[^]*?)```/.exec(page) ?? []
  const file = compiledFile('../recipe.mjs')
  writeFileSync(file, transformSync(recipe, { loader: 'ts' }).code)
  await import(pathToFileURL(file).href)

  await using node = await openNode({ id: 'a' })
  const seats = node.keyspace<string>('seats', { mode: 'cp' })
  const request = async (name: string, call: () => Promise<unknown>): Promise<string> =>
    trace.getTracer('test').startActiveSpan(name, async (span) => {
      await call().catch(() => {})
      return span.spanContext().spanId
    })
  const [buys, looks] = await Promise.all([
    request('buys', () => seats.put('1a', 'alice', { ifRevision: 7 })),
    request('looks', () => node.map('carts').get('alice')),
  ])
  await provider.forceFlush()
  const spans = exporter.getFinishedSpans().toSorted((a, b) => a.name.localeCompare(b.name))
  expect(spans).toMatchObject([
    { name: 'get carts', parentSpanContext: { spanId: looks }, attributes: { 'db.system.name': 'quorate' } },
    {
      name: 'put seats',
      parentSpanContext: { spanId: buys },
      status: { code: SpanStatusCode.ERROR },
      attributes: { 'error.type': 'QUORATE_CONDITION_FAILED' },
    },
  ])
  await provider.shutdown()
})

test('pino as the logger: gets a full disk and a lost majority as errors, without an observer', () =>
  runVirtual({ seed: 1 }, async (world) => {
    const errors: string[] = []
    const write = (line: string): void => void errors.push((JSON.parse(line) as { msg: string }).msg)
    const logger: Logger = pino({ level: 'error' }, { write })
    const machine = world.machine('a')
    const node = await machine.run(() => openNode({ id: 'a', dataDir: 'a', logger }))
    const client = await connect({ id: 'shop', replicas: { a: node.url }, logger })
    await client.map('carts').set('alice', [])
    machine.disk.isFull = true
    await expect(client.map('carts').set('bob', [])).rejects.toThrow(/./)
    await until(() => errors.some((line) => line.startsWith('quorate a: the disk is nearly full')))
    await node.close()
    await until(() => errors.includes('quorate shop: majority lost: 0 of 1 replicas can be reached'))
  }))

test('console fits as a logger, and what lacks a level is refused', async () => {
  await (await openNode({ id: 'a', logger: console })).close()
  await expect(openNode({ id: 'a', logger: { warn() {} } as never })).rejects.toThrow(/info, warn and error/)
})
