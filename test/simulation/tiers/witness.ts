/**
 * Looks into the brokers, copies what they commit, and judges how their offsets move.
 *
 * - A start moves only as far as retention, DeleteRecords or the end of tiering allows.
 * - A replica removes from its disk only what is in the bucket or below the start.
 */
import type { Clock } from '../../../src/base/clock.ts'
import type { Broker } from '../../../src/broker/broker.ts'
import type { Cluster } from '../../../src/cluster/cluster.ts'
import type { Partition } from '../../../src/cluster/partitions/partition.ts'
import { bytesFrom } from '../../support/checkers/replica-contents.ts'
import { CommittedLog } from './committed-log.ts'

/** A round of retention that has begun with a setting may end this much later, if frames are delayed. */
const SETTING_MS = 6_000
/** Retention also counts the batches that are not committed yet. */
const UNCOMMITTED_BYTES = 2_000

export class Witnessed {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly log: CommittedLog
  /** The highest start that is allowed so far, and the highest that a leader or a tier record has had. */
  allowedStart = 0
  highestStart = 0
  /** The highest end that a tier record has had. */
  tieredEnd = 0
  /** The highest offset at which a replica has begun. */
  localStart = 0
  highestEpoch = 0
  /** The versions up to this one belong to a purge, which has begun at that time. */
  purged = { version: 0, atMs: Infinity }
  /** All purges so far, each with the last manifest before it. */
  readonly purges: { version: number; atMs: number; manifest: string }[] = []
  /** The acknowledged deletions, each with the newest leader epoch at that time. */
  readonly trims: { offset: number; epoch: number }[] = []
  /** The limits of retention that a replica has had, by their text. */
  readonly limits = new Map<string, { ms: number; bytes: number; looks: number }>()

  constructor({ topic, topicId, index }: Partition) {
    this.topic = topic
    this.topicId = topicId
    this.index = index
    this.log = new CommittedLog(`${topic}-${index}`, topic === 'compacted')
  }
}

export class Witness {
  static readonly INTERVAL_MS = 25
  readonly clock: Clock
  /** The names of the topics that it watches. */
  readonly topics: readonly string[]
  /** The longest delay with which a broker has started. */
  deleteDelayMs = 0
  /** The last process of each node. One that stops still works for a while. */
  readonly #brokers = new Map<number, Cluster>()
  readonly #fail: (text: string) => void
  readonly #partitions = new Map<string, Witnessed>()
  readonly #watched = new WeakSet<Partition>()

  constructor(clock: Clock, fail: (text: string) => void, topics: readonly string[]) {
    this.clock = clock
    this.topics = topics
    this.#fail = fail
  }

