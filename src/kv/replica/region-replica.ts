/**
 * One replica of the store: applies the commands of its log, and lets callers propose commands and read.
 *
 *     propose ─► log (the leader, then a majority) ─► apply, on every replica ─► the answer to the proposer
 *     read    ─► ask the leader how far the log is committed ─► wait until that is applied here ─► the engine
 *
 * Invariants:
 * - Commands are applied one after another, in the order of the log.
 * - A linearizable read sees every command that was answered before the read began.
 */

import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import {
  bool,
  type DecodedMessage,
  decodeMessage,
  encodeMessage,
  id64,
  int64,
} from '../../protocol/protobuf/protobuf-message.ts'
import type { KeyValueEngine } from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import { encodeCommand, type KvCommand, type NewKvCommand } from '../machine/command.ts'
import { HistoryCleaner } from '../machine/history-cleaner.ts'
import { type AppliedCommand, type CommandOutcome, KvMachine } from '../machine/kv-machine.ts'
import { bumpRevision } from '../machine/restore.ts'
import type { KvEvent } from '../mvcc/write-set.ts'
import { KvApplier } from './applier.ts'
import { BatchWindow } from './batch-window.ts'
import { LeaseCommands } from './lease-commands.ts'
import { Lessor } from './lessor.ts'
import { LogTrimmer } from './log-trimmer.ts'
import { ReadBarrier, type ReadConsistency } from './read-barrier.ts'
import type { LoggedCommand, RegionLog } from './region-log.ts'
import { type TimedWait, TimeoutQueue } from './timeout-queue.ts'

export interface RegionReplicaOptions {
  log: RegionLog
  engine: KeyValueEngine
  clock: Clock
  random: Random
  logger: Logger
  /** Time after which a command or a read has failed. */
  timeoutMs: number
  /** The log may always grow to this size. */
  logBytesMin: number
  /** The group for long work, if it is shared with other regions. */
  work?: SchedulingGroup
  /** Called when the engine has failed. The region is closed then, and must be opened again. */
  onFailed?: (error: Error) => void
}

/** A question to the leader: about which lease, and whether to renew it. Or only a report of lag. */
const LeaseQuestion = { lease: id64(1), isRenewal: bool(2), lagMs: int64(3) }
/** Asks the leader to trim the log up to an offset. The numbers differ from those of other questions. */
const TrimQuestion = { end: int64(20), isUrgent: bool(21) }
const Question = { ...LeaseQuestion, ...TrimQuestion }
/** The time that a lease has left, and its full time, in seconds. −1 if there is no such lease. */
const LeaseTime = { left: int64(1), granted: int64(2) }
export type LeaseTime = DecodedMessage<typeof LeaseTime>

/** The changes of a revision, or a part of them if there are very many. */
export interface RevisionChanges {
  readonly revision: number
  readonly events: readonly KvEvent[]
  /** The revision with the changes before these, if it may not be `revision` − 1. */
  readonly previous?: number
  /** Number of the first change; 0 if there was no part before. */
  readonly firstChange: number
  /** Whether no part follows. Then the changes can be read. */
  readonly isLast: boolean
}

export interface RegionObserver {
  /** Called with the changes of each revision. */
  onChanges?(changes: RevisionChanges): void
  /** Called when changes were skipped, because this replica got its state from a checkpoint. */
  onRestored?(): void
  /** Called when a snapshot has replaced the store, so that its revisions have another meaning. */
  onReplaced?(): void
  /** Called when the machine has applied a part of the log. */
  onProgress?(): void
  /** Called when the region is closed, so that nothing follows. */
  onClosed?(): void
}

interface Proposal {
  readonly origin: Buffer
  readonly command: Buffer
}

/** An origin is the name of the node's process, and the number of its proposal. */
const NAME_BYTES = 8
/** Size of the commands from which on a batch in the log has no more. */
const BATCH_BYTES_MAX = 1 << 20

