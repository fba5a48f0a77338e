/**
 * A stand-in for the scheduler, the kubelet and the name server of one namespace. It runs the container of each pod as a process
 * with a loopback address of its own, reports its readiness probe, and stops it when the pod is deleted.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import type { ControlPlane } from './control-plane.ts'
import { sleep } from './time.ts'

/** The fields of the API's objects that are read here. */
export interface PodObject {
  readonly metadata: { readonly name: string; readonly uid: string; readonly deletionTimestamp?: string }
  readonly spec: {
    readonly terminationGracePeriodSeconds: number
    readonly volumes: readonly {
      readonly name: string
      readonly persistentVolumeClaim?: { readonly claimName: string }
    }[]
    readonly containers: readonly [Container]
  }
}

interface Container {
  readonly image: string
  readonly args: readonly string[]
  readonly env: readonly {
    readonly name: string
    readonly valueFrom: { readonly secretKeyRef: Record<'name' | 'key', string> }
  }[]
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[]
  readonly readinessProbe: {
    readonly periodSeconds: number
    readonly httpGet: { readonly path: string; readonly port: number }
  }
}

interface Slice {
  readonly metadata: { readonly labels: Readonly<Record<string, string>> }
  readonly endpoints:
    | readonly { readonly addresses: readonly string[]; readonly conditions: { readonly ready: boolean } }[]
    | null
}

export interface KubeletPlan {
  readonly api: ControlPlane
  readonly namespace: string
  readonly folder: string
  /** By image: the arguments of Node.js that its entry point stands for. */
  readonly images: Readonly<Record<string, readonly string[]>>
}

export const NODES = ['node-1', 'node-2', 'node-3']
const SYNC_MS = 300

/** The API server refuses loopback addresses for endpoints. */
const onLoopback = (address: string): string => address.replace(/^10\./, '127.')

export class Kubelet {
  /** The containers that have ended by themselves, or with an error. */
  readonly problems: string[] = []
  /** By service: the addresses under its name. */
  readonly names = new Map<string, readonly string[]>()
  readonly #plan: KubeletPlan
  readonly #pods = new Map<string, { object: PodObject; child?: ChildProcess }>()
  #isStopped = false

  constructor(plan: KubeletPlan) {
    this.#plan = plan
    mkdirSync(path.join(plan.folder, 'names'), { recursive: true })
  }

  /** The pods that have not gone yet. */
  get pods(): readonly PodObject[] {
    return [...this.#pods.values()].flatMap(({ object, child }) => (child === undefined ? [] : [object]))
  }

  get started(): number {
    return this.#pods.size
  }

  #url(what: string, group = 'api/v1'): string {
    return `/${group}/namespaces/${this.#plan.namespace}/${what}`
  }

