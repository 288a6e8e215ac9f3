/**
 * The state machine of all groups in which the coordinator assigns (KIP-848). They run the same loop:
 *
 *     something changes ─► the group epoch grows ─► an assignor computes the target ─► each member moves
 *                                                                                      with its heartbeats
 *
 * A subclass says what is assigned, which changes matter, and what its records look like.
 *
 * Each method is synchronous. It throws the client's error before it has changed anything. The records of all
 * changes are collected, and the caller must append them as one batch before it sends the response. If the
 * append fails, the group is dropped, and restored from the log.
 *
 * Invariants:
 * - The current assignments alone say who owns an item. The target is only a plan.
 * - The target's epoch is at most the group epoch, and a member's epoch at most the target's.
 * - A heartbeat that changes nothing writes nothing, and its cost does not grow with the group.
 *
 * The parts that stand alone are `members`, `reconcile`, `pace` and `record-format`.
 */
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../../base/clock.ts'
import { ErrorCode, KafkaError } from '../../../protocol/errors.ts'
import type { KeyedRecord } from '../../../protocol/logged-entry.ts'
import type {
  ClassicDescription,
  CommittedPartition,
  Group,
  GroupTime,
  GroupType,
  MemberClaim,
  OffsetCommitInput,
} from '../group.ts'
import { estimateHeapBytes, GROUP_BYTES, type GroupMemory, MEMORY_RETRY_MS } from '../group-memory.ts'
import type { GroupSettings, HeartbeatSettings } from '../group-settings.ts'
import type { RebalanceEvent, RebalanceParticipant, RebalanceStep } from '../rebalances/event.ts'
import type { TopicDirectory } from '../topic-directory.ts'
import {
  areSameItems,
  assignedAt,
  countItems,
  type ItemSet,
  NO_ITEMS,
  type TargetAssignment,
} from './assignment.ts'
import {
  type HeartbeatMember,
  HeartbeatMembers,
  heartbeatMemberBytes,
  JOIN_EPOCH,
  LEAVE_EPOCH,
  type MemberIdentity,
  type MemberMetadata,
  participantOf,
  requireEpoch,
  STATIC_LEAVE_EPOCH,
} from './members.ts'
import { DutyCycle, heartbeatIntervalOf, type SlicedWork } from './pace.ts'
import { type CurrentAssignment, type RoleChange, reconcile } from './reconcile.ts'
import {
  decodeTargetEpoch,
  encodeTargetEpoch,
  type GroupRecordFormat,
  keyedRecordOf,
  newHeartbeatMember,
  requireStorable,
  type StoredRecord,
} from './record-format.ts'

/** All that a group sees of the broker. */
export interface GroupWorld {
  readonly clock: Pick<Clock, 'mono' | 'wall'>
  readonly topics: TopicDirectory
  readonly settings: GroupSettings
  readonly memory: GroupMemory
  /** The time that all groups of the broker together may spend on regular expressions. */
  readonly regexTime: DutyCycle
  /** Returns how long appends to the log take at the moment. */
  appendMs(): number
}

export interface HeartbeatInput<M> extends MemberIdentity {
  readonly memberEpoch: number
  /** The items that the member owns. Null means "as before". */
  readonly owned: ItemSet | null
  /** Returns the member's metadata after this request. `before` is undefined for a join. */
  metadataOf(before: M | undefined): M
}

export type HeartbeatGroupState = 'Empty' | 'NotReady' | 'Assigning' | 'Reconciling' | 'Stable'

const NEVER = Number.POSITIVE_INFINITY
/** Part of the time that a group may spend on computing targets. */
const ASSIGNOR_SHARE = 0.1
const SLICE_MS = 5
/** A small computation is not timed. If it takes long, the code is cold or the machine is busy. */
const SMALL = { members: 10, steps: 100 }
/** An item is in a target, in an assignment and in the index of owners. Each may have a set for it alone. */
const ITEM_BYTES = 640

