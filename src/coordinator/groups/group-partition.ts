/**
 * The groups of one partition of `__consumer_offsets`.
 *
 * Each request is passed to its group (`classic-requests`, `consumer-requests` and so on). The
 * resulting records are appended to the log. When they are durable, the responses are sent.
 *
 * Groups are kept in memory, and committed offsets in the store. While an append is in progress, the groups
 * in memory are ahead of the log. If the append fails, the whole partition is dropped, waiting clients get an
 * error, and the runtime loads the partition again from the log.
 */

import { assert } from '../../base/assert.ts'
import { LongKeyMap } from '../../base/collections/long-key-map.ts'
import { isFairShare, type QuotaOwner } from '../../base/owner-quota.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import type { KeyedRecord } from '../../protocol/logged-entry.ts'
import type { ProducerIdAndEpoch } from '../../protocol/record-batch.ts'
import type { TransactionEnd } from '../../protocol/record-control.ts'
import type { DeadlineEntry } from '../deadline-queue.ts'
import { ORDINARY_ID_LENGTH, type RecordWriter } from '../record-writer.ts'
import type { PartitionContext, PartitionCoordinator } from '../runtime.ts'
import { ClassicGroup } from './classic/classic-group.ts'
import {
  type GroupOutput,
  type JoinResponse,
  refusedJoin,
  refusedSync,
  type SyncResponse,
} from './classic/group-responses.ts'
import { ConsumerGroup } from './consumer/consumer-group.ts'
import { downgradeGroup } from './consumer/conversion.ts'
import {
  type Group,
  type GroupTime,
  type MemberClaim,
  notFoundText,
  type OffsetCommitInput,
} from './group.ts'
import { estimateHeapBytes, GROUP_BYTES } from './group-memory.ts'
import type { GroupSettings } from './group-settings.ts'
import type { GroupStore } from './group-store.ts'
import { type GroupWorld, HeartbeatGroup } from './heartbeat/heartbeat-group.ts'
import { pendingBytesOf } from './pending-offsets.ts'
import type { RebalanceHistory } from './rebalances/history.ts'
import { groupRecord } from './record-codec.ts'
import { groupsFromRecords } from './restore.ts'
import { ShareGroup } from './share/share-group.ts'
import { type ShareStateCalls, ShareStates } from './share/share-states.ts'
import type { StreamsGroup } from './streams/streams-group.ts'

type TypedGroup = ConsumerGroup | ShareGroup | StreamsGroup

export interface GroupPartitionOptions {
  readonly context: PartitionContext
  readonly store: GroupStore
  readonly writer: RecordWriter
  readonly world: GroupWorld
  readonly shareCalls: ShareStateCalls
  readonly rebalances: RebalanceHistory
  /** Returns the number of groups in all partitions that this broker coordinates. */
  countGroups(): number
  onDeleted(groupId: string): void
}

/** The coordinator of one partition. */
export class GroupPartition implements PartitionCoordinator {
  readonly store: GroupStore
  readonly settings: GroupSettings
  readonly world: GroupWorld
  readonly shares: ShareStates
  readonly #writer: RecordWriter
  readonly #context: PartitionContext
  readonly #rebalances: RebalanceHistory
  readonly #countGroups: () => number
  readonly #onDeleted: (groupId: string) => void
  readonly #groups = new LongKeyMap<GroupEntry>()
  readonly #parked = new Map<number, Parked>()
  #lastRequestId = 0
  #isDropped = false

  constructor(options: GroupPartitionOptions) {
    this.store = options.store
    this.world = options.world
    this.settings = options.world.settings
    this.shares = new ShareStates(this, options.shareCalls, options.context)
    this.#writer = options.writer
    this.#context = options.context
    this.#rebalances = options.rebalances
    this.#countGroups = options.countGroups
    this.#onDeleted = options.onDeleted
  }

