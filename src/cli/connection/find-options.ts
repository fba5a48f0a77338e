/**
 * `--cluster … --discover … --size …`: a cluster whose replicas have to be found, for commands that connect and for `quorate serve`.
 */
import type { JoinOptions } from '../../api/discovery/join.ts'
import type { Input, Option } from '../terminal/command.ts'
import { UsageError } from '../terminal/failure.ts'

export const FIND_OPTIONS: Readonly<Record<string, Option>> = {
  cluster: { value: 'NAME', help: 'cluster whose replicas find each other, with --discover and --size' },
  discover: {
    value: 'WHERE',
    multiple: true,
    help: 'name and port whose addresses are those of the replicas, shop:7101; or one address, ws://host:port',
  },
  size: { value: 'N', help: 'number of replicas with keys in that cluster' },
}

/**
 * Nothing if none of them is given. Throws `UsageError` for a part of them, and for options beside them that would have no effect.
 */
export function findOptions(
  input: Input,
  others: readonly string[],
): Pick<JoinOptions, 'cluster' | 'discover' | 'size'> | undefined {
  const cluster = input.text('cluster')
  const discover = input.texts('discover')
  const size = input.number('size', { min: 1, max: 26 })
  if (cluster === undefined && discover.length === 0 && size === undefined) return undefined
  if (cluster === undefined) throw new UsageError('--cluster is missing: name the cluster.')
  if (discover.length === 0) throw new UsageError('--discover is missing: tell where the replicas are.')
  if (size === undefined) throw new UsageError('--size is missing: give the number of replicas.')
  input.refuseBeside('discover', others)
  const [first = ''] = discover
  const isName = discover.length === 1 && !first.includes('://')
  return { cluster, discover: isName ? first : discover, size }
}
