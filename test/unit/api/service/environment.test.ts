/** Every variable, in every way in which env files, forms and secret stores deliver it. */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import path from 'node:path'
import { describe, expect, test } from 'vitest'
import {
  environment,
  listIn,
  secretIn,
  secretOf,
  variableIn,
  type Environment,
} from '../../../../src/api/service/environment.ts'
import { REPLICA_SETTINGS, replicaOptions, unknownVariables } from '../../../../src/api/service/replica-settings.ts'
import { Settings, variableOf } from '../../../../src/api/service/settings.ts'
import { connect, openNode } from '../../../../src/index.ts'
import { allOf } from '../../../../src/runtime/transport/key-id.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const SECRET = 'a secret with # and $SIGNS'
const settingsOf = (env: Environment): Settings => new Settings(REPLICA_SETTINGS, { flags: {}, env })

type Variable = readonly [name: string, text: string, meant: unknown, read: (env: Environment) => unknown]
type Way = (name: string, text: string) => Environment

const PLAIN: readonly Variable[] = [
  ...Object.entries(REPLICA_SETTINGS).map(([name, { value, multiple }]): Variable => {
    if (value === undefined) return [variableOf(name), 'true', true, (env) => settingsOf(env).flag(name)]
    if (multiple === true) return [variableOf(name), 'a:1, b:2', ['a:1', 'b:2'], (env) => settingsOf(env).texts(name)]
    return [variableOf(name), '71', '71', (env) => settingsOf(env).text(name)]
  }),
  ['QUORATE_REPLICAS', 'ws://a:1', ['ws://a:1'], (env) => listIn(env, 'QUORATE_REPLICAS')],
  ['QUORATE_SEED', '7', '7', (env) => variableIn(env, 'QUORATE_SEED')],
]
const SECRETS: readonly Variable[] = [
  ['QUORATE_SECRET', SECRET, SECRET, (env) => allOf(secretOf(env))[0]],
  ['QUORATE_OTHER_SECRET', SECRET, SECRET, (env) => allOf(secretOf({ ...env, QUORATE_SECRET: 'x' }))[1]],
  ['QUORATE_HTTP_CLIENT', SECRET, SECRET, (env) => secretIn(env, 'QUORATE_HTTP_CLIENT')],
]

const valued =
  (form: string): Way =>
  (name, text) => ({ [name]: form.replace('…', () => text) })
const named =
  (form: string): Way =>
  (name, text) => ({ [form.replace('…', name)]: text })
const UNDERSTOOD = [
  ...['…', '"…"', "'…'", '`…`', '…\n', '…\r', '…\r\n', ' … ', '…\u00A0', '"…"\r', '"…\n"', '\uFEFF…'].map(valued),
  ...['\uFEFF…', '… ', ' …', 'export …'].map(named),
]
const REFUSED = [
  ['… # the usual', 'comment'],
  ['"…', 'quote'],
  ['"…",', 'quote'],
  ['“…”', 'quote'],
  ['$HOME/…', 'expanded'],
  ['$(NAME)', 'expanded'],
  ['undefined', 'missing value'],
  ['QUORATE_X=…', 'only the value'],
  ['…\\n', 'two characters'],
  ['…\u200B', 'invisible'],
] as const

test.for([...PLAIN, ...SECRETS])('%s: means the same however it is written', ([name, text, meant, read]) => {
  const all = UNDERSTOOD.map((way) => environment(way(name, text)))
  expect(all.map(read)).toEqual(all.map(() => meant))
  expect(all.flatMap((one) => unknownVariables(one))).toEqual([])
  for (const empty of ['', ' \n', '""']) expect(read(environment({ [name]: empty }))).toEqual(read({}))
})

test.for(PLAIN)('%s: is refused with the cause where the meaning is open', ([name, text, , read]) => {
  for (const [form, cause] of REFUSED)
    expect(() => read(environment(valued(form)(name, text)))).toThrow(new RegExp(`^${name} .*${cause}`))
})

test('a password that a list would split: is refused without being shown', () => {
  expect(() => listIn({ LIST: 'ws://me:hunter,2@a:1' }, 'LIST')).toThrow(/^LIST has a password [^@]*$/)
  expect(listIn({ LIST: 'b@eu=ws://b:1,c@us=ws://me:x@c:1' }, 'LIST')).toHaveLength(2)
})

test('a secret that is a placeholder: is refused', () => {
  expect(() => secretOf({ QUORATE_SECRET: '$(QUORATE_CLUSTER_SECRET)' })).toThrow('placeholder')
})

test('a path: has its ~ expanded, and is taken as it is if it exists', () => {
  const odd = path.join(mkdtempSync(path.join(tmpdir(), 'quorate-')), 'data # old')
  writeFileSync(odd, '')
  expect(['"~/data"', odd].map((text) => settingsOf({ QUORATE_DATA: text }).text('data'))).toEqual([
    path.join(homedir(), 'data'),
    odd,
  ])
  expect(() => settingsOf({ QUORATE_DATA: '~alice/data' })).toThrow('whole path')
})

test.for([
  [{ QUORATE_DISCOVERY: 'x', quorate_data: 'x' }, [true, true]],
  [{ QUORATE_URL: 'x', QUORATE_PORT: '7101', QUORATE_SERVICE_NAME: 'x' }, [false, false, false]],
  [{ QUORATE_PORT: 'tcp://10.0.0.1:7101', QUORATE_A_SERVICE_HOST: 'x', QUORATE_PORT_7101_TCP_PROTO: 'tcp' }, []],
  [{ QUOTE_ID: 'x', QUORAT_SECRET: 'x' }, []],
] as const)('unknown variables %o: misspelt %o', ([env, misspelt]) => {
  expect(unknownVariables(environment(env)).map(({ isMisspelt }) => isMisspelt)).toEqual(misspelt)
})

test.for([false, true])(
  'a secret with a line end, encrypt %s: fits processes that trim it and that do not',
  async (encrypt) => {
    const read = secretOf({ QUORATE_SECRET: `${SECRET}\n` }) ?? ''
    for (const [own, other] of [
      [read, SECRET],
      [read, `${SECRET}\n`],
      [`${SECRET}\n`, read],
    ] as const) {
      await using node = await openNode({ id: 'a', secret: other, encrypt })
      await using client = await connect({ replicas: { a: node.url }, secret: own, encrypt })
      expect(await client.map('m').get('k')).toBeUndefined()
    }
  },
)

describe.for([
  'ws://me:hunter2@127.0.0.1:9',
  'ws://127.0.0.1:9/?token=hunter2',
  'redis://:hunter2@cache:9',
  'me:hunter2@shop:9',
])('the address %s', (url) => {
  test.for([
    ['connect', () => connect({ replicas: { a: url } })],
    ['a name to discover', () => connect({ discover: url })],
    ['a list to discover', () => connect({ discover: [url] })],
    ['join', () => openNode({ id: 'b', join: url, listen: { port: 7_102 } })],
    ['a variable', () => replicaOptions(settingsOf({ QUORATE_PEER: url }), {})],
  ] as const)('in %s: keeps its secret out of the error', async ([, call]) => {
    const error = await call().catch((thrown: unknown) => thrown)
    expect(error).toBeInstanceOf(Error)
    expect(`${(error as Error).stack} ${JSON.stringify(error)}`).not.toContain('hunter2')
  })
})
