/**
 * The explorer of `quorate start`: an AP and a CP keyspace, a group with a leader, a resource that checks fencing tokens,
 * and the actions of the page.
 *
 * Each write goes to both keyspaces. All replicas campaign for the group. A new leader uses the resource at once, so that the
 * resource refuses the tokens of earlier leaders from then on.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { QuorateError } from '../../core/base/errors.ts'
import { groupName } from '../../core/model/leases/group.ts'
import type { Copy } from '../../api/node/local-copy.ts'
import { parseContextToken } from '../../api/keyspaces/context-token.ts'
import { FenceGate, MemoryFences } from '../../api/leadership/fence-gate.ts'
import { ClusterWatch, httpSource, type ReportSource } from '../../http/dashboard/cluster-watch.ts'
import type { ClusterView, PlayView, ReplicaView, ResourceView } from '../../http/dashboard/cluster-view.ts'
import type { Report } from '../../http/routes/report.ts'
import type { Advice } from '../../core/advice/advice.ts'
import { adviceOnPlay } from './explorer-advice.ts'
import { askBoth, type BothAnswers, type Question, type SideAnswer } from './explorer-calls.ts'
import { actionsOf, type Stage } from './explorer-actions.ts'
import { Story } from './explorer-story.ts'
import { Writes, type Version } from './explorer-writes.ts'
import { QuorumStory, type Clients } from './quorum-story.ts'
import type { ReplicaEvent } from './replica-process.ts'
import type { Supervisor } from './supervisor.ts'
import { PLAY_GROUP } from '../operate/supervision.ts'
import { startCredentials } from '../connection/http-credentials.ts'

/** The keyspaces and the group of the explorer. */
export interface ExplorerNames {
  readonly keyspaces: { readonly ap: string; readonly cp: string }
  /** The group whose leader is shown, in the form of `groupName`. */
  readonly group: string
  readonly isLed: boolean
}

/** @param isLed whether registers have a leader that every call goes through, and that is shown. */
export function explorerNames(isLed: boolean): ExplorerNames {
  const cp = isLed ? 'explorer-led' : 'explorer-cp'
  const group = isLed ? groupName('keyspace', cp) : groupName('group', PLAY_GROUP)
  return { keyspaces: { ap: 'explorer-ap', cp }, group, isLed }
}

const RESOURCE = 'report'
const VISITS_MAX = 20
const STEADY_MS = 400
const STEADY_KEY = 'steady'
const STEADY_CALL_MS = 1_500

/** Adds, removes and replaces replicas of the running cluster. */
export interface MemberChanges {
  readonly add: () => Promise<object>
  readonly remove: (id: string) => Promise<object>
  /** Calls `onLoss` when the old process has ended, before the new one starts. */
  readonly replace: (id: string, onLoss: () => void) => Promise<object>
}

export class Explorer implements Stage {
  readonly view: ClusterView
  readonly supervisor: Supervisor
  readonly story: Story
  readonly quorumStory: QuorumStory
  key = 'fruit'
  readonly #changes: MemberChanges
  readonly #sources: ReportSource[]
  readonly #names: ExplorerNames
  readonly #clients: Clients
  /** Pages that ask at the same time share it. */
  #advice: Promise<Advice> | undefined
  #isChanging = false
  readonly #watch: ClusterWatch
  readonly #gate = new FenceGate(new MemoryFences())
  readonly #writes = new Writes()
  readonly #visits: ResourceView['visits'][number][] = []
  /** The highest generation in which each replica led. */
  readonly #tokens = new Map<string, number>()
  /** What each replica has last answered, and for which key. */
  readonly #copies = new Map<string, NonNullable<ReplicaView['copies']> & { readonly key: string }>()
  #steadyVia: string | undefined
  #isClosed = false

