/**
 * A share group (KIP-932): its members read a topic as a queue. `heartbeat/heartbeat-group` has the loop.
 *
 * Several members can have one partition, so no member must give one up, or wait for one. The assignment only
 * says where a member fetches. The leader of each partition decides who gets which record (`delivery/`).
 *
 * A member that misses its heartbeats keeps its partitions until its session ends, but no longer counts: the
 * others get all partitions. Otherwise a few workers that were killed would stop some of them for 45 seconds.
 *
 * A share group has no committed offsets. It never expires, and never changes its type.
 *
 * Invariant: a subscription is stored together with those of its topics that exist. So any other subscribed
 * topic was created while the group waited for it, and is read from its first record. The subscription
 * reserves the memory to remember that.
 */

import { LongKeyMap } from '../../../base/collections/long-key-map.ts'
import { adjustCount } from '../../../base/collections/maps.ts'
import { ErrorCode, KafkaError } from '../../../protocol/errors.ts'
import {
  encodeRecordValue,
  groupRecords,
  readRecordValue,
} from '../../../protocol/internal/coordinator-records.ts'
import type { KeyedRecord } from '../../../protocol/logged-entry.ts'
import type { ShareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { subscribersByTopic } from '../assignors/assignor.ts'
import { assignRoundRobin, membersPerPartition } from '../assignors/round-robin.ts'
import { topicPartitionsOf } from '../consumer/consumer-records.ts'
import { classicDescriptionOf } from '../consumer/description.ts'
import { withTopicNames } from '../consumer/embedded-protocol.ts'
import type { ClassicDescription } from '../group.ts'
import { MEMORY_RETRY_MS } from '../group-memory.ts'
import { NO_ITEMS, type TargetAssignment } from '../heartbeat/assignment.ts'
import { type GroupWorld, HeartbeatGroup, type HeartbeatInput } from '../heartbeat/heartbeat-group.ts'
import type { HeartbeatMember } from '../heartbeat/members.ts'
import type { SlicedWork } from '../heartbeat/pace.ts'
import { keyedRecordOf, readMemberRecords, type StoredRecord } from '../heartbeat/record-format.ts'
import type { HeartbeatClient } from '../heartbeat/request-checks.ts'
import { metadataHashOf, TopicMonitor } from '../topic-directory.ts'
import { BLANK_SHARE_MEMBER, type ShareMetadata, shareFormat } from './share-records.ts'
import {
  type MissingTopic,
  type ShareStateChange,
  ShareTopics,
  SMALLEST_TOPIC_BYTES,
  topicsRecord,
} from './share-topics.ts'

export type ShareHeartbeat = RequestOf<typeof ShareGroupHeartbeat>

export interface ShareClient extends HeartbeatClient {
  /** Set if the client's heartbeats time out after one interval. */
  readonly roundTripMs?: number
  /** Subscribed topics for which a member has waited that is older than the group, as after a reset. */
  readonly awaitedTopics?: ReadonlySet<string>
}

/** The name of Kafka's only assignor for share groups. */
export const SHARE_ASSIGNOR = 'simple'
const groupRecord = groupRecords.shareGroupMetadata
/** Time after which a group asks the share coordinator again. */
const RETRY_MS = 500
/** A member is silent when it has missed this many heartbeats, of at least `CHECK_MS` each. */
const MISSED_HEARTBEATS = 3
/** Time between two searches for silent members. */
const CHECK_MS = 1_000

export class ShareGroup extends HeartbeatGroup<ShareMetadata> {
  readonly type = 'share'
  #topics = new ShareTopics()
  /** For each topic, the number of members that subscribe to it. */
  readonly #readers = new LongKeyMap<number>()
  readonly #watch: TopicMonitor
  #topicsHash = 0
  /** The number of subscribed topics that the group has not seen yet. Memory is reserved for them. */
  #absentTopics = 0
  /** The ids of the members that were silent at the last check. */
  #silent: ReadonlySet<string> = new Set()
  #checkAt = Number.NEGATIVE_INFINITY
  #askAt = Number.NEGATIVE_INFINITY
  /** When a group that had no memory for more partitions looks at its topics again. */
  #lookAt = Number.POSITIVE_INFINITY

  constructor(id: string, world: GroupWorld) {
    super(id, world, shareFormat)
    this.#watch = new TopicMonitor(world.topics)
  }

  /** Restores a group from the last record of each key. */
  static restore(id: string, world: GroupWorld, records: readonly StoredRecord[]): ShareGroup {
    const group = new ShareGroup(id, world)
    const valueOfType = ({ number }: { number: number }) => records.find(({ type }) => type === number)?.value
    const [stored, topics] = [valueOfType(groupRecord), valueOfType(topicsRecord)]
    const { epoch = 1, metadataHash = 0 } = stored ? readRecordValue(groupRecord, stored) : {}
    group.#topicsHash = metadataHash
    if (topics) group.#topics = ShareTopics.decode(topics)
    group.restore(epoch, readMemberRecords(shareFormat, records, BLANK_SHARE_MEMBER), records)
    const isUnseen = (name: string) => !group.#topics.has(group.#sharedOf(name).topicId)
    group.#absentTopics = [...group.#readers.keys()].filter(isUnseen).length
    if (!group.#topics.isSettled) group.wake(world.clock.mono())
    return group
  }

  override get isInUse(): boolean {
    return true
  }

  override get state() {
    return this.size === 0 ? 'Empty' : 'Stable'
  }

  get topics(): Pick<ShareTopics, 'ids' | 'has' | 'initializedOf' | 'isSettled'> {
    return this.#topics
  }

  /** Whether it is time to carry out `takeChanges`. */
  get isChangeDue(): boolean {
    return !this.#topics.isSettled && this.#askAt <= this.world.clock.mono()
  }

  isSubscribedTo(topic: string): boolean {
    return this.#readers.has(topic)
  }

  override checkCommit(): number {
    return ErrorCode.GROUP_ID_NOT_FOUND
  }

  /** Handles a ShareGroupHeartbeat request whose epoch is not negative. */
  heartbeat(request: ShareHeartbeat, { clientId, clientHost, roundTripMs, awaitedTopics }: ShareClient) {
    const { memberId, memberEpoch, rackId, subscribedTopicNames: names } = request
    const heartbeat: HeartbeatInput<ShareMetadata> = {
      memberId,
      instanceId: null,
      memberEpoch,
      owned: NO_ITEMS,
      metadataOf: (before = BLANK_SHARE_MEMBER) => ({
        ...before,
        rackId: rackId ?? before.rackId,
        clientId,
        clientHost,
        subscribedTopicNames: names ? [...new Set(names)].sort() : before.subscribedTopicNames,
      }),
    }
    const known = this.admit(heartbeat)
    const newNames = new Set(names?.filter(name => !this.#readers.has(name)))
    const added = this.#findMissing(newNames)
    const dropped = this.#findDropped(known?.metadata.subscribedTopicNames ?? [], names)
    const reservedBytes = SMALLEST_TOPIC_BYTES * (this.#countAbsent(newNames) - this.#countAbsent(dropped))
    const member = this.register(heartbeat, known, this.#topics.growthBy(added) + reservedBytes)
    this.#add(added, name => awaitedTopics?.has(name) ?? false)
    if (this.#silent.has(memberId)) this.#checkAt = Number.NEGATIVE_INFINITY
    const missedResponse = memberEpoch !== member.current.epoch
    const isNews = this.progress(member, heartbeat) || missedResponse || names !== null
    const { epoch, assigned } = member.current
    return {
      errorCode: ErrorCode.NONE,
      memberId,
      memberEpoch: epoch,
      heartbeatIntervalMs: this.intervalFor(member, roundTripMs),
      assignment: isNews ? { topicPartitions: topicPartitionsOf(assigned) } : null,
    }
  }

  /** Returns what the share coordinator must do. The caller must store the group's records before it asks. */
  takeChanges(): ShareStateChange[] {
    if (this.#topics.forgetDeleted(this.world.topics)) this.#writeTopics()
    return this.#topics.changes(this.world.topics)
  }

  /** Takes note of the changes that have succeeded. If some have failed, they are due again later. */
  onChanged(done: readonly ShareStateChange[], haveAllSucceeded: boolean): void {
    if (!haveAllSucceeded) this.#askAt = this.world.clock.mono() + RETRY_MS
    for (const change of done) this.#topics.onDone(change)
    // A member may have subscribed while the old states were being deleted. It has not waited for the topic.
    const deleted = done.filter(({ startOffset }) => startOffset === undefined)
    const names = deleted.flatMap(({ topicId }) => this.world.topics.findTopicName(topicId) ?? [])
    this.#add(this.#findMissing(names.filter(name => this.#readers.has(name))), () => false)
    if (done.length > 0) {
      this.#writeTopics()
      this.#watch.reset()
      if (this.size > 0) this.invalidate('partitions-initialized', 'partitions were initialized')
    }
    this.advance()
  }

  /** Lets an operator move the offsets of some topics. Returns the state epoch for them. */
  beginAlteration(names: readonly string[]): number {
    this.requireEmpty()
    if (!this.#initialize(names, { isAwaited: false }))
      throw new KafkaError(
        'GROUP_MAX_SIZE_REACHED',
        `The broker has no memory left for groups: ${this.world.memory.shortage}.`,
      )
    this.invalidate('partitions-initialized', 'its offsets were altered')
    this.advance()
    return this.generation
  }

  beginDeletion(topicIds: readonly string[]): void {
    this.requireEmpty()
    for (const topicId of topicIds) this.#topics.delete(topicId)
    if (topicIds.length > 0) this.#writeTopics()
  }

  requireEmpty(): void {
    if (this.size > 0) throw new KafkaError('NON_EMPTY_GROUP', `The group has ${this.size} members.`)
  }

  describe(): ClassicDescription {
    const description = classicDescriptionOf(this, SHARE_ASSIGNOR, ({ metadata, current }) => ({
      topics: metadata.subscribedTopicNames,
      partitions: withTopicNames(current.assigned, this.world.topics),
    }))
    return { ...description, protocolType: this.type }
  }

  override records(): KeyedRecord[] {
    return [...super.records(), this.#topicsRecord()]
  }

  protected get settings() {
    return this.world.settings.shareSettingsOf(this.id)
  }

  protected get ownBytes(): number {
    const reservedBytes = this.size > 0 ? SMALLEST_TOPIC_BYTES * this.#absentTopics : 0
    return this.#topics.bytes + READERS_BYTES * this.#readers.size + reservedBytes
  }

  protected countWantedItems(): number {
    let items = 0
    for (const [name, readers] of this.#readers) {
      const { size } = this.#sharedOf(name).partitions
      items += size * membersPerPartition(size, readers)
    }
    return items
  }

  protected refresh(): void {
    const { topics, clock } = this.world
    if (this.#checkAt <= clock.mono()) this.#findSilent()
    if (!this.#watch.hasChanged(this.#readers) && clock.mono() < this.#lookAt) return
    const hash = metadataHashOf(topics, this.#readers.keys())
    if (hash !== this.#topicsHash) this.invalidate('topics-changed', 'the subscribed topics have changed')
    this.#topicsHash = hash
    if (this.#topics.forgetDeleted(topics)) this.#writeTopics()
    this.#absentTopics = this.#countAbsent(this.#readers.keys())
    const hasRoom = this.#initialize(this.#readers.keys(), { isAwaited: true })
    this.#lookAt = hasRoom ? Number.POSITIVE_INFINITY : clock.mono() + MEMORY_RETRY_MS
    if (!hasRoom)
      this.addLogLine(`not enough memory for more partitions, because ${this.world.memory.shortage}`)
  }

  protected override advance(): void {
    super.advance()
    if (!this.#topics.isSettled && !this.isChangeDue) this.wake(this.#askAt)
  }

  protected *assign(members: readonly HeartbeatMember<ShareMetadata>[]): SlicedWork<TargetAssignment[]> {
    const silent = this.#silent
    const heard = [...members.keys()].filter(i => !silent.has(members[i]!.id))
    const readers = yield* subscribersByTopic(heard, i => members[i]!.metadata.subscribedTopicNames)
    const topics = [...readers.keys()]
      .sort()
      .map(name => ({ ...this.#sharedOf(name), readers: readers.get(name)! }))
    const targets = yield* assignRoundRobin(members.length, topics)
    return members.map(({ id, target }, i) => (silent.has(id) ? target : targets[i]!))
  }

  protected onMetadata(memberId: string, before?: ShareMetadata, after?: ShareMetadata): void {
    const [old, names] = [before?.subscribedTopicNames ?? [], after?.subscribedTopicNames ?? []]
    if (old.length === names.length && old.every((name, i) => name === names[i])) return
    this.invalidate(
      'subscription-changed',
      `${memberId} changed its subscription`,
      this.members.find(memberId),
    )
    for (const name of names) if (adjustCount(this.#readers, name, 1) === 1) this.#watch.reset()
    const dropped = old.filter(name => adjustCount(this.#readers, name, -1) === 0)
    if (dropped.length > 0) this.#watch.reset()
    // The last reader may go before the group has seen a topic that was created for it.
    this.#initialize(dropped, { isAwaited: true })
  }

  protected override isFree(): boolean {
    return true
  }

  protected keyOf(): undefined {
    return undefined
  }

  protected encodeGroup(): Buffer {
    return encodeRecordValue(groupRecord, { epoch: this.generation, metadataHash: this.#topicsHash })
  }

  protected ownTombstones(): KeyedRecord[] {
    return [keyedRecordOf(topicsRecord.number, [this.id], null)]
  }

  /**
   * Marks all partitions of some topics as initializing, unless they have a state. False if there is no room.
   */
  #initialize(names: Iterable<string>, { isAwaited }: { isAwaited: boolean }): boolean {
    const missing = this.#findMissing(names)
    const hasRoom = this.world.memory.allows(this, this.#topics.growthBy(missing))
    if (hasRoom) this.#add(missing, () => isAwaited)
    else if (isAwaited) {
      // The members may go before there is room. A first partition is reserved, and with it the others count
      // as added ones.
      const unknown = missing.filter(({ topicId }) => !this.#topics.has(topicId))
      const firsts = unknown.map(topic => ({ ...topic, partitions: [0] }))
      this.#add(firsts, () => true)
    }
    return hasRoom
  }

  /** Returns the topics that lose their last reader if a member changes its subscription. */
  #findDropped(before: readonly string[], after: readonly string[] | null): string[] {
    if (!after) return []
    const kept = new Set(after)
    return before.filter(name => !kept.has(name) && this.#readers.get(name) === 1)
  }

  #countAbsent(names: Iterable<string>): number {
    return [...names].filter(name => !this.world.topics.findTopic(name)).length
  }

  #findMissing(names: Iterable<string>): MissingTopic[] {
    return [...names].flatMap(name => {
      const topic = this.world.topics.findTopic(name)
      const partitions = topic ? this.#topics.missingOf(topic.topicId, topic.partitions) : []
      return partitions.length === 0 ? [] : { name, topicId: topic!.topicId, partitions }
    })
  }

  #add(missing: readonly MissingTopic[], isAwaited: (name: string) => boolean): void {
    for (const { topicId, name, partitions } of missing)
      this.#topics.add(topicId, name, partitions, isAwaited(name))
    if (missing.length > 0) this.#writeTopics()
  }

  #findSilent(): void {
    const now = this.world.clock.mono()
    const { sessionTimeoutMs, heartbeatIntervalMs } = this.settings
    const lastHeard = now - MISSED_HEARTBEATS * Math.max(CHECK_MS, heartbeatIntervalMs, this.world.appendMs())
    const silent = this.members.all().filter(member => member.sessionDeadline - sessionTimeoutMs < lastHeard)
    const ids = new Set(silent.map(({ id }) => id))
    if (ids.symmetricDifference(this.#silent).size > 0)
      this.invalidate('silence-changed', `${ids.size} members are missing heartbeats`)
    this.#silent = ids
    this.#checkAt = now + CHECK_MS
  }

  #sharedOf(name: string) {
    const topicId = this.world.topics.findTopic(name)?.topicId ?? ''
    return { topicId, partitions: this.#topics.initializedOf(topicId) }
  }

  #writeTopics(): void {
    this.write(this.#topicsRecord())
  }

  #topicsRecord(): KeyedRecord {
    return keyedRecordOf(topicsRecord.number, [this.id], this.#topics.encode())
  }
}

/** A name has an entry in `#readers`. Its text belongs to a member. */
const READERS_BYTES = 96
