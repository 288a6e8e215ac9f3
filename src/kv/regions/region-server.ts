/**
 * Serves the requests of brokers on one replica of a region, while it leads. It also settles the locks whose
 * coordinator is gone.
 *
 * Timers here affect only speed. A region without clients and without locks has none, and sends nothing.
 */

import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import { type Clock, waitAtMost } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { Semaphore } from '../../base/semaphore.ts'
import {
  decodeStored,
  type EncodableMessage,
  encodeMessage,
} from '../../protocol/protobuf/protobuf-message.ts'
import { KvError } from '../errors.ts'
import { decodeCommand } from '../machine/command.ts'
import { chargeOfTxn, commandCostOf, countsOf } from '../machine/cost.ts'
import type { CommandOutcome } from '../machine/kv-machine.ts'
import { type LockClaim, lockable } from '../machine/locks.ts'
import { ROOT_REGION } from '../machine/region-map.ts'
import { requireOwned } from '../machine/shard-commands.ts'
import type { TxnLock } from '../machine/shard-messages.ts'
import { txnFootprintOf } from '../mvcc/footprint.ts'
import { spanFrom } from '../mvcc/spans.ts'
import type { RegionLog } from '../replica/region-log.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import type { UserShares } from '../replica/user-shares.ts'
import { LockQueue } from './lock-queue.ts'
import {
  type NewRegionResponse,
  type RegionNetwork,
  type RegionRead,
  type RegionReport,
  RegionRequest,
  RegionResponse,
  type RegionResult,
} from './messages.ts'
import { RegionLeadership } from './region-leadership.ts'
import { RegionMeter } from './region-meter.ts'
import { readRegionPage } from './region-reads.ts'
import { LARGE_REQUEST_BYTES, requireRegionResult } from './region-router.ts'
import { Sequencer } from './sequencer.ts'
import { REPORT_MS } from './split-merge-policy.ts'
import { TimestampOracle } from './timestamp-oracle.ts'
import type { TwoPhaseCommitter } from './two-phase-committer.ts'

export interface RegionServerOptions {
  readonly id: number
  readonly region: RegionReplica
  readonly log: RegionLog
  readonly commits: TwoPhaseCommitter
  readonly network: RegionNetwork
  readonly clock: Clock
  readonly tasks: BackgroundTasks
  readonly random: Random
  /** Returns whether the region may grow by some bytes. */
  readonly hasRoom: (bytes: number) => boolean
  /** Without this, one user may fill the region. */
  readonly shares?: UserShares | undefined
  /** Whether the root's leader wants reports, because it splits and merges by itself. */
  readonly reports: boolean
  /** Takes in a report. Only the root has this. */
  readonly onReport?: (report: RegionReport) => void
}

type NewResult = EncodableMessage<typeof RegionResult>

/** Number of prepares that are on their way through the log, and the time for which a further one waits. */
const PREPARES_MAX = 128
const PREPARE_WAIT_MS = 1_000
/** Time between two looks at the locks. */
const SETTLE_MS = 100
/** Time after which a poll is answered although nothing has changed. */
export const POLL_MS = 5_000

export class RegionServer {
  readonly region: RegionReplica
  readonly #options: RegionServerOptions
  readonly #oracle: TimestampOracle
  readonly #stamper: Sequencer
  readonly #queue: LockQueue
  readonly #prepares = new Semaphore(PREPARES_MAX)
  readonly #meter: RegionMeter
  /** The times at which this replica has first seen each lock, by its id. */
  #seenAt = new Map<number, number>()
  readonly #settling = new Set<number>()
  readonly #lockCheck: BackgroundTask
  readonly #reporting: BackgroundTask
  readonly #polls = new Set<() => void>()
  #isMetering = false
  #isClosed = false

