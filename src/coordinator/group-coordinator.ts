/**
 * The group coordinator as request handlers see it. Each API has one method, which takes the decoded request
 * and returns the response.
 *
 * This class checks requests, finds the partition that a group belongs to, and builds errors in the form that
 * each API and version requires. The groups themselves are in `groups/`.
 *
 * In the classic protocol, one client of each group assigns the partitions. In consumer groups (KIP-848),
 * share groups (KIP-932) and streams groups (KIP-1071), the coordinator does.
 */

import type { BackgroundTask, BackgroundTasks } from '../base/background-tasks.ts'
import { type Clock, pause } from '../base/clock.ts'
import type { QuotaOwner } from '../base/owner-quota.ts'
import type { Random } from '../base/random.ts'
import type { RetentionClock } from '../base/retention-clock.ts'
import { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import { Subscribers } from '../base/subscribers.ts'
import { errorCodeOf } from '../protocol/error-code-of.ts'
import { ErrorCode, errorName, KafkaError } from '../protocol/errors.ts'
import type { DeleteGroups } from '../protocol/messages/delete-groups.ts'
import type { Heartbeat } from '../protocol/messages/heartbeat.ts'
import type { JoinGroup } from '../protocol/messages/join-group.ts'
import type { LeaveGroup } from '../protocol/messages/leave-group.ts'
import type { ListGroups } from '../protocol/messages/list-groups.ts'
import type { OffsetCommit } from '../protocol/messages/offset-commit.ts'
import type { OffsetDelete } from '../protocol/messages/offset-delete.ts'
import type {
  OffsetFetch,
  OffsetFetchGroup,
  OffsetFetchGroupResult,
} from '../protocol/messages/offset-fetch.ts'
import type { StreamsGroupTopologyDescriptionUpdate } from '../protocol/messages/streams-group-topology-description-update.ts'
import type { SyncGroup } from '../protocol/messages/sync-group.ts'
import type { TxnOffsetCommit } from '../protocol/messages/txn-offset-commit.ts'
import type { TransactionEnd } from '../protocol/record-control.ts'
import { RequestBudget } from '../protocol/request-budget.ts'
import { type RequestOf, type ResponseOf, ZERO_UUID } from '../protocol/schema.ts'
import type { CoordinatorLogger } from './coordinator-logger.ts'
import {
  firstOfEachName,
  memberUuid,
  newMemberId,
  PROTOCOLS_MAX,
  serveHeartbeat,
  serveJoin,
  serveLeave,
  serveSync,
} from './groups/classic/classic-requests.ts'
import { type JoinResponse, refusedJoin, refusedSync } from './groups/classic/group-responses.ts'
import type { ConsumerClient, ConsumerHeartbeat } from './groups/consumer/consumer-group.ts'
import { requireValidConsumerHeartbeat, serveConsumerHeartbeat } from './groups/consumer/consumer-requests.ts'
import { GroupDescriber } from './groups/group-describer.ts'
import { GroupMemory } from './groups/group-memory.ts'
import type { GroupPartition } from './groups/group-partition.ts'
import { GROUP_SETTINGS, type GroupSettings } from './groups/group-settings.ts'
import { GroupStore } from './groups/group-store.ts'
import { HeartbeatGroup } from './groups/heartbeat/heartbeat-group.ts'
import { DutyCycle } from './groups/heartbeat/pace.ts'
import { requireValidRequest } from './groups/heartbeat/request-checks.ts'
import { commitErrorCode, commitResponse, planCommit } from './groups/offset-commit.ts'
import { fetchOffsets, refusedOffsets } from './groups/offset-fetch.ts'
import {
  type DeletedTopic,
  deleteGroupAndOffsets,
  deleteTopicOffsets,
  expireOffsets,
  serveOffsetDelete,
} from './groups/offset-removal.ts'
import { openGroupPartition } from './groups/open-partition.ts'
import { RebalanceHistory } from './groups/rebalances/history.ts'
import type { ShareClient, ShareHeartbeat } from './groups/share/share-group.ts'
import { requireValidShareHeartbeat, serveShareHeartbeat } from './groups/share/share-requests.ts'
import type { ShareStateCalls } from './groups/share/share-states.ts'
import type { StreamsHeartbeat } from './groups/streams/streams-group.ts'
import {
  requireValidStreamsHeartbeat,
  type StreamsClient,
  serveStreamsHeartbeat,
  serveTopologyDescription,
} from './groups/streams/streams-requests.ts'
import type { TopicDirectory } from './groups/topic-directory.ts'
import { appendErrorCode, CoordinatorRuntime } from './runtime.ts'

/** Deleting a group reads all its offsets into memory. */
const DELETIONS_PER_PART = 100

/** The client that sends a request. */
interface Owned {
  /** The user towards whose share of the limits a new group counts. */
  owner?: QuotaOwner
}

export interface GroupRequestContext extends Owned {
  version: number
  clientId: string
  /** Address in Kafka's format, such as `/127.0.0.1`. */
  clientHost: string
  /** Tells what the client may see. Undefined means everything. */
  visible?: GroupVisibility | undefined
}

export interface GroupVisibility {
  group(groupId: string): boolean
  /** `isNamed` tells whether the request names the topic. Only then does a no count as a refusal. */
  topic(name: string, isNamed: boolean): boolean
}

/** Part of the time that the broker may spend on the regular expressions of consumers. */
const REGEX_SHARE = 0.25

export interface GroupCoordinatorOptions {
  /** Returns the number of partitions of `__consumer_offsets`, even before the topic exists. */
  partitions: () => number
  clock: Clock
  tasks: BackgroundTasks
  /** Clock for the expiry of committed offsets. */
  time: RetentionClock
  random: Random
  logger: CoordinatorLogger
  topics: TopicDirectory
  shareCalls: ShareStateCalls
  settings?: Partial<GroupSettings>
}

/** Coordinates the groups of all partitions of `__consumer_offsets` that this node leads. */
export class GroupCoordinator {
  /** The coordinators by partition, including those that are still loading. */
  readonly runtime: CoordinatorRuntime<GroupPartition>
  readonly memory: GroupMemory
  readonly describe: GroupDescriber
  readonly rebalances: RebalanceHistory
  /** Notified with the id of each group that is deleted or expires here. */
  readonly onGroupDeleted = new Subscribers<[groupId: string]>()
  readonly #partitions: () => number
  readonly #clock: Clock
  readonly #time: RetentionClock
  readonly #random: Random
  readonly #budget: SchedulingGroup
  readonly #topics: TopicDirectory
  readonly #settings: GroupSettings
  readonly #logger: CoordinatorLogger
  readonly #expiry: BackgroundTask
  /** The topics for the next pass of `onTopicDeleted`, and the promise of the last pass. */
  readonly #deletedTopics: DeletedTopic[] = []
  #forgetting = Promise.resolve()

  constructor(options: GroupCoordinatorOptions) {
    const { clock, tasks, logger, random } = options
    const settings = { ...GROUP_SETTINGS, ...options.settings }
    this.#partitions = options.partitions
    this.#clock = clock
    this.#time = options.time
    this.#random = random
    this.#budget = new SchedulingGroup(clock, 'foreground')
    this.describe = new GroupDescriber(groupId => this.#require(groupId))
    this.#topics = options.topics
    this.#settings = settings
    this.#logger = logger
    this.memory = new GroupMemory(settings)
    this.rebalances = new RebalanceHistory(clock, options.topics)
    const parts = {
      shareCalls: options.shareCalls,
      rebalances: this.rebalances,
      countGroups: () => this.size,
      onDeleted: (groupId: string) => this.onGroupDeleted.notify(groupId),
    }
    const regexTime = new DutyCycle(REGEX_SHARE)
    const world = { clock, topics: options.topics, settings, memory: this.memory, regexTime }
    this.runtime = new CoordinatorRuntime({
      kind: 'groups',
      tasks,
      clock,
      logger,
      openStore: GroupStore.open,
      open: context => openGroupPartition(context, world, parts),
    })
    const everyMs = settings.offsetsRetentionCheckIntervalMs
    this.#expiry = tasks.start('offset-expiry', { everyMs }, () => this.expireOffsets())
  }

  /** Stops all coordinators. Waiting members get NOT_COORDINATOR. */
  close(): void {
    this.#expiry.stop()
    this.runtime.close()
  }

  /** Number of groups that this node coordinates. */
  get size(): number {
    let count = 0
    for (const { size } of this.runtime.coordinators()) count += size
    return count
  }

  coordinatorPartition(groupId: string): number {
    return coordinatorPartition(groupId, this.#partitions())
  }

  async join(
    request: RequestOf<typeof JoinGroup>,
    context: GroupRequestContext,
  ): Promise<ResponseOf<typeof JoinGroup>> {
    const answer = await this.#join(request, context)
    // Versions of JoinGroup below 7 cannot encode null as the protocol name.
    return context.version < 7 ? { ...answer, protocolName: answer.protocolName ?? '' } : answer
  }

  async #join(
    request: RequestOf<typeof JoinGroup>,
    { version, clientId, clientHost, owner }: GroupRequestContext,
  ): Promise<JoinResponse> {
    const { groupId, memberId, sessionTimeoutMs } = request
    const { groupMinSessionTimeoutMs, groupMaxSessionTimeoutMs } = this.#settings
    if (groupId === '') return refusedJoin(ErrorCode.INVALID_GROUP_ID, memberId)
    if (sessionTimeoutMs < groupMinSessionTimeoutMs || sessionTimeoutMs > groupMaxSessionTimeoutMs) {
      return refusedJoin(ErrorCode.INVALID_SESSION_TIMEOUT, memberId)
    }
    const protocols = firstOfEachName(request.protocols)
    if (protocols.length > PROTOCOLS_MAX) return refusedJoin(ErrorCode.INVALID_REQUEST, memberId)
    const input = {
      ...request,
      protocols,
      clientId,
      clientHost,
      newMemberId: newMemberId(request.groupInstanceId ?? clientId, this.#random),
      // Version 0 of JoinGroup has no separate rebalance timeout, so the session timeout is used instead.
      rebalanceTimeoutMs: version === 0 ? sessionTimeoutMs : request.rebalanceTimeoutMs,
      requiresMemberId: version >= 4,
      supportsSkippingAssignment: version >= 9,
    }
    try {
      const partition = this.#require(groupId)
      return await partition.serveFor(owner, groupId, () => serveJoin(partition, groupId, input))
    } catch (error) {
      return refusedJoin(appendErrorCode(error), memberId)
    }
  }

  async sync(
    request: RequestOf<typeof SyncGroup>,
    { version }: Pick<GroupRequestContext, 'version'>,
  ): Promise<ResponseOf<typeof SyncGroup>> {
    if (version >= 5 && (request.protocolType === null || request.protocolName === null)) {
      return refusedSync(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    }
    if (request.groupId === '') return refusedSync(ErrorCode.INVALID_GROUP_ID)
    try {
      return await serveSync(this.#require(request.groupId), request.groupId, request)
    } catch (error) {
      return refusedSync(appendErrorCode(error))
    }
  }

  async heartbeat(request: RequestOf<typeof Heartbeat>): Promise<ResponseOf<typeof Heartbeat>> {
    if (request.groupId === '') return { errorCode: ErrorCode.INVALID_GROUP_ID }
    try {
      return { errorCode: await serveHeartbeat(this.#require(request.groupId), request.groupId, request) }
    } catch (error) {
      const errorCode = appendErrorCode(error)
      // While the coordinator loads its groups, every heartbeat succeeds, because the member's group most
      // likely exists.
      return { errorCode: errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ? ErrorCode.NONE : errorCode }
    }
  }

  async leave(
    request: RequestOf<typeof LeaveGroup>,
    { version }: Pick<GroupRequestContext, 'version'>,
  ): Promise<ResponseOf<typeof LeaveGroup>> {
    if (request.groupId === '') return { errorCode: ErrorCode.INVALID_GROUP_ID }
    const leavers =
      version >= 3 ? request.members : [{ memberId: request.memberId, groupInstanceId: null, reason: null }]
    try {
      const errorCodes = await serveLeave(this.#require(request.groupId), request.groupId, leavers)
      if (version < 3) return { errorCode: errorCodes[0]! }
      const members = leavers.map(({ memberId, groupInstanceId }, i) => {
        return { memberId, groupInstanceId, errorCode: errorCodes[i]! }
      })
      return { errorCode: ErrorCode.NONE, members }
    } catch (error) {
      return { errorCode: appendErrorCode(error) }
    }
  }

  /** Rejects with the error for the client, as `streamsHeartbeat` and `describeTopology` do. */
  async consumerHeartbeat(sent: ConsumerHeartbeat, client: ConsumerClient & Owned & { version: number }) {
    // From version 1 on, the client chooses its member id.
    const needsId = client.version === 0 && sent.memberId === '' && sent.memberEpoch === 0
    const request = needsId ? { ...sent, memberId: memberUuid(this.#random) } : sent
    requireValidConsumerHeartbeat(request, this.#settings.consumerAssignors)
    return await this.#inTurn(
      request.groupId,
      partition => serveConsumerHeartbeat(partition, request, client),
      client.owner,
    )
  }

  async streamsHeartbeat(request: StreamsHeartbeat, client: StreamsClient & Owned) {
    requireValidStreamsHeartbeat(request, client)
    return await this.#inTurn(
      request.groupId,
      partition => serveStreamsHeartbeat(partition, request, client),
      client.owner,
    )
  }

  async shareHeartbeat(request: ShareHeartbeat, client: ShareClient & Owned) {
    requireValidShareHeartbeat(request)
    return await this.#inTurn(
      request.groupId,
      partition => serveShareHeartbeat(partition, request, client),
      client.owner,
    )
  }

  /** Serves a request for the offsets of a share group, with a function of `share/share-requests`. */
  async shareOffsets<T>(
    groupId: string,
    serve: (partition: GroupPartition) => Promise<T> | T,
    owner?: QuotaOwner,
  ): Promise<T> {
    if (groupId === '') throw new KafkaError('INVALID_GROUP_ID', 'The group id is empty.')
    await this.#inTurn(groupId, async partition => await partition.confirm())
    return await this.#inTurn(groupId, async partition => await serve(partition), owner)
  }

  async describeTopology(request: RequestOf<typeof StreamsGroupTopologyDescriptionUpdate>): Promise<void> {
    requireValidRequest(
      request.groupId !== '' && request.memberId !== '',
      'The groupId or the memberId is empty.',
    )
    await this.#inTurn(request.groupId, partition => serveTopologyDescription(partition, request))
  }

  /** Removes a member of a group of any type, as the end of its session would. Returns the error code. */
  async expireMember(groupId: string, memberId: string): Promise<number> {
    const leaver = { memberId, groupInstanceId: null, reason: 'its session was ended' }
    return (await serveLeave(this.#require(groupId), groupId, [leaver]).catch(forMembers))[0]!
  }

  async commitOffsets(
    request: RequestOf<typeof OffsetCommit>,
    { version, owner }: Pick<GroupRequestContext, 'version' | 'owner'>,
  ): Promise<ResponseOf<typeof OffsetCommit>> {
    const { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch: generationId } = request
    const now = this.#clock.wall()
    const plan = planCommit(request, version >= 10, this.#topics, this.#settings.offsetMetadataMaxBytes, now)
    try {
      const partition = this.#require(groupId)
      const claim = { memberId, groupInstanceId, generationId }
      const commit = { isTransactional: false, knowsEpochs: version >= 9, partitions: plan.partitions }
      const errorCode = await partition.serveFor(owner, groupId, () =>
        partition.commit(groupId, claim, commit, plan.records),
      )
      return commitResponse(request, errorCode, plan.errorCodes)
    } catch (error) {
      return commitResponse(request, commitErrorCode(error), plan.errorCodes)
    }
  }

  /**
   * Stores offsets that a producer commits with its transaction. `admit` makes sure that the coordinator of
   * the transaction knows the partition of `__consumer_offsets`. Each offset gets its own error code.
   */
  async commitInTransaction(
    request: RequestOf<typeof TxnOffsetCommit>,
    { version, owner }: Pick<GroupRequestContext, 'version' | 'owner'>,
    admit: () => Promise<void> | undefined,
  ): Promise<ResponseOf<typeof TxnOffsetCommit>> {
    const { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch: generationId } = request
    const { producerId, producerEpoch } = request
    const wanted = { groupId, retentionTimeMs: -1, topics: request.topics }
    const now = this.#clock.wall()
    const plan = planCommit(wanted, version >= 6, this.#topics, this.#settings.offsetMetadataMaxBytes, now)
    if (groupId === '') return commitResponse(wanted, ErrorCode.INVALID_GROUP_ID, plan.errorCodes)
    try {
      this.#require(groupId)
      // The group may begin another generation while the coordinator of the transaction is asked. So the
      // member is checked afterwards: its partitions may belong to somebody else by then.
      if (plan.records.length > 0) await admit()
      const partition = this.#require(groupId)
      const claim = { memberId, groupInstanceId, generationId }
      const commit = { isTransactional: true, knowsEpochs: version >= 6, partitions: plan.partitions }
      const errorCode = await partition.serveFor(owner, groupId, () =>
        partition.commit(groupId, claim, commit, plan.records, { producerId, producerEpoch }),
      )
      return commitResponse(wanted, errorCode, plan.errorCodes)
    } catch (error) {
      return commitResponse(wanted, commitErrorCode(error), plan.errorCodes)
    }
  }

  /** Ends a transaction in a partition of `__consumer_offsets`. Resolves when this is durable. */
  async endTransaction(partitionIndex: number, end: TransactionEnd): Promise<void> {
    await this.runtime.require(partitionIndex).endTransaction(end)
  }

  async fetchOffsets(
    request: RequestOf<typeof OffsetFetch>,
    context: Pick<GroupRequestContext, 'version' | 'visible'>,
    budget = new RequestBudget(),
  ): Promise<ResponseOf<typeof OffsetFetch>> {
    const { version } = context
    const fetchGroup = (group: OffsetFetchGroup) =>
      this.#fetchGroup(group, context, request.requireStable, budget)
    if (version >= 8) return { groups: await budget.answerEach(request.groups, fetchGroup) }
    const { groupId } = request
    const topics = request.topics?.map(topic => ({ ...topic, topicId: ZERO_UUID })) ?? null
    const group = { groupId, memberId: null, memberEpoch: -1, topics }
    const { topics: found, errorCode = ErrorCode.NONE } = await fetchGroup(group)
    if (version >= 2 || errorCode === ErrorCode.NONE) return { topics: found.map(named), errorCode }
    // Version 1 of OffsetFetch has no error code for the whole response, so every partition gets the error
    // code.
    return {
      topics: (topics ?? []).map(topic => ({
        name: topic.name,
        partitions: refusedOffsets(topic, errorCode),
      })),
    }
  }

  async list(request: RequestOf<typeof ListGroups>): Promise<ResponseOf<typeof ListGroups>> {
    if (this.runtime.isLoading) return { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, groups: [] }
    const states = new Set(request.statesFilter.map(state => state.toLowerCase()))
    const types = new Set(request.typesFilter.map(type => type.toLowerCase()))
    const groups = []
    for (const partition of this.runtime.coordinators()) {
      for (const { group } of partition.groups()) {
        const { id: groupId, state: groupState, type: groupType } = group
        if (states.size > 0 && !states.has(groupState.toLowerCase())) continue
        if (types.size > 0 && !types.has(groupType)) continue
        groups.push({ groupId, protocolType: group.protocolType ?? '', groupState, groupType })
      }
    }
    return { errorCode: ErrorCode.NONE, groups }
  }

  async delete(
    request: RequestOf<typeof DeleteGroups>,
    budget = new RequestBudget(),
  ): Promise<ResponseOf<typeof DeleteGroups>> {
    const deleteOne = async (groupId: string) => {
      try {
        return { groupId, errorCode: await deleteGroupAndOffsets(this.#require(groupId), groupId) }
      } catch (error) {
        return { groupId, errorCode: appendErrorCode(error) }
      }
    }
    const deletePart = (part: string[]) => Promise.all(part.map(deleteOne))
    return {
      results: await budget.answerInParts([...new Set(request.groupsNames)], deletePart, DELETIONS_PER_PART),
    }
  }

  async deleteOffsets(request: RequestOf<typeof OffsetDelete>): Promise<ResponseOf<typeof OffsetDelete>> {
    if (request.groupId === '') return { errorCode: ErrorCode.INVALID_GROUP_ID, topics: [] }
    try {
      return await serveOffsetDelete(this.#require(request.groupId), request)
    } catch (error) {
      return { errorCode: appendErrorCode(error), topics: [] }
    }
  }

  /**
   * Deletes the offsets that groups have committed for a deleted topic. That reads all groups, so the topics
   * that are deleted meanwhile share the next pass.
   */
  onTopicDeleted({ name, topicId }: { name: string; topicId: string }): Promise<void> {
    if (this.#deletedTopics.push({ name, topicId, deletedAt: this.#clock.wall() }) > 1)
      return this.#forgetting
    this.#forgetting = this.#forgetting.then(async () => {
      const topics = this.#deletedTopics.splice(0)
      for (const partition of [...this.runtime.coordinators()]) {
        await this.#tend(partition, 'offsets of a deleted topic could not be removed', () =>
          deleteTopicOffsets(partition, topics, this.#budget),
        )
      }
    })
    return this.#forgetting
  }

  /** Removes expired offsets. A timer calls this method every `offsets.retention.check.interval.ms`. */
  async expireOffsets(): Promise<void> {
    const yieldTurn = () => pause(this.#clock, 0, 'offset expiry, next slice')
    for (const partition of [...this.runtime.coordinators()]) {
      await this.#tend(partition, 'offset expiry failed', () =>
        expireOffsets(partition, this.#topics, this.#time, yieldTurn),
      )
    }
  }

  #require(groupId: string): GroupPartition {
    return this.runtime.require(this.coordinatorPartition(groupId))
  }

  /**
   * Serves a heartbeat in the first turn of the event loop that has time left. In a rebalance, hundreds of
   * members get their responses together, and so their next heartbeats arrive together.
   */
  async #inTurn<T>(
    groupId: string,
    serve: (partition: GroupPartition) => Promise<T>,
    owner?: QuotaOwner,
  ): Promise<T> {
    const turn = this.#budget.pause()
    if (turn) await turn
    const partition = this.#require(groupId)
    return await partition.serveFor(owner, groupId, () => serve(partition)).catch(forMembers)
  }

  async #fetchGroup(
    group: OffsetFetchGroup,
    { version, visible }: Pick<GroupRequestContext, 'version' | 'visible'>,
    requireStable: boolean,
    budget: RequestBudget,
  ): Promise<OffsetFetchGroupResult> {
    try {
      if (visible && !visible.group(group.groupId)) throw new KafkaError('GROUP_AUTHORIZATION_FAILED')
      const partition = this.#require(group.groupId)
      await partition.confirm()
      const found = partition.find(group.groupId)?.group
      if (found instanceof HeartbeatGroup) found.requireFetcher(group.memberId, group.memberEpoch)
      if (requireStable) await partition.settled()
      const onMissing = (topic: string, index: number) => {
        // Monitoring tools ask every known group about every topic.
        if (!found || found.isSubscribedTo(topic)) this.#warnIfRestored(group.groupId, topic, index)
      }
      const options = { byId: version >= 10, needsStable: requireStable, budget, onMissing }
      return await fetchOffsets(group, options, partition.store, this.#topics, visible?.topic)
    } catch (error) {
      return { groupId: group.groupId, topics: [], errorCode: appendErrorCode(error) }
    }
  }

  #warnIfRestored(group: string, topic: string, partition: number): void {
    if (!this.#topics.isRecentlyRestored(topic, partition, this.#clock.wall())) return
    const text = `group ${JSON.stringify(group)} has no offset for ${topic}-${partition} after a restore, so auto.offset.reset=latest skips the records there. Unless the group is new, set its offset with loggerhead group seek`
    this.#logger.limited('unplaced group', { event: 'group-unplaced', group, topic, partition }, text)
  }

  /**
   * Calls `run`, which removes offsets from a partition. If `run` fails, logs the failure and does not throw.
   * `expireOffsets` removes the remaining offsets later, because a timer calls it regularly.
   */
  async #tend(partition: GroupPartition, failure: string, run: () => Promise<void>): Promise<void> {
    try {
      await run()
    } catch (error) {
      this.#expiry.countFailure()
      this.#logger.limited(failure, { groups: partition.size, err: error }, failure)
    }
  }
}

/**
 * Returns the partition of `__consumer_offsets` that a group belongs to. Clients and tools rely on the
 * formula that Kafka uses in Java: `Utils.abs(groupId.hashCode()) % partitions`.
 */
export function coordinatorPartition(groupId: string, partitions: number): number {
  let hash = 0
  for (let i = 0; i < groupId.length; i++) hash = (Math.imul(31, hash) + groupId.charCodeAt(i)) | 0
  return (hash === -0x8000_0000 ? 0 : Math.abs(hash)) % partitions
}

/** Rethrows the error of a failed append as the error that group members know how to handle. */
function forMembers(error: unknown): never {
  const code = appendErrorCode(error)
  throw code === errorCodeOf(error) ? error : new KafkaError(errorName(code)!, (error as Error).message)
}

function named({ name = '', partitions }: OffsetFetchGroupResult['topics'][number]) {
  return { name, partitions }
}