export abstract class HeartbeatGroup<M extends MemberMetadata = MemberMetadata> implements Group {
  readonly id: string
  abstract readonly type: Exclude<GroupType, 'classic'>
  readonly members = new HeartbeatMembers<M>()
  wakeAt = NEVER
  protected readonly world: GroupWorld
  readonly #format: GroupRecordFormat<M>
  readonly #assignorTime = new DutyCycle(ASSIGNOR_SHARE)
  /** The computation of a target that did not end within one slice. */
  #assigning: SlicedWork | undefined
  #epoch = 1
  #targetEpoch = 1
  /** Wall clock time of the last target. An empty group has been empty since then. */
  #targetTimestamp = 0
  #targetAt = Number.NEGATIVE_INFINITY
  /** The number of items in the target, or in the one that is being computed. */
  #targetItems = 0
  /** When a group that had no room for its target asks again. */
  #retryAt = Number.NEGATIVE_INFINITY
  #changedAt = Number.NEGATIVE_INFINITY
  #rebalancingSince: number | undefined
  /** Why the group epoch must grow at the end of this step. */
  #reason: string | undefined
  #records: KeyedRecord[] = []
  #notes: string[] = []
  #events: RebalanceEvent[] = []

  constructor(id: string, world: GroupWorld, format: GroupRecordFormat<M>) {
    this.id = id
    this.world = world
    this.#format = format
  }

  abstract isSubscribedTo(topic: string): boolean
  abstract describe(): ClassicDescription
  /** The present settings of this group. */
  protected abstract get settings(): HeartbeatSettings
  /** An estimate of the memory of all that only this type of group has. */
  protected abstract get ownBytes(): number
  /** Returns the number of items that the next target has at most. */
  protected abstract countWantedItems(): number
  /** Looks for changes of topics and settings, and calls `invalidate` if the target depends on one. */
  protected abstract refresh(): void
  /** Returns the target of each member, in the order of `members`. */
  protected abstract assign(members: readonly HeartbeatMember<M>[]): SlicedWork<readonly TargetAssignment[]>
  /** Called when a member joins, changes its metadata or is removed. Calls `invalidate` if that matters. */
  protected abstract onMetadata(memberId: string, before: M | undefined, after: M | undefined): void
  /** Returns the key of the item that entitles a member to commit offsets for a partition. */
  protected abstract keyOf(partition: CommittedPartition): string | undefined
  protected abstract encodeGroup(): Buffer

  get protocolType(): string {
    return this.type
  }

  get generation(): number {
    return this.#epoch
  }

  get targetEpoch(): number {
    return this.#targetEpoch
  }

  get size(): number {
    return this.members.size
  }

