/** What hampers the first start of a fleet. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Pod } from './platform/pods.ts'
import type { Site } from './site.ts'

/** A pod whose image cannot be pulled has this address. */
const ABSENT = '127.5.1.1'

/** Resolves when the pods can form their fleet. */
export async function hamperStart(site: Site): Promise<void> {
  const { pods, controller, world, plan } = site
  const { kind, forMs = 0 } = plan.setting.start ?? {}
  if (kind === undefined) return
  pods.note(undefined, `* the first start meets: ${kind}`)
  const flaw = (pod: Pod): void => {
    if (kind === 'firewall') world.ports.refused.add(pod.machine.name)
    if (kind === 'partial DNS') pods.hidden ??= pod
  }
  site.flaws.add(flaw)
  if (kind === 'late pods')
    for (let slot = 1 + (plan.seed % 2); slot < controller.count; slot++) controller.blocked.add(slot)
  if (kind === 'absent pod') {
    world.ports.assign(ABSENT, world.machine('absent'))
    pods.strays = [ABSENT]
  }
  await sleep(forMs)
  site.flaws.delete(flaw)
  world.ports.refused.clear()
  controller.blocked.clear()
  pods.hidden = undefined
}
