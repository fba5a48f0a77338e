/**
 * Connects with addresses that have no id: whoever answers there tells the members.
 */
import { drawName } from './join.ts'
import { connect, type Client, type ClientOptions } from '../node/client.ts'
import { urlsOf } from '../node/first-layout.ts'
import { CLUSTER_ID, pickCore } from '../node/node.ts'
import { drawIdentity, messageLimits } from '../node/wiring.ts'
import { QuorateError } from '../../core/base/errors.ts'
import { resolveCore } from '../../core/model/options/options.ts'
import { awaitLayout, isOtherMembers } from '../../runtime/membership/introduction.ts'
import { checkClusterId } from '../../runtime/transport/address.ts'
import { checkCertificates } from '../../runtime/transport/certificates.ts'
import { ANYBODY } from '../../runtime/transport/transport.ts'
import { webSockets } from '../../runtime/transport/web-sockets.ts'

/** Asks at `urls` and at the `replicas` of the options. Throws what `connect` throws. */
export async function connectAt(urls: readonly string[], options: ClientOptions): Promise<Client> {
  const { replicas, clusterId = CLUSTER_ID, secret, encrypt, tls, transport } = options
  const limits = resolveCore(pickCore(options))
  checkClusterId(clusterId)
  checkCertificates(tls, ['ca'])
  const plan = {
    identity: { clusterId, id: drawName(), incarnation: drawIdentity() },
    urls: [...new Set([...urls, ...Object.values(urlsOf(replicas))])],
    assumed: undefined,
    network: webSockets,
    messages: messageLimits(limits),
    secret,
    encrypt,
    tls: () => tls,
    limits: transport,
    faults: undefined,
  }
  const told = await awaitLayout(plan, limits.timeoutMs)
  if (!(told instanceof QuorateError)) return connect({ ...options, replicas: told.urls }, told)
  const advice = isOtherMembers(told)
    ? 'Replicas of 0.2.0 need all ids and addresses, as a=ws://host:port.'
    : 'Check the addresses, and that the replicas run.'
  const why = told.message.replace(`Replica ${ANYBODY} `, 'the process ').replace(/\.$/, '')
  const message = `no replica can be reached: ${why}. ${advice}`
  throw new QuorateError(told.code, message, { retry: 'safe' })
}