  /** The partitions of all topics so far, including deleted ones. */
  get all(): Witnessed[] {
    return [...this.#partitions.values()]
  }

  find(topicId: string, index: number): Witnessed | undefined {
    return this.#partitions.get(`${topicId} ${index}`)
  }

  /** Returns the partition of the first topic that has had this name. */
  first(topic: string): Witnessed {
    return this.all.find(one => one.topic === topic)!
  }

  findOpenTransaction(): string | undefined {
    const open = this.all.find(({ log }) => log.stableOffset < log.endOffset)
    return open && `${open.log.name} has an open transaction`
  }

  /** Begins to watch a broker that has started. */
  attach({ context: { cluster, config } }: Broker): void {
    this.deleteDelayMs = Math.max(this.deleteDelayMs, config.value('loggerhead.remote.delete.delay.ms'))
    this.#brokers.set(cluster.nodeId, cluster)
    for (const partition of cluster.partitions) this.#watch(partition)
    this.#notePurges(cluster)
    cluster.metadata.tiers.onPurge.subscribe(() => this.#notePurges(cluster))
    cluster.partitions.onFollow.subscribe(partition => void this.#watch(partition))
    cluster.partitions.onLead.subscribe(async partition => void this.#watch(partition))
  }

  /** Checks what must hold at any time. Call it every `INTERVAL_MS`. */
  look(): void {
    for (const { limits } of this.all)
      for (const [text, one] of limits)
        if (++one.looks * Witness.INTERVAL_MS > SETTING_MS) limits.delete(text)
    this.noteOffsets()
    for (const [nodeId, partition, seen] of this.#replicas()) {
      const { log } = partition
      this.#copy(partition, seen)
      const name = `${log.folder} on node ${nodeId}`
      if (seen.highestStart > seen.allowedStart) this.#allowExpired(seen)
      // After a restart, retention may be quicker than the copy, which reads from the disk.
      if (seen.highestStart > seen.allowedStart && seen.highestStart <= seen.log.endOffset)
        this.#fail(`${log.folder} begins at ${seen.highestStart}, but only ${seen.allowedStart} is allowed`)
      if (log.startOffset > Math.max(seen.highestStart, seen.tieredEnd))
        this.#fail(`${name} begins at ${log.startOffset}, but the bucket ends at ${seen.tieredEnd}`)
    }
  }

  /** Takes over the offsets and the settings that the brokers have now. */
  noteOffsets(): void {
    for (const { metadata } of this.#brokers.values()) {
      for (const seen of this.#partitions.values()) {
        const record = metadata.tiers.find(seen.topicId, seen.index)
        seen.tieredEnd = Math.max(seen.tieredEnd, record.endOffset)
        seen.highestStart = Math.max(seen.highestStart, record.startOffset)
      }
    }
    for (const [, { log, tier, leaderEpoch }, seen] of this.#replicas()) {
      const { retentionMs: ms, retentionBytes: bytes } = log.settings
      // The other topics inherit their retention, and what one broker makes of it allows nothing.
      if (seen.topic === 'trimmed') seen.limits.set(`${ms} ${bytes}`, { ms, bytes, looks: 0 })
      seen.highestEpoch = Math.max(seen.highestEpoch, leaderEpoch)
      seen.localStart = Math.max(seen.localStart, log.startOffset)
      // Without tiering, the local start is the start. It remains so when tiering is switched on again.
      if (seen.topic !== 'switched' || (tier && log.startOffset <= tier.uploadStart)) continue
      seen.allowedStart = Math.max(seen.allowedStart, Math.min(log.startOffset, seen.tieredEnd))
      seen.highestStart = Math.max(seen.highestStart, log.startOffset)
    }
  }

  #notePurges({ metadata }: Cluster): void {
    for (const seen of this.#partitions.values()) {
      const purge = metadata.tiers.purges.get(seen.topicId)
      const version = purge ? (purge.versions?.[seen.index] ?? Infinity) : 0
      if (version <= seen.purged.version) continue
      // Tiering may be on again before a replica that is down has been seen without it.
      if (seen.topic === 'switched')
        seen.allowedStart = Math.max(seen.allowedStart, Math.min(seen.localStart, seen.tieredEnd))
      seen.purged = { version, atMs: this.clock.mono() }
      seen.purges.push({ ...seen.purged, manifest: purge?.manifests?.[seen.index] ?? '' })
    }
  }

  #allowExpired(seen: Witnessed): void {
    const now = this.clock.wall()
    for (const { ms, bytes } of seen.limits.values()) {
      const expired = seen.log.expiredBelow(
        ms,
        bytes < 0 ? bytes : bytes - UNCOMMITTED_BYTES,
        now,
        seen.allowedStart,
      )
      seen.allowedStart = Math.max(seen.allowedStart, expired)
    }
  }

  *#replicas(): Generator<[nodeId: number, Partition, Witnessed]> {
    for (const [id, { partitions }] of this.#brokers) {
      for (const partition of partitions) {
        const seen = this.#watch(partition)
        if (seen) yield [id, partition, seen]
      }
    }
  }

  #watch(partition: Partition): Witnessed | undefined {
    if (!this.topics.includes(partition.topic)) return undefined
    const key = `${partition.topicId} ${partition.index}`
    if (!this.#partitions.has(key)) this.#partitions.set(key, new Witnessed(partition))
    const seen = this.#partitions.get(key)!
    if (!this.#watched.has(partition)) partition.watch(() => this.#copy(partition, seen))
    this.#watched.add(partition)
    return seen
  }

  /** The read may fail or never end. Another replica or the next look then copies the batches. */
  #copy({ log }: Partition, { log: copy }: Witnessed): void {
    if (log.committedEnd <= copy.endOffset) return
    bytesFrom(log, copy.endOffset).then(
      bytes => copy.add(bytes),
      () => {},
    )
  }
}
