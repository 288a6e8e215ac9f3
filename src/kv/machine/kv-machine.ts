/**
 * The state machine of the store: applies one command after another to an engine.
 *
 * Invariants:
 * - The outcome depends only on the command and on the state, so all replicas agree.
 * - A command changes everything that it should, or nothing. The engine stores the position in the log in the
 *   same batch, so no command is applied twice.
 * - Several commands may share a batch. Readers see all of them, or none.
 * - The revision grows by one with each command that has changed keys, as in etcd.
 *   In a store with regions, a command brings its revision as a stamp instead; see `shard-messages`.
 * - A command that changes much is written in parts. It cannot fail after its first part. Its revision begins
 *   with the last part, so nobody sees the others before. If it is interrupted, it continues after the last
 *   part.
 * - Every command that `checkTxn` accepts can be applied, and everything that is written can be read.
 * - An engine without a position has no state, or an unfinished copy of one. Its entries count for nothing.
 */

import type { CorruptionError } from '../../base/disk.ts'
import { completeMessage, decodeStored, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { operationBytes } from '../../storage/engine/operation-sizes.ts'
import type { EngineOperation, KeyValueEngine } from '../../storage/engine.ts'
import { KvError, type KvErrorName } from '../errors.ts'
import type { TxnRequest, TxnResponse } from '../messages.ts'
import { EngineBatch } from '../mvcc/engine-batch.ts'
import {
  ALL_LEASES,
  EVERYTHING,
  endingLeaseKey,
  type KvSpan,
  keyOfLeased,
  leasedRange,
  leaseKey,
  leaseOfKey,
  STATE_KEY,
  sessionRange,
} from '../mvcc/keys.ts'
import { SpanKeyCounter } from '../mvcc/span-key-counter.ts'
import { ALL_KEYS, storedSpan } from '../mvcc/spans.ts'
import { type DeferredRead, MvccTransaction } from '../mvcc/transaction.ts'
import { requireLease, TxnPlanner } from '../mvcc/transaction-plan.ts'
import { chunksOf, type EngineReader, lookupCostOf, type MvccView, pastViewAt, viewAt } from '../mvcc/view.ts'
import { type KvEvent, requireBatchSize, WriteSet } from '../mvcc/write-set.ts'
import { changeAlarms, checkAlarms, isOutOfSpace } from './alarms.ts'
import { type Alarm, type AlarmChange, type KvCommand, requireCurrentRules } from './command.ts'
import { FREE_ANSWER_BYTES } from './cost.ts'
import type { CommandEffects } from './effects.ts'
import { MachineSnapshot } from './machine-snapshot.ts'
import { decodeState, encodeState, type KvMachineState, newState } from './machine-state.ts'
import { ReadScheduler } from './read-scheduler.ts'
import { operationsOf } from './restore.ts'
import { applyInRoot, StoredLease, spanOfLease } from './root-commands.ts'
import { findSessionResult, sessionResultOperation } from './sessions.ts'
import { applyBeginCopy, applyCopy, applyPrepare, applyResolve, validateUnlocked } from './shard-commands.ts'
import { Shard } from './shard-messages.ts'

/** The result of a command, for its caller. */
export interface CommandOutcome {
  /** Revision of the store after the command. */
  readonly revision: number
  readonly txn?: TxnResponse | undefined
  /** The results that `txn` lacks. */
  readonly reads: readonly DeferredRead[]
  /** The store just after the command, if there are such reads. The caller of the command must release it. */
  readonly snapshot?: MachineSnapshot
  /** Bytes that the store has gained, and that the size of the command does not show. */
  readonly hiddenBytes?: number | undefined
  /** The alarm that the command has raised or ended. */
  readonly alarm?: Alarm | undefined
  readonly result?: CommandEffects['result']
  /** Whether regions have carried out the command. Its deferred reads are there, and it has no snapshot. */
  readonly isRouted?: boolean
  /** Set if a stamped command was refused, and `result` says more. */
  readonly refusal?: KvErrorName | undefined
}

/** The result of a command, for its replica. */
export interface AppliedCommand extends CommandOutcome {
  /** Set if the command has failed. It has then changed nothing. */
  readonly error?: KvErrorName
  /** The changes, without those that `onPart` has received. */
  readonly events: readonly KvEvent[]
  /** Number of changes that `onPart` has received. */
  readonly firstChange: number
}

/** Called with some changes of a revision that others follow. The first one has the number `firstChange`. */
export type OnPart = (revision: number, events: readonly KvEvent[], firstChange: number) => void

const NO_EVENTS: readonly KvEvent[] = []
const NO_READS: readonly DeferredRead[] = []
/** Commands share a batch until it has this many operations, */
const BATCH_OPERATIONS = 1_000
/** or until their changes and results take this much memory. */
const BATCH_BYTES = 2 << 20

export class KvMachine {
  readonly engine: KeyValueEngine
  /** The state that the engine has. */
  #state: KvMachineState
  /** The state after the last command. */
  #next: KvMachineState
  /** The last state in both forms. With many locks, decoding it would cost more than most reads. */
  #written: { readonly state: KvMachineState; readonly encoded: Buffer } | undefined
  readonly #batch: EngineBatch
  /** The changes in the batch, for each command. */
  #batchEvents: (readonly KvEvent[])[] = []
  /** Memory for the operations in the batch, and for the results of its commands. */
  #batchBytes = 0
  /** Exists while the engine writes changes, until the state and the counter have them. Never rejects. */
  writing: Promise<void> | undefined
  readonly counter: SpanKeyCounter = new SpanKeyCounter(this)
  /** Whether the engine may be closed, so that no reader must go on. */
  isClosed = false
  /** Exists while the entries are not complete. Resolved by `adopt`. */
  #completion: PromiseWithResolvers<void> | undefined
  readonly #pause: () => Promise<void>
  readonly readScheduler: ReadScheduler
  /** Grows just before the entries of another store take the place of those that the engine has. */
  replacements = 0
  onPart: OnPart = () => {}
  /** Called before `onPart`, when the changes of all earlier commands are written. */
  beforePart: () => void = () => {}
  /** Called with the operations of commands, once the engine has them. */
  onWritten: ((operations: readonly EngineOperation[]) => void) | undefined
  /** Called when a reader has found damage in the engine. */
  onDamage: (error: CorruptionError) => void = () => {}

  private constructor(engine: KeyValueEngine, state: KvMachineState, pause: () => Promise<void>) {
    this.engine = engine
    this.#state = state
    this.#next = state
    this.#pause = pause
    this.readScheduler = new ReadScheduler(pause)
    this.#batch = new EngineBatch(engine, () => this.flush(), pause)
  }

  /**
   * Continues with the state of an engine. If it was made from another log, it is removed. Long work waits
   * for `pause` now and then, so that others are served.
   */
  static async open(engine: KeyValueEngine, incarnation: string, pause = async () => {}): Promise<KvMachine> {
    const stored = await engine.get(STATE_KEY)
    const state = stored && decodeState(stored)
    if (state?.incarnation === incarnation) return new KvMachine(engine, state, pause)
    await engine.write([EVERYTHING])
    return new KvMachine(engine, newState(incarnation), pause)
  }

  get appliedEnd(): number {
    return this.#state.appliedEnd
  }

  get revision(): number {
    return this.#state.revision
  }

  get compactedRevision(): number {
    return this.#state.compactedRevision
  }

  /** Grows whenever the revisions may have got another meaning. */
  get restores(): number {
    return this.#state.restores
  }

  /** Undefined until the store is split. */
  get shard(): Shard | undefined {
    return this.#state.shard
  }

  get alarms(): readonly Alarm[] {
    return this.#state.alarms
  }

  /** Whether `flush` should be called before the next command. */
  get isBatchFull(): boolean {
    return this.#batch.size >= BATCH_OPERATIONS || this.#batchBytes >= BATCH_BYTES
  }

  get checkpointBytes(): number {
    return this.#state.checkpointBytes
  }

  /**
   * Lets a reader see the state of one moment, while later commands are applied. 0 means the newest revision.
   * Throws if the revision is unknown.
   */
  read<T>(revision: number, run: (view: MvccView, newest: number) => Promise<T>): Promise<T> {
    return this.atOnce((engine, state) => run(viewAt(revision, engine, state), state.revision))
  }

  /** Lets a reader see all entries of one moment. Throws if this replica has no complete state now. */
  async atOnce<T>(run: (engine: EngineReader, state: KvMachineState) => Promise<T>): Promise<T> {
    const snapshot = this.snapshot()
    try {
      return await run(snapshot, await this.stateOf(snapshot))
    } finally {
      snapshot.release()
    }
  }

  /** Like `atOnce`, for a reader that releases the snapshot itself. */
  snapshot(): MachineSnapshot {
    this.requireComplete()
    if (this.isClosed) throw new KvError('STOPPED')
    return new MachineSnapshot(this.engine.snapshot(), this)
  }

  /** Returns the state of a snapshot. It may have a command of which this object has not heard yet. */
  async stateOf(snapshot: MachineSnapshot): Promise<KvMachineState> {
    const stored = await snapshot.get(STATE_KEY)
    if (!stored) return newState(this.#state.incarnation)
    return this.#written?.encoded.equals(stored) ? this.#written.state : decodeState(stored)
  }

  /**
   * Carries out a transaction on the present state, if it changes nothing and reads little. Otherwise returns
   * undefined. Then the transaction must be a command.
   */
  transactUnchanged(txn: TxnRequest): Promise<CommandOutcome | undefined> {
    return this.atOnce(async (engine, revisions) => {
      const { alarms, revision, shard } = revisions
      if (shard) return undefined
      checkAlarms(alarms, { txn })
      const planner = new TxnPlanner(engine, revisions)
      const plan = await planner.plan(txn)
      if (planner.hasWrites) return undefined
      const writeSet = new WriteSet(viewAt(0, engine, revisions), revision + 1)
      const transaction = new MvccTransaction({ engine, revisions, writeSet, writePart: undefined })
      const response = await transaction.run(plan)
      return transaction.reads.length > 0 ? undefined : { ...unchanged(revision), txn: response }
    })
  }

  /** Throws if this replica has no complete state now. */
  requireComplete(): void {
    if (this.#completion) throw new KvError('NOT_CAPABLE')
  }

  /** Resolves when this replica has a complete state. */
  async whenComplete(): Promise<void> {
    await this.#completion?.promise
  }

  /** Yields all leases, with their time to live in seconds. */
  async *readLeases(engine: EngineReader): AsyncIterable<{ readonly lease: bigint; readonly ttl: number }[]> {
    for await (const entries of chunksOf(engine, ALL_LEASES))
      yield entries.map(({ key, value }) => ({
        lease: leaseOfKey(key),
        ttl: decodeStored(StoredLease, value).ttl,
      }))
  }

  /** Yields the keys that end with a lease. */
  async *keysOf(lease: bigint, engine: EngineReader, span?: KvSpan): AsyncIterable<Buffer[]> {
    for await (const entries of chunksOf(engine, leasedRange(lease, span)))
      yield entries.map(({ key }) => keyOfLeased(key))
  }

  /** Notes that the log has no more commands below an offset. The next command stores that. */
  skipTo(end: number): void {
    if (end > this.appliedEnd) this.#setState({ ...this.#state, appliedEnd: end })
  }

  /** Forgets the state. From now on, `adopt` is the only way to get one. */
  async clear(): Promise<void> {
    this.#completion ??= Promise.withResolvers()
    this.replacements++
    this.counter.clear()
    this.#setState(newState(this.#state.incarnation))
    await this.engine.write([EVERYTHING])
  }

  /** Takes over the state to which the entries belong that were written to the engine after `clear`. */
  async adopt(encodedState: Buffer): Promise<void> {
    await this.engine.write([{ type: 'put', key: STATE_KEY, value: encodedState }])
    this.#setState(decodeState(Buffer.from(encodedState))) // its keys outlive the buffer of the log
    this.#completion?.resolve()
    this.#completion = undefined
  }

  /**
   * Applies the command at an offset of the log. Its changes can be read when `flush` has written them, or an
   * error if it has failed: then the command must be applied again.
   */
  async apply(command: KvCommand, offset: number): Promise<AppliedCommand> {
    const { session, stamp } = command
    const misfit = (stamp > 0 || this.#next.shard) && this.#admit(command)
    const before = this.#next.revision
    const writeSet = this.#writeSetFor(command)
    try {
      if (misfit) throw new KvError(misfit)
      const answer = session && (await findSessionResult(this.#batch, session))
      if (answer) {
        this.#next = { ...this.#next, appliedEnd: offset + 1 }
        this.#batchBytes = BATCH_BYTES // its size is unknown
        return { ...unchanged(before), ...answer }
      }
      const effects = await this.#carryOut(command, writeSet)
      const { state, operations = [], txn, reads = NO_READS, hiddenBytes, alarm, result } = effects
      const changed = writeSet.isEmpty ? (state?.revision ?? before) : writeSet.revision
      const revision = stamp > 0 && !txn ? stamp : changed
      const bytes = operations.reduce((sum, one) => sum + operationBytes(one), writeSet.bytes)
      requireBatchSize(bytes)
      if (bytes > BATCH_BYTES) await this.flush()
      const { events, firstChange } = writeSet
      this.#batch.add(writeSet.operations)
      this.#batch.add(operations)
      this.#batchEvents.push(events)
      this.#batchBytes += bytes
      this.#next = { ...this.#next, ...state, appliedEnd: offset + 1, revision, partialChanges: 0 }
      if (this.#next.shard?.layout !== this.#state.shard?.layout) this.#batchBytes = BATCH_BYTES // see `EngineBatch`
      return { revision, reads, hiddenBytes, events, firstChange, alarm, txn, result, refusal: effects.error }
    } catch (error) {
      if (!(error instanceof KvError) || writeSet.firstChange > 0) throw error
      this.#next = { ...this.#next, appliedEnd: offset + 1 }
      return { ...unchanged(before), error: error.error }
    }
  }

  /** Moves on to the revision before a command's stamp. Returns the error if it must not be applied. */
  #admit({ stamp, generation, txn, compact, beginCopy }: KvCommand): KvErrorName | undefined {
    const { revision, shard, generations } = this.#next
    if (stamp === 0) return txn || compact ? 'WRONG_REGION' : undefined
    const isNew = beginCopy && generation > (shard?.generation ?? generations)
    if (!isNew && generation !== shard?.generation) return 'WRONG_REGION'
    if (!isNew && stamp <= revision) return 'ABORTED'
    this.#next = { ...this.#next, revision: stamp - 1 }
    return undefined
  }

  #writeSetFor({ resolve }: KvCommand): WriteSet {
    const { revision, partialChanges } = this.#next
    if (!resolve?.revision)
      return new WriteSet(viewAt(0, this.#batch, this.#next), revision + 1, partialChanges)
    const view =
      partialChanges > 0 ? pastViewAt(resolve.revision - 1, this.#batch) : viewAt(0, this.#batch, this.#next)
    return new WriteSet(view, resolve.revision, partialChanges, resolve.runs)
  }

  /** Writes the changes of all commands since the last call. If that fails, none of them was applied. */
  async flush(): Promise<void> {
    const state = this.#next
    const events = this.#batchEvents
    this.#batchEvents = []
    this.#batchBytes = 0
    if (state !== this.#state) await this.#write(this.#batch.take(), state, events)
  }

  /** Writes the changes that a command has made so far. */
  async #writePart(writeSet: WriteSet): Promise<void> {
    await this.flush() // the state of earlier commands comes first
    const { operations, events, firstChange, revision, changeCount } = writeSet
    await this.#write(operations, { ...this.#state, partialChanges: changeCount }, [events])
    writeSet.dropPart()
    this.beforePart()
    this.onPart(revision, events, firstChange)
    await this.#pause()
  }

  async #write(
    operations: EngineOperation[],
    state: KvMachineState,
    changes: readonly (readonly KvEvent[])[],
  ): Promise<void> {
    const written = Promise.withResolvers<void>()
    this.writing = written.promise
    try {
      this.#written = { state, encoded: encodeState(state) }
      operations.push({ type: 'put', key: STATE_KEY, value: this.#written.encoded })
      await this.engine.write(operations)
      this.onWritten?.(operations)
      for (const events of changes) this.counter.track(events)
      if (state.restores !== this.#state.restores || state.shard?.layout !== this.#state.shard?.layout)
        this.counter.clear()
      if (state.compactedRevision !== this.#state.compactedRevision) this.counter.onCompaction()
      this.#state = state
    } finally {
      this.#next = this.#state
      this.writing = undefined
      written.resolve()
    }
  }

  #setState(state: KvMachineState): void {
    this.#state = state
    this.#next = state
  }

  async #carryOut(command: KvCommand, writeSet: WriteSet): Promise<CommandEffects> {
    const { txn, grant, revoke, compact, checkpoint, alarm, restore } = command
    const { shard } = this.#next
    if (command.stamp > 0 || command.shard || command.reserve) return this.#carryOutInShard(command, writeSet)
    checkAlarms(this.#next.alarms, command)
    if (txn) return this.#transact(txn, command, writeSet)
    if (grant) {
      if (await this.#batch.get(leaseKey(grant.lease))) throw new KvError('LEASE_EXISTS')
      if (shard && (await this.#batch.get(endingLeaseKey(grant.lease)))) throw new KvError('LEASE_EXISTS')
      const value = encodeMessage(StoredLease, { ttl: grant.ttl, hasSpan: shard !== undefined })
      return { operations: [{ type: 'put', key: leaseKey(grant.lease), value }] }
    }
    if (revoke) return this.#revoke(revoke.lease, writeSet)
    if (compact) return this.#compact(compact.revision)
    if (alarm) return this.#changeAlarms(alarm)
    if (checkpoint?.state) return { state: { checkpointBytes: checkpoint.totalBytes } }
    if (restore) {
      const { replaces, after, revision } = restore
      if (!replaces && after !== this.#next.revision) throw new KvError('NOT_EMPTY')
      if (shard && !replaces) return this.#skipRevisions(restore, shard)
      if (replaces) this.replacements++
      // Between two parts of a snapshot, the store may be compacted. That cannot be undone.
      const compacted = replaces ? 0 : this.#next.compactedRevision
      const compactedRevision = Math.max(restore.compactedRevision, compacted)
      const operations = await operationsOf({ ...restore, compactedRevision }, this.#batch)
      const restores = this.#next.restores + 1
      return { state: { revision, compactedRevision, restores, shard: undefined }, operations }
    }
    return {} // only a replica without a state needs the other parts of a checkpoint
  }

  async #carryOutInShard(command: KvCommand, writeSet: WriteSet): Promise<CommandEffects> {
    const { txn, compact, prepare, resolve, stamp } = command
    const [engine, state] = [this.#batch, this.#next]
    if (command.shard) return state.shard ? {} : { state: firstShardOf(state) }
    if (!state.shard && !command.beginCopy) throw new KvError('WRONG_REGION')
    const shard = state.shard ?? completeMessage(Shard, {})
    if (txn) {
      const effects = validateUnlocked(txn, shard) ?? (await this.#transact(txn, command, writeSet))
      return writeSet.isEmpty
        ? effects
        : { ...effects, state: { shard: { ...shard, changedRevision: stamp } } }
    }
    if (compact && shard.locks.some(lock => lock.stamp <= compact.revision)) throw new KvError('LOCKED')
    if (compact) return this.#compact(compact.revision)
    const writePart = () => this.#writePart(writeSet)
    const deleteLeased = (lease: bigint, span: KvSpan) => this.#deleteLeased(lease, writeSet, span)
    const at = { engine, state, shard, writeSet, writePart, deleteLeased }
    if (prepare) return applyPrepare(prepare, stamp, at)
    if (resolve) return applyResolve(resolve, at)
    if (command.beginCopy) return applyBeginCopy(command, at)
    return command.copy ? applyCopy(command, at) : applyInRoot(command, at)
  }

  #compact(revision: number): CommandEffects {
    if (revision > this.#next.revision) throw new KvError('FUTURE_REVISION')
    if (revision <= this.#next.compactedRevision) throw new KvError('COMPACTED')
    return { state: { compactedRevision: revision } }
  }

  /** Carries out `bumpRevision` in the root. The regions are compacted later, as always. */
  #skipRevisions(
    { changes, revision: wanted }: NonNullable<KvCommand['restore']>,
    shard: Shard,
  ): CommandEffects {
    if (changes.length > 0) throw new KvError('NOT_EMPTY')
    const revision = Math.max(wanted, shard.ceiling)
    // A lost command may have refused an attempt that is still under way.
    const skipped = {
      ceiling: revision,
      horizon: revision,
      compactedRevision: revision,
      firstRevision: revision,
      lossRevision: revision,
    }
    return { state: { revision, restores: this.#next.restores + 1, shard: { ...shard, ...skipped } } }
  }

  async #transact(
    request: TxnRequest,
    { level, session, stamp, owner, exceedsShare }: KvCommand,
    writeSet: WriteSet,
  ): Promise<CommandEffects> {
    requireCurrentRules(level)
    if (exceedsShare) throw new KvError('NO_SPACE')
    writeSet.owner = owner
    const [engine, revisions] = [this.#batch, this.#next]
    const planner = new TxnPlanner(engine, revisions, { checksLeases: stamp === 0 })
    const options = { engine, revisions, writeSet, writePart: () => this.#writePart(writeSet) }
    const transaction = new MvccTransaction(options)
    const txn = await transaction.run(await planner.plan(request))
    const { reads, resultBytes } = transaction
    this.#batchBytes += resultBytes
    if (!session) return { txn, reads, hiddenBytes: planner.copiedBytes }
    const revision = writeSet.isEmpty ? revisions.revision : writeSet.revision
    const stored = sessionResultOperation(session, { revision, txn, reads })
    const answerBytes = Math.max(0, operationBytes(stored) - FREE_ANSWER_BYTES)
    // Otherwise, reads with sessions could fill the disk.
    if (answerBytes > 0 && writeSet.isEmpty && isOutOfSpace(revisions.alarms)) throw new KvError('NO_SPACE')
    return { txn, reads, operations: [stored], hiddenBytes: planner.copiedBytes + answerBytes }
  }

  #changeAlarms(change: AlarmChange): CommandEffects {
    const { alarms, changed } = changeAlarms(this.#next.alarms, change)
    return { state: { alarms: [...alarms] }, alarm: changed }
  }

  async #revoke(lease: bigint, writeSet: WriteSet): Promise<CommandEffects> {
    await requireLease(this.#batch, lease)
    const ended = [leaseKey(lease)]
    for await (const entries of chunksOf(this.#batch, sessionRange(lease)))
      ended.push(...entries.map(({ key }) => key))
    const operations = ended.map((key): EngineOperation => ({ type: 'delete', key }))
    const value = (await this.#batch.get(leaseKey(lease)))!
    if (!this.#next.shard) await this.#deleteLeased(lease, writeSet)
    else if (spanOfLease(value)) {
      const ending = { ...decodeStored(StoredLease, value), endedAt: this.#next.revision }
      operations.push({ type: 'put', key: endingLeaseKey(lease), value: encodeMessage(StoredLease, ending) })
    }
    return { operations }
  }

  async #deleteLeased(lease: bigint, writeSet: WriteSet, span?: KvSpan): Promise<void> {
    // If the command was interrupted, the keys of its parts no longer belong to the lease.
    writeSet.changeCount = writeSet.firstChange
    for await (const keys of this.keysOf(lease, this.#batch, span)) {
      for (const key of keys) {
        const version = (await writeSet.get(key))!
        writeSet.delete(version)
        await (writeSet.hasPart ? this.#writePart(writeSet) : this.#batch.pause(lookupCostOf(version)))
      }
    }
  }
}

/** Returns the state in which a store is the root of regions, and still has all keys. */
function firstShardOf({ revision, compactedRevision, generations }: KvMachineState): Partial<KvMachineState> {
  const shard = completeMessage(Shard, {
    generation: generations + 1,
    owned: storedSpan(ALL_KEYS),
    changedRevision: revision,
    ceiling: revision,
    compactedRevision,
    // A restored store lacks the changes of its compacted revision.
    firstRevision: compactedRevision + 1,
  })
  return { shard, generations: shard.generation }
}

function unchanged(revision: number): AppliedCommand {
  return { revision, reads: NO_READS, events: NO_EVENTS, firstChange: 0 }
}
