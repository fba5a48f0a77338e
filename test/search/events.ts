/** What each event of an overlapping run does to the site. Each undoes itself when its time is over, apart from what it destroys. */
import { cpSync, existsSync } from 'node:fs'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { QuorateError } from '../../src/index.ts'
import { idOf, zoneOf, type Pod } from './platform/pods.ts'
import type { Event } from './plan.ts'
import { mountStrays } from './strays.ts'
import type { Host, LinkFault, Site } from './site.ts'

const PODS_MAX = 9
/** DNS forgets the pods within this time. */
const DOWN_MS = 6_000

/** The latest pod of each slot of a StatefulSet, even if it is gone, or the pods of a Deployment. */
function targetsOf({ pods, plan, controller }: Site): readonly Pod[] {
  if (plan.setting.storage !== 'volume') return pods.all.filter(({ isGone }) => !isGone)
  const latest = new Map(pods.all.map((pod) => [pod.slot, pod]))
  return [...latest.values()].filter(
    ({ slot, isGone }) => !isGone || (slot < controller.count && !controller.retired.has(slot)),
  )
}

/** The pod that an event strikes, once it has its cue. `undefined` if the event cannot happen here and now. */
export async function targetOf(site: Site, { kind, at, cue }: Event): Promise<Pod | undefined> {
  const { storage, hasIds } = site.plan.setting
  const cued = cue && (await site.cues.next(cue))
  const targets = targetsOf(site)
  const first = cue === undefined ? 0 : targets.indexOf(cued as Pod)
  if (first < 0) return undefined
  const pod = targets[(first + at) % targets.length]
  if (kind === 'snapshot' || kind === 'all snapshots') return storage === 'volume' ? pod : undefined
  if (kind === 'full disk' || kind === 'stalled disk') return storage === 'memory' ? undefined : pod
  if (kind === 'absence') return hasIds === true || storage !== 'volume' ? undefined : pod
  if (kind === 'no DNS') return hasIds === true ? undefined : pod
  return pod?.isGone === true && ['stop', 'crash', 'outage', 'pause'].includes(kind) ? undefined : pod
}

async function during(forMs: number, set: (isOn: boolean) => unknown): Promise<void> {
  set(true)
  await sleep(forMs)
  set(false)
}

/** A flush that begins during the stall ends with it, since the judges count the disk as healthy from then on. */
function stallDisk({ pods }: Site, { machine: { disk } }: Pod, forMs: number): Promise<void> {
  const endsAtMs = pods.nowMs + forMs
  disk.nextFlushMs = () => Math.min(disk.flushMs, Math.max(1, endsAtMs - pods.nowMs))
  return during(forMs, (isOn) => (disk.flushMs = isOn ? forMs : 1))
}

function onLinks(site: Site, forMs: number, fault: LinkFault): Promise<void> {
  return during(forMs, (isOn) => {
    site.linkFaults[isOn ? 'add' : 'delete'](fault)
    site.rewire()
  })
}

function cutOf({ shape = 'pod' }: Event, pod: Pod): LinkFault {
  const isIt = ({ machine }: Host): boolean => machine === pod.machine
  const isInZone = ({ slot }: Host): boolean => zoneOf(slot) === zoneOf(pod.slot)
  const isNext = ({ slot }: Host): boolean => slot === (pod.slot === 0 ? 1 : pod.slot - 1)
  return (from, to) => {
    const isCut = {
      pod: isIt(from) || isIt(to),
      zone: isInZone(from) !== isInZone(to),
      halves: from.slot % 2 !== to.slot % 2,
      'one link': (isIt(from) && isNext(to)) || (isIt(to) && isNext(from)),
      inbound: isIt(to),
      outbound: isIt(from),
    }
    return isCut[shape] ? Infinity : 0
  }
}

