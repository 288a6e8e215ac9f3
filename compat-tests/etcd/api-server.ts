/** Starts Kubernetes' API server, and talks to it as its administrator. */
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { freePort, type Launched, lastLines, launch, until } from '../../test/support/harness/process.ts'
import { installProgram } from '../support/conda.ts'

const program = 'kube-apiserver'

/** Installs the servers of Kubernetes if they are missing. Returns the reason if this machine cannot. */
export const installApiServer = () => installProgram(program, 'kubernetes-server=1.34.3')

/** A ConfigMap or a Secret. */
export interface KubeObject {
  readonly metadata: { readonly name: string; readonly resourceVersion?: string }
  readonly data?: Readonly<Record<string, string>>
}

export interface KubeList {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string }
  readonly items: readonly KubeObject[]
}

export interface KubeEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'ERROR'
  readonly object: KubeObject
}

export class ApiServer {
  readonly logFile: string
  readonly #folder: string
  readonly #endpoints: readonly string[]
  readonly #token = randomUUID()
  #port = 0
  #authority: Buffer | undefined
  #process: Launched | undefined

  constructor(folder: string, endpoints: readonly string[]) {
    this.logFile = join(folder, 'kube-apiserver.log')
    this.#folder = folder
    this.#endpoints = endpoints
  }

  /** Kills the server if it runs, starts it, and resolves when it is ready. */
  async start(flags: readonly string[]): Promise<void> {
    await this.kill()
    const [key, tokens] = [join(this.#folder, 'accounts.key'), join(this.#folder, 'tokens.csv')]
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    await writeFile(key, privateKey.export({ type: 'sec1', format: 'pem' }))
    await writeFile(tokens, `${this.#token},admin,admin,system:masters\n`)
    this.#port = await freePort()
    const options = {
      'etcd-servers': this.#endpoints.join(','),
      'bind-address': '127.0.0.1',
      'secure-port': this.#port,
      'advertise-address': '192.0.2.1', // it refuses a loopback address, and nobody connects to this one
      'cert-dir': this.#folder,
      'token-auth-file': tokens,
      'authorization-mode': 'RBAC',
      'service-account-issuer': 'https://kubernetes.default.svc',
      'service-account-key-file': key,
      'service-account-signing-key-file': key,
      'service-cluster-ip-range': '10.0.0.0/24',
    }
    const all = [...Object.entries(options).map(([name, value]) => `--${name}=${value}`), ...flags]
    const started = launch(program, all, this.logFile)
    this.#process = started
    let reason = ''
    const isReady = async () => {
      if (!started.isRunning) throw new Error('it has ended')
      try {
        this.#authority = await readFile(join(this.#folder, 'apiserver.crt'))
        return await text(await this.#open('GET', '/readyz'))
      } catch (error) {
        reason = String(error).replace(/\[\+\].*\n/g, '')
        return false
      }
    }
    await until('the API server to be ready', isReady, 120_000, 500).catch(error => {
      throw new Error(`${error.message}\n${reason}\n${lastLines(this.logFile)}`)
    })
  }

  async kill(): Promise<void> {
    this.#process?.kill('SIGKILL')
    await this.#process?.ended
  }

  /** Writes a file with which other programs act as the administrator, and returns its path. */
  async writeKubeconfig(): Promise<string> {
    const path = join(this.#folder, 'kubeconfig')
    const authority = join(this.#folder, 'apiserver.crt')
    const cluster = { server: `https://127.0.0.1:${this.#port}`, 'certificate-authority': authority }
    const config = {
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'admin', user: { token: this.#token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
      'current-context': 'test',
    }
    await writeFile(path, JSON.stringify({ apiVersion: 'v1', kind: 'Config', ...config }), { mode: 0o600 })
    return path
  }

  /** Sends a request, and returns the answer. Throws if that is an error. */
  async call<T = KubeObject>(method: string, path: string, body?: object): Promise<T> {
    return JSON.parse(await text(await this.#open(method, path, body))) as T
  }

  /** Lists all objects of a path. Without a limit, they come in one page. */
  async list(path: string, limit = 0): Promise<KubeList> {
    const items: KubeObject[] = []
    for (let next = ''; ;) {
      const query = `limit=${limit}&continue=${encodeURIComponent(next)}`
      const page = await this.call<KubeList>('GET', `${path}?${query}`)
      items.push(...page.items)
      if (!page.metadata.continue) return { ...page, items }
      next = page.metadata.continue
    }
  }

  /** Yields the changes after a version, until the server ends the watch, which it does every few seconds. */
  async *watch(path: string, resourceVersion: string): AsyncIterable<KubeEvent> {
    const input = await this.#open(
      'GET',
      `${path}?watch=1&timeoutSeconds=8&resourceVersion=${resourceVersion}`,
    )
    try {
      for await (const line of createInterface({ input })) yield JSON.parse(line) as KubeEvent
    } finally {
      input.destroy()
    }
  }

  async #open(method: string, path: string, body?: object): Promise<IncomingMessage> {
    const json = body ? JSON.stringify(body) : ''
    const headers = {
      authorization: `Bearer ${this.#token}`,
      'content-type': 'application/json',
      'content-length': Buffer.byteLength(json), // Node leaves it out for DELETE
    }
    const options = { host: '127.0.0.1', port: this.#port, ca: this.#authority, method, path, headers }
    const answer = await new Promise<IncomingMessage>((resolve, reject) =>
      request(options, resolve).on('error', reject).end(json),
    )
    if (answer.statusCode! < 300) return answer
    throw new Error(`${method} ${path}: ${answer.statusCode} ${(await text(answer)).trim()}`)
  }
}