  /**
   * Restores all groups from the store, including those that have committed offsets but never had members.
   */
  async load(): Promise<void> {
    const budget = new SchedulingGroup(this.#context.clock, 'foreground')
    for (const [groupId, records] of await this.store.groups()) {
      this.#restore(groupsFromRecords(groupId, records, this.world))
      if (records.length > 0) await budget.pause()
    }
    if (!this.#context.isStale()) this.#rebalances.keepOnly(this.#context.partitionIndex, this.#groups)
  }

  get size(): number {
    return this.#groups.size
  }

  get logger() {
    return this.#context.logger
  }

  groups(): IterableIterator<GroupEntry> {
    return this.#groups.values()
  }

  find(groupId: string): GroupEntry | undefined {
    return this.#groups.get(groupId)
  }

  /** Throws GROUP_ID_NOT_FOUND if the group does not exist, or has another type. */
  require<Type extends TypedGroup['type']>(groupId: string, type: Type) {
    const group = this.find(groupId)?.group
    if (group?.type === type) return group as Extract<TypedGroup, { type: Type }>
    throw new KafkaError('GROUP_ID_NOT_FOUND', notFoundText(groupId, type, group))
  }

  now(): GroupTime {
    const { clock } = this.#context
    return { mono: clock.mono(), wall: clock.wall() }
  }

  /**
   * Serves a request that can create or enlarge a group, which `serve` must do before its first `await`. The
   * group belongs to the first user who sends such a request to this coordinator: Kafka's records have no
   * field for it.
   */
  serveFor<T>(owner: QuotaOwner, groupId: string, serve: () => T): T {
    const entry = this.#groups.get(groupId)
    if (owner === undefined || entry?.owner !== undefined) return serve()
    const { owners, quota, counts } = this.world.memory
    owners.set(groupId, owner)
    try {
      return serve()
    } finally {
      const kept = this.#groups.get(groupId)
      if (kept) {
        kept.owner = owner
        quota.add(undefined, -kept.bytes)
        quota.add(owner, kept.bytes)
        counts.add(owner, 1)
      } else owners.delete(groupId)
    }
  }

  /**
   * Throws if too many records wait for the log. With `groupId`, also throws if that group does not exist,
   * and the broker has no room for another.
   */
  requireRoom(groupId?: string): void {
    if (!this.#writer.hasRoom)
      throw new KafkaError(
        'COORDINATOR_NOT_AVAILABLE',
        'too many records are waiting to be written to the log',
      )
    const { groupsMax, onLimit } = this.settings
    if (groupId === undefined || this.#groups.has(groupId)) return
    const { memory } = this.world
    memory.require({ id: groupId, bytes: 0 }, GROUP_BYTES + estimateHeapBytes(groupId), true)
    const count = this.#countGroups()
    const owned = memory.counts.presumedHeldBy(memory.owners.get(groupId), count)
    if (isFairShare(owned + 1, groupsMax - count - 1)) return
    onLimit('loggerhead.groups.max')
    throw new KafkaError(
      'GROUP_MAX_SIZE_REACHED',
      `The broker's group limit has been reached: loggerhead.groups.max is ${groupsMax}${owned > 0 ? `, and this user has ${owned}` : ''}.`,
    )
  }

  /**
   * Lets a group in which the coordinator assigns take a step, and resolves with its result when the records
   * are durable. If the group is new, and `run` does not throw, it takes the place of the group with its id.
   */
  async step<T>(group: HeartbeatGroup, run: () => T): Promise<T> {
    let result: T
    try {
      result = run()
    } catch (error) {
      // A group refuses a request before it changes. After any other error, only the log can be trusted.
      if (!(error instanceof KafkaError)) this.#context.fail(error)
      throw error
    }
    const { records, notes, events } = group.takeOutput()
    const entry = this.install(group, records)
    for (const note of notes) this.#context.logger.info({ group: group.id }, note)
    this.#rebalances.record(group, events, this.#context.partitionIndex)
    const record = group instanceof ConsumerGroup && downgradeGroup(group, this.world)
    if (record) {
      this.#context.logger.info(
        { group: group.id },
        'only classic members remain, so the group is now a classic group',
      )
      const classic = ClassicGroup.restore(group.id, record, this.settings, this.now())
      this.carryOut(this.install(classic, classic.records()), classic.tick(this.now()))
    }
    await entry.saved
    if (group instanceof ShareGroup) this.shares.tend(group)
    return result
  }

  /** Appends records of a group. If another group has its id, deletes that one in the same batch. */
  install(group: Group, records: readonly KeyedRecord[]): GroupEntry {
    const entry = this.#groups.get(group.id) ?? this.#add(group)
    const old = entry.group
    entry.group = group
    if (old !== group) this.#rebalances.interrupt(group.id)
    if (old !== group && old instanceof ClassicGroup) this.send(old.abandon())
    this.#save(entry, old === group ? records : [...old.tombstones(), ...records])
    this.#track(entry)
    return entry
  }

  /**
   * Checks whether a client may commit offsets for a group. Returns the group, or an error code. If the group
   * does not exist, a group without members is created.
   */
  #requireCommitter(groupId: string, claim: MemberClaim, commit: OffsetCommitInput) {
    const entry = this.#groups.get(groupId)
    if (entry === undefined && claim.generationId >= 0)
      throw new KafkaError(commit.knowsEpochs ? 'GROUP_ID_NOT_FOUND' : 'ILLEGAL_GENERATION')
    this.requireRoom(groupId)
    if (entry === undefined) return new GroupEntry(new ClassicGroup(groupId, this.settings, this.now()), this)
    const errorCode = entry.group.checkCommit(claim, this.now(), commit)
    return errorCode === ErrorCode.NONE ? entry : errorCode
  }

  /**
   * Appends changes to a group's offsets. Resolves with the error code, when the changes are durable and in
   * the store. With `producer`, they are part of its transaction, and have no effect before that is
   * committed.
   */
  async commit(
    id: string,
    claim: MemberClaim,
    commit: OffsetCommitInput,
    records: readonly KeyedRecord[],
    producer?: ProducerIdAndEpoch,
  ): Promise<number> {
    const entry = this.#requireCommitter(id, claim, commit)
    if (typeof entry === 'number') return entry
    if (records.length === 0) return ErrorCode.NONE
    if (id.length > ORDINARY_ID_LENGTH) this.#reserveLongKeys(entry, commit)
    // Committed offsets are only in the store, but those of an open transaction are in memory too.
    const growth = producer ? records.reduce((bytes, { key }) => bytes + pendingBytesOf(key), 0) : 0
    if (producer) this.world.memory.require({ id, bytes: entry.bytes }, growth, false)
    entry.reservedBytes += growth
    if (producer || !this.#groups.has(id)) {
      this.#groups.set(id, entry)
      this.#track(entry)
    }
    entry.changes++
    try {
      await this.#writer.append(records, producer)
      return ErrorCode.NONE
    } finally {
      entry.reservedBytes -= growth
      if (producer) this.#recount(id)
    }
  }

  /** Ends a transaction, and with it commits or drops the offsets in it. Resolves when this is durable. */
  async endTransaction(end: TransactionEnd): Promise<void> {
    // Offsets of the transaction may still be on their way to the store.
    await this.#writer.settled()
    const groupIds = this.store.groupsIn(end.producerId)
    for (const groupId of groupIds) {
      const entry = this.#groups.get(groupId)
      if (entry) entry.changes++
    }
    await this.#writer.appendEnd(end)
    for (const groupId of groupIds) this.#recount(groupId)
  }

  /**
   * Calls `read` to read from the store. Then passes the result to `act`, and appends the records that `act`
   * returns. If the group's offsets change during the read, the read is repeated. `act` therefore always sees
   * all earlier commits.
   */
  async settle<T>(
    entry: GroupEntry,
    read: () => Promise<T>,
    act: (found: T) => KeyedRecord[],
  ): Promise<void> {
    for (let attempt = 0; attempt < SETTLE_ATTEMPTS_MAX; attempt++) {
      // `changes` is read before the wait. An append that begins during the wait then changes the counter,
      // and the offsets are read again. Otherwise, the result of `read` might lack the offsets of this
      // append.
      const { changes } = entry
      await this.#writer.settled()
      const found = await read()
      if (this.#isDropped) throw new KafkaError('NOT_COORDINATOR')
      if (entry.changes !== changes) continue
      const records = act(found)
      if (records.length === 0) return
      entry.changes++
      await this.#writer.appendAll(records)
      this.#recount(entry.group.id)
      return
    }
    throw new KafkaError(
      'COORDINATOR_NOT_AVAILABLE',
      'the group is committing offsets too frequently to be changed',
    )
  }

  /** Removes a group without members. The caller must append the group's tombstones to the log. */
  remove(entry: GroupEntry): void {
    assert(entry.group.size === 0, 'only a group without members is deleted')
    if (entry.group instanceof ClassicGroup) entry.group.abandon()
    this.#forget(entry)
    this.#groups.delete(entry.group.id)
    this.#rebalances.forget(entry.group.id)
    this.#onDeleted(entry.group.id)
  }

  /**
   * Returns a promise if a read must wait until this node has confirmed that it still leads the partition.
   */
  confirm(): Promise<void> | undefined {
    return this.#context.log.confirm?.()
  }

  /**
   * Resolves when all appends in progress are in the store. A read must wait for this if its result must
   * include the offsets that are being committed at the moment.
   */
  settled(): Promise<void> {
    return this.#writer.settled()
  }

  drop(errorCode: number): void {
    this.#isDropped = true
    this.#writer.close()
    this.store.state.end()
    for (const entry of this.#groups.values()) this.#forget(entry)
    this.#groups.clear()
    for (const { memberId, type, resolve } of this.#parked.values()) {
      resolve(type === 'join' ? refusedJoin(errorCode, memberId) : refusedSync(errorCode))
    }
    this.#parked.clear()
  }

  /** Handles the deadline of a group. */
  wake(entry: GroupEntry): void {
    const { group } = entry
    if (group instanceof ClassicGroup) this.carryOut(entry, group.tick(this.now()))
    else if (group instanceof HeartbeatGroup) this.step(group, () => group.tick()).catch(ignore)
  }

  /** Runs a request of a classic group, and resolves when the group has answered it. */
  park<A extends JoinResponse | SyncResponse>(
    type: Parked['type'],
    memberId: string,
    run: (requestId: number) => void,
  ): Promise<A> {
    const requestId = ++this.#lastRequestId
    return new Promise<A>(resolve => {
      this.#parked.set(requestId, { type, memberId, resolve: resolve as Parked['resolve'] })
      run(requestId)
    })
  }

  /** Appends the record of a classic group, and sends its responses when that is durable. */
  carryOut(entry: GroupEntry, { record, answers, notes, events }: GroupOutput): void {
    if (entry.group instanceof ClassicGroup)
      this.#rebalances.record(entry.group, events, this.#context.partitionIndex)
    for (const note of notes) this.#context.logger.info({ group: entry.group.id }, note)
    if (record !== null) this.#save(entry, [groupRecord(entry.group.id, record)])
    this.#track(entry)
    if (entry.saved === null) this.send(answers)
    else if (answers.length > 0) entry.saved.then(() => this.send(answers), ignore)
  }

  send(answers: GroupOutput['answers']): void {
    for (const { requestId, response } of answers) {
      this.#parked.get(requestId)?.resolve(response)
      this.#parked.delete(requestId)
    }
  }

  #add(group: Group): GroupEntry {
    const entry = new GroupEntry(group, this)
    this.#groups.set(group.id, entry)
    return entry
  }

  /** Takes note of the deadline and the size that a group has after a change. */
  #track(entry: GroupEntry): void {
    this.#context.deadlines.watch(entry)
    const bytes = entry.group.bytes + entry.reservedBytes + this.store.pendingBytesOf(entry.group.id)
    this.world.memory.quota.add(entry.owner, bytes - entry.bytes)
    entry.bytes = bytes
  }

  /** The key of each offset repeats the group id, and the engine's index keeps long keys in memory. */
  #reserveLongKeys(entry: GroupEntry, { partitions }: OffsetCommitInput): void {
    const { id } = entry.group
    const known = entry.longKeys ?? new Set()
    const added = new Set(
      partitions.map(({ topicId, partitionIndex }) => `${topicId} ${partitionIndex}`),
    ).difference(known)
    // The size of the group covers the first key.
    const growth = (added.size - Number(known.size === 0)) * Buffer.byteLength(id)
    this.world.memory.require({ id, bytes: entry.bytes }, growth, false)
    for (const key of added) known.add(key)
    entry.longKeys = known
    entry.reservedBytes += growth
    this.#recount(id)
  }

  /** Like `#track`, after a wait during which the group may have gone. */
  #recount(groupId: string): void {
    const entry = this.#groups.get(groupId)
    if (entry) this.#track(entry)
  }

