/**
 * Lets the regions of the key-value store use the cluster: finds their leaders, and asks the controller for
 * their partitions.
 */

import { InvariantError } from '../../base/assert.ts'
import { type Clock, pause } from '../../base/clock.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { nodesOf } from '../../cluster/metadata/metadata-image.ts'
import { NotAppliedError, wasNotApplied } from '../../protocol/call-error.ts'
import { KV_REGIONS_TOPIC, KV_TOPIC } from '../../protocol/internal/topic-names.ts'
import { bytesCodec, peerMethod } from '../../protocol/peer-method.ts'
import { kvRegionsTopic, REGION_REPLICAS } from '../../state-machines/broker-topics.ts'
import type { InternalTopics } from '../../state-machines/internal-topics.ts'
import { KvError } from '../errors.ts'
import { ROOT_REGION } from '../machine/region-map.ts'
import type { RegionNetwork } from '../regions/messages.ts'
import type { RegionServer } from '../regions/region-server.ts'
import { kvErrorCodec } from './kv-error-codec.ts'

/** Takes a `RegionRequest`, and returns a `RegionResponse`. */
const regionMethod = peerMethod('kv.callRegion', {
  input: bytesCodec,
  output: bytesCodec,
  errors: kvErrorCodec,
})
/** Without brokers, the region is created. Returns the reason for a refusal, or an empty text. */
const placeMethod = peerMethod<{ region: number; brokerIds: readonly number[] }, string>('kv.placeRegion')

const CONTROLLER_MS = 5_000
const POLL_MS = 20
const NO_MAJORITY = 'it has no leader, so start a majority of its brokers'

export class ClusterRegionNetwork implements RegionNetwork {
  readonly nodeId: number
  readonly #cluster: Cluster
  readonly #internalTopics: InternalTopics
  readonly #clock: Clock
  readonly #signal: AbortSignal

  /** `signal` is aborted when the broker stops. */
  constructor(
    options: { cluster: Cluster; internalTopics: InternalTopics; clock: Clock },
    signal: AbortSignal,
  ) {
    this.nodeId = options.cluster.nodeId
    this.#cluster = options.cluster
    this.#internalTopics = options.internalTopics
    this.#clock = options.clock
    this.#signal = signal
  }

  /** Begins to serve all brokers. `serverOf` returns undefined while a region is not open here. */
  serve(serverOf: (region: number) => RegionServer | undefined): void {
    const { leaders } = this.#cluster
    leaders.handle(regionMethod, ({ topic, index }, request) => {
      const server = serverOf(topic === KV_TOPIC ? ROOT_REGION : index + 1)
      if (!server) throw new NotAppliedError()
      return server.serve(request)
    })
    leaders.handleAsController(placeMethod, ({ region, brokerIds }) =>
      this.#servePlacement(region, brokerIds),
    )
  }

