/**
 * The groups of one partition of `__consumer_offsets`.
 *
 * Each request is passed to its group. The resulting record is appended to the log. When the record is
 * durable, the responses are sent.
 *
 * Groups are kept in memory, and committed offsets in the store. While an append is in progress, the groups
 * in memory are ahead of the log. If the append fails, the whole partition is dropped, waiting clients get an
 * error, and the runtime loads the partition again from the log.
 */
import type { Random } from '../../base/random.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import type { KeyedRecord } from '../../protocol/logged-entry.ts'
import type { Producer } from '../../protocol/record-batch.ts'
import type { TransactionEnd } from '../../protocol/record-control.ts'
import { randomUuid } from '../../protocol/uuid.ts'
import type { Sleeper } from '../deadlines.ts'
import type { RecordWriter } from '../record-writer.ts'
import type { PartitionContext, PartitionCoordinator } from '../runtime.ts'
import { ClassicGroup } from './classic/classic-group.ts'
import type { JoinInput, Leaver, MemberClaim, Now, SyncInput } from './classic/group-input.ts'
import {
  type GroupOutput,
  type JoinResponse,
  refusedJoin,
  refusedSync,
  type SyncResponse,
} from './classic/group-responses.ts'
import type { GroupSettings } from './group-settings.ts'
import type { GroupStore } from './group-store.ts'
import { groupRecord } from './record-codec.ts'

/** The coordinator of one partition. */
export class GroupPartition implements PartitionCoordinator {
  readonly store: GroupStore
  readonly settings: GroupSettings
  readonly #writer: RecordWriter
  readonly #context: PartitionContext
  readonly #random: Random
  readonly #groups = new Map<string, GroupEntry>()
  readonly #parked = new Map<number, Parked>()
  #lastRequestId = 0
  #isDropped = false

  constructor(options: {
    context: PartitionContext
    store: GroupStore
    writer: RecordWriter
    settings: GroupSettings
    random: Random
  }) {
    this.store = options.store
    this.settings = options.settings
    this.#writer = options.writer
    this.#context = options.context
    this.#random = options.random
  }

  /**
   * Restores all groups from the store, including those that have committed offsets but never had members.
   */
  async load(): Promise<void> {
    const now = this.now()
    for await (const groups of this.store.groups()) {
      for (const { groupId, record } of groups) {
        const group = record
          ? ClassicGroup.restore(groupId, record, this.settings, now)
          : new ClassicGroup(groupId, this.settings, now)
        this.#add(group)
      }
    }
  }

  get size(): number {
    return this.#groups.size
  }

  groups(): IterableIterator<GroupEntry> {
    return this.#groups.values()
  }

  find(groupId: string): GroupEntry | undefined {
    return this.#groups.get(groupId)
  }

  now(): Now {
    const { clock } = this.#context
    return { mono: clock.mono(), wall: clock.wall() }
  }