  #forget(entry: GroupEntry): void {
    this.#context.deadlines.forget(entry)
    this.#rebalances.interrupt(entry.group.id)
    const { quota, counts, owners } = this.world.memory
    quota.add(entry.owner, -entry.bytes)
    entry.bytes = 0
    if (entry.owner === undefined) return
    counts.add(entry.owner, -1)
    owners.delete(entry.group.id)
    entry.owner = undefined
  }

  /** Keeps the first of the groups that one id has records for, and deletes the others. */
  #restore([group, ...outdated]: [Group, ...Group[]]): void {
    const entry = this.#add(group)
    this.#track(entry)
    // When Kafka loads a tombstone, it deletes the group with this id, whatever its type.
    if (outdated.length > 0)
      this.#save(entry, [...outdated.flatMap(one => one.tombstones()), ...group.records()])
  }

  /**
   * Appends one decision of a group, as one batch. If this fails, the runtime drops this coordinator, and the
   * waiting clients get an error.
   */
  #save(entry: GroupEntry, records: readonly KeyedRecord[]): void {
    if (records.length === 0) return
    const saved = this.#writer.appendUnlimited(records)
    entry.saved = saved
    const done = () => {
      if (entry.saved === saved) entry.saved = null
    }
    saved.then(done, error => this.#isDropped || this.#context.fail(error))
  }
}

