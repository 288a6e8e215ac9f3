/**
 * The queues that this broker has loaded: one for each partition that it leads and each share group that
 * reads it. A queue is loaded by the first fetch. It ends when this broker no longer leads the partition, or
 * when no session uses it and all its work is done.
 */

import { addToSet, setNewest } from '../../base/collections/maps.ts'
import { OwnerQuota, type QuotaOwner } from '../../base/owner-quota.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { isRecentlyRestored } from '../../cluster/metadata/recent-restore.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { DeadlineQueue } from '../../coordinator/deadline-queue.ts'
import { KafkaError, LimitError } from '../../protocol/errors.ts'
import type { SettingsAgreement } from '../../settings/agreement.ts'
import type { SettingsReader } from '../../settings/broker-settings.ts'
import type { LimitHits } from '../../settings/limit-hits.ts'
import { AbandonedRecords } from './abandoned-records.ts'
import { MemberDrain } from './member-drain.ts'
import { ShareQueue, type ShareQueueContext, type ShareQueueGroup } from './share-queue.ts'
import { type ShareQueueSettings, shareQueueSettingsOf } from './share-queue-settings.ts'

export interface ShareQueuesOptions
  extends Pick<ShareQueueContext, 'clock' | 'logger' | 'states' | 'deadLetters'> {
  readonly cluster: Cluster
  readonly agreement: SettingsAgreement
  readonly settings: SettingsReader
  readonly limitHits: LimitHits
}

export interface LoadedShareGroup extends ShareQueueGroup {
  readonly queues: Map<Partition, ShareQueue>
}

const PARTITIONS_MAX = 'loggerhead.share.partitions.max'
const RECORDS_MAX = 'loggerhead.share.records.max'
/** The window of every queue while the broker has too many unfinished records. */
const SMALL_WINDOW = 20
/** The windows have their own size again when this part of the limit is in use. */
const RESUME_RATIO = 0.75
const IDLE_GROUPS_MAX = 1_000

export class ShareQueues {
  readonly groups = new Map<string, LoadedShareGroup>()
  /** The counters of the latest groups that have no queue any more. Their workers may run only briefly. */
  readonly idleCounts = new Map<string, ShareQueueGroup['counts']>()
  readonly abandoned = new AbandonedRecords()
  readonly #options: ShareQueuesOptions
  readonly #world: ShareQueueContext
  readonly #byPartition = new Map<Partition, Set<ShareQueue>>()
  /** A queue counts for the user whose fetch has loaded it. */
  readonly #owners = new Map<ShareQueue, QuotaOwner>()
  /** The time of the first load in the present term, on the monotonic clock. */
  readonly #ledSince = new WeakMap<Partition, number>()
  readonly #quota = new OwnerQuota()
  #unfinished = 0
  #isFull = false
  #isClosed = false