/** Gives the pods that are created meanwhile a flaw of their machine. */
async function withFlaw(site: Site, { flaw, forMs, at }: Event): Promise<void> {
  const flawed: Pod[] = []
  const set = ({ machine }: Pod, isOn: boolean): void => {
    if (flaw === 'small disk') machine.disk.changesMax = isOn ? 15 + 5 * at : Infinity
    if (flaw === 'slow clock') machine.clock.setOffset(isOn ? -60_000 : 0)
    if (flaw === 'late network') site.world.ports.refused[isOn ? 'add' : 'delete'](machine.name)
  }
  const apply = (pod: Pod): void => {
    flawed.push(pod)
    set(pod, true)
  }
  site.hasWrongClocks ||= flaw === 'slow clock'
  await during(forMs, (isOn) => site.flaws[isOn ? 'add' : 'delete'](apply))
  for (const pod of flawed) set(pod, false)
}

/** A release with a flaw of its own is rolled back in the end. */
async function rollOut(site: Site, event: Event): Promise<void> {
  const { controller, pods } = site
  const fault = {
    ...(event.flaw === 'bad release' && { crashes: true }),
    ...(event.flaw === 'no dataDir' && { isDiskless: true }),
    ...(event.flaw === 'wrong secret' && { options: { secret: 'a secret that was mistyped' } }),
  }
  const release = (controller.release = {
    number: Math.max(...pods.all.map((pod) => pod.release.number)) + 1,
    ...fault,
  })
  await withFlaw(site, event)
  if (Object.keys(fault).length === 0) return
  const good = pods.all.findLast((pod) => Object.keys(pod.release).length === 1) as Pod
  if (controller.release === release) controller.release = good.release
  for (const pod of pods.live) if (pod.release === release && pod.readySinceMs === Infinity) void pods.delete(pod)
}

function scale(site: Site, event: Event): Promise<void> {
  const { controller, pods, plan } = site
  const { adds = 0, drops = 0, at } = event
  const [before, hasIds] = [controller.count, plan.setting.hasIds === true]
  controller.count = Math.max(1, Math.min(PODS_MAX, before + adds - (hasIds ? 0 : drops)))
  const asked = pods.live.findLast(({ node, isPaused }) => node !== undefined && !isPaused)
  if (hasIds && asked !== undefined) {
    const slots = [...Array.from({ length: controller.count }).keys()].filter((slot) => !controller.retired.has(slot))
    const ids = slots.filter((slot) => slot >= before || (slot + at) % before >= drops).map(idOf)
    for (const id of slots.map(idOf)) site.removedIds[ids.includes(id) ? 'delete' : 'add'](id)
    const note = (result: string): void => pods.note(asked, `setMembers(${ids.join(', ')}) -> ${result}`)
    asked.machine
      .run(() => asked.node?.setMembers(ids))
      ?.then(
        () => note('ok'),
        ({ code }: QuorateError) => note(code),
      )
  }
  return withFlaw(site, event)
}

/** Takes a snapshot of a volume. Returns a function that kills the process on it, and puts the snapshot back. */
function snapshot(site: Site, pod: Pod): () => void {
  const { pods } = site
  const { disk } = pod.machine
  const data = pods.dataOf(pod)
  const [disks, saved] = [path.dirname(data), `${path.dirname(data)}-${pods.timeline.length}`]
  const copy = (from: string, to: string): void => {
    for (const directory of disk.contents(from).keys())
      disk.copy({ from: directory, to: to + directory.slice(from.length) })
    const [source, target] = [path.join(from, pod.machine.name), path.join(to, pod.machine.name)]
    if (existsSync(source)) cpSync(source, target, { recursive: true })
  }
  pods.note(pod, `a snapshot of ${pod.machine.name} is taken`)
  copy(disks, saved)
  return () => {
    const user = pods.all.findLast(({ machine }) => machine === pod.machine) as Pod
    pods.remove(user, 'is killed, and its volume is put back to the snapshot')
    site.wipe(user, () => copy(saved, disks))
  }
}

