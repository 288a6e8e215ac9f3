/**
 * The key-value store of a broker. Its code is loaded when the store is used, so a broker without keys is
 * neither larger nor slower to start.
 */

import type { HttpRequest, HttpResponse } from '../../base/http.ts'
import type { RpcLimits, RpcMethods } from '../../base/rpc.ts'
import { PeerMethod } from '../../cluster/links/peer-methods.ts'
import { KV_TOPIC } from '../../kv/region/region-log.ts'
import type { KvStore } from '../../kv/server/kv-store.ts'
import type { StoreStats } from '../../kv/server/store-stats.ts'
import { kvTopic } from '../internal-topics/broker-topics.ts'
import type { Config } from '../settings/load.ts'
import type { KeyValueStoreOptions, RunningStore } from './running-store.ts'

/** Room for the framing of a message beside its request, as in etcd. */
const FRAMING_BYTES = 512 << 10

/** Returns the size of the largest message that a client of gRPC can send. */
const messageBytesOf = (config: Config) => config.value('loggerhead.kv.request.max.bytes') + FRAMING_BYTES

/**
 * Returns the size of the largest body that a client of HTTP can send. In JSON, a message is longer than
 * with gRPC by a third, because its bytes are base64, and by its names.
 */
export const bodyBytesOf = (config: Config): number => 1.5 * messageBytesOf(config)

export class KeyValueStore {
  readonly #options: KeyValueStoreOptions
  #loading: Promise<RunningStore> | undefined
  #running: RunningStore | undefined
  #isClosed = false

  constructor(options: KeyValueStoreOptions) {
    this.#options = options
    // The store opens although no client asks this broker. So leases end, and the first client need not wait
    // until this broker has applied all commands.
    const start = () => void this.#start().catch(() => {}) // the broker stops
    const openLog = async () => (await this.#load()).openLog()
    options.internalTopics.own(kvTopic, { lead: start, follow: start, openLog })
    const { peers } = options.cluster
    peers.handle(PeerMethod.CHANGE_KV_ACCESS, async ({ body }) => (await this.#load()).accounts.serve(body))
  }

  /** The state of the store in numbers. Undefined until it is open. */
  get stats(): StoreStats | undefined {
    return this.#running?.stats
  }

  /** The parts that the metrics read. Undefined until the store is used. */
  get measured(): Pick<RunningStore, 'node' | 'calls' | 'activity'> | undefined {
    return this.#running
  }

  /** Returns the store for a program in this process. Opens it, and creates its topic, if necessary. */
  async open(): Promise<KvStore> {
    return (await this.#load()).open()
  }

  /** Returns the procedures for clients. Opens the store, and creates its topic, if necessary. */
  async services(): Promise<RpcMethods> {
    return (await this.#load()).services()
  }

  /** Returns the procedures for clients, without waiting for the store. Their first call opens it. */
  async methods(): Promise<RpcMethods> {
    return (await this.#load()).methods
  }

  /** The limits for one client of etcd. */
  get rpcLimits(): RpcLimits {
    const { config, limitHits } = this.#options
    const calls = 'loggerhead.kv.connection.streams.max'
    const memory = 'loggerhead.kv.connections.memory.bytes'
    const idle = 'connections.max.idle.ms'
    const idleMs = config.value(idle)
    return {
      messageBytes: messageBytesOf(config),
      calls: config.value(calls),
      onRefusedCall: () => limitHits.note(calls),
      idleMs: idleMs < 0 ? Number.POSITIVE_INFINITY : idleMs,
      onIdle: () => limitHits.note(idle),
      memoryBytes: config.value(memory),
      onFullMemory: () => limitHits.note(memory),
    }
  }

  /** Answers a client that does not use gRPC. */
  async answer(request: HttpRequest<Buffer>): Promise<HttpResponse> {
    return (await this.#load()).web.answer(request)
  }

  /** Returns whether clients must log in. This does not open the store. */
  async needsLogin(): Promise<boolean> {
    return !(await this.#load()).authorizer.isOpen
  }

  async #start(): Promise<void> {
    const { cluster } = this.#options
    // The partition may have a leader before it can be found.
    await cluster.whenUsable(cluster.metadata.findTopic(KV_TOPIC))
    if (cluster.partitions.find(KV_TOPIC, 0)) (await this.#load()).start()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const running = await this.#loading?.catch(() => undefined)
    await running?.close()
  }

  #load(): Promise<RunningStore> {
    this.#loading ??= import('./running-store.ts').then(({ RunningStore }) => {
      if (this.#isClosed) throw new Error('the broker stops')
      this.#running = new RunningStore(this.#options)
      return this.#running
    })
    return this.#loading
  }
}