export class RegionReplica {
  readonly machine: KvMachine
  readonly leases: Lessor
  readonly cleaner: HistoryCleaner
  readonly #leaseCommands: LeaseCommands
  /** Resolves when `leases` has those of the engine. */
  #readingLeases: Promise<void> | undefined
  readonly #reads: ReadBarrier
  readonly #applier: KvApplier
  readonly #trimmer: LogTrimmer
  readonly #options: RegionReplicaOptions
  readonly #work: SchedulingGroup
  readonly #timeouts: TimeoutQueue<unknown>
  readonly #name: Buffer
  readonly #window: BatchWindow
  #proposals: Proposal[] = []
  /** The callers that wait for the outcome of their command, by the number of the proposal. */
  readonly #callers: TimeoutQueue<CommandOutcome>
  /** The caller of the command that is being written in parts. It has no timeout: the command will end. */
  #longCaller: TimedWait<CommandOutcome> | undefined
  /** Callers that wait for a state of the machine. */
  readonly #waiting = new Map<PromiseWithResolvers<unknown>, () => boolean>()
  readonly #observers: RegionObserver[] = []
  /** The restores of the machine of which the observers know. */
  #restores: number
  #isClosed = false

  private constructor(options: RegionReplicaOptions, machine: KvMachine, work: SchedulingGroup) {
    this.#options = options
    this.#work = work
    this.#window = new BatchWindow(options.clock)
    this.machine = machine
    this.#restores = machine.restores
    machine.onDamage = error => this.#fail(error)
    machine.onPart = (revision, events, firstChange) =>
      this.#tell({ revision, events, firstChange, isLast: false })
    this.#name = options.random.bytes(NAME_BYTES)
    this.#timeouts = new TimeoutQueue(options.clock, options.timeoutMs)
    this.#callers = new TimeoutQueue(options.clock, options.timeoutMs)
    this.cleaner = new HistoryCleaner(machine, () => this.pause())
    this.leases = new Lessor({
      clock: options.clock,
      leadingTerm: () => (options.log.isLeading ? options.log.term : undefined),
      revoke: (leases, term, onCommitted) => this.#revoke(leases, term, onCommitted),
      // The next report replaces one that is lost.
      reportLag: lagMs => void this.ask(encodeMessage(LeaseQuestion, { lagMs })).catch(() => {}),
    })
    this.#leaseCommands = new LeaseCommands({ ...options, pause: () => this.pause() }, machine.appliedEnd)
    const { clock, log } = options
    this.#reads = new ReadBarrier({
      clock,
      catchUp: async byLease => {
        const end = await log.readIndex(byLease)
        await this.untilOrTimeout(() => machine.appliedEnd >= end)
      },
      whenRevision: revision => this.untilOrTimeout(() => machine.revision >= revision),
    })
    this.#trimmer = new LogTrimmer({ ...options, machine })
    this.#applier = new KvApplier({
      ...options,
      machine,
      work,
      onApplied: (command, outcome, logged) => this.#applied(command, outcome, logged),
      onPart: ({ origin }) => {
        this.#longCaller ??= this.#takeCaller(origin)
      },
      onProgress: () => {
        this.#wake()
        this.#trimmer.check()
      },
      onRestored: async () => {
        this.#giveUpLong(new KvError('TIMED_OUT'))
        await this.#readLeases()
        this.#leaseCommands.markRestored(machine.appliedEnd)
        for (const observer of this.#observers) observer.onRestored?.()
        if (machine.restores !== this.#restores) this.#notifyReplaced()
        this.#wake()
      },
      onFailed: error => this.#fail(error),
    })
  }

  /**
   * Opens a replica, and applies what is committed already. While the disk is full, this waits until there is
   * room, or until `signal` ends it.
   */
  static async open(options: RegionReplicaOptions, signal?: AbortSignal): Promise<RegionReplica> {
    const { engine, log, work = new SchedulingGroup(options.clock, 'background') } = options
    const region = new RegionReplica(
      options,
      await KvMachine.open(engine, log.incarnation, () => work.yield()),
      work,
    )
    const close = () => void region.close()
    signal?.addEventListener('abort', close)
    try {
      await region.#readLeases()
      signal?.throwIfAborted()
      log.watch(() => {
        region.#applier.run()
        void region.#completeLog()
      })
      const { committedEnd } = log
      region.#applier.run()
      await region.#whenApplied(committedEnd)
      await region.#completeLog()
      return region
    } catch (error) {
      await region.close()
      throw error
    } finally {
      signal?.removeEventListener('abort', close)
    }
  }

  /**
   * Adds what is missing at the end of a log that was damaged and then cut. The state still has the lost
   * commands. Otherwise, new commands would get their offsets, and would not be applied.
   */
  async #completeLog(): Promise<void> {
    const { log, logger } = this.#options
    const { appliedEnd } = this.machine
    if (log.committedEnd >= appliedEnd || !log.isLeading || this.#isClosed) return
    // After an error, the next commit leads here again.
    const wasShorter = await log.extendTo(appliedEnd).catch(() => false)
    if (!wasShorter) return
    const text =
      'the log of the key-value store is missing its latest commands and is being replaced with a full ' +
      'copy of the state'
    logger.warn({ event: 'kv-log-completed', offset: appliedEnd }, text)
    this.#trimmer.replaceLog()
  }

  /** Skips the revisions that lost commands of the log may have had. Only the leader can do this. */
  async skipLostRevisions(): Promise<void> {
    const { log, clock } = this.#options
    const { term } = log
    await this.#completeLog()
    await this.#timeouts.until(this.#whenApplied(log.committedEnd))
    const command = encodeCommand({ restore: bumpRevision(this.machine.revision, clock.wall()) })
    await this.#carryOut(command, proposal => void this.#append([proposal], term))
  }

  /**
   * Ends leases whose time is over. A broker that was paused may not know yet that it was replaced. If the
   * new leader received these commands, a lease that was renewed there would end. So they name the term.
   */
  async #revoke(leases: readonly bigint[], term: number, onCommitted: () => void): Promise<void> {
    const commands = leases.map(lease => encodeCommand({ revoke: { lease } }))
    const { outcomes, committed } = this.proposeInTerm(commands, term)
    const settled = Promise.allSettled(outcomes)
    if (await committed) onCommitted()
    await settled
  }

  /**
   * Appends commands as one batch, if this node still leads in a term. Returns their outcomes, and a promise
   * of whether the batch is known to be committed.
   */
  proposeInTerm(commands: readonly Buffer[], term: number) {
    const batch: Proposal[] = []
    const outcomes = commands.map(one => this.#carryOut(one, named => batch.push(named)))
    return { outcomes, committed: batch.length > 0 ? this.#append(batch, term) : Promise.resolve(false) }
  }

  /** Whether this node leads the region. */
  get isLeading(): boolean {
    return this.#options.log.isLeading
  }

  observe(observer: RegionObserver): void {
    this.#observers.push(observer)
  }

  /** Number of commands whose outcome is not known yet. */
  get pendingCount(): number {
    return this.#callers.size
  }

  /** End of what is committed, as far as this replica knows. */
  get committedEnd(): number {
    return this.#options.log.committedEnd
  }

  /** Resolves after the broker has served other clients. Long reads wait for this now and then. */
  pause(): Promise<void> {
    return this.#work.yield()
  }

  /** Writes a command to the log. Resolves with its outcome when this replica has applied it. */
  propose(command: NewKvCommand): Promise<CommandOutcome> {
    return this.proposeEncoded(encodeCommand(command))
  }

  proposeEncoded(command: Buffer): Promise<CommandOutcome> {
    return this.#carryOut(command, proposal => {
      const gathered = this.#window.join()
      if (this.#proposals.push(proposal) === 1) void gathered.then(() => this.#appendAll())
    })
  }

  /** Names a command, lets `append` write it to the log, and resolves with its outcome. */
  #carryOut(command: Buffer, append: (proposal: Proposal) => void): Promise<CommandOutcome> {
    if (this.#isClosed) return Promise.reject(new KvError('STOPPED'))
    const { number, promise } = this.#callers.begin()
    const origin = Buffer.allocUnsafe(NAME_BYTES + 4)
    origin.set(this.#name)
    origin.writeUInt32BE(number, NAME_BYTES)
    append({ origin, command })
    return promise
  }

  /** Returns the caller that waits for the outcome of a command, if it was proposed here, and forgets it. */
  #takeCaller(origin: Buffer): TimedWait<CommandOutcome> | undefined {
    // A checkpoint has no origin.
    const isOwn = origin.length > NAME_BYTES && this.#name.compare(origin, 0, NAME_BYTES) === 0
    return isOwn ? this.#callers.end(origin.readUInt32BE(NAME_BYTES)) : undefined
  }

  #giveUpLong(error: KvError): void {
    this.#longCaller?.reject(error)
    this.#longCaller = undefined
  }

  /** Returns the time that a lease has left. With `isRenewal`, the lease first gets its full time again. */
  async askForLease(lease: bigint, isRenewal: boolean): Promise<LeaseTime> {
    const question = encodeMessage(LeaseQuestion, { lease, isRenewal })
    return decodeMessage(LeaseTime, await this.ask(question))
  }

  /** Asks the leader to begin a checkpoint after an offset. Unless that is urgent, the leader may decline. */
  async askToTrim(end: number, isUrgent: boolean): Promise<void> {
    await this.ask(encodeMessage(TrimQuestion, { end, isUrgent }))
  }

  async #trimTo(end: number): Promise<void> {
    // Only a command moves the stored state, and so the checkpoint, past the markers at the end of the log.
    await this.propose({})
    await this.cleaner.run()
    await this.#trimmer.trimTo(end)
  }

  /** Asks the leader a question, which may be this node. */
  ask(question: Buffer): Promise<Buffer> {
    return this.#timeouts.until(this.#options.log.callLeader(question))
  }

  /** Answers a question of another node, because this one leads the region. */
  async answer(question: Buffer): Promise<Buffer> {
    const { lease, isRenewal, lagMs, end, isUrgent } = decodeMessage(Question, question)
    if (end > 0) {
      // A checkpoint can take longer than a call may. If it fails, the replica asks again.
      if (isUrgent || !this.#trimmer.isResting) this.#trimTo(end).catch(() => {})
      return Buffer.alloc(0)
    }
    if (lagMs > 0) {
      this.leases.watermark.recordLag(lagMs)
      return Buffer.alloc(0)
    }
    await this.#whenApplied(await this.#leaseCommands.read())
    const reading = this.#readingLeases
    await reading
    if (isRenewal) await this.leases.renew(lease)
    // A close and a restore empty the list of leases. That must not look like the end of this one.
    if (this.#isClosed) throw new KvError('STOPPED')
    if (reading !== this.#readingLeases) return this.answer(question)
    const known = isRenewal && this.leases.isEnding(lease) ? undefined : this.leases.timeOf(lease)
    return encodeMessage(LeaseTime, this.#leaseCommands.timeOf(lease, known) ?? { left: -1 })
  }

  /** Resolves when a read may begin. */
  async whenReadable(reading: ReadConsistency): Promise<void> {
    if (this.#isClosed) throw new KvError('STOPPED')
    await this.#reads.wait(reading)
  }

  /** Resolves when this replica has applied everything that was committed before the call. */
  async whenCurrent(): Promise<void> {
    await this.whenReadable({ level: 'index' })
  }

  async #whenApplied(end: number): Promise<void> {
    const isMet = () => this.machine.appliedEnd >= end
    if (!isMet()) await this.#until(isMet, Promise.withResolvers())
  }

  /** Resolves when the machine has reached a state. Rejects after the timeout. */
  async untilOrTimeout(isMet: () => boolean): Promise<void> {
    if (isMet()) return
    const wait = this.#timeouts.begin()
    await this.#until(isMet, wait).finally(() => this.#timeouts.end(wait.number))
  }

  /** Resolves `wait` when the machine has reached a state. `isMet` is called after each part of the log. */
  async #until(isMet: () => boolean, wait: PromiseWithResolvers<unknown>): Promise<void> {
    this.#waiting.set(wait, isMet)
    await wait.promise.finally(() => this.#waiting.delete(wait))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const observer of this.#observers) observer.onClosed?.()
    this.#applier.close()
    this.leases.close()
    this.#timeouts.close()
    this.#callers.close()
    this.#giveUpLong(new KvError('STOPPED'))
    for (const { reject } of this.#waiting.keys()) reject(new KvError('STOPPED'))
    await this.#trimmer.close()
    await this.cleaner.close()
    this.machine.isClosed = true
  }

  /** Appends what was proposed, in batches of limited size. */
  #appendAll(): void {
    let batch: Proposal[] = []
    let bytes = 0
    for (const proposal of this.#proposals) {
      if (batch.length > 0 && bytes + proposal.command.length > BATCH_BYTES_MAX) {
        void this.#append(batch)
        batch = []
        bytes = 0
      }
      batch.push(proposal)
      bytes += proposal.command.length
    }
    this.#proposals = []
    void this.#append(batch)
  }

  /** Resolves with whether the commands are known to be committed. */
  async #append(batch: readonly Proposal[], term?: number): Promise<boolean> {
    try {
      await this.#options.log.append(batch, term)
      return true
    } catch (error) {
      const failure = error instanceof KvError ? error : new KvError('LEADER_CHANGED')
      for (const { origin } of batch) this.#takeCaller(origin)?.reject(failure)
      return false
    }
  }

  async #readLeases(): Promise<void> {
    this.leases.clear()
    this.#readingLeases = this.machine.atOnce(async engine => {
      for await (const leases of this.machine.readLeases(engine))
        for (const { lease, ttl } of leases) this.leases.add(lease, ttl)
    })
    await this.#readingLeases
  }

  #applied(
    command: KvCommand,
    outcome: AppliedCommand,
    { offset, origin, command: { length } }: LoggedCommand,
  ): void {
    this.#trimmer.onApplied(length, command.checkpoint?.state !== undefined)
    if (!outcome.error) this.#applySideEffects(command)
    this.#leaseCommands.markApplied(command, offset)
    const { revision, events, firstChange, txn, alarm, reads, hiddenBytes, refusal } = outcome
    if (firstChange + events.length > 0) this.#tell({ revision, events, firstChange, isLast: true })
    const caller = this.#longCaller ?? this.#takeCaller(origin)
    this.#longCaller = undefined
    if (!caller) return
    // The promise may be old by now. Then it keeps its result in memory until the next full collection.
    const result = { revision, txn, alarm, reads, hiddenBytes, refusal, result: outcome.result }
    if (outcome.error) caller.reject(new KvError(outcome.error))
    else
      caller.resolve(
        reads.length > 0 && command.stamp === 0 ? { ...result, snapshot: this.machine.snapshot() } : result,
      )
  }

  #tell(changes: RevisionChanges): void {
    for (const observer of this.#observers) observer.onChanges?.(changes)
  }

  #applySideEffects({ grant, revoke, compact, compactStore, restore }: KvCommand): void {
    if (restore?.replaces) this.leases.clear()
    if (restore || compactStore?.followsLoss) this.#notifyReplaced()
    if (grant) this.leases.add(grant.lease, grant.ttl, grant.owner || undefined)
    if (revoke) this.leases.remove(revoke.lease)
    if (compact) this.cleaner.run().catch(error => this.#fail(error))
  }

  #notifyReplaced(): void {
    this.#restores = this.machine.restores
    for (const observer of this.#observers) observer.onReplaced?.()
  }

  #wake(): void {
    for (const [{ resolve }, isMet] of this.#waiting) if (isMet()) resolve(undefined)
    for (const observer of this.#observers) observer.onProgress?.()
  }

  /** Without a state that it can change, this replica serves nobody. */
  #fail(error: Error): void {
    if (this.#isClosed) return
    this.#options.logger.error(
      { event: 'kv-failed', error: String(error) },
      `the key-value store has stopped on this broker: ${error.message}`,
    )
    void this.close()
    this.#options.onFailed?.(error)
  }
}
