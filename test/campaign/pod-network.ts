/**
 * Loaded ahead of the program of a pod, in place of a network namespace and of the cluster's name server. The pod listens only at
 * its own loopback address, and a name resolves to the addresses in the file of that name.
 */
import dns from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import path from 'node:path'

const { POD_ADDRESS: own = '', POD_NAMES: names = '' } = process.env

const lookup = async (name: string): Promise<{ address: string; family: number }[]> => {
  const addresses = (await readFile(path.join(names, name), 'utf8').catch(() => '')).split(' ').filter(Boolean)
  if (addresses.length === 0) throw Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: 'ENOTFOUND' })
  return addresses.map((address) => ({ address, family: 4 }))
}
Reflect.set(dns, 'lookup', lookup)
syncBuiltinESMExports()

const listen = Reflect.get(net.Server.prototype, 'listen') as (...given: unknown[]) => net.Server
Reflect.set(
  net.Server.prototype,
  'listen',
  function (this: net.Server, first: unknown, ...rest: unknown[]): net.Server {
    const options = first as net.ListenOptions
    const host = typeof first === 'object' ? options.host : rest[0]
    if (typeof host !== 'string' || host === own) return listen.call(this, first, ...rest)
    if (host === '0.0.0.0')
      return typeof first === 'object'
        ? listen.call(this, { ...options, host: own }, ...rest)
        : listen.call(this, first, own, ...rest.slice(1))
    const error = Object.assign(new Error(`listen EADDRNOTAVAIL ${host}`), { code: 'EADDRNOTAVAIL', syscall: 'listen' })
    process.nextTick(() => this.emit('error', error))
    return this
  },
)
