/**
 * The conformance tests of abstract-level, on a real cluster.
 */
import { createRequire } from 'node:module'
import { afterAll, describe } from 'vitest'
import { QuorateLevel } from '../../../src/adapters/level.ts'
import { openNode, type Store } from '../../../src/index.ts'
import { sharedCluster } from '../../support/clusters.ts'
import { tape } from './tape.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const suite = createRequire(import.meta.url)('abstract-level/test') as (options: object) => void

/** The suite asks a database what it supports while the tests are collected, which is before the cluster starts. */
const collecting = await openNode({ id: 'collecting' })
afterAll(() => collecting.close())
const cluster = sharedCluster({ replicas: 3, keyspacesMax: 4_096 })
let store = (): Store => collecting
let databases = 0

const factory = (options?: object): QuorateLevel => new QuorateLevel(store().map(`level-${databases++}`), options)

describe('abstract-level', () => {
  suite({ test: tape, factory })
  store = () => cluster().store
})