  constructor(options: RegionServerOptions) {
    const { id, region, log, commits, clock, random } = options
    const { machine } = region
    this.#options = options
    this.#lockCheck = options.tasks.create('kv-stale-locks', {}, () => this.#settleOld())
    this.#reporting = options.tasks.create('kv-region-report', {}, () => this.#report())
    this.region = region
    const leadership = new RegionLeadership(region, log)
    this.#oracle = new TimestampOracle(region, leadership)
    const take = (count: number, term: number) =>
      id === ROOT_REGION
        ? this.#oracle.allocate(count, 0, term)
        : commits.router.take(count, machine.revision)
    this.#stamper = new Sequencer({ region, leadership, window: commits.router.stampWindow, take })
    this.#queue = new LockQueue(machine, clock, commits.router.turns)
    this.#meter = new RegionMeter(region, clock, random)
    if (options.reports || id !== ROOT_REGION || machine.shard) this.#watchMeter()
    const onProgress = () => this.#progress()
    region.observe({ onProgress, onClosed: () => this.#close() })
    onProgress()
  }

  /** The oracle's newest revision, if this is the leader of the root; otherwise 0. */
  get oracleRevision(): number {
    return this.region.isLeading ? this.#oracle.peek(this.#options.log.term) : 0
  }

  /** The locks, for the metrics. */
  get lockStats() {
    const { shard, revision } = this.region.machine
    const now = this.#options.clock.mono()
    const locks = shard?.locks ?? []
    const oldestLockMs = Math.max(0, ...locks.map(({ id }) => now - (this.#seenAt.get(id) ?? now)))
    return {
      locks: locks.length,
      oldestLockMs,
      resolvedLag: Math.max(0, ...locks.map(one => revision - one.stamp)),
    }
  }

  async serve(encoded: Buffer): Promise<Buffer> {
    if (encoded.length >= LARGE_REQUEST_BYTES) await this.#options.commits.router.turns.wait()
    const response = await this.#serve(decodeStored(RegionRequest, encoded))
    return encodeMessage(RegionResponse, response)
  }

  async #serve(request: RegionRequest): Promise<NewRegionResponse> {
    const { generation, commands, patient, read, poll, take, report } = request
    if (this.#isClosed || !this.region.isLeading) throw new KvError('NO_LEADER')
    if (commands.length > 0) return { results: await Promise.all(commands.map(one => this.#propose(one))) }
    if (patient) return { results: [await this.#proposeAfterLocks(patient)] }
    if (read) return { page: await this.#read(read, generation) }
    if (take) return { now: await this.#oracle.take(take.count, take.above, generation) }
    if (poll) return { changedRevision: await this.#poll(poll, generation) }
    if (report) this.#options.onReport?.(report)
    if (request.clean) await this.region.cleaner.run()
    if (!request.describe) return {}
    await this.#stamper.barrier()
    return { report: await this.#describe() }
  }

  async #propose(encoded: Buffer, isAdmitted = false): Promise<NewResult> {
    let release: (() => void) | undefined
    try {
      const command = decodeCommand(encoded)
      const { prepare } = command
      const { txn, owner } = prepare ?? command
      const cost = commandCostOf({ txn })
      if (cost > 0 && owner && this.#options.shares) {
        release = await this.#options.shares.reserve(owner, chargeOfTxn(txn!), countsOf(txn!).copies)
        if (!release) throw new KvError('NO_SPACE')
      }
      if (cost > 0 && !this.#options.hasRoom(cost)) throw new KvError('NO_SPACE')
      const blockerAge =
        prepare && !isAdmitted && (await this.#queue.findOlder(prepare.lock!, prepare.lock!.age))
      if (blockerAge) return { error: 'LOCKED', result: { blockerAge } }
      const { refusal, ...outcome } = await (prepare
        ? this.#submitPrepare(encoded)
        : this.#stamper.submit(encoded))
      return { ...outcome, error: refusal }
    } catch (error) {
      return errorOf(error)
    } finally {
      release?.()
    }
  }

  /**
   * A command in the log is applied even if its sender has timed out and sent another. So a backlog of
   * prepares would feed itself, and delay the commands that unlock. It waits here, where it can be refused.
   */
  #submitPrepare(encoded: Buffer): Promise<CommandOutcome> {
    const { clock } = this.#options
    const endMs = clock.mono() + PREPARE_WAIT_MS
    return this.#prepares.run(async () => {
      if (clock.mono() > endMs) throw new KvError('ABORTED')
      return this.#stamper.submit(encoded)
    })
  }

  async #proposeAfterLocks({
    command,
    age,
    yieldsBelow,
  }: NonNullable<RegionRequest['patient']>): Promise<NewResult> {
    const result = await this.#queue.run(claimOf(command), age, yieldsBelow, () =>
      this.#propose(command, true),
    )
    return typeof result === 'number' ? { error: 'LOCKED', result: { blockerAge: result } } : result
  }

  async #read(read: RegionRead, generation: number) {
    // Stamps rise along the log, so a replica with a later one has all that the read needs.
    const needed = read.revision + (read.ownChanges > 0 ? 1 : 0)
    if (this.region.machine.revision < needed) await this.#stamper.barrier()
    if (!read.changes) this.#recordRead(read.span!.from)
    return readRegionPage(this.region, read, generation)
  }

  /** Resolves with the highest revision that has a change, as soon as that is above `after`. */
  async #poll({ span, after }: NonNullable<RegionRequest['poll']>, generation: number): Promise<number> {
    const { machine } = this.region
    const { promise, resolve } = Promise.withResolvers<void>()
    if (machine.shard) requireOwned(machine.shard, [spanFrom(span!)])
    const check = () => {
      const { shard } = machine
      if (this.#isClosed || !shard || shard.changedRevision > after || shard.generation !== generation)
        resolve()
    }
    this.#polls.add(check)
    check()
    await waitAtMost(this.#options.clock, POLL_MS, promise, 'kv-poll')
    this.#polls.delete(check)
    if (machine.shard?.generation !== generation) throw new KvError('WRONG_REGION')
    return machine.shard.changedRevision
  }

  async #describe(): Promise<EncodableMessage<typeof RegionReport>> {
    const { shard, compactedRevision } = this.region.machine
    const { owned, generation } = shard ?? {}
    this.#watchMeter()
    return {
      region: this.#options.id,
      owned,
      generation,
      compactedRevision,
      isBlank: !shard || (!owned && shard.changedRevision === 0 && shard.locks.length === 0),
      ...(await this.#meter.measure()),
    }
  }

  // --- Work that no request asks for

  /** A store that is not split, and never splits by itself, pays nothing for each change. */
  #watchMeter(): void {
    if (!this.#isMetering) this.region.observe(this.#meter)
    this.#isMetering = true
  }

  #recordRead(key: Buffer): void {
    this.#meter.recordRequest(key)
    this.#planReport()
  }

  #progress(): void {
    const { shard } = this.region.machine
    this.#planReport()
    if (!shard) return
    this.#watchMeter()
    this.#queue.recordProgress()
    for (const check of this.#polls) check()
    if (shard.locks.length > 0) this.#lockCheck.schedule(SETTLE_MS)
  }

  #settleOld(): void {
    const { clock, network } = this.#options
    const locks = this.region.machine.shard?.locks ?? []
    const now = clock.mono()
    this.#seenAt = new Map(locks.map(({ id }) => [id, this.#seenAt.get(id) ?? now]))
    const isLeft = ({ id, nodeId, patienceMs }: TxnLock) => {
      const age = now - this.#seenAt.get(id)!
      return age >= patienceMs || (age > 0 && !network.isAlive(nodeId))
    }
    // A region whose store was replaced has nobody to ask.
    const isOurs = this.region.machine.shard?.generation === this.#options.commits.router.generation
    if (this.region.isLeading && isOurs)
      for (const lock of locks) if (isLeft(lock)) void this.#settle(lock.id)
    this.#progress()
  }

  async #settle(id: number): Promise<void> {
    if (this.#settling.has(id)) return
    this.#settling.add(id)
    const { commits } = this.#options
    try {
      const { result } = requireRegionResult(await commits.router.propose(ROOT_REGION, { settle: { id } }))
      await commits.resolve(this.#options.id, id, result?.decision)
    } catch {
      // The next look tries again.
    }
    this.#settling.delete(id)
  }

  #planReport(): void {
    if (this.#options.reports && this.#meter.hasNews && this.region.isLeading)
      this.#reporting.schedule(REPORT_MS)
  }

  async #report(): Promise<void> {
    if (!this.region.isLeading) return
    const report = { ...this.#meter.takeLoad(), ...(await this.#describe()) }
    await this.#options.commits.router.call(ROOT_REGION, { report })
    this.#planReport()
  }

  #close(): void {
    this.#isClosed = true
    this.#lockCheck.stop()
    this.#reporting.stop()
    for (const check of this.#polls) check()
  }
}

/** Returns what a waiting command needs, in the compact form of a lock. */
function claimOf(command: Buffer): LockClaim {
  const { txn, prepare } = decodeCommand(command)
  if (!txn) return { ...prepare!.lock!, endedLease: prepare!.endedLease }
  const { reads, writes } = txnFootprintOf(txn)
  return { reads: lockable(reads), writes: lockable(writes) }
}

function errorOf(error: unknown): { readonly error: string } {
  if (error instanceof KvError) return { error: error.error }
  throw error
}