  get bytes(): number {
    const items = Math.max(this.#targetItems, this.members.ownedItems)
    return GROUP_BYTES + estimateHeapBytes(this.id) + this.members.bytes + ITEM_BYTES * items + this.ownBytes
  }

  get isInUse(): boolean {
    return this.size > 0
  }

  get state(): HeartbeatGroupState {
    if (this.size === 0) return 'Empty'
    if (this.#targetEpoch < this.#epoch) return 'Assigning'
    return this.members.all().every(member => this.#isReconciled(member)) ? 'Stable' : 'Reconciling'
  }

  /** Returns the records, the messages for the logger and the events of the steps since the last call. */
  takeOutput(): { records: KeyedRecord[]; notes: string[]; events: RebalanceEvent[] } {
    const output = { records: this.#records, notes: this.#notes, events: this.#events }
    this.#records = []
    this.#notes = []
    this.#events = []
    return output
  }

  /** Returns the members that have yet to reach their target, without those that only wait for others. */
  awaitedMembers(): RebalanceParticipant[] {
    const isAwaited = (member: HeartbeatMember<M>) =>
      !this.#isReconciled(member) && member.current.state !== 'unreleased'
    return [...this.members.all().filter(isAwaited).map(participantOf)]
  }

  /** Handles all expired deadlines. Must be called at `wakeAt` or later. */
  tick(): void {
    const now = this.world.clock.mono()
    this.wakeAt = NEVER
    for (const member of [...this.members.all()]) {
      if (member.sessionDeadline <= now) {
        const timeoutMs = this.sessionTimeoutMsOf(member)
        this.#remove(member, 'exceeded its session timeout', { kind: 'session-expired', timeoutMs })
      } else if (member.rebalanceDeadline <= now)
        this.#remove(member, 'exceeded its rebalance timeout', { kind: 'rebalance-timeout' })
      else this.wake(Math.min(member.sessionDeadline, member.rebalanceDeadline))
    }
    const isAssigning = this.#assigning !== undefined
    this.advance()
    if (isAssigning && this.#assigning) this.#workOnTarget()
  }

  /** Removes members for LeaveGroup, and returns an error code for each. An instance id alone suffices. */
  remove(leavers: readonly MemberIdentity[], reason: string | null): number[] {
    const errorCodes = leavers.map(({ memberId, instanceId }) => {
      const member = instanceId === null ? this.members.find(memberId) : this.members.findStatic(instanceId)
      if (!member) return ErrorCode.UNKNOWN_MEMBER_ID
      if (memberId !== '' && memberId !== member.id) return ErrorCode.FENCED_INSTANCE_ID
      this.#remove(member, `left (${reason ?? 'no reason given'})`, { kind: 'left', reason })
      return ErrorCode.NONE
    })
    this.advance()
    return errorCodes
  }

  /** Handles a heartbeat with a negative epoch. */
  leave(sender: MemberIdentity, memberEpoch: number): void {
    const member = this.members.require(sender)
    if (memberEpoch === LEAVE_EPOCH) this.#remove(member, 'left', { kind: 'left' })
    else {
      // The member that takes over starts at epoch 0, and must be able to commit for these items.
      const assigned = assignedAt(member.current.assigned, JOIN_EPOCH)
      const current = { ...member.current, epoch: STATIC_LEAVE_EPOCH, assigned, revoking: NO_ITEMS }
      this.#setCurrent(member, current)
      this.#notes.push(
        `static member ${sender.instanceId} left, and keeps its assignment until its session times out`,
      )
    }
    this.advance()
  }

  /**
   * A member may commit for any partition with its present epoch. With an older one, it may commit for the
   * partitions that it has had since then (KIP-1251): its epoch can grow while the commit is under way.
   */
  checkCommit(
    { memberId, groupInstanceId, generationId }: MemberClaim,
    _: GroupTime,
    commit: OffsetCommitInput,
  ): number {
    const isAnonymous = memberId === '' && groupInstanceId === null
    if (generationId < 0 && (this.size === 0 || (commit.isTransactional && isAnonymous)))
      return ErrorCode.NONE
    const member = this.members.find(memberId)
    if (!member) return ErrorCode.UNKNOWN_MEMBER_ID
    const isClassic = this.isClassic(member)
    if (!isClassic && !commit.knowsEpochs && !commit.isTransactional) return ErrorCode.UNSUPPORTED_VERSION
    const { epoch, assigned, revoking } = member.current
    if (generationId === epoch) return ErrorCode.NONE
    const stale =
      commit.knowsEpochs && !isClassic ? ErrorCode.STALE_MEMBER_EPOCH : ErrorCode.ILLEGAL_GENERATION
    if (generationId > epoch) return stale
    for (const partition of commit.partitions) {
      const [key, index] = [this.keyOf(partition) ?? '', partition.partitionIndex]
      if (generationId < (assigned.get(key)?.get(index) ?? revoking.get(key)?.get(index) ?? NEVER))
        return stale
    }
    return ErrorCode.NONE
  }

  /** Throws if an OffsetFetch request names a member, and does not have its present epoch. */
  requireFetcher(memberId: string | null, memberEpoch: number): void {
    if (memberId === null && memberEpoch < 0) return
    const member = this.members.require({ memberId: memberId ?? '', instanceId: null })
    if (member.current.epoch !== memberEpoch)
      throw new KafkaError(this.isClassic(member) ? 'ILLEGAL_GENERATION' : 'STALE_MEMBER_EPOCH')
  }

  /** Kafka counts from the commit alone. Then a restart can cost a group the offsets of a quiet topic. */
  retentionStart(commitTimestamp: number): number {
    return this.size === 0 ? Math.max(commitTimestamp, this.#targetTimestamp) : commitTimestamp
  }

  records(): KeyedRecord[] {
    const members = this.members.all().flatMap(member => this.#recordsOf(member))
    return [this.#groupRecord(), this.#targetEpochRecord(), ...members]
  }

  tombstones(): KeyedRecord[] {
    const { current, target, member, targetEpochType, groupType } = this.#format
    const ofMembers = ({ type }: { type: number }) =>
      this.members.all().map(({ id }) => keyedRecordOf(type, [this.id, id], null))
    return [
      ...ofMembers(current),
      ...ofMembers(target),
      keyedRecordOf(targetEpochType, [this.id], null),
      ...ofMembers(member),
      ...this.ownTombstones(),
      keyedRecordOf(groupType, [this.id], null),
    ]
  }

  /** Returns tombstones for the records that only this type of group has. */
  protected abstract ownTombstones(): KeyedRecord[]

  /** Returns whether a member speaks the classic protocol. */
  protected isClassic(_: HeartbeatMember<M>): boolean {
    return false
  }

  protected sessionTimeoutMsOf(_: HeartbeatMember<M>): number {
    return this.settings.sessionTimeoutMs
  }

  /** Returns whether a member may get an item now, because the others have given it up. */
  protected isFree(member: HeartbeatMember<M>, key: string, number: number): boolean {
    return this.members.ownersOf(key, number).every(owner => owner === member)
  }

  protected roleChangeOf(_member: HeartbeatMember<M>, _key: string, _number: number): RoleChange | undefined {
    return undefined
  }

  /** Returns whether a member subscribes to the items of a key. Its target may be from before a change. */
  protected wants(_member: HeartbeatMember<M>, _key: string): boolean {
    return true
  }

  /** Time on the monotonic clock before which the group computes no target. */
  protected get targetDueAt(): number {
    const { assignmentIntervalMs } = this.settings
    return Math.max(this.#assignorTime.readyAt, this.#retryAt, this.#targetAt + assignmentIntervalMs)
  }

  /** Makes the group epoch grow at the end of this step. */
  protected invalidate(kind: RebalanceStep['kind'], reason: string, member?: HeartbeatMember<M>): void {
    // Further changes in one step follow from the first, as a new subscription does from a join.
    if (this.#reason === undefined) this.#report({ kind, member: member && participantOf(member) })
    this.#reason ??= reason
  }

  protected write(record: KeyedRecord): void {
    this.#records.push(record)
  }

  protected addLogLine(text: string): void {
    this.#notes.push(text)
  }

  protected wake(deadline: number): void {
    if (deadline < this.wakeAt) this.wakeAt = deadline
  }

  /** Fills a new group. Each member gets a full session. Without `records`, the target is that of `epoch`. */
  protected restore(
    epoch: number,
    members: readonly HeartbeatMember<M>[],
    records?: readonly StoredRecord[],
  ): void {
    const stored = records?.find(({ type }) => type === this.#format.targetEpochType)
    const target = stored && decodeTargetEpoch(stored.value)
    this.#targetEpoch = target?.assignmentEpoch ?? (records ? 1 : epoch)
    this.#targetTimestamp = target?.assignmentTimestamp ?? 0
    this.#epoch = Math.max(epoch, this.#targetEpoch)
    for (const member of members) {
      this.members.add(member)
      this.#targetItems += countItems(member.target)
      this.onMetadata(member.id, undefined, member.metadata)
      this.extendSession(member)
      this.#awaitRevocation(member)
    }
    this.#reason = this.#rebalancingSince = undefined
    this.#events = []
    if (this.size === 0) this.#targetEpoch = this.#epoch // Kafka before 4.3 left an older one (KAFKA-20442)
  }

  /** Returns the member that a heartbeat is from, or whose place it takes. Undefined for a new member. */
  protected admit(heartbeat: HeartbeatInput<M>, replacesAtOnce = false): HeartbeatMember<M> | undefined {
    const { memberId, instanceId, memberEpoch } = heartbeat
    if (memberEpoch !== JOIN_EPOCH) {
      const member = this.members.require(heartbeat)
      requireEpoch(member, memberEpoch, heartbeat.owned)
      return member
    }
    const known = this.members.findStatic(instanceId) ?? this.members.find(memberId)
    if (!known && this.size >= this.settings.sizeMax) {
      const limit = `group.${this.type}.max.size` as const
      this.world.settings.onLimit(limit)
      throw new KafkaError(
        'GROUP_MAX_SIZE_REACHED',
        `The group is full: ${limit} is ${this.settings.sizeMax}.`,
      )
    }
    if (!known || known.id === memberId || known.current.epoch === STATIC_LEAVE_EPOCH) return known
    // A classic static member does not leave when it stops, so a restart looks like a second instance.
    if (replacesAtOnce || this.isClassic(known)) return known
    throw new KafkaError(
      'UNRELEASED_INSTANCE_ID',
      `Member ${known.id} still has the instance id ${instanceId}.`,
    )
  }

  /**
   * Stores what a heartbeat says about its member. `known` is the result of `admit`. `moreBytes` is the
   * memory that the caller will need for the rest of the request.
   */
  protected register(
    heartbeat: HeartbeatInput<M>,
    known: HeartbeatMember<M> | undefined,
    moreBytes = 0,
  ): HeartbeatMember<M> {
    const { memberId } = heartbeat
    const before = known?.metadata
    // A static member must not inherit a regular expression that only its predecessor had (KAFKA-20434).
    const metadata = heartbeat.metadataOf(heartbeat.memberEpoch === JOIN_EPOCH ? undefined : before)
    const isSameMember = known?.id === memberId
    const isUnchanged = isSameMember && isDeepStrictEqual(metadata, before)
    const growth = isUnchanged
      ? 0
      : heartbeatMemberBytes(memberId, metadata) - (known ? heartbeatMemberBytes(known.id, before!) : 0)
    this.world.memory.require(this, growth + moreBytes, !known)
    if (isUnchanged) return known
    const value = this.#format.member.encode(metadata)
    requireStorable('member', [this.id, memberId], value.length, this.world.settings.batchBytesMax)
    const member = isSameMember ? known : newHeartbeatMember(memberId, metadata)
    if (isSameMember) this.members.update(member, { metadata })
    else {
      if (known) this.#handOver(known, member)
      else this.invalidate('joined', `${memberId} joined`, member)
      this.members.add(member)
    }
    const record = keyedRecordOf(this.#format.member.type, [this.id, memberId], value)
    this.#records.push(...(known && !isSameMember ? this.#recordsOf(member) : [record]))
    this.onMetadata(memberId, before, metadata)
    return member
  }

  /** Takes items from a joining member, which owns none yet. It gets them back once `isFree` allows that. */
  protected withhold(member: HeartbeatMember<M>, isWithheld: (key: string) => boolean): void {
    const { current } = member
    const assigned = new Map(current.assigned.entries().filter(([key]) => !isWithheld(key)))
    if (assigned.size < current.assigned.size)
      this.#setCurrent(member, { ...current, state: 'unreleased', assigned, revoking: NO_ITEMS })
  }

  /** Moves the group and then the member as far as they can go. Returns whether its items have changed. */
  protected progress(member: HeartbeatMember<M>, { memberEpoch, owned }: HeartbeatInput<M>): boolean {
    this.extendSession(member)
    this.advance()
    const { current } = member
    const isPlanned = this.#targetEpoch === this.#epoch
    if (isPlanned && this.#isReconciled(member)) return false
    const wants = (key: string) => this.wants(member, key)
    const next = reconcile(current, {
      target: isPlanned ? member.target : new Map(member.target.entries().filter(([key]) => wants(key))),
      wants,
      targetEpoch: this.#targetEpoch,
      owned,
      isFree: (key, number) => this.isFree(member, key, number),
      roleChangeOf: (key, number) => this.roleChangeOf(member, key, number),
    })
    if (next === current) return false
    // The epoch of the request stays valid, so that a member may miss several responses in a row.
    this.#setCurrent(member, memberEpoch > 0 ? { ...next, previousEpoch: memberEpoch } : next)
    if (current.state !== 'unreleased') this.#events.push({ type: 'arrived', member: participantOf(member) })
    if (this.#rebalancingSince !== undefined && this.state === 'Stable') {
      this.world.settings.onRebalanced(this.type, this.world.clock.mono() - this.#rebalancingSince)
      this.#endRebalance()
      this.#notes.push(`epoch ${this.#epoch} is stable, members: ${this.size}`)
    }
    return !areSameItems(current.assigned, next.assigned)
  }

  /** Raises the group epoch if something has changed, and computes the target when it is due. */
  protected advance(): void {
    const now = this.world.clock.mono()
    if (this.size > 0) this.refresh()
    if (this.#reason !== undefined) {
      this.#epoch = Math.max(this.#epoch + 1, this.world.settings.generationMin ?? 0)
      this.write(this.#groupRecord())
      this.#notes.push(`epoch ${this.#epoch}: ${this.#reason}`)
      this.#reason = undefined
      if (this.size === 0) this.#endRebalance()
    }
    if (this.size === 0) this.#assigning = undefined
    if (this.#targetEpoch === this.#epoch || this.#assigning) return
    if ((this.size === 0 || this.targetDueAt <= now) && this.#reserveTarget()) this.#workOnTarget()
    else this.wake(this.targetDueAt)
  }

  protected extendSession(member: HeartbeatMember<M>): void {
    member.sessionDeadline = this.world.clock.mono() + this.sessionTimeoutMsOf(member)
    this.wake(member.sessionDeadline)
  }

  protected startRebalanceTimeout(member: HeartbeatMember<M>): void {
    member.rebalanceDeadline = this.world.clock.mono() + member.metadata.rebalanceTimeoutMs
    this.wake(member.rebalanceDeadline)
  }

  protected intervalFor({ current }: HeartbeatMember<M>, roundTripMs = 0): number {
    const isWaiting = current.state === 'unreleased' || this.#targetEpoch < this.#epoch
    const quietMs = isWaiting ? 0 : this.world.clock.mono() - this.#changedAt
    const appendMs = this.world.appendMs()
    return heartbeatIntervalOf(this.settings, { members: this.size, quietMs, appendMs, roundTripMs })
  }

  #isReconciled({ current }: HeartbeatMember<M>): boolean {
    return current.state === 'stable' && current.epoch === this.#targetEpoch
  }

  /** Lets a new member take the place of a static one. The other members notice nothing. */
  #handOver(old: HeartbeatMember<M>, successor: HeartbeatMember<M>): void {
    const namesake = this.members.find(successor.id)
    if (namesake) this.#remove(namesake, 'joined with a different instance id', { kind: 'replaced' })
    this.#drop(old)
    const assigned = assignedAt(old.current.assigned, JOIN_EPOCH)
    successor.current = { ...old.current, epoch: JOIN_EPOCH, previousEpoch: JOIN_EPOCH, assigned }
    successor.target = old.target
    this.#assigning = undefined // its result would have no target for the successor
    this.#notes.push(`static member ${old.metadata.instanceId} joined as ${successor.id}`)
  }

  /** Reports a change before it is made, because a rebalance begins with the members as they were. */
  #report(step: RebalanceStep): void {
    if (this.size === 0 && !step.member) return
    if (this.#rebalancingSince === undefined)
      this.#events.push({ type: 'began', members: Array.from(this.members.all(), participantOf) })
    this.#rebalancingSince ??= this.world.clock.mono()
    this.#events.push({ type: 'step', ...step })
  }

  #endRebalance(): void {
    this.#rebalancingSince = undefined
    this.#events.push({ type: 'ended', members: Array.from(this.members.all(), participantOf) })
  }

  #remove(member: HeartbeatMember<M>, why: string, step: RebalanceStep): void {
    this.#report({ ...step, member: participantOf(member) })
    this.#drop(member)
    this.#reason ??= `${member.id} ${why}`
    this.onMetadata(member.id, member.metadata, undefined)
  }

  #drop(member: HeartbeatMember<M>): void {
    this.members.remove(member)
    const { current, target, member: metadata } = this.#format
    for (const { type } of [current, target, metadata])
      this.write(keyedRecordOf(type, [this.id, member.id], null))
  }

  #setCurrent(member: HeartbeatMember<M>, current: CurrentAssignment): void {
    this.members.update(member, { current })
    this.write(this.#currentRecord(member))
    this.#changedAt = this.world.clock.mono()
    this.#awaitRevocation(member)
  }

  #awaitRevocation(member: HeartbeatMember<M>): void {
    if (member.current.revoking.size > 0 && !this.isClassic(member)) this.startRebalanceTimeout(member)
    else member.rebalanceDeadline = NEVER
  }

  /** Returns whether the memory has room for the next target. If not, the members keep what they have. */
  #reserveTarget(): boolean {
    const { clock, memory } = this.world
    const items = this.size === 0 ? 0 : this.countWantedItems()
    const growth = ITEM_BYTES * (items - Math.max(this.#targetItems, this.members.ownedItems))
    if (memory.allows(this, growth)) {
      this.#targetItems = items
      return true
    }
    this.#retryAt = clock.mono() + MEMORY_RETRY_MS
    this.#notes.push(
      `not enough memory for an assignment of ${ITEM_BYTES * items} bytes, because ${memory.shortage}`,
    )
    return false
  }

  /** Works on the target for one slice of time. If that is not enough, `tick` goes on with it. */
  #workOnTarget(): void {
    const { clock } = this.world
    const begun = clock.mono()
    this.#assigning ??= this.#computeTarget()
    const freeSteps = this.size <= SMALL.members ? SMALL.steps : 0
    let steps = 0
    while (this.#assigning) {
      if (this.#assigning.next().done) this.#assigning = undefined
      if (++steps > freeSteps && clock.mono() - begun >= SLICE_MS) break
    }
    if (steps > freeSteps) this.#assignorTime.charge(begun, clock.mono())
    if (this.#assigning) this.wake(begun)
    else if (this.#targetEpoch < this.#epoch) this.wake(this.targetDueAt)
  }

  /**
   * Computes the target for the present epoch. Members may come and go meanwhile. The group epoch then grows,
   * so another target follows.
   */
  *#computeTarget(): SlicedWork {
    const epoch = this.#epoch
    const members = [...this.members.all()]
    const targets = members.length === 0 ? [] : yield* this.assign(members)
    const changes = []
    for (const [i, member] of members.entries()) {
      const target = targets[i]!
      if (!areSameItems(member.target, target))
        changes.push({ member, target, record: this.#targetRecord(member.id, target) })
      yield
    }
    for (const { member, target, record } of changes) {
      if (this.members.find(member.id) !== member) continue
      member.target = target
      this.write(record)
    }
    this.#targetEpoch = epoch
    this.#targetTimestamp = this.world.clock.wall()
    this.write(this.#targetEpochRecord())
    this.#changedAt = this.#targetAt = this.world.clock.mono()
  }

  #groupRecord(): KeyedRecord {
    return keyedRecordOf(this.#format.groupType, [this.id], this.encodeGroup())
  }

  #targetEpochRecord(): KeyedRecord {
    const value = encodeTargetEpoch(this.#targetEpoch, this.#targetTimestamp)
    return keyedRecordOf(this.#format.targetEpochType, [this.id], value)
  }

  #recordsOf(member: HeartbeatMember<M>): KeyedRecord[] {
    const { type, encode } = this.#format.member
    const metadata = keyedRecordOf(type, [this.id, member.id], encode(member.metadata))
    return [metadata, this.#targetRecord(member.id, member.target), this.#currentRecord(member)]
  }

  #targetRecord(id: string, target: TargetAssignment): KeyedRecord {
    return keyedRecordOf(this.#format.target.type, [this.id, id], this.#format.target.encode(target))
  }

  #currentRecord({ id, current }: HeartbeatMember<M>): KeyedRecord {
    return keyedRecordOf(this.#format.current.type, [this.id, id], this.#format.current.encode(current))
  }
}