  join(
    groupId: string,
    input: Omit<JoinInput, 'requestId' | 'newMemberId'>,
    sizeElsewhere: number,
  ): Promise<JoinResponse> {
    this.#requireRoom()
    const known = this.#groups.get(groupId)
    if (known === undefined) {
      // The client already has a member id, so its group was deleted. The error makes the client join again
      // without an id.
      if (input.memberId !== '') {
        return Promise.resolve(refusedJoin(ErrorCode.UNKNOWN_MEMBER_ID, input.memberId))
      }
      if (!this.#hasRoomForGroup(sizeElsewhere)) {
        return Promise.resolve(refusedJoin(ErrorCode.GROUP_MAX_SIZE_REACHED, ''))
      }
    }
    const group = known?.group ?? new ClassicGroup(groupId, this.settings, this.now())
    const before = group.toRecord()
    const newMemberId = `${input.groupInstanceId ?? input.clientId}-${uuid(this.#random)}`
    return this.#park('join', input.memberId, requestId => {
      const output = group.join({ ...input, requestId, newMemberId }, this.now())
      // If the join is refused, the new group is not kept.
      if (known === undefined && !group.isInUse) return this.#send(output.answers)
      const entry = known ?? this.#add(group)
      if (known === undefined) this.#save(entry, [groupRecord(groupId, before)])
      this.#carryOut(entry, output)
    })
  }

  #hasRoomForGroup(sizeElsewhere: number): boolean {
    const { groupsMax, onLimit } = this.settings
    if (this.size + sizeElsewhere < groupsMax) return true
    onLimit('loggerhead.groups.max')
    return false
  }

  sync(groupId: string, input: Omit<SyncInput, 'requestId'>): Promise<SyncResponse> {
    this.#requireRoom()
    const entry = this.#groups.get(groupId)
    if (entry === undefined) return Promise.resolve(refusedSync(ErrorCode.UNKNOWN_MEMBER_ID))
    return this.#park('sync', input.memberId, requestId =>
      this.#carryOut(entry, entry.group.sync({ ...input, requestId }, this.now())),
    )
  }

  async heartbeat(groupId: string, claim: MemberClaim): Promise<number> {
    const entry = this.#groups.get(groupId)
    if (entry === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    const errorCode = entry.group.heartbeat(claim, this.now())
    await entry.saved
    return errorCode
  }

  /** Removes members, and returns an error code for each. */
  async leave(groupId: string, leavers: readonly Leaver[]): Promise<number[]> {
    this.#requireRoom()
    const entry = this.#groups.get(groupId)
    if (entry === undefined) return leavers.map(() => ErrorCode.UNKNOWN_MEMBER_ID)
    const output = entry.group.leave(leavers, this.now())
    this.#carryOut(entry, output)
    await entry.saved
    return output.errorCodes
  }

  /**
   * Checks whether a client may commit offsets for a group. Returns the group, or an error code. If the group
   * does not exist, a group without members is created.
   */
  requireCommitter(
    groupId: string,
    claim: MemberClaim,
    { knowsGroupIdNotFound = false, isTransactional = false },
    sizeElsewhere: number,
  ) {
    this.#requireRoom()
    const entry = this.#groups.get(groupId)
    if (entry === undefined) {
      if (claim.generationId >= 0) {
        throw new KafkaError(knowsGroupIdNotFound ? 'GROUP_ID_NOT_FOUND' : 'ILLEGAL_GENERATION')
      }
      if (!this.#hasRoomForGroup(sizeElsewhere)) throw new KafkaError('GROUP_MAX_SIZE_REACHED')
      return new GroupEntry(new ClassicGroup(groupId, this.settings, this.now()), this)
    }
    const errorCode = entry.group.checkCommit(claim, this.now(), isTransactional)
    return errorCode === ErrorCode.NONE ? entry : errorCode
  }

  /**
   * Appends changes to a group's offsets. Resolves when the changes are durable and in the store. With
   * `producer`, they are part of its transaction, and have no effect before that is committed.
   */
  async appendOffsets(
    entry: GroupEntry,
    records: readonly KeyedRecord[],
    producer?: Producer,
  ): Promise<void> {
    if (!this.#groups.has(entry.group.id)) this.#groups.set(entry.group.id, entry)
    entry.changes++
    await this.#writer.append(records, producer)
  }

  /** Ends a transaction, and with it commits or drops the offsets in it. Resolves when this is durable. */
  async endTransaction(end: TransactionEnd): Promise<void> {
    // Offsets of the transaction may still be on their way to the store.
    await this.#writer.settled()
    for (const groupId of this.store.groupsIn(end.producerId)) {
      const entry = this.#groups.get(groupId)
      if (entry) entry.changes++
    }
    await this.#writer.appendEnd(end)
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
      return
    }
    throw new KafkaError('COORDINATOR_NOT_AVAILABLE', 'the group commits too fast to be changed')
  }

  /** Removes a group without members. The caller must append the group's tombstone to the log. */
  remove(entry: GroupEntry): void {
    entry.group.end()
    this.#context.deadlines.forget(entry)
    this.#groups.delete(entry.group.id)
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
    for (const entry of this.#groups.values()) this.#context.deadlines.forget(entry)
    this.#groups.clear()
    for (const { memberId, type, resolve } of this.#parked.values()) {
      resolve(type === 'join' ? refusedJoin(errorCode, memberId) : refusedSync(errorCode))
    }
    this.#parked.clear()
  }

  /** Handles the deadline of a group. */
  wake(entry: GroupEntry): void {
    this.#carryOut(entry, entry.group.tick(this.now()))
  }

  #add(group: ClassicGroup): GroupEntry {
    const entry = new GroupEntry(group, this)
    this.#groups.set(group.id, entry)
    this.#context.deadlines.watch(entry)
    return entry
  }

  #requireRoom(): void {
    if (!this.#writer.hasRoom)
      throw new KafkaError('COORDINATOR_NOT_AVAILABLE', 'too many records wait for the log')
  }

  #park<A extends JoinResponse | SyncResponse>(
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

  #carryOut(entry: GroupEntry, { record, answers, notes }: GroupOutput): void {
    for (const note of notes) this.#context.logger.info({ group: entry.group.id }, note)
    if (record !== null) this.#save(entry, [groupRecord(entry.group.id, record)])
    this.#context.deadlines.watch(entry)
    if (entry.saved === null) this.#send(answers)
    else if (answers.length > 0) entry.saved.then(() => this.#send(answers), ignore)
  }

  /**
   * Appends a record of a group. If this fails, the runtime drops this coordinator, and the waiting clients
   * get an error.
   */
  #save(entry: GroupEntry, records: readonly KeyedRecord[]): void {
    const saved = this.#writer.append(records)
    entry.saved = saved
    const done = () => {
      if (entry.saved === saved) entry.saved = null
    }
    saved.then(done, error => this.#isDropped || this.#context.fail(error))
  }

  #send(answers: GroupOutput['answers']): void {
    for (const { requestId, response } of answers) {
      this.#parked.get(requestId)?.resolve(response)
      this.#parked.delete(requestId)
    }
  }
}

/** A group, together with the state that its partition keeps for it. */
export class GroupEntry implements Sleeper {
  readonly group: ClassicGroup
  readonly #partition: GroupPartition
  /**
   * Promise of the group's record that is being stored, or null. The group's responses wait for this promise.
   */
  saved: Promise<void> | null = null
  /** Number of appends that have changed the group's offsets. */
  changes = 0

  constructor(group: ClassicGroup, partition: GroupPartition) {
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

/** Returns a random UUID (version 4). As in Kafka, each member id ends with such a UUID. */
function uuid(random: Random): string {
  const hex = randomUuid(random).toString('hex')
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}