  /** Makes one attempt, because the keys may belong to another region by the time of the next one. */
  async call(region: number, request: Buffer, timeoutMs: number): Promise<Buffer> {
    const { topic, index } = this.#partitionOf(region)
    if (!topic) throw new KvError('NO_LEADER')
    try {
      return await this.#cluster.leaders.callOnce(
        { topicId: topic.topicId, index },
        regionMethod,
        request,
        timeoutMs,
      )
    } catch (error) {
      if (error instanceof KvError || error instanceof InvariantError) throw error
      throw new KvError(wasNotApplied(error) ? 'NO_LEADER' : 'TIMED_OUT')
    }
  }

  isAlive(nodeId: number): boolean {
    return nodeId === this.nodeId || (this.#cluster.quorum?.isAlive(nodeId) ?? false)
  }

  leaderOf(region: number): number {
    const { topic, index } = this.#partitionOf(region)
    return topic ? this.#cluster.leaders.leaderOf({ topicId: topic.topicId, index }) : -1
  }

  replicasOf(region: number): number[] {
    const { topic, index } = this.#partitionOf(region)
    const image = topic?.partitions[index]
    return image ? nodesOf(image).toSorted((a, b) => a - b) : []
  }

  async create(region: number): Promise<void> {
    const refusal = await this.#internalTopics.require(kvRegionsTopic).then(
      topic => (topic.partitions.length < region ? this.#place(region, []) : ''),
      error => String(error.message),
    )
    if (refusal) throw new KvError('TIMED_OUT', `${KV_REGIONS_TOPIC} cannot get a partition now: ${refusal}`)
    await this.#until(() => this.leaderOf(region) >= 0, CONTROLLER_MS)
    await this.#addReplicas(region)
  }

  /** A new partition has as many replicas as the first, which may date from a smaller cluster. */
  async #addReplicas(region: number): Promise<void> {
    const replicas = this.replicasOf(region)
    const others = [...this.#cluster.metadata.brokers.keys()].filter(
      id => !replicas.includes(id) && this.#isUp(id),
    )
    if (replicas.length >= REGION_REPLICAS || others.length === 0 || !replicas.every(id => this.#isUp(id)))
      return
    const first = region % others.length
    const wanted = [...replicas, ...others.slice(first), ...others.slice(0, first)]
    await this.move(region, wanted.slice(0, REGION_REPLICAS))
  }

  #isUp(id: number): boolean {
    const { metadata, quorum } = this.#cluster
    return id === this.nodeId || (metadata.brokers.has(id) && !!quorum?.gossip.isUp(id))
  }

  async move(region: number, brokerIds: readonly number[]): Promise<void> {
    if (brokerIds.length === 0) throw new KvError('REGION_NOT_MOVED', 'it needs at least one broker')
    let ledAt = this.#clock.mono()
    const findObstacle = () => {
      const down = brokerIds.find(id => !this.#isUp(id))
      if (this.leaderOf(region) >= 0) ledAt = this.#clock.mono()
      if (down !== undefined)
        return `broker ${down} ${this.#cluster.metadata.brokers.has(down) ? 'is down' : 'does not exist'}`
      return this.#clock.mono() - ledAt < CONTROLLER_MS ? '' : NO_MAJORITY
    }
    await this.#until(() => this.leaderOf(region) >= 0 || findObstacle() !== '', Infinity)
    const refusal = findObstacle() || (await this.#place(region, brokerIds))
    if (refusal) throw new KvError('REGION_NOT_MOVED', refusal)
    const isMoved = () => {
      const obstacle = findObstacle()
      if (obstacle)
        throw new KvError(
          'REGION_NOT_MOVED',
          `${obstacle}; the move has started and will resume when possible, unless another move ` +
            'replaces it',
        )
      const { topic, index } = this.#partitionOf(region)
      return !topic?.partitions[index]?.wanted.length
    }
    await this.#until(isMoved, Infinity)
  }

  /** Serves `#place` on the controller. */
  async #servePlacement(region: number, nodes: readonly number[]): Promise<string> {
    const { admin, assignments, metadata } = this.#cluster
    const move = { topic: KV_REGIONS_TOPIC, partitionIndex: region - 1, nodes }
    const hasLog = () => (metadata.findTopic(KV_REGIONS_TOPIC)?.partitions.length ?? 0) >= region
    const [error] =
      nodes.length > 0
        ? await assignments.reassign([move], { allowsOtherFactor: true, isByPerson: true })
        : [
            await admin
              .createPartitions(KV_REGIONS_TOPIC, region, null, false)
              .catch(error => !hasLog() && error),
          ]
    return error ? (error as Error).message : ''
  }

  #place(region: number, brokerIds: readonly number[]): Promise<string> {
    const options = { timeoutMs: CONTROLLER_MS, searchMs: CONTROLLER_MS, signal: this.#signal }
    return this.#cluster.leaders
      .callController(placeMethod, { region, brokerIds }, options)
      .catch(() => 'the controller is not responding; try again')
  }

  async #until(isMet: () => boolean, timeoutMs: number): Promise<void> {
    for (const end = this.#clock.mono() + timeoutMs; !isMet() && this.#clock.mono() < end;) {
      if (this.#signal.aborted) throw new KvError('STOPPED')
      await pause(this.#clock, POLL_MS, 'kv-placement')
    }
  }

  #partitionOf(region: number) {
    const topic = this.#cluster.metadata.findTopic(region === ROOT_REGION ? KV_TOPIC : KV_REGIONS_TOPIC)
    return { topic, index: Math.max(0, region - 1) }
  }
}