/** A group, together with the state that its partition keeps for it. */
export class GroupEntry implements DeadlineEntry {
  /** Another group takes this place when the id changes its type. */
  group: Group
  readonly #partition: GroupPartition
  /**
   * Promise of the group's record that is being stored, or null. The group's responses wait for this promise.
   */
  saved: Promise<void> | null = null
  /** Number of appends that have changed the group's offsets. */
  changes = 0
  /** The size with which the group counts in the memory of all groups. */
  bytes = 0
  /** The memory for offsets of transactions that are on their way to the store, and for `longKeys`. */
  reservedBytes = 0
  /** If the id is long: the partitions for which this coordinator has stored offsets. */
  longKeys: Set<string> | undefined
  owner: QuotaOwner

  constructor(group: Group, partition: GroupPartition) {
    this.group = group
    this.#partition = partition
  }

  get wakeAt(): number {
    return this.group.wakeAt
  }

  wake(): void {
    this.#partition.wake(this)
  }
}

interface Parked {
  type: 'join' | 'sync'
  memberId: string
  resolve: (answer: JoinResponse | SyncResponse) => void
}

/**
 * Maximum number of attempts to read a group's offsets without a change in between. If the group commits
 * offsets during each attempt, the caller gets a retriable error.
 */
const SETTLE_ATTEMPTS_MAX = 32

function ignore(): void {}