async function restoreLater(site: Site, targets: readonly Pod[], { forMs, byMs = 0 }: Event): Promise<void> {
  const restores = await Promise.all(targets.map((pod, at) => sleep(at * byMs).then(() => snapshot(site, pod))))
  await sleep(forMs)
  for (const restore of restores) restore()
}

/** All pods go down. This one returns first, and the others in any order. */
async function restartCold(site: Site, first: Pod, { at, forMs, drops = 0 }: Event): Promise<void> {
  const { pods, controller } = site
  const targets = targetsOf(site)
  for (const { slot } of targets) controller.blocked.add(slot)
  if (at % 2 === 0) await Promise.all(targets.map((pod) => pods.delete(pod)))
  else for (const pod of targets) pods.remove(pod, 'goes down with its machine')
  if (drops > 0) site.wipe(first)
  await sleep(DOWN_MS)
  const returns = targets.map(async ({ slot }) => {
    await sleep(slot === first.slot ? 0 : forMs * (0.5 + Math.random() / 2))
    controller.blocked.delete(slot)
  })
  await Promise.all(returns)
}

/** Resolves when the event is over. */
export async function play(site: Site, event: Event, pod: Pod): Promise<void> {
  const { pods, controller } = site
  const { forMs, byMs = 0 } = event
  const { machine } = pod
  const keepAway = (): Promise<void> => during(forMs, (isOn) => controller.blocked[isOn ? 'add' : 'delete'](pod.slot))
  switch (event.kind) {
    case 'rollout':
      return rollOut(site, event)
    case 'scale':
      return scale(site, event)
    case 'absence':
      return during(
        forMs,
        (isOn) => (controller.count = Math.max(1, Math.min(PODS_MAX, controller.count + (isOn ? -1 : 1)))),
      )
    case 'stop':
      void pods.delete(pod)
      return keepAway()
    case 'crash':
      pods.crash(pod, 'is killed', forMs)
      return sleep(forMs)
    case 'outage':
      pods.remove(pod, 'goes down with its machine')
      return keepAway()
    case 'lost disk':
      pods.remove(pod, 'is lost')
      site.wipe(pod)
      return keepAway()
    case 'pause':
      site.endTenures(pod)
      return during(forMs, (isOn) => {
        pod.isPaused = isOn
        machine[isOn ? 'pause' : 'resume']()
      })
    case 'full disk':
      return during(forMs, (isOn) => (machine.disk.isFull = isOn))
    case 'stalled disk':
      return stallDisk(site, pod, forMs)
    case 'snapshot':
      return restoreLater(site, [pod], event)
    case 'all snapshots':
      return restoreLater(site, targetsOf(site), event)
    case 'wrong clock':
      site.hasWrongClocks = true
      site.removals.noteClock(machine, { byMs, forMs })
      return during(forMs, (isOn) => machine.clock.setOffset(isOn ? byMs : 0))
    case 'no DNS':
      return during(forMs, (isOn) => (pods.isDnsDown = isOn))
    case 'cold restart':
      return restartCold(site, pod, event)
    case 'stray volumes':
      return mountStrays(site, event)
    case 'partial DNS':
      return during(forMs, (isOn) => (pods.hidden = isOn ? pod : undefined))
    case 'firewall':
      return during(forMs, (isOn) => site.world.ports.refused[isOn ? 'add' : 'delete'](machine.name))
    case 'cut':
      return onLinks(site, forMs, cutOf(event, pod))
    case 'reset':
    case 'forgotten':
      return site.breakConnections(event.kind === 'reset' ? 'reset' : 'forget', cutOf(event, pod))
    case 'narrow moment':
      return during(forMs, (isOn) => site.narrow(isOn))
    case 'surge':
      return site.onSurge()
    case 'slow moment':
      void during(forMs, (isOn) => (site.slowMoments += isOn ? 1 : -1))
      return onLinks(site, forMs, (from, to) => (from.machine === machine || to.machine === machine ? 50 + byMs : 50))
  }
}
