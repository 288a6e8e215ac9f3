/**
 * A group of the consumer protocol (KIP-848): the coordinator assigns partitions of the topics that the
 * members name, or that their regular expressions match. `heartbeat/heartbeat-group` has the loop.
 *
 * While a running classic group is upgraded, it also has classic members. They use JoinGroup, SyncGroup and
 * Heartbeat, and nobody waits for them: a join is answered at once, with the member's epoch as the
 * generation, and the sync returns the coordinator's assignment. REBALANCE_IN_PROGRESS tells a member to take
 * its next step. `conversion` makes a consumer group of a classic one, and back.
 */
import type { LinearPattern } from '../../../base/linear-pattern.ts'
import { ErrorCode, KafkaError } from '../../../protocol/errors.ts'
import {
  encodeRecordValue,
  groupRecords,
  readRecordValue,
} from '../../../protocol/internal/coordinator-records.ts'
import type { KeyedRecord } from '../../../protocol/logged-entry.ts'
import type { ConsumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { PartitionAssignor } from '../assignors/assignor.ts'
import { assignRanges } from '../assignors/range.ts'
import { assignUniformly } from '../assignors/uniform.ts'
import type { JoinInput, SyncInput } from '../classic/group-input.ts'
import { type JoinResponse, refusedJoin, type SyncResponse } from '../classic/group-responses.ts'
import type { ClassicDescription, CommittedPartition, Group, MemberClaim } from '../group.ts'
import { someItem, type TargetAssignment, unionOfItems } from '../heartbeat/assignment.ts'
import { type GroupWorld, HeartbeatGroup, type HeartbeatInput } from '../heartbeat/heartbeat-group.ts'
import { type HeartbeatMember, JOIN_EPOCH } from '../heartbeat/members.ts'
import type { SlicedWork } from '../heartbeat/pace.ts'
import {
  keyedRecordOf,
  readMemberRecords,
  requireStorable,
  type StoredRecord,
} from '../heartbeat/record-format.ts'
import { commonMetadataOf, type HeartbeatClient } from '../heartbeat/request-checks.ts'
import { metadataHashOf, TopicMonitor } from '../topic-directory.ts'
import {
  BLANK_CONSUMER,
  type ConsumerMetadata,
  classicMetadataOf,
  consumerFormat,
  partitionItemsOf,
  topicPartitionsOf,
} from './consumer-records.ts'
import { classicDescriptionOf } from './description.ts'
import {
  readClassicSubscription,
  withTopicIds,
  withTopicNames,
  writeClassicAssignment,
} from './embedded-protocol.ts'
import { compileRegex, type TopicAuthorizer } from './regex-subscription.ts'
import { ConsumerSubscriptions } from './subscriptions.ts'

export type ConsumerGroupMember = HeartbeatMember<ConsumerMetadata>
export type ConsumerHeartbeat = RequestOf<typeof ConsumerGroupHeartbeat>

export interface ConsumerClient extends HeartbeatClient {
  /** Returns the client's rights, for a regular expression. */
  viewer(): TopicAuthorizer
  /** Set if the client's heartbeats time out after one interval. */
  readonly roundTripMs?: number
}

/** The assignors that `group.consumer.assignors` can name. */
const ASSIGNORS: Readonly<Record<string, PartitionAssignor>> = {
  uniform: assignUniformly,
  range: assignRanges,
}
/** Each heartbeat looks at all expressions of its group, and each has a set of topics. */
const REGEXES_MAX = 100
const { consumerGroupMetadata: groupRecord, consumerGroupRegularExpression: regexRecord } = groupRecords

export class ConsumerGroup extends HeartbeatGroup<ConsumerMetadata> {
  readonly type = 'consumer'
  readonly #subscriptions = new ConsumerSubscriptions()
  readonly #watch: TopicMonitor
  #topicsHash = 0
  #classicMembers = 0
  /** The expressions that have a record, or had one when the group was restored. */
  readonly #storedRegexes = new Set<string>()

  constructor(id: string, world: GroupWorld) {
    super(id, world, consumerFormat)
    this.#watch = new TopicMonitor(world.topics)
  }

  /** Restores a group from the last record of each key. */
  static restore(id: string, world: GroupWorld, records: readonly StoredRecord[]): ConsumerGroup {
    const group = new ConsumerGroup(id, world)
    const stored = records.find(({ type }) => type === groupRecord.number)
    const { epoch = 1, metadataHash = 0 } = stored ? readRecordValue(groupRecord, stored.value) : {}
    group.#topicsHash = metadataHash
    group.restore(epoch, readMemberRecords(consumerFormat, records, BLANK_CONSUMER), records)
    for (const { type, name, value } of records) {
      if (type !== regexRecord.number) continue
      group.#storedRegexes.add(name)
      const topics = group.#subscriptions.regexes.get(name)?.topics
      for (const topic of readRecordValue(regexRecord, value).topics) topics?.add(topic)
    }
    return group
  }

  /** Creates a group with the members of a classic one, and writes all its records. */
  static of(classic: Group, world: GroupWorld, members: readonly ConsumerGroupMember[]): ConsumerGroup {
    const group = new ConsumerGroup(classic.id, world)
    group.restore(Math.max(classic.generation, 1), members)
    // Without the hash, the next step computes a target. A complete assignment needs none (KAFKA-18687).
    if (classic.state === 'Stable' && group.members.ownedItems === group.countWantedItems())
      group.#topicsHash = metadataHashOf(world.topics, group.#subscriptions.topicsOf())
    for (const record of group.records()) group.write(record)
    return group
  }

  get hasOnlyClassicMembers(): boolean {
    return this.size > 0 && this.#classicMembers === this.size
  }

  /** The assignor that most members ask for, or else the broker's first. */
  get assignorName(): string {
    const votes = Map.groupBy(this.members.all(), ({ metadata }) => metadata.serverAssignor)
    const votesFor = (name: string) => votes.get(name)?.length ?? 0
    return this.world.settings.consumerAssignors.reduce((best, name) =>
      votesFor(name) > votesFor(best) ? name : best,
    )
  }

  isSubscribedTo(topic: string): boolean {
    return this.#subscriptions.has(topic)
  }

  /** Handles a ConsumerGroupHeartbeat request whose epoch is not negative. */
  heartbeat(request: ConsumerHeartbeat, client: ConsumerClient) {
    const { memberId, instanceId, memberEpoch, subscribedTopicNames, topicPartitions } = request
    const source = request.subscribedTopicRegex || null
    const heartbeat: HeartbeatInput<ConsumerMetadata> = {
      memberId,
      instanceId,
      memberEpoch,
      owned: topicPartitions && partitionItemsOf(topicPartitions),
      metadataOf: (before = BLANK_CONSUMER) => ({
        ...commonMetadataOf(request, client, before),
        subscribedTopicNames: subscribedTopicNames?.toSorted() ?? before.subscribedTopicNames,
        subscribedTopicRegex: request.subscribedTopicRegex ?? before.subscribedTopicRegex,
        serverAssignor: request.serverAssignor ?? before.serverAssignor,
        classicMemberMetadata: null,
      }),
    }
    const known = this.admit(heartbeat)
    const { regexes } = this.#subscriptions
    const pattern = source === null || regexes.has(source) ? undefined : this.#compile(source)
    const member = this.register(heartbeat, known, pattern?.bytes)
    const regex = regexes.get(member.metadata.subscribedTopicRegex ?? '')
    // A new coordinator has the topics of an expression, but needs the rights of its members to follow them.
    const name = member.metadata.instanceId ?? memberId
    if (regex && (source !== null || !regex.knows(name))) regex.addMember(name, client.viewer(), pattern)
    // A static member inherits the partitions of its predecessor, who may have had other rights.
    if (regex && memberEpoch === JOIN_EPOCH) this.withhold(member, topicId => this.#hides(member, topicId))
    const hasChanged = this.progress(member, heartbeat)
    const hasSubscription = subscribedTopicNames !== null || request.subscribedTopicRegex !== null
    const isComplete = request.rebalanceTimeoutMs !== -1 && hasSubscription && topicPartitions !== null
    const { epoch, assigned } = member.current
    return {
      errorCode: ErrorCode.NONE,
      memberId,
      memberEpoch: epoch,
      heartbeatIntervalMs: this.intervalFor(member, client.roundTripMs),
      assignment: hasChanged || isComplete ? { topicPartitions: topicPartitionsOf(assigned) } : null,
    }
  }

  /** Handles the JoinGroup request of a classic member. */
  join(input: Omit<JoinInput, 'requestId'>): JoinResponse {
    const { groupInstanceId: instanceId, protocols } = input
    const subscription = protocols[0] && readClassicSubscription(protocols[0].metadata)
    const isEnabled = this.world.settings.migrationPolicy !== 'disabled'
    if (!subscription || !isEnabled || input.protocolType !== 'consumer' || !this.commonProtocolOf(protocols))
      throw new KafkaError('INCONSISTENT_GROUP_PROTOCOL')
    const memberId = input.memberId || input.newMemberId
    const heartbeat: HeartbeatInput<ConsumerMetadata> = {
      memberId,
      instanceId,
      memberEpoch: JOIN_EPOCH,
      owned: withTopicIds(subscription.ownedPartitions, this.world.topics),
      metadataOf: () => classicMetadataOf(input, subscription),
    }
    if (input.memberId !== '' && instanceId !== null) this.members.require(heartbeat)
    const known = this.admit(heartbeat, true)
    if (input.memberId === '' && instanceId === null && input.requiresMemberId)
      return refusedJoin(ErrorCode.MEMBER_ID_REQUIRED, memberId)
    const member = this.register(heartbeat, known)
    this.progress(member, heartbeat)
    this.startRebalanceTimeout(member)
    const generation = { generationId: member.current.epoch, protocolName: protocols[0]!.name }
    return { ...refusedJoin(ErrorCode.NONE, memberId), ...generation, protocolType: 'consumer' }
  }

  /** Handles the SyncGroup request of a classic member. */
  sync(input: Omit<SyncInput, 'requestId'>): SyncResponse {
    const member = this.#requireClassic(input)
    const { name, metadata } = member.metadata.classicMemberMetadata!.supportedProtocols[0]!
    if ((input.protocolType ?? 'consumer') !== 'consumer' || (input.protocolName ?? name) !== name)
      throw new KafkaError('INCONSISTENT_GROUP_PROTOCOL')
    member.rebalanceDeadline = Number.POSITIVE_INFINITY
    this.extendSession(member)
    const assignment = writeClassicAssignment(
      withTopicNames(member.current.assigned, this.world.topics),
      metadata,
    )
    return { errorCode: ErrorCode.NONE, protocolType: 'consumer', protocolName: name, assignment }
  }

  /** Handles the Heartbeat request of a classic member, and returns the error code. */
  classicHeartbeat(claim: MemberClaim): number {
    const member = this.#requireClassic(claim)
    this.extendSession(member)
    this.advance()
    const { epoch, state } = member.current
    // A classic member stops its work to rejoin. So it is called only when all that it waits for is free.
    const isWaiting = () => someItem(member.target, (key, number) => !this.isFree(member, key, number))
    const isUpToDate =
      epoch === this.targetEpoch && (state === 'stable' || (state === 'unreleased' && isWaiting()))
    if (isUpToDate) return ErrorCode.NONE
    if (member.rebalanceDeadline === Number.POSITIVE_INFINITY) this.startRebalanceTimeout(member)
    return ErrorCode.REBALANCE_IN_PROGRESS
  }

  /** Returns the name of the first of some protocols that all classic members support. */
  commonProtocolOf(protocols: readonly { name: string }[]): string | undefined {
    const supports = (name: string) => (member: ConsumerGroupMember) =>
      member.metadata.classicMemberMetadata?.supportedProtocols.some(own => own.name === name) ?? true
    return protocols.find(({ name }) => this.members.all().every(supports(name)))?.name
  }

  describe(): ClassicDescription {
    return classicDescriptionOf(this, this.assignorName, ({ metadata, current }) => ({
      topics: metadata.subscribedTopicNames,
      partitions: withTopicNames(unionOfItems(current.assigned, current.revoking), this.world.topics),
    }))
  }

  override records(): KeyedRecord[] {
    return [...super.records(), ...this.#storedRegexes.values().map(source => this.#regexRecord(source))]
  }

  protected get settings() {
    return this.world.settings.consumerSettingsOf(this.id)
  }

  protected get ownBytes(): number {
    return this.#subscriptions.bytes
  }

  protected countWantedItems(): number {
    const { topics } = this.world
    const names = this.#subscriptions.topicsOf().values()
    return names.reduce((count, name) => count + (topics.findTopic(name)?.partitions ?? 0), 0)
  }

  protected refresh(): void {
    const hasRoom = (growth: number) => this.world.memory.allows(this, growth)
    for (const [source, regex] of this.#subscriptions.regexes) {
      if (regex.advance(this.world, hasRoom)) {
        this.#storedRegexes.add(source)
        this.write(this.#regexRecord(source))
        this.#watch.reset()
        this.invalidate('topics-changed', 'the topics matching a regular expression have changed')
      }
      if (regex.isScanning) this.wake(this.world.regexTime.readyAt)
    }
    if (!this.#watch.hasChanged(this.#subscriptions)) return
    const hash = metadataHashOf(this.world.topics, this.#subscriptions.topicsOf())
    if (hash !== this.#topicsHash) this.invalidate('topics-changed', 'the subscribed topics have changed')
    this.#topicsHash = hash
  }

  protected *assign(members: readonly ConsumerGroupMember[]): SlicedWork<TargetAssignment[]> {
    const assignor = ASSIGNORS[this.assignorName]!
    const subscriptions = members.map(({ metadata }) => this.#subscriptions.of(metadata))
    const layouts = yield* this.#subscriptions.layoutsOf(subscriptions, this.world.topics)
    return yield* assignor(
      members.map(({ id, metadata: { instanceId, rackId }, target }, i) => {
        return { id, instanceId, rackId, topics: layouts.get(subscriptions[i]!)!, target }
      }),
    )
  }

  protected onMetadata(memberId: string, before?: ConsumerMetadata, after?: ConsumerMetadata): void {
    this.#classicMembers += Number(!!after?.classicMemberMetadata) - Number(!!before?.classicMemberMetadata)
    const regex = this.#subscriptions.regexes.get(before?.subscribedTopicRegex ?? '')
    regex?.removeMember(before!.instanceId ?? memberId)
    const added = after && this.#subscriptions.add(after)
    const removed = before && this.#subscriptions.remove(before)
    const member = this.members.find(memberId)
    if (before?.rackId !== after?.rackId || before?.serverAssignor !== after?.serverAssignor)
      this.invalidate('metadata-changed', `${memberId} changed its rack or assignor`, member)
    if (added === removed) return
    this.invalidate('subscription-changed', `${memberId} changed its subscription`, member)
    if (added?.members === 1 || removed?.members === 0) this.#watch.reset()
    const source = removed?.regex
    if (source && !this.#subscriptions.regexes.has(source) && this.#storedRegexes.delete(source))
      this.write(keyedRecordOf(regexRecord.number, [this.id, source], null))
  }

  protected keyOf({ topicId }: CommittedPartition): string {
    return topicId
  }

  protected encodeGroup(): Buffer {
    return encodeRecordValue(groupRecord, { epoch: this.generation, metadataHash: this.#topicsHash })
  }

  protected ownTombstones(): KeyedRecord[] {
    const regexes = this.#storedRegexes
      .values()
      .map(one => keyedRecordOf(regexRecord.number, [this.id, one], null))
    // Only Kafka 4.0 wrote this record, but a group may be that old.
    return [...regexes, keyedRecordOf(groupRecords.consumerGroupPartitionMetadata.number, [this.id], null)]
  }

  protected override isClassic({ metadata }: ConsumerGroupMember): boolean {
    return metadata.classicMemberMetadata !== null
  }

  protected override sessionTimeoutMsOf({ metadata }: ConsumerGroupMember): number {
    return metadata.classicMemberMetadata?.sessionTimeoutMs ?? this.settings.sessionTimeoutMs
  }

  /** A target may be computed before an expression is matched with the rights of a new member. */
  protected override isFree(member: ConsumerGroupMember, topicId: string, partition: number): boolean {
    return !this.#hides(member, topicId) && super.isFree(member, topicId, partition)
  }

  protected override wants({ metadata }: ConsumerGroupMember, topicId: string): boolean {
    return this.#subscriptions.includes(metadata, this.world.topics.findTopicName(topicId) ?? '')
  }

  #hides({ id, metadata }: ConsumerGroupMember, topicId: string): boolean {
    const regex = this.#subscriptions.regexes.get(metadata.subscribedTopicRegex ?? '')
    return regex?.hides(this.world.topics.findTopicName(topicId) ?? '', metadata.instanceId ?? id) === true
  }

  #compile(source: string): LinearPattern {
    if (this.#subscriptions.regexes.size >= REGEXES_MAX) {
      const text = `The members of a group can use at most ${REGEXES_MAX} different regular expressions.`
      throw new KafkaError('INVALID_REGULAR_EXPRESSION', text)
    }
    const pattern = compileRegex(source)
    requireStorable('regular expression', [this.id, source])
    return pattern
  }

  #requireClassic({ memberId, groupInstanceId, generationId }: MemberClaim): ConsumerGroupMember {
    const member = this.members.require({ memberId, instanceId: groupInstanceId })
    if (!this.isClassic(member)) throw new KafkaError('UNKNOWN_MEMBER_ID')
    if (generationId !== member.current.epoch) throw new KafkaError('ILLEGAL_GENERATION')
    return member
  }

  #regexRecord(source: string): KeyedRecord {
    const topics = [...(this.#subscriptions.regexes.get(source)?.topics ?? [])]
    const value = encodeRecordValue(regexRecord, { topics, version: 0, timestamp: this.world.clock.wall() })
    return keyedRecordOf(regexRecord.number, [this.id, source], value)
  }
}
