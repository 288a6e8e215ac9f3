/** Fills a partition of a simulated cluster, and damages its segments. */
import type { Partition } from '../../src/cluster/partitions/partition.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { batchPositions, lastOffsetOf } from '../../src/protocol/record-batch.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'

/** With these settings, a broker keeps as few records in memory as it can. */
export const UNCACHED = { 'loggerhead.tail.cache.bytes': 0 }
/** Positions of fields in a batch. */
export const FIELDS = { offset: 7, length: 10, epoch: 15, magic: 16, timestamp: 35, records: 70 }

export class DamagedPartition {
  readonly #cluster: SimulatedCluster
  readonly #topic: string

  constructor(cluster: SimulatedCluster, topic: string) {
    this.#cluster = cluster
    this.#topic = topic
  }

  /** Creates a topic that broker 1 leads, with segments of ten batches. Each batch has one record. */
  static async create(cluster: SimulatedCluster, batches = 35, keys = batches): Promise<DamagedPartition> {
    await cluster.createTopic('t', [[1, 2, 3]])
    await cluster.until(() => cluster.leadersOf('t', 1)[0] === 1)
    const partition = new DamagedPartition(cluster, 't')
    for (let offset = 0; offset < batches; offset++) {
      await partition.append(`key ${offset % keys}`)
      if (offset % 10 === 9) await partition.roll()
    }
    await partition.settle()
    return partition
  }

  on(nodeId: number): Partition {
    return this.#cluster.brokers.get(nodeId)!.context.cluster.partitions.find(this.#topic, 0)!
  }

  get leader(): number {
    return this.#nodes.find(id => this.on(id)?.replica.isServing) ?? -1
  }

  get #nodes(): number[] {
    return [...this.#cluster.brokers.keys()].sort()
  }

  /** Returns whether a broker has another replica than `oldId`, and this one votes. */
  isReplaced(nodeId: number, oldId: string): boolean {
    const replica = this.on(nodeId)?.replica
    return replica !== undefined && replica.id !== oldId && replica.voters.members.includes(replica.id)
  }

  async append(key: string): Promise<void> {
    const record = { key, value: 'v'.repeat(1_000), timestamp: this.#cluster.client.clock.wall() }
    await (await this.on(this.leader).append(buildBatch([record]), null)).done
  }

  /** Begins a new segment on all brokers. */
  async roll(): Promise<void> {
    await this.settle()
    for (const id of this.#nodes) this.on(id).log.roll()
  }

  /** Waits until the files of all brokers have all records, and reads no longer find them in memory. */
  async settle(): Promise<void> {
    const { endOffset } = this.on(this.leader).log
    await this.#cluster.until(() => this.#nodes.every(id => this.on(id).log.committedEnd >= endOffset))
    for (const { log } of this.#nodes.map(id => this.on(id))) {
      await log.writeOut()
      log.dropTail()
    }
  }

  /** Returns a function that flips a bit of the batch with an offset. The broker may be down by then. */
  async aimAt(nodeId: number, offset: number, field = FIELDS.records): Promise<() => void> {
    const segment = this.on(nodeId).log.segments.findLast(({ baseOffset }) => baseOffset <= offset)!
    const bytes = await segment.read(0, segment.sizeBytes)
    for (const at of batchPositions(bytes))
      if (lastOffsetOf(bytes, at) >= offset)
        return () => this.#cluster.hosts.get(nodeId)!.disk.flip(segment.path, at + field, 0x40)
    throw new Error(`node ${nodeId} has no batch at ${offset}`)
  }

  async flip(nodeId: number, offset: number, field = FIELDS.records): Promise<void> {
    ;(await this.aimAt(nodeId, offset, field))()
  }

  /** Returns the bytes of all segments of a broker, as they are in the files. */
  async filesOf(nodeId: number): Promise<string> {
    const parts: Buffer[] = []
    for (const segment of this.on(nodeId).log.segments)
      if (segment.sizeBytes > 0) parts.push(await segment.read(0, segment.sizeBytes))
    return Buffer.concat(parts).toString('latin1')
  }

  /** Sends the leader one Fetch. Returns the next offset, which is the same one after an error. */
  async fetch(fetchOffset: number): Promise<number> {
    const { leader } = this
    if (leader === -1) return fetchOffset
    const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 4_000 }]
    const topics = [{ topic: this.#topic, topicId: this.on(leader).topicId, partitions }]
    const answer = await this.#cluster.ask(leader, Fetch, { maxWaitMs: 0, minBytes: 0, topics })
    const { errorCode, records } = answer.responses[0]!.partitions[0]!
    if (errorCode !== ErrorCode.NONE || !records?.length) return fetchOffset
    return lastOffsetOf(records, [...batchPositions(records)].at(-1)!) + 1
  }

  /** Reads up to an offset, as a consumer does. Returns the longest time without a new record. */
  async consume(endOffset: number, from = 0): Promise<number> {
    const { clock } = this.#cluster.client
    let [movedAt, longestMs] = [clock.mono(), 0]
    for (let offset = from; offset < endOffset; ) {
      const next = await this.fetch(offset)
      longestMs = Math.max(longestMs, clock.mono() - movedAt)
      if (longestMs > 30_000) throw new Error(`the consumer does not get past offset ${offset}`)
      if (next > offset) movedAt = clock.mono()
      else await this.#cluster.pause(100)
      offset = next
    }
    return longestMs
  }
}

/** Stops all brokers, calls the functions, and starts the brokers again. */
export async function restartAfter(
  cluster: SimulatedCluster,
  changes: readonly (() => void)[],
): Promise<void> {
  await Promise.all([1, 2, 3].map(id => cluster.brokers.get(id)!.close()))
  for (const change of changes) change()
  await Promise.all([1, 2, 3].map(id => cluster.start(id)))
}