  async run(): Promise<void> {
    const { api } = this.#plan
    for (; !this.#isStopped; await sleep(SYNC_MS)) {
      for (const object of (await api.call<{ items: PodObject[] }>('GET', this.#url('pods'))).items) {
        const known = this.#pods.get(object.metadata.uid)
        if (known !== undefined) known.object = object
        else this.#runPod(object).catch(({ message }: Error) => this.#isStopped || this.problems.push(message))
      }
      const { items } = await api.call<{ items: Slice[] }>(
        'GET',
        this.#url('endpointslices', 'apis/discovery.k8s.io/v1'),
      )
      for (const { metadata, endpoints } of items) {
        const addresses = (endpoints ?? []).flatMap((one) =>
          one.conditions.ready ? one.addresses.map(onLoopback) : [],
        )
        const name = metadata.labels['kubernetes.io/service-name'] ?? ''
        const file = path.join(this.#plan.folder, 'names', name)
        this.names.set(name, addresses)
        writeFileSync(`${file}.new`, addresses.join(' '))
        renameSync(`${file}.new`, file)
      }
    }
  }

  stop(): void {
    this.#isStopped = true
    for (const { child } of this.#pods.values()) child?.kill('SIGKILL')
  }

  async #runPod(object: PodObject): Promise<void> {
    const { api } = this.#plan
    const { name, uid } = object.metadata
    const pod: { object: PodObject; child?: ChildProcess } = { object }
    const count = this.#pods.set(uid, pod).size
    const podIP = `10.9.${count >> 8}.${count & 255}`
    const url = this.#url(`pods/${name}`)
    const report = (isReady: boolean): Promise<unknown> => {
      const conditions = [
        { type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: new Date().toISOString() },
      ]
      return api.call('PATCH', `${url}/status`, {
        status: { phase: 'Running', podIP, podIPs: [{ ip: podIP }], conditions },
      })
    }
    await api.call('POST', `${url}/binding`, {
      metadata: { name },
      target: { kind: 'Node', name: NODES[count % NODES.length] },
    })
    await report(false)
    const { child, ended } = await this.#startContainer(object, onLoopback(podIP))
    pod.child = child
    const { periodSeconds, httpGet } = object.spec.containers[0].readinessProbe
    const probe = `http://${onLoopback(podIP)}:${httpGet.port}${httpGet.path}`
    let [wasReady, failures, probeAtMs] = [false, 0, 0]
    for (; pod.object.metadata.deletionTimestamp === undefined && !this.#isStopped; await sleep(SYNC_MS / 3)) {
      if (child.exitCode !== null) throw new Error(`${name} has ended by itself: ${await ended}`)
      if (performance.now() < probeAtMs) continue
      probeAtMs = performance.now() + periodSeconds * 1_000
      // The defaults of a probe: a timeout of a second, and three failures in a row.
      failures = (await fetch(probe, { signal: AbortSignal.timeout(1_000) }).then(
        ({ ok }) => ok,
        () => false,
      ))
        ? 0
        : failures + 1
      const isReady: boolean = failures === 0 || (wasReady && failures < 3)
      if (isReady !== wasReady) await report((wasReady = isReady))
    }
    child.kill('SIGTERM')
    const killing = setTimeout(() => child.kill('SIGKILL'), object.spec.terminationGracePeriodSeconds * 1_000)
    const said = await ended
    clearTimeout(killing)
    if (child.exitCode !== 0 && wasReady && !this.#isStopped)
      this.problems.push(`${name} has ended with ${child.exitCode ?? child.signalCode}: ${said}`)
    await api.call('DELETE', `${url}?gracePeriodSeconds=0`)
    delete pod.child
  }

  /** `ended` resolves with the end of its output. */
  async #startContainer(
    { metadata, spec }: PodObject,
    address: string,
  ): Promise<{ child: ChildProcess; ended: Promise<string> }> {
    const { api, folder, images } = this.#plan
    const [{ image, args, env, volumeMounts }] = spec.containers
    const entryPoint = images[image]
    if (entryPoint === undefined) throw new Error(`the manual builds no image ${image}`)
    const variables: Record<string, string> = { POD_ADDRESS: address, POD_NAMES: path.join(folder, 'names') }
    for (const { name, valueFrom } of env) {
      const { data } = await api.call<{ data: Record<string, string> }>(
        'GET',
        this.#url(`secrets/${valueFrom.secretKeyRef.name}`),
      )
      variables[name] = Buffer.from(data[valueFrom.secretKeyRef.key] ?? '', 'base64').toString()
    }
    const mounted = (word: string): string =>
      volumeMounts.reduce((text, { name, mountPath }) => {
        const claim = spec.volumes.find((volume) => volume.name === name)?.persistentVolumeClaim?.claimName
        return text.replace(`=${mountPath}`, `=${path.join(folder, claim ?? metadata.uid)}`)
      }, word)
    const child = spawn(process.execPath, [...entryPoint, ...args.map(mounted)], { env: variables })
    let said = ''
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk: Buffer) => (said = `${said}${chunk.toString()}`.slice(-600)))
    return { child, ended: new Promise((resolve) => child.once('close', () => resolve(said))) }
  }
}
