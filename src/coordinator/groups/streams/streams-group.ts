/**
 * A group of Kafka Streams (KIP-1071): the coordinator assigns the tasks of a topology, as active tasks and
 * as standby tasks. A member is a thread of a process. `heartbeat/heartbeat-group` has the loop.
 *
 * A problem that can pass, such as a missing topic, is a status in a successful response. The members have no
 * tasks while it lasts.
 *
 * Invariants:
 * - An active task has one owner.
 * - A process has a task at most once, in any role, because its threads share one folder of state.
 */
import { isDeepStrictEqual } from 'node:util'
import { addToSet } from '../../../base/collections/maps.ts'
import { ErrorCode, KafkaError, truncateMessage } from '../../../protocol/errors.ts'
import {
  encodeRecordValue,
  groupRecords,
  readRecordValue,
} from '../../../protocol/internal/coordinator-records.ts'
import type { KeyedRecord } from '../../../protocol/logged-entry.ts'
import type { StreamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import type { StreamsGroupTopologyDescriptionUpdate } from '../../../protocol/messages/streams-group-topology-description-update.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { assignTasks } from '../assignors/sticky-tasks.ts'
import { classicDescriptionOf } from '../consumer/description.ts'
import type { ClassicDescription, CommittedPartition } from '../group.ts'
import { estimateHeapBytes, MEMORY_RETRY_MS } from '../group-memory.ts'
import {
  areSameItems,
  hasItem,
  type ItemSet,
  NO_ITEMS,
  someItem,
  type TargetAssignment,
} from '../heartbeat/assignment.ts'
import { type GroupWorld, HeartbeatGroup, type HeartbeatInput } from '../heartbeat/heartbeat-group.ts'
import { type HeartbeatMember, JOIN_EPOCH } from '../heartbeat/members.ts'
import { KAFKA_INTERVAL_MS, type SlicedWork } from '../heartbeat/pace.ts'
import {
  keyedRecordOf,
  readMemberRecords,
  requireStorable,
  type StoredRecord,
} from '../heartbeat/record-format.ts'
import { commonMetadataOf, type HeartbeatClient, requireValidRequest } from '../heartbeat/request-checks.ts'
import { PlannedTopology } from './planned-topology.ts'
import {
  BLANK_STREAMS_MEMBER,
  type StreamsMetadata,
  streamsFormat,
  TaskRole,
  taskItemsOf,
  taskListsOf,
} from './streams-records.ts'
import { reportAfter, TaskReports } from './task-reports.ts'
import { type StreamsGroupStatus, StreamsStatusCode, type StreamsTopology } from './topology.ts'

export type StreamsGroupMember = HeartbeatMember<StreamsMetadata>
export type StreamsHeartbeat = RequestOf<typeof StreamsGroupHeartbeat>

const { streamsGroupMetadata: groupRecord, streamsGroupTopology: topologyRecord } = groupRecords
/** Kafka's defaults. They matter only for warm-up tasks, which Kafka 4.4 does not assign either. */
const WARMUP_SETTINGS = {
  acceptableRecoveryLagLegacy: 0,
  acceptableRecoveryLag: 10_000,
  taskOffsetIntervalMs: 60_000,
}
/** Tells a member to ask again, because the endpoints have no room in the memory. */
const NO_ENDPOINTS_EPOCH = -1
const NO_TOPOLOGY: StreamsTopology = { epoch: -1, subtopologies: [] }

export class StreamsGroup extends HeartbeatGroup<StreamsMetadata> {
  readonly type = 'streams'
  readonly reports = new TaskReports()
  #topology: PlannedTopology
  #topicsHash = 0
  /** The settings with which the target was computed, in the form in which Kafka stores them. */
  #assignmentConfigs: readonly { key: string; value: string }[] | null = null
  #firstTargetAt = Number.NEGATIVE_INFINITY
  /** The member that has asked all others to stop. */
  #shutdownBy: string | undefined
  #endpointsEpoch = 0
  #endpoints: ReturnType<PlannedTopology['endpointsOf']> | undefined
  #endpointsBytes = 0
  #endpointsRetryAt = Number.NEGATIVE_INFINITY

  constructor(id: string, world: GroupWorld) {
    super(id, world, streamsFormat)
    this.#topology = new PlannedTopology(NO_TOPOLOGY, world.topics)
  }

  /** Restores a group from the last record of each key. */
  static restore(id: string, world: GroupWorld, records: readonly StoredRecord[]): StreamsGroup {
    const group = new StreamsGroup(id, world)
    const bytesOf = ({ number }: { number: number }) => records.find(({ type }) => type === number)?.value
    const [stored, topology] = [bytesOf(groupRecord), bytesOf(topologyRecord)]
    const value = stored && readRecordValue(groupRecord, stored)
    group.#topicsHash = value?.metadataHash ?? 0
    group.#assignmentConfigs = value?.lastAssignmentConfigs ?? null
    if (topology)
      group.#topology = new PlannedTopology(readRecordValue(topologyRecord, topology), world.topics)
    // This epoch is not stored. It must differ from the one that the members have from the last coordinator.
    group.#endpointsEpoch = Math.floor(world.clock.wall()) % 2 ** 30
    group.restore(value?.epoch ?? 1, readMemberRecords(streamsFormat, records, BLANK_STREAMS_MEMBER), records)
    return group
  }

  override get state() {
    if (this.size > 0 && this.#topology.plan.problem) return 'NotReady'
    // The next heartbeat will notice that the topics have changed.
    return this.size > 0 && this.#topology.hash !== this.#topicsHash ? 'Assigning' : super.state
  }

  get topology(): PlannedTopology {
    return this.#topology
  }

  isSubscribedTo(topic: string): boolean {
    return this.size > 0 && this.#topology.readerOf(topic) !== undefined
  }

  /** Handles a StreamsGroupHeartbeat request whose epoch is not negative. */
  heartbeat(request: StreamsHeartbeat, client: HeartbeatClient & { readonly version: number }) {
    const heartbeat = this.#heartbeatOf(request, client)
    const known = this.admit(heartbeat)
    const topology = request.topology && this.#newTopologyOf(request.topology)
    if (heartbeat.owned && known) this.#requireKnownTasks(known, heartbeat.owned)
    const report = reportAfter(request, this.reports.of(known?.id), this.world.settings.batchBytesMax)
    const wasEmpty = this.size === 0
    const member = this.register(heartbeat, known, topology ? topology.bytes - this.#topology.bytes : 0)
    // A report is only a hint. A member must not lose its session because there is no room for it.
    const hasRoom = this.world.memory.allows(this, report.bytes - this.reports.of(known?.id).bytes)
    if (known) this.reports.delete(known.id)
    if (hasRoom) this.reports.set(member.id, report)
    if (wasEmpty) this.#firstTargetAt = this.world.clock.mono() + this.settings.initialRebalanceDelayMs
    if (topology) {
      this.#topology = topology
      this.write(this.#topologyRecord())
    }
    if (request.shutdownApplication) this.#shutdownBy ??= member.id
    const hasChanged = this.progress(member, heartbeat)
    if (hasChanged && member.metadata.userEndpoint) this.#forgetEndpoints()
    const { epoch, assigned } = member.current
    // A member that owns other tasks than it should may have missed the response that had them.
    const isBehind = heartbeat.owned !== null && !areSameItems(heartbeat.owned, assigned)
    const status = this.#statusFor(member, client.version)
    const isCurrent = member.metadata.topologyEpoch === this.#topology.epoch
    return {
      errorCode: ErrorCode.NONE,
      memberId: member.id,
      memberEpoch: epoch,
      heartbeatIntervalMs: Math.max(this.intervalFor(member), ...status.map(one => this.#intervalWith(one))),
      ...WARMUP_SETTINGS,
      status,
      ...((hasChanged || isBehind || request.memberEpoch === JOIN_EPOCH) && taskListsOf(assigned)),
      ...this.#endpointsFor(request),
      topologyDescriptionRequired:
        client.version >= 1 && isCurrent && this.#topology.asksForDescription(this.world.clock.mono()),
    }
  }

  /** Handles a StreamsGroupHeartbeat request whose epoch is negative. */
  leaveWith(request: StreamsHeartbeat): void {
    this.leave(request, request.memberEpoch)
    if (request.shutdownApplication && this.size > 0) this.#shutdownBy ??= request.memberId
  }

  /** Keeps the readable topology that a member sends (KIP-1331). */
  describeTopology(request: RequestOf<typeof StreamsGroupTopologyDescriptionUpdate>): void {
    this.members.require({ memberId: request.memberId, instanceId: null })
    const { epoch } = this.#topology
    requireValidRequest(
      request.topologyEpoch === epoch,
      `The topology has epoch ${epoch}, not ${request.topologyEpoch}.`,
    )
    const growth =
      estimateHeapBytes(request.topologyDescription) - estimateHeapBytes(this.#topology.description)
    this.world.memory.require(this, growth, false)
    this.#topology.description = request.topologyDescription
  }

  describe(): ClassicDescription {
    return classicDescriptionOf(this, 'stream', ({ current }) => ({
      topics: [],
      partitions: this.#topology.partitionsOf(taskListsOf(current.assigned).activeTasks),
    }))
  }

  override records(): KeyedRecord[] {
    return [...super.records(), this.#topologyRecord()]
  }

  protected get settings() {
    return this.world.settings.streamsSettingsOf(this.id)
  }

  protected override get targetDueAt(): number {
    return Math.max(super.targetDueAt, this.#firstTargetAt)
  }

  protected get ownBytes(): number {
    return this.#topology.bytes + this.reports.bytes + this.#endpointsBytes
  }

  protected countWantedItems(): number {
    const copies = Math.min(1 + this.settings.standbyReplicas, this.size)
    const { subtopologies } = this.#topology
    return subtopologies.reduce(
      (count, { tasks, isStateful }) => count + tasks * (isStateful ? copies : 1),
      0,
    )
  }

  protected refresh(): void {
    const { hash } = this.#topology
    if (hash !== this.#topicsHash) {
      this.invalidate(
        'topics-changed',
        this.#topology.plan.problem?.statusDetail ?? 'the topics of the topology have changed',
      )
      this.#forgetEndpoints()
    }
    this.#topicsHash = hash
    const { standbyReplicas, rackAwareTags } = this.settings
    const configs = [{ key: 'num.standby.replicas', value: String(standbyReplicas) }]
    if (rackAwareTags.length > 0)
      configs.push({ key: 'rack.aware.assignment.tags', value: rackAwareTags.join() })
    if (!isDeepStrictEqual(configs, this.#assignmentConfigs))
      this.invalidate('settings-changed', 'the settings have changed')
    this.#assignmentConfigs = configs
  }

  protected *assign(members: readonly StreamsGroupMember[]): SlicedWork<TargetAssignment[]> {
    const { standbyReplicas, rackAwareTags } = this.settings
    const { subtopologies } = this.#topology
    if (subtopologies.length === 0) return members.map(() => NO_ITEMS)
    const threads = []
    for (const member of members) {
      const { processId, clientTags } = member.metadata
      const stored = new Map<string, Set<number>>()
      for (const one of this.reports.of(member.id).taskOffsets)
        addToSet(stored, one.subtopologyId, one.partition)
      const tags = rackAwareTags.map(name => clientTags.find(({ key }) => key === name)?.value)
      const { target } = member
      const [active, standby] = [inRole(target, TaskRole.ACTIVE), inRole(target, TaskRole.STANDBY)]
      threads.push({ processId, tags, active, standby, stored })
      yield
    }
    return (yield* assignTasks(threads, subtopologies, standbyReplicas)).map(
      ({ active, standby }) =>
        new Map([...withRole(active, TaskRole.ACTIVE), ...withRole(standby, TaskRole.STANDBY)]),
    )
  }

  protected onMetadata(memberId: string, before?: StreamsMetadata, after?: StreamsMetadata): void {
    const matters = (one?: StreamsMetadata) =>
      one && [one.processId, one.rackId, one.clientTags, one.topologyEpoch]
    if (!isDeepStrictEqual(matters(before), matters(after)))
      this.invalidate('metadata-changed', `${memberId} changed its metadata`, this.members.find(memberId))
    if (before?.userEndpoint || after?.userEndpoint) this.#forgetEndpoints()
    if (!after) this.reports.delete(memberId)
    if (this.size === 0) this.#shutdownBy = undefined
  }

  protected keyOf({ topic }: CommittedPartition): string | undefined {
    const id = this.#topology.readerOf(topic)
    return id === undefined ? undefined : TaskRole.ACTIVE + id
  }

  protected override isFree(member: StreamsGroupMember, key: string, number: number): boolean {
    return Object.values(TaskRole).every(role => {
      const isExclusive = role === TaskRole.ACTIVE && key[0] === TaskRole.ACTIVE
      const isInTheWay = ({ metadata }: StreamsGroupMember) =>
        isExclusive || metadata.processId === member.metadata.processId
      return this.members
        .ownersOf(role + key.slice(1), number)
        .every(one => one === member || !isInTheWay(one))
    })
  }

  protected override roleChangeOf({ target }: StreamsGroupMember, key: string, number: number) {
    const role = Object.values(TaskRole).find(one => hasItem(target, one + key.slice(1), number))
    return role && { key: role + key.slice(1), isPromotion: role === TaskRole.ACTIVE }
  }

  protected encodeGroup(): Buffer {
    return encodeRecordValue(groupRecord, {
      epoch: this.generation,
      metadataHash: this.#topicsHash,
      validatedTopologyEpoch: this.#topology.plan.problem ? -1 : this.#topology.epoch,
      lastAssignmentConfigs: this.#assignmentConfigs,
    })
  }

  protected ownTombstones(): KeyedRecord[] {
    return [keyedRecordOf(topologyRecord.number, [this.id], null)]
  }

  #heartbeatOf(request: StreamsHeartbeat, client: HeartbeatClient): HeartbeatInput<StreamsMetadata> {
    const { memberId, instanceId, memberEpoch, activeTasks, standbyTasks, warmupTasks } = request
    const hasTasks = activeTasks && standbyTasks && warmupTasks
    return {
      memberId,
      instanceId,
      memberEpoch,
      owned: hasTasks && taskItemsOf({ activeTasks, standbyTasks, warmupTasks }),
      metadataOf: (before = BLANK_STREAMS_MEMBER) => ({
        ...commonMetadataOf(request, client, before),
        topologyEpoch: request.topology?.epoch ?? before.topologyEpoch,
        processId: request.processId ?? (before.processId || memberId),
        userEndpoint: request.userEndpoint ?? before.userEndpoint,
        clientTags: request.clientTags ?? before.clientTags,
      }),
    }
  }

  /** Returns the topology that the group gets through a join. Undefined if it keeps the one that it has. */
  #newTopologyOf(sent: StreamsTopology): PlannedTopology | undefined {
    if (this.#topology.equals(sent) || (this.size > 0 && sent.epoch < this.#topology.epoch)) return undefined
    if (this.size > 0) {
      const text =
        'The group is running a different topology. Stop all its members, and wait until it is empty.'
      throw new KafkaError('INVALID_REQUEST', text)
    }
    const { length } = encodeRecordValue(topologyRecord, sent)
    requireStorable('topology', [this.id], length, this.world.settings.batchBytesMax)
    return new PlannedTopology(sent, this.world.topics)
  }

  #requireKnownTasks(member: StreamsGroupMember, owned: ItemSet): void {
    const { problem, tasks } = this.#topology.plan
    const isUnknown = (key: string, number: number) =>
      (number < 0 || number >= (tasks.get(key.slice(1)) ?? 0)) &&
      !this.members.ownersOf(key, number).includes(member)
    requireValidRequest(
      !!problem || !someItem(owned, isUnknown),
      'The member owns a task that is not in the topology.',
    )
  }

  #statusFor({ metadata }: StreamsGroupMember, version: number): StreamsGroupStatus[] {
    const status: StreamsGroupStatus[] = []
    const add = (statusCode: number, text: string) =>
      status.push({ statusCode, statusDetail: truncateMessage(text) })
    const { epoch, problem } = this.#topology
    if (metadata.topologyEpoch < epoch)
      add(
        StreamsStatusCode.STALE_TOPOLOGY,
        `The member's topology has epoch ${metadata.topologyEpoch}, the group's ${epoch}.`,
      )
    if (this.world.clock.mono() < this.#firstTargetAt)
      add(
        StreamsStatusCode.ASSIGNMENT_DELAYED,
        'The group is waiting for more members: see streams.initial.rebalance.delay.ms.',
      )
    if (problem) add(problem.statusCode, problem.statusDetail)
    if (this.#shutdownBy !== undefined)
      add(
        StreamsStatusCode.SHUTDOWN_APPLICATION,
        `Member ${this.#shutdownBy} has asked the whole application to stop.`,
      )
    const lacking = this.settings.rackAwareTags.filter(
      name => !metadata.clientTags.some(({ key }) => key === name),
    )
    if (version >= 1 && lacking.length > 0)
      add(
        StreamsStatusCode.MISSING_CLIENT_TAGS,
        `Set client.tag.${lacking[0]}, so that standby tasks can be spread.`,
      )
    return status
  }

  /**
   * Returns the shortest interval for a response with a status. Kafka Streams logs a warning for each one.
   */
  #intervalWith({ statusCode }: StreamsGroupStatus): number {
    const { heartbeatIntervalMs, sessionTimeoutMs } = this.settings
    const intervalsMs: Record<number, number> = {
      // Kafka Streams stops if a source topic is missing for two intervals.
      [StreamsStatusCode.MISSING_SOURCE_TOPICS]: KAFKA_INTERVAL_MS,
      [StreamsStatusCode.MISSING_INTERNAL_TOPICS]: this.#topology.hasCreationFailed ? heartbeatIntervalMs : 0,
      [StreamsStatusCode.ASSIGNMENT_DELAYED]: this.#firstTargetAt - this.world.clock.mono(),
    }
    return Math.ceil(Math.min(intervalsMs[statusCode] ?? heartbeatIntervalMs, sessionTimeoutMs / 2))
  }

  #endpointsFor({ memberEpoch, endpointInformationEpoch }: StreamsHeartbeat) {
    const isKnown = endpointInformationEpoch === this.#endpointsEpoch && memberEpoch !== JOIN_EPOCH
    if (!isKnown && !this.#endpoints) this.#findEndpoints()
    return {
      endpointInformationEpoch: isKnown || this.#endpoints ? this.#endpointsEpoch : NO_ENDPOINTS_EPOCH,
      partitionsByUserEndpoint: (!isKnown && this.#endpoints) || null,
    }
  }

  #findEndpoints(): void {
    const { clock, memory } = this.world
    if (clock.mono() < this.#endpointsRetryAt) return
    const endpoints = this.#topology.endpointsOf(this.members.all())
    const bytes = endpoints.reduce((sum, one) => sum + estimateHeapBytes(one), 0)
    if (memory.allows(this, bytes)) [this.#endpoints, this.#endpointsBytes] = [endpoints, bytes]
    else this.#endpointsRetryAt = clock.mono() + MEMORY_RETRY_MS
  }

  #forgetEndpoints(): void {
    if (this.#endpoints) this.#endpointsEpoch++
    this.#endpoints = undefined
    this.#endpointsBytes = 0
  }

  #topologyRecord(): KeyedRecord {
    return keyedRecordOf(
      topologyRecord.number,
      [this.id],
      encodeRecordValue(topologyRecord, this.#topology.sent),
    )
  }
}

function inRole(tasks: TargetAssignment, role: string): TargetAssignment {
  return new Map(
    tasks.entries().flatMap(([key, numbers]) => (key[0] === role ? [[key.slice(1), numbers]] : [])),
  )
}

function withRole(tasks: TargetAssignment, role: string) {
  return tasks.entries().map(([id, numbers]) => [role + id, numbers] as const)
}
