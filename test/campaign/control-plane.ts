/** A control plane of Kubernetes on loopback: etcd, the API server and the controllers of workloads. */
import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import path from 'node:path'
import { json } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { freePorts } from '../support/ports.ts'
import { sleep } from './time.ts'

const PROGRAMS = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl']
const CONTROLLERS = 'deployment,replicaset,statefulset,endpointslice,disruption'
const START_MS = 180_000

/** What is missing on the `PATH`, and how to get it. */
export function whyNoControlPlane(): string | undefined {
  const missing = PROGRAMS.filter((program) => spawnSync(program, ['--help']).error !== undefined)
  if (missing.length === 0) return undefined
  const install = 'micromamba create -p ./kubernetes -c conda-forge kubernetes-server kubernetes-client etcd'
  return `not on the PATH: ${missing.join(', ')}. Install them with "${install}", and add ./kubernetes/bin to the PATH`
}

export class ControlPlane {
  readonly #folder: string
  readonly #token = randomUUID()
  readonly #children: ChildProcess[] = []
  #server = ''

  constructor(folder: string) {
    this.#folder = folder
  }

  #file(name: string): string {
    return path.join(this.#folder, name)
  }

  async start(): Promise<void> {
    const [clients, peers, api] = await freePorts(3)
    const etcd = `http://127.0.0.1:${clients}`
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 })
    const key = this.#file('accounts.key')
    this.#server = `https://127.0.0.1:${api}`
    writeFileSync(key, privateKey.export({ type: 'pkcs1', format: 'pem' }))
    writeFileSync(this.#file('tokens.csv'), `${this.#token},admin,admin,system:masters\n`)
    writeFileSync(this.#file('kubeconfig'), JSON.stringify(this.#kubeconfig))
    this.#run('etcd', {
      'data-dir': this.#file('etcd'),
      'listen-client-urls': etcd,
      'advertise-client-urls': etcd,
      'listen-peer-urls': `http://127.0.0.1:${peers}`,
      'unsafe-no-fsync': true,
    })
    this.#run('kube-apiserver', {
      'etcd-servers': etcd,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'secure-port': api,
      'cert-dir': this.#folder,
      'token-auth-file': this.#file('tokens.csv'),
      'authorization-mode': 'AlwaysAllow',
      'disable-admission-plugins': 'ServiceAccount',
      'service-account-issuer': this.#server,
      'service-account-key-file': key,
      'service-account-signing-key-file': key,
      'service-cluster-ip-range': '10.96.0.0/24',
    })
    const endsAtMs = performance.now() + START_MS
    while (!(await this.call('GET', '/api/v1/namespaces/default').then(Boolean, () => false))) {
      if (performance.now() > endsAtMs) throw new Error(`kube-apiserver has not started within ${START_MS} ms`)
      await sleep(500)
    }
    const kubeconfig = this.#file('kubeconfig')
    this.#run('kube-controller-manager', {
      kubeconfig,
      controllers: CONTROLLERS,
      'leader-elect': false,
      'secure-port': 0,
    })
  }

  get #kubeconfig(): object {
    const cluster = { server: this.#server, 'certificate-authority': this.#file('apiserver.crt') }
    return {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'local', cluster }],
      users: [{ name: 'local', user: { token: this.#token } }],
      contexts: [{ name: 'local', context: { cluster: 'local', user: 'local' } }],
      'current-context': 'local',
    }
  }

  #run(program: string, flags: Readonly<Record<string, unknown>>): void {
    const words = Object.entries(flags).map(([name, value]) => `--${name}=${String(value)}`)
    this.#children.push(spawn(program, words, { stdio: 'ignore' }))
  }

  /** Rejects unless the API server accepts the request. */
  async call<Result>(method: string, url: string, body?: object): Promise<Result> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
    const headers = { authorization: `Bearer ${this.#token}`, 'content-type': type }
    const ca = readFileSync(this.#file('apiserver.crt'))
    return new Promise((resolve, reject) => {
      const sent = request(this.#server + url, { method, headers, ca }, (response) => {
        const refuse = (result: unknown): void => reject(new Error(`${method} ${url}: ${(result as Error).message}`))
        json(response).then(
          (result) => ((response.statusCode ?? 500) < 300 ? resolve(result as Result) : refuse(result)),
          reject,
        )
      })
      sent.on('error', reject).end(body && JSON.stringify(body))
    })
  }

  /** A warning of the API server, such as one of the pod security admission, is an error. */
  async kubectl(...words: readonly string[]): Promise<string> {
    const common = [
      `--kubeconfig=${this.#file('kubeconfig')}`,
      `--cache-dir=${this.#file('cache')}`,
      '--warnings-as-errors',
    ]
    return (await promisify(execFile)('kubectl', [...common, ...words])).stdout
  }

  stop(): void {
    for (const child of this.#children) child.kill('SIGKILL')
  }
}
