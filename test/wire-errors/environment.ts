import { silentLogger } from '../../src/base/logger.ts'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { startEmbeddedBroker } from '../../src/embedded/embedded-broker.ts'
import { type BrokerOptions, createCluster, type EmbeddedCluster } from '../../src/index.ts'
import { ErrorCode, type ErrorName } from '../../src/protocol/errors.ts'
import {
  type AnyApi,
  type Api,
  type Decoded,
  type Encodable,
  type Fields,
  hasVersion,
} from '../../src/protocol/schema.ts'
import { RawClient } from '../support/clients/raw-client.ts'

/** A way to cause one error code. `make` sends requests, and at least one response must contain the code. */
export interface WireError {
  error: ErrorName
  when: string
  make(stage: WireEnvironment): Promise<unknown>
}

type Ask = <Request extends Fields, Response extends Fields>(
  api: Api<Request, Response>,
  version: number,
  body: Encodable<Request>,
) => Promise<Decoded<Response>>

/**
 * Runs brokers with their data in memory, and clients that are connected through sockets. `seen` collects all
 * error codes in the broker's responses.
 */
export class WireEnvironment {
  readonly seen = new Set<number>()
  readonly disk = new MemoryDisk({ folders: ['/a', '/b'] })
  port = 0
  readonly #open: { close(): Promise<void> }[] = []

  /**
   * Stops the previous broker, and starts a new one with the same disk. Returns a function that sends
   * requests to the new broker.
   */
  async start(config: BrokerOptions['config'] = {}, options: BrokerOptions = {}): Promise<Ask> {
    await this.close()
    const world = { ...nodeWorld(), disk: this.disk, logger: silentLogger }
    const settings = { 'log.dirs': '/a', 'group.initial.rebalance.delay.ms': 0, ...config }
    const broker = await startEmbeddedBroker({ host: '127.0.0.1', ...options, config: settings }, world)
    this.#open.push(broker)
    this.port = broker.port
    return this.connect()
  }

  /** Starts a cluster of three brokers with the topic `t`. */
  async startCluster(config: BrokerOptions['config'] = {}): Promise<EmbeddedCluster> {
    const cluster = await createCluster({ topics: ['t'], config })
    this.#open.push(cluster)
    return cluster
  }

  async connect(port = this.port): Promise<Ask> {
    const client = await RawClient.connect(port)
    this.#open.push(client)
    return async (api, version, body) => {
      const answer = await client.request(api, version, body)
      for (const code of codesOf((api as AnyApi).response.fields, version, answer)) this.seen.add(code)
      return answer
    }
  }

  /** Repeats a request until a response has the error. Brokers need a moment to notice that one is lost. */
  async until(error: ErrorName, request: () => Promise<unknown>): Promise<void> {
    while (!this.seen.has(ErrorCode[error])) await request()
  }

  async close(): Promise<void> {
    for (const one of this.#open.splice(0).reverse()) await one.close()
  }
}

function* codesOf(fields: Fields, version: number, value: object): Iterable<number> {
  for (const [name, field] of Object.entries(fields)) {
    if (!hasVersion(field, version)) continue
    const inner = (value as Record<string, unknown>)[name]
    if (/^(partition)?errorCode$/i.test(name)) yield inner as number
    const element = field.kind === 'array' ? field.element?.fields : undefined
    if (element) for (const one of (inner ?? []) as object[]) yield* codesOf(element, version, one)
  }
}
