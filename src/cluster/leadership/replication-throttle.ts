/**
 * Limits how fast this broker fills new replicas on other brokers.
 *
 * `cluster reassign start --throttle` sets the same rate for the leaders and for the brokers that get
 * replicas. It also lists the replicas to which the rate applies, in settings of their topics. A leader keeps
 * to its own rate and to that of the other broker. If several leaders fill the same broker, each of them may
 * use its whole rate.
 *
 * The moves of the balancer have a rate of their own, which each leader keeps to.
 *
 * Only older records for replicas that do not vote yet are limited. Producers may wait for all others.
 */
import { type Clock, pause } from '../../base/clock.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import type { LogSlice } from '../../storage/log/log-reader.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { ConfigResourceCode, type MetadataImage } from '../metadata/metadata-image.ts'
import { PlacedBy } from '../metadata/metadata-records.ts'
import type { CopyLimits } from '../replica/recent-records.ts'

export interface ReplicationThrottleOptions {
  nodeId: number
  metadata: Pick<MetadataImage, 'configsOf' | 'findTopic'>
  clock: Clock
  /** Returns the number of bytes a second for the moves of the balancer. */
  balancerRate: () => number
}

/** The topic and the identity of a partition's log. */
type Copied = Pick<PartitionLog, 'topic' | 'identity'>

/** Time for which unused bytes are saved. */
const BURST_MS = 100
/** The longest time until a change of the rate has an effect. */
const CHECK_MS = 500

export class ReplicationThrottle implements CopyLimits {
  readonly #options: ReplicationThrottleOptions
  readonly #bucket = new TokenBucket(BURST_MS)
  /** Reads that are limited take turns, so that all of them together keep to the rate. */
  readonly #turns = new Semaphore(1)
  #isClosed = false

  constructor(options: ReplicationThrottleOptions) {
    this.#options = options
  }

  async read(log: Copied, nodeId: number, read: () => Promise<LogSlice>): Promise<LogSlice> {
    if (this.#rateOf(log, nodeId) === Infinity) return read()
    return this.#turns.run(async () => {
      await this.#whenAllowed(log, nodeId)
      const slice = await read()
      const rate = this.#rateOf(log, nodeId)
      if (rate !== Infinity) this.#bucket.record(slice.bytes, rate, this.#options.clock.mono())
      return slice
    })
  }

  close(): void {
    this.#isClosed = true
  }

  async #whenAllowed(log: Copied, nodeId: number): Promise<void> {
    const { clock } = this.#options
    while (!this.#isClosed) {
      const rate = this.#rateOf(log, nodeId)
      const delayMs = rate === Infinity ? 0 : this.#bucket.delayMs(rate, clock.mono())
      if (delayMs === 0) return
      await pause(clock, Math.min(delayMs, CHECK_MS), 'copy-throttle')
    }
  }

  /** Returns the number of bytes a second that a replica on another broker may get. */
  #rateOf(log: Copied, nodeId: number): number {
    const { metadata, balancerRate } = this.#options
    const image = metadata.findTopic(log.topic)?.partitions[log.identity.partition]
    return Math.min(
      image?.placedBy === PlacedBy.BALANCER ? balancerRate() : Infinity,
      this.#limitOf('leader', this.#options.nodeId, log),
      this.#limitOf('follower', nodeId, log),
    )
  }

  #limitOf(role: 'leader' | 'follower', nodeId: number, { topic, identity }: Copied): number {
    const { metadata } = this.#options
    const replicas = metadata
      .configsOf(ConfigResourceCode.TOPIC, topic)
      .get(`${role}.replication.throttled.replicas`)
    if (!replicas) return Infinity
    if (replicas !== '*' && !replicas.split(',').includes(`${identity.partition}:${nodeId}`)) return Infinity
    const name = `${role}.replication.throttled.rate`
    const ofBroker = (id: string) => metadata.configsOf(ConfigResourceCode.BROKER, id).get(name)
    return Number(ofBroker(String(nodeId)) ?? ofBroker('') ?? Infinity)
  }
}
