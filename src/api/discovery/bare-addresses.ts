/** Connects to addresses without ids: the first replica that answers reports the members. */
import { QuorateError } from '../../core/base/errors.ts'
import { resolveCore } from '../../core/model/options/options.ts'
import { anyLayout } from '../../core/reconfiguration/entry.ts'
import { askMembers } from '../../runtime/membership/layout-query.ts'
import { randomId, linkOptionsOf } from '../../runtime/membership/temporary-link.ts'
import { checkClusterId } from '../../runtime/transport/address.ts'
import { checkCertificates } from '../../runtime/transport/certificates.ts'
import { ANY_REPLICA } from '../../runtime/transport/transport.ts'
import { connect, type Client, type ClientOptions } from '../node/client.ts'
import { urlsOf } from '../node/first-layout.ts'
import { CLUSTER_ID, pickCore } from '../node/node-options.ts'
import { randomName } from './fleet-options.ts'

/** Asks at `urls` and at the `replicas` of the options. Throws what `connect` throws. */
export async function connectAt(urls: readonly string[], options: ClientOptions): Promise<Client> {
  const { replicas, clusterId = CLUSTER_ID, tls } = options
  const limits = resolveCore(pickCore(options))
  checkClusterId(clusterId)
  checkCertificates(tls, ['ca'])
  const plan = {
    identity: { clusterId, id: randomName(), incarnation: randomId() },
    urls: [...new Set([...urls, ...Object.values(urlsOf(replicas))])],
    links: linkOptionsOf(options, limits),
  }
  const reported = await askMembers(
    plan,
    anyLayout(limits.timeoutMs),
    () => `no member answers at ${plan.urls.join(', ')}`,
  )
  if (!(reported instanceof QuorateError)) return connect({ ...options, replicas: reported.urls }, reported)
  const why = reported.message.replace(`Replica ${ANY_REPLICA} `, 'the process ').replace(/\.$/, '')
  const message = `no replica can be reached: ${why}. Check the addresses, and that the replicas run.`
  throw new QuorateError(reported.code, message, { retry: 'safe' })
}
