/**
 * Runs the programs of the demo's shop. Visitors kill brokers and inject errors, so a program that fails
 * starts again with new clients, as it would under a process manager.
 *
 * Invariant: when the cluster stops, no program keeps a connection or a timer that holds the process.
 */
import { pause } from '../../base/clock.ts'
import { HttpClient } from '../../base/http/http-client.ts'
import { formatAddress } from '../../base/network.ts'
import type { Random } from '../../base/random.ts'
import { KafkaClient } from '../../client/kafka-client.ts'
import { UsageError } from '../failure.ts'
import type { RunningCluster } from '../local-cluster/start-cluster.ts'
import { toJson } from './shop.ts'

/** One run of a program. */
export interface DemoActor {
  readonly client: KafkaClient
  readonly random: Random
  /** Returns the URLs of a service, such as `kv`, on the brokers that run. */
  urlsOf(service: string): string[]
  /** Sends an HTTP request with a value as JSON. Rejects unless it succeeds, or its target exists (409). */
  sendJson(method: string, url: string, value?: object, headers?: Record<string, string>): Promise<void>
  /** Waits. Rejects if the run has ended, which ends the caller's loop. */
  sleep(ms: number): Promise<void>
  /** Registers what to do when the run ends. */
  defer(close: () => unknown): void
}

export const DEMO_TIMEOUT_MS = 5_000
const RESTART_MS = 1_000
const SETUP_TIMEOUT_MS = 30_000
const SETUP_ATTEMPTS = 5

export class DemoActors {
  readonly #cluster: RunningCluster
  readonly #runs = new Set<() => void>()

  constructor(cluster: RunningCluster) {
    this.#cluster = cluster
    cluster.signal.addEventListener('abort', () => {
      for (const end of this.#runs) end()
    })
  }

  /** Runs a program in the background, and again whenever it ends. Its name is its client id. */
  start(name: string, program: (actor: DemoActor) => Promise<void>): void {
    const { signal, world, logger } = this.#cluster
    const keepRunning = async () => {
      while (!signal.aborted) {
        await this.#run(name, program).catch(error =>
          logger.debug({ event: 'demo-restart', client: name }, `restarting ${name}: ${error}`),
        )
        await pause(world.clock, RESTART_MS, 'demo')
      }
    }
    void keepRunning()
  }

  /** Runs a program until it succeeds. A busy machine can cause an election at any step. */
  async setUp<Result>(program: (actor: DemoActor) => Promise<Result>): Promise<Result> {
    const { signal, world } = this.#cluster
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#run('shop-setup', program, SETUP_TIMEOUT_MS)
      } catch (error) {
        if (attempt === SETUP_ATTEMPTS || signal.aborted || error instanceof UsageError) throw error
        await pause(world.clock, RESTART_MS, 'demo')
      }
    }
  }

  /** Runs a program once, and closes its clients. */
  async #run<Result>(
    name: string,
    program: (actor: DemoActor) => Promise<Result>,
    timeoutMs = DEMO_TIMEOUT_MS,
  ): Promise<Result> {
    const { signal, world } = this.#cluster
    signal.throwIfAborted()
    const places = this.#cluster.places()
    const bootstrap = places.map(({ listeners }) => listeners[0]!)
    const client = new KafkaClient({ bootstrap, world, clientId: name, timeoutMs })
    const http = new HttpClient({ ...world, bodyBytesMax: 4 << 10, idleMs: timeoutMs })
    const deferred: (() => unknown)[] = [() => client.close(), () => http.close()]
    const end = () => {
      this.#runs.delete(end)
      void Promise.allSettled(deferred.splice(0).map(async close => close()))
    }
    this.#runs.add(end)
    return program({
      client,
      random: world.random,
      urlsOf: service =>
        places
          .flatMap(({ ports, http }) => (service === 'http' ? http : ports[service])?.[0] ?? [])
          .map(one => `http://${formatAddress(one)}`),
      async sendJson(method, url, value, more) {
        const headers = Object.entries({ 'content-type': 'application/json', ...more })
        const request = { method, url: new URL(url), headers, body: Buffer.from(value ? toJson(value) : '') }
        const { status, body } = await http.send(request, timeoutMs)
        if (status >= 300 && status !== 409)
          throw new Error(`${method} ${url} failed with ${status}: ${body}`)
      },
      sleep: async ms => {
        await pause(world.clock, ms, 'demo')
        if (!this.#runs.has(end)) throw new Error(`${name} has stopped`)
      },
      defer: close => {
        deferred.push(close)
        if (!this.#runs.has(end)) end()
      },
    }).finally(end)
  }
}
