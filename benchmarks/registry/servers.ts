/** The registries that the benchmark compares: Loggerhead's, and a peer that the user provides. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort, until } from '../../test/support/harness/process.ts'
import { BrokerNode, prepareBroker } from '../brokers.ts'
import { type LoadReport, load, type Shape } from '../load.ts'
import { warmUp } from '../rounds.ts'

/** A method, a path and a body. */
export type Request = readonly [method: string, path: string, body?: object]

/** The process of a registry. */
type Process = Pick<BrokerNode, 'pid' | 'launch' | 'end'>

export class Registry {
  readonly #url: URL
  readonly #folder: string
  /** Undefined for a peer that somebody else has started. */
  readonly process: Process | undefined

  constructor(url: string, folder: string, process?: Process) {
    this.#url = new URL(url)
    this.#folder = folder
    this.process = process
  }

  /** Starts the process, and returns the milliseconds until `path` is answered. */
  async start(path = '/subjects?limit=1'): Promise<number> {
    const began = performance.now()
    const answers = () => this.send(['GET', path]).catch(() => undefined)
    const ended = this.process ? [this.process.launch()] : []
    await Promise.race([until(`${this.#url} to answer`, answers, 300_000, 10), ...ended])
    return performance.now() - began
  }

  /** Returns the answer. Throws if the request fails. */
  async send<Answer = unknown>([method, path, body]: Request): Promise<Answer> {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(new URL(path, this.#url), { method, headers, body: JSON.stringify(body) })
    if (!response.ok) throw new Error(`${method} ${response.url}: ${await response.text()}`)
    return (await response.json()) as Answer
  }

  /** Sends the requests with the load generator: over and over, or each of them `once`. */
  async load(requests: readonly Request[], shape: Shape): Promise<LoadReport> {
    const file = join(this.#folder, 'requests')
    const lineOf = ([method, path, body]: Request) => `${method} ${path}\t${body ? JSON.stringify(body) : ''}`
    await writeFile(file, requests.map(lineOf).join('\n'))
    return load('http', this.#target(), { ...shape, requests: file })
  }

  warmUp(runs: number, work: () => Promise<unknown>): Promise<void> {
    return warmUp(this.#target(), runs, work)
  }

  async residentMegabytes(): Promise<number> {
    return (await load('usage', this.#target())).residentBytes / 1e6
  }

  #target() {
    return { address: this.#url.host, pids: this.process ? [this.process.pid] : [] }
  }
}

/** Returns a broker that has not started, and its registry. The package must be installed in `folder`. */
export async function prepareLoggerhead(folder: string, name: string) {
  const url = `http://127.0.0.1:${await freePort()}`
  const settings = { 'loggerhead.schemas.listeners': url }
  const broker = await prepareBroker(name, { kind: 'loggerhead', settings }, folder)
  return { broker, registry: new Registry(url, folder, broker.nodes[0]) }
}

/** `command` is a shell command that runs the peer at `url` until it gets SIGTERM. */
export function preparePeer(folder: string, url: string, command: string | undefined): Registry {
  if (!command) return new Registry(url, folder)
  const place = { id: 0, port: 0, controllerPort: 0, dataFolder: folder, logFile: join(folder, 'peer.log') }
  return new Registry(url, folder, new BrokerNode(place, ['sh', ['-c', command]]))
}
