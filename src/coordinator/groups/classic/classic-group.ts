/**
 * A group of the classic protocol (JoinGroup, SyncGroup, Heartbeat, LeaveGroup), with the behaviour of
 * Kafka's coordinator.
 *
 * The group does not assign partitions. It sends the subscriptions of all members to one member, the leader.
 * The leader's client assigns the partitions, and returns the assignment with SyncGroup
 * (`src/client/assignors.ts`).
 *
 * Each method is synchronous and receives the current time. It returns the responses, and the record to
 * append if something must be stored. The responses may be sent only after this record and all earlier
 * records of the group are durable. If an append fails, the group is dropped, its waiting requests get an
 * error, and the group is restored from the log.
 *
 * Invariants:
 * - A generation has one protocol and one assignment. Both are stored before any member receives its
 *   partitions.
 * - Each waiting request is answered exactly once.
 * - A rebalance ends within the rebalance timeout if at least one member joins.
 *
 * The following parts are in other files: the members (`membership`), the checks before a join (`admission`),
 * the initial delay (`initialDelay`) and the stored form (`group-record`).
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { KeyedRecord } from '../../../protocol/logged-entry.ts'
import type { Group, GroupTime, MemberClaim, OffsetCommitInput } from '../group.ts'
import { estimateHeapBytes, GROUP_BYTES } from '../group-memory.ts'
import { type GroupSettings, NEW_MEMBER_JOIN_TIMEOUT_MS, REJOIN_WAIT_MS_MIN } from '../group-settings.ts'
import type { RebalanceParticipant, RebalanceStep } from '../rebalances/event.ts'
import { groupRecord } from '../record-codec.ts'
import { namesOtherProtocol, validateJoin } from './admission.ts'
import {
  type ClassicMember,
  classicParticipantOf,
  hasSameProtocols,
  newClassicMember,
  protocolMetadataOf,
} from './classic-member.ts'
import { describeLeavingMembers, type JoinInput, type LeavingMember, type SyncInput } from './group-input.ts'
import {
  describeClassicGroup,
  fromMemberRecord,
  type GroupRecord,
  recordBytesMax,
  toMemberRecord,
} from './group-record.ts'
import {
  acceptedJoin,
  acceptedSync,
  type Generation,
  type GroupOutput,
  type JoinResponse,
  refusedJoin,
  refusedSync,
} from './group-responses.ts'
import type { ClassicGroupState } from './group-state.ts'
import { InitialRebalanceDelay } from './initial-rebalance-delay.ts'
import { ClassicMembership } from './membership.ts'
import { rejoinKindOf, subscribedTopics } from './subscription.ts'

/** One classic group. `group-state` has a diagram of its states. */
export class ClassicGroup implements Group {
  readonly id: string
  readonly type = 'classic'
  readonly #settings: GroupSettings
  /**
   * The members. This object is created only when the first member joins. This saves memory, because a
   * coordinator may have thousands of groups without members.
   */
  #membership: ClassicMembership | undefined
  #state: ClassicGroupState = 'Empty'
  #stateTimestamp: number
  #rebalancingSince: number | undefined
  #generation = 0
  #protocolType: string | null = null
  #protocolName: string | null = null
  #topics: ReadonlySet<string> | null = null
  #topicsBytes = 0
  #joinDeadline = Number.POSITIVE_INFINITY
  #syncDeadline = Number.POSITIVE_INFINITY
  /** The initial delay of a group's first generation. Null at all other times. */
  #initialDelay: InitialRebalanceDelay | null = null
  #now: GroupTime
  #output = NO_OUTPUT
  /**
   * Time at which `tick` must be called. It may be before the next deadline, because heartbeats postpone
   * deadlines.
   */
  wakeAt = Number.POSITIVE_INFINITY

  constructor(id: string, settings: GroupSettings, now: GroupTime) {
    this.id = id
    this.#settings = settings
    this.#now = now
    this.#stateTimestamp = now.wall
  }

  /** Restores a group from its last record, with a full session timeout for each member. */
  static restore(id: string, record: GroupRecord, settings: GroupSettings, now: GroupTime): ClassicGroup {
    const group = new ClassicGroup(id, settings, now)
    group.#step(now, () => group.#restore(record))
    return group
  }