  constructor(options: ShareQueuesOptions) {
    const { cluster, clock, logger, states, deadLetters } = options
    this.#options = options
    const deadlines = new DeadlineQueue(clock, logger)
    this.#world = {
      clock,
      logger,
      states,
      deadLetters,
      deadlines,
      abandoned: this.abandoned,
      addUnfinished: records => this.#addUnfinished(records),
      isRecentlyRestored: ({ topic, index }) =>
        isRecentlyRestored(cluster.metadata, topic, index, clock.wall()),
      ledSince: partition => this.#ledSince.getOrInsert(partition, clock.mono()),
      onEnd: one => this.#remove(one),
    }
    const resign = (partition: Partition) => this.#endAll(partition, new KafkaError('NOT_LEADER_OR_FOLLOWER'))
    cluster.partitions.onFollow.subscribe(resign)
    cluster.partitions.onLeave.subscribe(resign)
    cluster.onTopicDeleted.subscribe(({ topicId }) => {
      for (const partition of this.#byPartition.keys())
        if (partition.topicId === topicId) this.#endAll(partition, new KafkaError('UNKNOWN_TOPIC_ID'))
    })
    options.agreement.onChange.subscribe(() => this.#refreshAll())
    cluster.onConfigsChanged.subscribe((type, name) => {
      const group = type === ConfigResourceCode.GROUP ? this.groups.get(name) : undefined
      if (group) this.#refresh(group)
    })
  }

  get size(): number {
    return this.#quota.used
  }

  /** The number of delivered and unfinished records in all queues. */
  get unfinished(): number {
    return this.#unfinished
  }

  settingsOf(groupId: string): ShareQueueSettings {
    return this.groups.get(groupId)?.settings ?? this.#readSettings(groupId)
  }

  find(groupId: string, partition: Partition): ShareQueue | undefined {
    return this.groups.get(groupId)?.queues.get(partition)
  }

  /** Begins to load a queue of a partition that this broker leads. The caller must retain it. */
  load(groupId: string, partition: Partition, owner: QuotaOwner): ShareQueue {
    if (this.#isClosed) throw new KafkaError('NOT_LEADER_OR_FOLLOWER')
    const max = this.#options.settings.value(PARTITIONS_MAX)
    // Clients give up after most errors, but not after this one.
    if (!this.#quota.allows(owner, 1, max))
      throw new LimitError(
        PARTITIONS_MAX,
        'KAFKA_STORAGE_ERROR',
        `The broker's limit, or this user's share of it, has been reached: ${PARTITIONS_MAX} is ${max}.`,
      )
    const group =
      this.groups.get(groupId) ?? newGroup(groupId, this.#readSettings(groupId), this.idleCounts.get(groupId))
    this.idleCounts.delete(groupId)
    const queue = new ShareQueue(group, partition, this.#world)
    this.groups.set(groupId, group)
    group.queues.set(partition, queue)
    addToSet(this.#byPartition, partition, queue)
    this.#owners.set(queue, owner)
    this.#quota.add(owner, 1)
    return queue
  }

  /** Ends all locks of a group, as if their time was over. Resolves when that is durable. */
  async expireLocks(groupId: string): Promise<void> {
    const queues = [...(this.groups.get(groupId)?.queues.values() ?? [])]
    for (const queue of queues) queue.wake(Infinity)
    await Promise.all(queues.map(queue => queue.saved()))
  }

  close(): void {
    this.#isClosed = true
    for (const partition of this.#byPartition.keys())
      this.#endAll(partition, new KafkaError('NOT_LEADER_OR_FOLLOWER', 'The broker has stopped.'))
    this.#world.deadlines.close()
  }

  /** Each unfinished record can need memory, and the windows of all queues add up to gigabytes. */
  #addUnfinished(records: number): void {
    const max = this.#options.settings.value(RECORDS_MAX)
    this.#unfinished += records
    const isFull = this.#unfinished > (this.#isFull ? max * RESUME_RATIO : max)
    if (isFull === this.#isFull) return
    this.#isFull = isFull
    if (isFull) this.#options.limitHits.record(RECORDS_MAX)
    this.#refreshAll()
  }

  #refreshAll(): void {
    for (const group of this.groups.values()) this.#refresh(group)
  }

  #refresh(group: LoadedShareGroup): void {
    group.settings = this.#readSettings(group.id)
    for (const queue of group.queues.values()) queue.offer()
  }

  #readSettings(groupId: string): ShareQueueSettings {
    const { cluster, agreement } = this.#options
    const own = shareQueueSettingsOf(
      cluster.metadata.configs.of(ConfigResourceCode.GROUP, groupId),
      agreement.all,
    )
    return this.#isFull ? { ...own, window: SMALL_WINDOW, roundsUp: false } : own
  }

  #endAll(partition: Partition, error: KafkaError): void {
    this.#ledSince.delete(partition)
    for (const queue of this.#byPartition.get(partition) ?? []) queue.end(error)
  }

  #remove(queue: ShareQueue): void {
    const { partition, groupId } = queue
    const [{ queues }, siblings] = [this.groups.get(groupId)!, this.#byPartition.get(partition)!]
    queues.delete(partition)
    siblings.delete(queue)
    if (queues.size === 0) this.#unload(queue.group)
    if (siblings.size === 0) this.#byPartition.delete(partition)
    this.#quota.add(this.#owners.get(queue), -1)
    this.#owners.delete(queue)
  }

  #unload({ id, counts }: ShareQueueGroup): void {
    this.groups.delete(id)
    setNewest(this.idleCounts, id, counts, IDLE_GROUPS_MAX)
  }
}

function newGroup(id: string, settings: ShareQueueSettings, counts = noCounts()): LoadedShareGroup {
  return { id, settings, counts, drain: new MemberDrain(), queues: new Map() }
}

function noCounts(): ShareQueueGroup['counts'] {
  const acknowledged = { gap: 0, accept: 0, release: 0, reject: 0, renew: 0 }
  return { ...acknowledged, delivered: 0, expired: 0, exhausted: 0, deleted: 0, deadLetters: 0 }
}
