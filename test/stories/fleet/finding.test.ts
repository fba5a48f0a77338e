/** The addresses that `discover` stands for, and the one under which a process on all interfaces is reached. */
import os from 'node:os'
import { syncBuiltinESMExports } from 'node:module'
import { expect, onTestFinished, test, vi } from 'vitest'
import { find } from '../../../src/api/discovery/finder.ts'
import { nearestAddress } from '../../../src/api/discovery/own-addresses.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'

test('a host name in an address: stands for all its machines, and is kept beside others if it names one', () =>
  runVirtual({ seed: 1 }, async (world) => {
    const [here, there] = ['127.7.0.1', '127.7.0.2']
    world.ports.assign(here, world.machine())
    world.ports.assign(there, world.machine('other'))
    world.ports.resolve = (name) => (name === 'shop' ? [here, there] : [there])
    const seeker = { self: '', isSecure: false }
    const urls = [here, there].map((host) => `ws://${host}:7101`)
    expect(await find(['ws://shop:7101'], seeker)).toEqual({ urls, expected: urls.slice(1), here: urls.slice(0, 1) })
    expect((await find(['ws://one:7101', 'ws://two:7101'], seeker)).urls).toEqual(['ws://one:7101', 'ws://two:7101'])
    await expect(find(['wss://shop:7101'], seeker)).rejects.toThrow(/give discover as shop:7101/)
  }))

test.for([
  ['listed', ['10.2.0.9', '10.2.0.5'], false, '10.2.0.5'],
  ['not listed yet', ['10.2.0.9'], false, '10.2.0.5'],
  ['listed by IPv6', ['fd00::9', 'fd00::5'], true, 'fd00::5'],
  ['alone', [], true, '172.17.0.2'],
] as const)('a machine on several networks that is %s: advertises the right address', ([, hosts, hasIPv6, address]) => {
  const card = (at: string): os.NetworkInterfaceInfo[] =>
    [{ address: at, family: at.includes(':') ? 'IPv6' : 'IPv4', internal: false }] as os.NetworkInterfaceInfo[]
  const spy = vi
    .spyOn(os, 'networkInterfaces')
    .mockReturnValue({ a: card('172.17.0.2'), b: card('10.2.0.5'), c: card('fd00::5') })
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
  expect(nearestAddress({ own: hosts, all: hosts, hasIPv6 })).toBe(address)
})
