/**
 * The key-value store of a broker. Its code is loaded when the store is used, so a broker without keys is
 * neither larger nor slower to start.
 */

import type { Partition } from '../../cluster/partitions/partition.ts'
import { KV_TOPIC } from '../../protocol/internal/topic-names.ts'
import { kvRegionsTopic, kvTopic } from '../../state-machines/broker-topics.ts'
import type { KeyValueEngine } from '../../storage/engine.ts'
import type { KvStats } from '../server/kv-stats.ts'
import type { KvStore } from '../server/kv-store.ts'
import type { KvNode } from './kv-node.ts'
import type { KvNodeOptions } from './kv-node-options.ts'
import type { LocalKvNode } from './local-kv-node.ts'

const HAS_REGIONS =
  'the key-value store has several regions; first merge them with loggerhead kv region merge'
const IS_THE_STORE =
  "the key-value store would reuse its revisions; to empty it, run loggerhead kv del '' --prefix"

export class LazyKvNode {
  readonly #options: KvNodeOptions
  #loading: Promise<LocalKvNode> | undefined
  #running: LocalKvNode | undefined
  #isClosed = false

  constructor(options: KvNodeOptions) {
    this.#options = options
    // The store opens although no client asks this broker. So leases end, and the first client need not wait
    // until this broker has applied all commands.
    const start = () => void this.#start().catch(() => {}) // the broker stops
    const openLog = async () => (await this.#load()).openLog()
    options.internalTopics.own(kvTopic, {
      lead: start,
      follow: start,
      openLog,
      validateDeletion: () => IS_THE_STORE,
    })
    // Replicas that come before the store is open are found when it opens.
    const lead = (partition: Partition) => this.#running?.regionReplicas?.lead(partition)
    const follow = (partition: Partition) => this.#running?.regionReplicas?.open(partition)
    const leave = ({ index }: Pick<Partition, 'index'>) => this.#running?.regionReplicas?.leave(index, true)
    const validateDeletion = () =>
      this.#regionCount === 1 || !options.cluster.metadata.findTopic(KV_TOPIC) ? undefined : HAS_REGIONS
    options.internalTopics.own(kvRegionsTopic, { lead, follow, leave, validateDeletion })
    options.cluster.peers.loadOnCall('kv', () => this.#load())
  }

  /** The warning for health, if there is one. */
  get problem(): string | undefined {
    return this.#running?.problem
  }

  /** The state of the store in numbers. Undefined until it is open. */
  get stats(): KvStats | undefined {
    return this.#running?.stats
  }

  /** Returns the open engines of the first region and of the others. This opens nothing. */
  async engines(): Promise<Record<'root' | 'regions', KeyValueEngine[]>> {
    const root = this.#running?.replica?.store.region.machine.engine
    return { root: root ? [root] : [], regions: (await this.#running?.regionReplicas?.engines()) ?? [] }
  }

  /** Returns the store for a program in this process. Opens it, and creates its topic, if necessary. */
  async open(): Promise<KvStore> {
    return (await (await this.#load()).open()).store
  }

  /** Returns the store for a service. This neither opens nor creates it. */
  node(): Promise<KvNode> {
    return this.#load()
  }

  get #regionCount(): number | undefined {
    return this.stats?.regions.regions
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

  #load(): Promise<LocalKvNode> {
    this.#loading ??= import('./local-kv-node.ts').then(({ LocalKvNode }) => {
      if (this.#isClosed) throw new Error('the broker is shutting down')
      this.#running = new LocalKvNode(this.#options)
      return this.#running
    })
    return this.#loading
  }
}