  constructor(supervisor: Supervisor, names: ExplorerNames, changes: MemberChanges, clients: Clients) {
    this.supervisor = supervisor
    this.#names = names
    this.#changes = changes
    this.#clients = clients
    this.#sources = Object.entries(supervisor.status).map(([id, { http }]) => httpSource(id, http, startCredentials))
    this.#watch = new ClusterWatch({
      sources: this.#sources,
      more: (id, isSilent) => this.#more(id, isSilent),
      onPoll: (reports, signal) => this.#poll(reports, signal),
      play: () => this.#play(),
      actions: actionsOf(this),
    })
    this.view = this.#watch
    this.quorumStory = new QuorumStory({
      ...clients,
      supervisor,
      map: names.keyspaces.ap,
      changed: () => this.#watch.refresh(),
    })
    this.story = new Story({
      supervisor,
      poll: () => this.#watch.poll(),
      ask: (via, question) => this.ask(via, question),
      clear: (key) => {
        this.key = key
        this.#writes.clear()
      },
      emit: this.emit,
      changed: () => this.#watch.refresh(),
      ...names,
    })
  }

  /** Reports an event of a replica process to the page. */
  happened({ replica, event, ...rest }: ReplicaEvent): void {
    this.emit({ kind: `process-${event}`, replica, ...rest })
  }

  readonly emit: Stage['emit'] = (event) => {
    this.#watch.emit({ kind: 'event', event: { replica: undefined, ...event, at: new Date().toISOString() } })
    this.#watch.refresh()
  }

  /** Adds a replica. Throws `QUORATE_OVERLOADED` while another one is being added or removed. */
  add(): Promise<object> {
    return this.#change(() => this.#changes.add())
  }

  /** Removes a replica. Throws like `add`, and `QUORATE_INVALID_OPTION` for the last one. */
  remove(id: string): Promise<object> {
    return this.#change(() => this.#changes.remove(id))
  }

  /** Replaces a replica's process with an empty one, as after a lost machine. Throws like `add`. */
  async replace(id: string): Promise<object> {
    const replaced = await this.#change(() => this.#changes.replace(id, () => this.#noteLoss(id)))
    this.emit({ kind: 'replaced', replica: id })
    return replaced
  }

  #noteLoss(lost: string): void {
    this.#writes.lose(
      lost,
      Object.keys(this.supervisor.status).filter((id) => id !== lost),
    )
    this.#copies.delete(lost)
  }

  async #change(make: () => Promise<object>): Promise<object> {
    if (this.#isChanging) {
      throw new QuorateError(
        'QUORATE_OVERLOADED',
        'another replica is being added, removed or replaced: wait until that is done',
      )
    }
    this.#isChanging = true
    this.story.leave()
    try {
      return await make()
    } finally {
      this.#isChanging = false
      this.#watch.refresh()
    }
  }

  /** Starts to show a replica that is being added. */
  joins(id: string, http: string): void {
    if (!this.#sources.some((source) => source.id === id)) this.#sources.push(httpSource(id, http, startCredentials))
    this.emit({ kind: 'adding', replica: id })
  }

  /** Stops showing a removed replica. */
  left(id: string): void {
    const at = this.#sources.findIndex((source) => source.id === id)
    if (at >= 0) this.#sources.splice(at, 1)
    this.#copies.delete(id)
    if (this.#steadyVia === id) this.#steadyVia = undefined
    this.emit({ kind: 'removed', replica: id })
  }

  /** The HTTP address of a replica. Throws `QUORATE_INVALID_OPTION` for an unknown one. */
  httpOf(id: string): string {
    return this.supervisor.process(id).status.http
  }

  async ask(via: string, question: Question): Promise<BothAnswers> {
    const { kind, key, value, level } = question
    const { sides, period } = this.supervisor.links
    const beganAt = this.#writes.now
    const both = await askBoth(this.httpOf(via), this.#names.keyspaces, question)
    this.#writes.add(question, { via, sides, period, beganAt, version: this.#versionOf(question, both.ap) }, both)
    const codeOf = ({ ok, answer }: SideAnswer): string => (ok ? 'ok' : String(answer['code']))
    const what = { call: kind, key, ...(value !== undefined && { value }), level }
    this.emit({ kind: 'called', replica: via, ...what, ap: codeOf(both.ap), cp: codeOf(both.cp) })
    return both
  }

  #versionOf({ kind, key }: Question, { ok, answer }: SideAnswer): Version | undefined {
    if (kind === 'read' || !ok) return undefined
    const context = parseContextToken(answer['context'], { keyspace: this.#names.keyspaces.ap, key })
    return { context, vector: this.#clients.observer.vectorOf(context) }
  }

  /** Uses the resource with the last token of a replica. Throws `QUORATE_FENCED`, or `QUORATE_NOT_LEADER` if it never led. */
  visit(replica: string): { readonly token: number } {
    this.supervisor.process(replica)
    const token = this.#tokens.get(replica)
    if (token === undefined) {
      throw new QuorateError('QUORATE_NOT_LEADER', `replica ${replica} has never led, so it has no token`)
    }
    const at = new Date().toISOString()
    const note = (accepted: boolean): void => {
      this.#visits.push({ at, replica, token, accepted })
      if (this.#visits.length > VISITS_MAX) this.#visits.shift()
      this.emit({ kind: accepted ? 'visited' : 'fenced', replica, token, highest: this.#gate.highest(RESOURCE) })
    }
    try {
      this.#gate.check(RESOURCE, token)
    } catch (error) {
      note(false)
      throw error
    }
    note(true)
    return { token }
  }

  /** Starts or stops steady writes through a replica. They also stop when no page is open. */
  steady(via: string | undefined): void {
    const isRunning = this.#steadyVia !== undefined
    this.#steadyVia = via
    if (via !== undefined && !isRunning) void this.#writeSteadily()
  }

  advise(): Promise<Advice> {
    const servers = Object.values(this.supervisor.status).map(({ http }) => http)
    const stage = { observer: this.#clients.observer, map: this.#names.keyspaces.ap, servers }
    return (this.#advice ??= adviceOnPlay(stage).finally(() => (this.#advice = undefined)))
  }

  close(): void {
    this.#isClosed = true
    this.quorumStory.leave()
    this.#steadyVia = undefined
  }

  async #writeSteadily(): Promise<void> {
    for (let count = 1; ; count++) {
      const via = this.#steadyVia
      if (via === undefined || this.#isClosed) return
      if (!this.#watch.isWatched) return void (this.#steadyVia = undefined)
      const question = { kind: 'replace', key: STEADY_KEY, value: `${via}${count}`, level: 'one' } as const
      const { ap, cp } = await askBoth(this.httpOf(via), this.#names.keyspaces, {
        ...question,
        timeoutMs: STEADY_CALL_MS,
      })
      const at = new Date().toISOString()
      const sample = { at, via, ap: { ok: ap.ok, ms: ap.ms }, cp: { ok: cp.ok, ms: cp.ms } }
      this.#watch.emit({ kind: 'sample', sample })
      await pause(STEADY_MS)
    }
  }

  #more(id: string, isSilent: boolean): Partial<ReplicaView> {
    const { isAdded, status } = this.supervisor.process(id)
    const { state, pid } = status
    const { key, ap, cp } = this.#copies.get(id) ?? {}
    const token = this.#tokens.get(id)
    const shown = state === 'running' && isSilent ? 'silent' : state
    return {
      state: shown,
      pid,
      ...(isAdded && { isAdded }),
      ...(key === this.key && { copies: { ap, cp }, vectors: this.#writes.vectorsOf(key, ap) }),
      ...(token !== undefined && { token }),
    }
  }

  async #poll(reports: ReadonlyMap<string, Report>, signal: AbortSignal): Promise<void> {
    for (const [id, { groups }] of reports) this.#notice(id, groups)
    const [{ keyspaces }, key, askedAt] = [this.#names, this.key, this.#writes.now]
    await Promise.all(
      Object.entries(this.supervisor.status).map(async ([id, { state, http }]) => {
        if (state !== 'running') return
        const [ap, cp] = await Promise.all([
          copyAt(http, keyspaces.ap, key, signal),
          copyAt(http, keyspaces.cp, key, signal),
        ])
        if (ap !== undefined) this.#writes.saw({ id, key, askedAt }, ap)
        // The answer may come from the disk that is gone.
        if (this.#writes.isLossSince(askedAt)) return
        if (ap !== undefined || cp !== undefined) this.#copies.set(id, { key, ap, cp })
      }),
    )
  }

  /** Records the token of a leader, and uses the resource with it if it is new. */
  #notice(id: string, groups: Report['groups']): void {
    const own = groups.find(({ group, isHere }) => isHere && group === this.#names.group)?.leader
    if (own === undefined || own.generation <= (this.#tokens.get(id) ?? 0)) return
    this.#tokens.set(id, own.generation)
    if (own.generation > this.#gate.highest(RESOURCE)) this.visit(id)
  }

  #play(): PlayView {
    return {
      key: this.key,
      keyspaces: this.#names.keyspaces,
      group: this.#names.group,
      links: this.supervisor.links.status,
      sides: this.supervisor.links.sides,
      writes: this.#writes.of(this.key, this.supervisor.links.period),
      story: this.story.view,
      quorumStory: this.quorumStory.view,
      resource: { highest: this.#gate.highest(RESOURCE), visits: this.#visits },
      steadyVia: this.#steadyVia,
    }
  }
}

/** `undefined` if there is no response. */
async function copyAt(http: string, keyspace: string, key: string, signal: AbortSignal): Promise<Copy | undefined> {
  try {
    const url = `${http}/copy/${keyspace}/${encodeURIComponent(key)}`
    const response = await fetch(url, { signal, headers: startCredentials(url) })
    return response.ok ? ((await response.json()) as Copy) : undefined
  } catch {
    return undefined
  }
}