  get state(): ClassicGroupState {
    return this.#state
  }

  get generation(): number {
    return this.#generation
  }

  get protocolType(): string | null {
    return this.#protocolType
  }

  get size(): number {
    return this.#membership?.size ?? 0
  }

  get bytes(): number {
    const names =
      estimateHeapBytes(this.id) +
      estimateHeapBytes(this.#protocolType) +
      estimateHeapBytes(this.#protocolName)
    return GROUP_BYTES + names + this.#topicsBytes + (this.#membership?.bytes ?? 0)
  }

  /** True if the group has members, or has assigned a member id that is not used yet. */
  get isInUse(): boolean {
    return this.size > 0 || (this.#membership?.pending.size ?? 0) > 0
  }

  /**
   * Returns whether a member is subscribed to the topic. If the metadata of a consumer cannot be read, the
   * group counts as subscribed to every topic.
   */
  isSubscribedTo(topic: string): boolean {
    return this.#topics?.has(topic) ?? this.#protocolType === 'consumer'
  }

  retentionStart(commitTimestamp: number): number | undefined {
    if (this.#protocolType === null) return commitTimestamp
    // An old record has no time at which the group entered its state.
    if (this.#state === 'Empty') return this.#stateTimestamp < 0 ? commitTimestamp : this.#stateTimestamp
    return this.#state === 'Stable' && this.#topics !== null ? commitTimestamp : undefined
  }

  get members(): Pick<ClassicMembership, 'all' | 'find' | 'findStatic' | 'assignmentBytes'> {
    return this.#members
  }

  join(input: JoinInput, now: GroupTime): GroupOutput {
    return this.#step(now, () => this.#join(input))
  }

  sync(input: SyncInput, now: GroupTime): GroupOutput {
    return this.#step(now, () => this.#sync(input))
  }

  /** Handles a heartbeat, and returns the error code for the response. */
  heartbeat(claim: MemberClaim, now: GroupTime): number {
    const error = this.#check(claim)
    if (error !== ErrorCode.NONE) return error
    this.#now = now
    this.#extendSession(this.#members.find(claim.memberId)!)
    return this.#state === 'PreparingRebalance' ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
  }

  /** Removes members. An administrator may identify a static member by its instance id alone. */
  leave(leavers: readonly LeavingMember[], now: GroupTime): GroupOutput & { errorCodes: number[] } {
    let errorCodes: number[] = []
    const output = this.#step(now, () => {
      errorCodes = leavers.map(leaver => this.#removeLeaver(leaver))
      const gone = leavers.filter((_, i) => errorCodes[i] === ErrorCode.NONE)
      if (gone.length > 0 && this.#state !== 'Empty')
        this.#rebalanceOrCompleteJoin(describeLeavingMembers(gone))
    })
    return { ...output, errorCodes }
  }

  /**
   * Checks an offset commit, and returns the error code. A valid commit also counts as a heartbeat. Tools use
   * generation −1, and so do consumers that choose their partitions themselves. Generation −1 is allowed only
   * while the group has no members.
   *
   * A commit in a transaction may have generation −1 at all times, because old clients send no generation
   * (KIP-447). It also counts during a rebalance: the transaction may contain what the member did before.
   */
  checkCommit(
    claim: MemberClaim,
    now: GroupTime,
    { isTransactional }: Partial<OffsetCommitInput> = {},
  ): number {
    if (claim.generationId < 0 && this.#state === 'Empty') return ErrorCode.NONE
    if (claim.generationId < 0 && claim.memberId === '' && claim.groupInstanceId === null) {
      return isTransactional ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
    }
    const error = this.#check(claim)
    if (error !== ErrorCode.NONE) return error
    // The member knows the new generation, but its old partitions may belong to another member now. It must
    // complete the rebalance before it can commit.
    if (this.#state === 'CompletingRebalance' && !isTransactional) return ErrorCode.REBALANCE_IN_PROGRESS
    this.#now = now
    this.#extendSession(this.#members.find(claim.memberId)!)
    return ErrorCode.NONE
  }

  /** Handles all expired deadlines. Must be called at `wakeAt` or later. */
  tick(now: GroupTime): GroupOutput {
    return this.#step(now, () => {
      for (const [id, deadline] of this.#members.pending) if (deadline <= now.mono) this.#expirePending(id)
      for (const member of [...this.#members.all()]) {
        if (member.sessionDeadline <= now.mono) this.#expireSession(member)
      }
      // The end of one phase starts the other, which has no time at all if no member is left.
      while (Math.min(this.#joinDeadline, this.#syncDeadline) <= now.mono) {
        if (this.#joinDeadline <= now.mono) this.#endJoin()
        else this.#expireSync()
      }
      this.wakeAt = Math.min(this.#joinDeadline, this.#syncDeadline, this.#members.earliestDeadline)
    })
  }

  /**
   * Ends the group, because it is deleted or changes its type. Returns the responses that make waiting
   * members join again. After that, the group must not be used.
   */
  abandon(): GroupOutput['answers'] {
    const { answers } = this.#step(this.#now, () => {
      for (const member of this.#membership?.all() ?? [])
        this.#refuseWaiting(member, ErrorCode.REBALANCE_IN_PROGRESS)
    })
    this.#state = 'Dead'
    this.wakeAt = Number.POSITIVE_INFINITY
    return answers
  }

  describe() {
    return describeClassicGroup(this.#state, this.#protocolType, this.#protocolName, this.#members.all())
  }

  /** Returns the members that have yet to rejoin, or else the leader, which has yet to assign. */
  awaitedMembers(): RebalanceParticipant[] {
    return this.#members.awaited(this.#state === 'PreparingRebalance').map(classicParticipantOf)
  }

  records(): KeyedRecord[] {
    return [groupRecord(this.id, this.toRecord())]
  }

  tombstones(): KeyedRecord[] {
    return [groupRecord(this.id, null)]
  }

  /** Returns the group in its stored form. */
  toRecord(): GroupRecord {
    return {
      protocolType: this.#protocolType ?? '',
      generation: this.#generation,
      protocol: this.#protocolName,
      leader: this.#members.leader,
      currentStateTimestamp: this.#stateTimestamp,
      members: Array.from(this.#members.all(), member => toMemberRecord(member, this.#protocolName)),
    }
  }

  get #members(): ClassicMembership {
    this.#membership ??= new ClassicMembership()
    return this.#membership
  }

  get #present(): Generation {
    return { id: this.#generation, type: this.#protocolType, protocol: this.#protocolName }
  }

  #step(now: GroupTime, run: () => void): GroupOutput {
    assert(this.#state !== 'Dead', 'a deleted group is not used')
    const output: GroupOutput = { record: null, answers: [], notes: [], events: [] }
    this.#now = now
    this.#output = output
    run()
    return output
  }

  #restore(record: GroupRecord): void {
    this.#generation = record.generation
    this.#protocolType = record.protocolType || null
    this.#protocolName = record.protocol
    this.#stateTimestamp = record.currentStateTimestamp
    this.#state = record.members.length === 0 ? 'Empty' : 'Stable'
    for (const stored of record.members) {
      const member = fromMemberRecord(stored, record.protocol)
      this.#members.add(member)
      this.#extendSession(member)
    }
    this.#membership?.restoreLeader(record.leader)
    this.#learnTopics()
    // If `group.max.size` was lowered, the group may have too many members. The rebalance lets all members
    // commit their offsets before some members are refused.
    if (this.size > this.#settings.groupMaxSize) this.#prepareRebalance('more members than group.max.size')
  }

  #join(input: JoinInput): void {
    const error = validateJoin(input, {
      state: this.#state,
      protocolType: this.#protocolType,
      members: this.#members,
      sizeMax: this.#settings.groupMaxSize,
    })
    if (error !== ErrorCode.NONE) this.#refuseJoin(input, error)
    else if (input.memberId === '') this.#joinNew(input)
    else if (this.#members.pending.has(input.memberId)) this.#addMember(input, input.memberId)
    else this.#rejoin(input, this.#members.find(input.memberId)!)
  }

  #refuseJoin({ requestId, memberId }: JoinInput, error: number): void {
    const isFull = error === ErrorCode.GROUP_MAX_SIZE_REACHED
    this.#answerJoin(requestId, refusedJoin(error, isFull ? '' : memberId))
    if (!isFull) return
    this.#settings.onLimit('group.max.size')
    this.#members.remove(memberId)
    if (this.#state === 'PreparingRebalance') this.#completeJoinIfAllJoined()
  }

  #joinNew(input: JoinInput): void {
    if (input.groupInstanceId !== null) {
      const old = this.#members.findStatic(input.groupInstanceId)
      if (old === undefined) this.#addMember(input, input.newMemberId)
      else this.#replaceStatic(input, old)
      return
    }
    if (!input.requiresMemberId) {
      this.#addMember(input, input.newMemberId)
      return
    }
    const deadline = this.#now.mono + input.sessionTimeoutMs
    if (this.#members.addPending(input.newMemberId, deadline, this.#settings.groupMaxSize))
      this.#settings.onLimit('group.max.size')
    this.#wake(deadline)
    this.#initialDelay?.onMemberIdAssigned(this.#now.mono)
    this.#followInitialDelay()
    this.#answerJoin(input.requestId, refusedJoin(ErrorCode.MEMBER_ID_REQUIRED, input.newMemberId))
  }

  #addMember(input: JoinInput, id: string): void {
    if (this.#members.size === 0) this.#protocolType = input.protocolType
    const member = newClassicMember(id, input)
    this.#report('joined', member, { reason: input.reason })
    this.#members.add(member)
    this.#extendSession(member, NEW_MEMBER_JOIN_TIMEOUT_MS)
    this.#initialDelay?.onMemberJoined(this.#now.mono)
    this.#followInitialDelay()
    this.#rebalanceOrCompleteJoin(`${id} joined (${input.reason ?? 'no reason given'})`)
  }

  #rejoin(input: JoinInput, member: ClassicMember): void {
    const changed = !hasSameProtocols(member, input.protocols)
    // If a follower rejoins with the same protocols, it has only missed a response, and gets the response
    // again. If the leader rejoins with the same protocols, something else has changed, such as the number of
    // partitions, and the group must rebalance.
    const mustRebalance = changed || (this.#state === 'Stable' && this.#members.leader === member.id)
    if (this.#state !== 'PreparingRebalance' && !mustRebalance) {
      this.#answerJoin(input.requestId, this.#generationFor(member))
      return
    }
    if (this.#state !== 'PreparingRebalance')
      this.#report(rejoinKindOf(member, input, this.#protocolName), member, { reason: input.reason })
    this.#update(member, input)
    this.#rebalanceOrCompleteJoin(`${member.id} rejoined (${input.reason ?? 'no reason given'})`)
  }

  /** Handles a static member that joins without its member id, most likely after a restart. */
  #replaceStatic(input: JoinInput, old: ClassicMember): void {
    const oldLeader = this.#members.leader!
    this.#refuseWaiting(old, ErrorCode.FENCED_INSTANCE_ID)
    const member = this.#members.replaceStatic(old, input.newMemberId)
    this.#update(member, input)
    this.#extendSession(member)
    const reason = `static member ${input.groupInstanceId} joined as ${member.id}`
    if (this.#state === 'Stable' && this.#members.selectProtocol() === this.#protocolName) {
      this.#members.unpark(member)
      this.#output.record = this.toRecord()
      this.#addLogLine(`${reason}; no rebalance`)
      // A restarted leader must not assign partitions again. The response cannot say this below version 9 of
      // JoinGroup. It therefore names the old member id as the leader, so that the restarted member does not
      // act as the leader.
      const answer = input.supportsSkippingAssignment
        ? { ...this.#generationFor(member), skipAssignment: this.#members.leader === member.id }
        : { ...this.#generationFor(member), members: [], leader: oldLeader }
      this.#answerJoin(input.requestId, answer)
    } else if (this.#state === 'PreparingRebalance') {
      this.#completeJoinIfAllJoined()
    } else {
      // At this moment, the leader may be assigning partitions to the old member id. In a new rebalance,
      // the leader learns the new id.
      this.#report('replaced', member, { reason: input.reason })
      this.#prepareRebalance(reason)
    }
  }

  #update(member: ClassicMember, input: JoinInput): void {
    this.#members.updateProtocols(member, input.protocols)
    member.rebalanceTimeoutMs = input.rebalanceTimeoutMs
    member.sessionTimeoutMs = input.sessionTimeoutMs
    if (member.joinRequest !== null) {
      this.#answerJoin(member.joinRequest, refusedJoin(ErrorCode.REBALANCE_IN_PROGRESS, member.id))
    }
    this.#members.park(member, input.requestId)
    this.#output.events.push({ type: 'arrived', member: classicParticipantOf(member) })
  }

  #sync(input: SyncInput): void {
    const member = this.#members.find(input.memberId)
    const error = this.#check(input)
    const refuse = (code: number) =>
      this.#output.answers.push({ type: 'sync', requestId: input.requestId, response: refusedSync(code) })
    if (error !== ErrorCode.NONE) refuse(error)
    else if (namesOtherProtocol(input, this.#present)) refuse(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    else if (this.#state === 'PreparingRebalance') refuse(ErrorCode.REBALANCE_IN_PROGRESS)
    else {
      this.#answerSync(member!, ErrorCode.REBALANCE_IN_PROGRESS)
      member!.syncRequest = input.requestId
      this.#expectNoSync(input.memberId)
      if (this.#state === 'Stable') this.#answerSync(member!, ErrorCode.NONE)
      else if (input.memberId === this.#members.leader) this.#assign(input.assignments)
    }
  }

  /**
   * Stores the assignment that the leader has sent, and sends it to all members that wait for their
   * partitions.
   */
  #assign(assignments: SyncInput['assignments']): void {
    this.#members.assign(assignments)
    const bytes = this.#members.all().reduce((sum, one) => sum + recordBytesMax(one, this.#protocolName), 0)
    if (bytes > this.#settings.batchBytesMax) {
      this.#endSync(ErrorCode.UNKNOWN_SERVER_ERROR)
      this.#report('assignment-too-large')
      this.#prepareRebalance(`an assignment of ${bytes} bytes is too large to be stored`)
      return
    }
    this.#output.record = this.toRecord()
    this.#transition('Stable')
    for (const member of this.#members.all()) this.#answerSync(member, ErrorCode.NONE)
  }

  #check({ memberId, groupInstanceId, generationId }: MemberClaim): number {
    const error = this.#members.check(memberId, groupInstanceId)
    if (error !== ErrorCode.NONE) return error
    return generationId === this.#generation ? ErrorCode.NONE : ErrorCode.ILLEGAL_GENERATION
  }

  #removeLeaver({ memberId, groupInstanceId, reason }: LeavingMember): number {
    if (this.#members.pending.delete(memberId)) {
      if (this.#state !== 'Empty') this.#report('left', undefined, { reason })
      return ErrorCode.NONE
    }
    const id = memberId === '' ? (this.#members.findStatic(groupInstanceId)?.id ?? '') : memberId
    const error = this.#members.check(id, groupInstanceId)
    if (error === ErrorCode.NONE) this.#removeMember(this.#members.find(id)!, 'left', { reason })
    return error
  }

  /**
   * Removes a member. Its waiting requests are answered with an error that tells the client to join again.
   */
  #removeMember(member: ClassicMember, kind: RebalanceStep['kind'], details?: Partial<RebalanceStep>): void {
    this.#report(kind, member, details)
    this.#refuseWaiting(member, ErrorCode.UNKNOWN_MEMBER_ID, '')
    this.#members.remove(member.id)
  }

  #refuseWaiting(member: ClassicMember, errorCode: number, memberId = member.id): void {
    const parkedJoin = this.#members.unpark(member)
    if (parkedJoin !== null) this.#answerJoin(parkedJoin, refusedJoin(errorCode, memberId))
    this.#answerSync(member, errorCode)
    this.#expectNoSync(member.id)
  }

  #expirePending(id: string): void {
    this.#members.remove(id)
    this.#addLogLine(`${id} never joined`)
    if (this.#state === 'PreparingRebalance' && this.#members.haveAllJoined) this.#completeJoin()
  }

  #expireSession(member: ClassicMember): void {
    member.sessionDeadline = Number.POSITIVE_INFINITY
    if (this.#members.find(member.id) !== member) return
    // A waiting request counts as a heartbeat, so the member is kept. This is not true for a new member,
    // because its client may have disconnected.
    if (!member.isNew && (member.joinRequest !== null || member.syncRequest !== null)) return
    this.#removeMember(member, 'session-expired', { timeoutMs: member.sessionTimeoutMs })
    const reason = `${member.id} exceeded its session timeout`
    if (this.#state !== 'PreparingRebalance') this.#prepareRebalance(reason)
    else if (this.#members.haveAllJoined) this.#completeJoin()
  }

  #rebalanceOrCompleteJoin(reason: string): void {
    if (this.#state === 'PreparingRebalance') this.#completeJoinIfAllJoined()
    else this.#prepareRebalance(reason)
  }

  /**
   * Ends the join phase if all members have joined. The first generation is an exception: only the initial
   * delay ends its join phase.
   */
  #completeJoinIfAllJoined(): void {
    if (this.#initialDelay === null && this.#members.haveAllJoined) this.#completeJoin()
  }

  #prepareRebalance(reason: string): void {
    if (this.#state === 'CompletingRebalance') this.#endSync(ErrorCode.REBALANCE_IN_PROGRESS)
    this.#members.pendingSync.clear()
    this.#syncDeadline = Number.POSITIVE_INFINITY
    const isFirst = this.#state === 'Empty'
    this.#transition('PreparingRebalance')
    this.#addLogLine(`rebalance after generation ${this.#generation}: ${reason}`)
    if (isFirst) {
      const { rebalanceTimeoutMs } = this.#members
      this.#initialDelay = new InitialRebalanceDelay(this.#settings, rebalanceTimeoutMs, this.#now.mono)
      this.#followInitialDelay()
    } else if (this.#members.haveAllJoined) this.#completeJoin()
    else this.#setJoinDeadline(this.#now.mono + this.#members.rebalanceTimeoutMs)
  }

  #followInitialDelay(): void {
    if (this.#initialDelay !== null) this.#setJoinDeadline(this.#initialDelay.deadline)
  }

  #endJoin(): void {
    if (this.#initialDelay?.isOver(this.#now.mono, this.#members.pending.size) === false)
      this.#followInitialDelay()
    else this.#completeJoin()
  }

  /**
   * Starts a generation. It has the members that have joined, and the static members whose session has not
   * expired.
   */
  #completeJoin(): void {
    this.#joinDeadline = Number.POSITIVE_INFINITY
    for (const member of [...this.#members.all()]) {
      if (member.joinRequest !== null || member.groupInstanceId !== null) continue
      this.#addLogLine(`${member.id} did not rejoin in time`)
      this.#removeMember(member, 'rebalance-timeout')
    }
    if (this.#members.size > 0 && !this.#members.electLeader()) {
      this.#addLogLine('no member has rejoined; waiting for another rebalance timeout')
      this.#setJoinDeadline(this.#now.mono + Math.max(this.#members.rebalanceTimeoutMs, REJOIN_WAIT_MS_MIN))
      return
    }
    this.#initialDelay = null
    this.#generation = Math.max(this.#generation + 1, this.#settings.generationMin ?? 0)
    this.#members.pendingSync.clear()
    if (this.#members.size === 0) this.#becomeEmpty()
    else this.#startSync()
  }

  #becomeEmpty(): void {
    this.#protocolName = null
    this.#learnTopics()
    this.#transition('Empty')
    this.#addLogLine(`generation ${this.#generation} is empty`)
    this.#output.record = this.toRecord()
  }

  #startSync(): void {
    this.#protocolName = this.#members.selectProtocol()
    this.#learnTopics()
    this.#transition('CompletingRebalance')
    this.#addLogLine(`generation ${this.#generation}, members: ${this.size}, protocol: ${this.#protocolName}`)
    for (const member of this.#members.all()) {
      const parked = this.#members.unpark(member)
      if (parked !== null) this.#answerJoin(parked, this.#generationFor(member))
      member.isNew = false
      this.#members.pendingSync.add(member.id)
      this.#extendSession(member)
    }
    this.#syncDeadline = this.#now.mono + this.#members.rebalanceTimeoutMs
    this.#wake(this.#syncDeadline)
  }

  #expectNoSync(memberId: string): void {
    this.#members.pendingSync.delete(memberId)
    if (this.#members.pendingSync.size === 0) this.#syncDeadline = Number.POSITIVE_INFINITY
  }

  /** Removes the members that have joined but did not request their assignment in time. */
  #expireSync(): void {
    this.#syncDeadline = Number.POSITIVE_INFINITY
    const missing = [...this.#members.pendingSync]
    for (const id of missing) this.#removeMember(this.#members.find(id)!, 'sync-timeout')
    this.#prepareRebalance(`no SyncGroup from ${missing.join(', ')}`)
  }

  /** Sends an error to all members that wait for an assignment. */
  #endSync(errorCode: number): void {
    this.#members.assign([])
    for (const member of this.#members.all()) this.#answerSync(member, errorCode)
  }

  #generationFor(member: ClassicMember): JoinResponse {
    return acceptedJoin(member, this.#members, this.#present)
  }

  #answerJoin(requestId: number, response: JoinResponse): void {
    this.#output.answers.push({ type: 'join', requestId, response })
  }

  /**
   * Answers the member's waiting SyncGroup request, if there is one. From then on, the member must send
   * heartbeats.
   */
  #answerSync(member: ClassicMember, errorCode: number): void {
    if (member.syncRequest === null) return
    const isAccepted = errorCode === ErrorCode.NONE
    const response = isAccepted ? acceptedSync(member, this.#present) : refusedSync(errorCode)
    this.#output.answers.push({ type: 'sync', requestId: member.syncRequest, response })
    member.syncRequest = null
    this.#extendSession(member)
  }

  #extendSession(member: ClassicMember, timeoutMs = member.sessionTimeoutMs): void {
    member.sessionDeadline = this.#now.mono + timeoutMs
    this.#wake(member.sessionDeadline)
  }

  #setJoinDeadline(deadline: number): void {
    this.#joinDeadline = deadline
    this.#wake(this.#joinDeadline)
  }

  #wake(deadline: number): void {
    if (deadline < this.wakeAt) this.wakeAt = deadline
  }

  #transition(state: ClassicGroupState): void {
    this.#state = state
    this.#stateTimestamp = this.#now.wall
    if (state === 'PreparingRebalance') this.#rebalancingSince ??= this.#now.mono
    if (state === 'Stable') this.#settings.onRebalanced('classic', this.#now.mono - this.#rebalancingSince!)
    if (state !== 'Stable' && state !== 'Empty') return
    this.#rebalancingSince = undefined
    this.#output.events.push({
      type: 'ended',
      members: Array.from(this.#members.all(), classicParticipantOf),
    })
  }

  /** Reports a change before it is made, because a rebalance begins with the members as they were. */
  #report(kind: RebalanceStep['kind'], member?: ClassicMember, details?: Partial<RebalanceStep>): void {
    const { events } = this.#output
    if (this.#rebalancingSince === undefined)
      events.push({ type: 'began', members: Array.from(this.#members.all(), classicParticipantOf) })
    this.#rebalancingSince ??= this.#now.mono
    events.push({ type: 'step', kind, member: member && classicParticipantOf(member), ...details })
  }

  #learnTopics(): void {
    const metadata = Array.from(this.#membership?.all() ?? [], one =>
      protocolMetadataOf(one, this.#protocolName),
    )
    const { batchBytesMax } = this.#settings // a group with more cannot store its generation
    this.#topics = this.#protocolType === 'consumer' ? subscribedTopics(metadata, batchBytesMax) : null
    this.#topicsBytes = estimateHeapBytes(this.#topics)
  }

  #addLogLine(text: string): void {
    this.#output.notes.push(text)
  }
}

/** Initial output of every group. All groups share this object, and none changes it. */
const NO_OUTPUT: GroupOutput = { record: null, answers: [], notes: [], events: [] }
