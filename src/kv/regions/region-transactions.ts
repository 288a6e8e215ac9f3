/**
 * Carries out the transactions of clients in a store with regions, in the cheapest of three ways:
 *
 *     no write in any branch   read at the oracle's newest revision
 *     keys of one region       one stamped command
 *     anything else            lock, evaluate here, and commit; see `two-phase-committer`
 *
 * Leases and sessions are in the root, so a write that names one takes the third way.
 *
 * A transaction may have thousands of operations. So each step that goes through them waits for its turn, and
 * none begins after the client has gone.
 */
import type { Clock } from '../../base/clock.ts'
import type { RpcCaller } from '../../base/rpc.ts'
import { KeyedSemaphore } from '../../base/semaphore.ts'
import { decodeStored } from '../../protocol/protobuf/protobuf-message.ts'
import { isKvError, KvError, requireCaller } from '../errors.ts'
import { checkAlarms } from '../machine/alarms.ts'
import { decodeCommand, type KvCommand } from '../machine/command.ts'
import type { CommandOutcome } from '../machine/kv-machine.ts'
import { claimIn } from '../machine/locks.ts'
import { rebase, type TxnEvaluation } from '../machine/rebase.ts'
import type { RegionMap } from '../machine/region-map.ts'
import { StoredLease, spanOfLease } from '../machine/root-commands.ts'
import { decodeSessionResult, findSessionResult, type SessionResult } from '../machine/sessions.ts'
import type { TxnRequest } from '../messages.ts'
import { branchesOf, shareOf, type TxnFootprint, txnFootprintOf, writesOf } from '../mvcc/footprint.ts'
import { endingLeaseKey, type KvSpan, spanOf } from '../mvcc/keys.ts'
import { hullOf } from '../mvcc/spans.ts'
import { MvccTransaction } from '../mvcc/transaction.ts'
import { requireLease, TxnPlanner } from '../mvcc/transaction-plan.ts'
import { WriteSet } from '../mvcc/write-set.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import { LARGE_REQUEST_BYTES, type RegionRouter, requireRegionResult } from './region-router.ts'
import { RoutedView } from './routed-reads.ts'
import type { CommitAttempt, NewPrepare, TwoPhaseCommitter } from './two-phase-committer.ts'

/** Time for which the end of a lease waits for its regions. The root's leader then begins again. */
const LEASE_END_MS = 30_000
/**
 * Number of leases with the same regions that end at the same time. With many more, their locks would expire
 * before they are decided, and all would begin again.
 */
const LEASE_ENDS_MAX = 32

interface Submitted {
  readonly command: KvCommand
  readonly footprint: TxnFootprint
  readonly caller: RpcCaller | undefined
}

interface Evaluated extends TxnEvaluation {
  readonly branches: readonly boolean[]
  readonly shares: readonly { readonly region: number; readonly runs: readonly number[] }[]
}

export class RegionTransactions {
  readonly #root: RegionReplica
  readonly #router: RegionRouter
  readonly #commits: TwoPhaseCommitter
  readonly #clock: Clock
  /** By the first and last region of the leases, so that a region that is down holds up only its own. */
  readonly #leaseEnds = new KeyedSemaphore<string>(LEASE_ENDS_MAX)

  constructor(root: RegionReplica, commits: TwoPhaseCommitter, clock: Clock) {
    this.#root = root
    this.#router = commits.router
    this.#commits = commits
    this.#clock = clock
  }

  /** Carries out an encoded command with a transaction. */
  async run(encoded: Buffer, caller?: RpcCaller): Promise<CommandOutcome> {
    await this.#takeTurn(caller)
    const command = decodeCommand(encoded)
    checkAlarms(this.#root.machine.alarms, command)
    const outcome = await this.#route({ command, footprint: txnFootprintOf(command.txn!), caller }, encoded)
    this.#router.observe(outcome.revision)
    if (encoded.length >= LARGE_REQUEST_BYTES) await this.#router.turns.yield()
    return { ...outcome, isRouted: true }
  }

  /** Deletes the keys of a lease that `revoke` has ended. Returns the revision, which has all deletions. */
  async endLease(lease: bigint): Promise<number> {
    const stored = await this.#findEnding(lease)
    if (!stored) return (await this.#router.now()).revision
    const owners = (await this.#router.map()).ownersOf(spanOfLease(stored)!)
    const name = `${owners[0]!.region} ${owners.at(-1)!.region}`
    const endMs = this.#clock.mono() + LEASE_END_MS
    return this.#leaseEnds.run(name, () => this.#deleteKeysOf(lease, endMs - this.#clock.mono()))
  }

  #findEnding(lease: bigint): Promise<Buffer | undefined> {
    return this.#root.machine.atOnce(async engine => engine.get(endingLeaseKey(lease)))
  }

  async #deleteKeysOf(lease: bigint, timeoutMs: number): Promise<number> {
    const stored = await this.#findEnding(lease)
    if (stored && timeoutMs <= 0) throw new KvError('TIMED_OUT')
    const decide = async (attempt: CommitAttempt) => {
      const pieces = (await this.#router.map()).cut(spanOfLease(stored!)!)
      const results = await attempt.prepare(
        new Map(pieces.map(({ region, span }) => [region, { span, endedLease: lease }])),
      )
      let first = 0
      const shares = pieces.flatMap(({ region }, at) => {
        const count = results[at]!.result?.count ?? 0
        first += count
        return count > 0 ? { region, runs: [first - count, count] } : []
      })
      const { endedAt } = decodeStored(StoredLease, stored!)
      const { decision } = await attempt.decide({ decision: { shares }, endedLease: lease, endedAt })
      this.#router.observe(decision!.revision)
      return decision!.revision
    }
    try {
      if (stored) return await this.#commits.run(decide, timeoutMs)
    } catch (error) {
      if (!isKvError(error, 'LEASE_NOT_FOUND')) throw error // another broker has been faster
    }
    return (await this.#router.now()).revision
  }

  async #takeTurn(caller: RpcCaller | undefined): Promise<void> {
    await this.#router.turns.wait()
    requireCaller(caller)
  }

  async #route(submitted: Submitted, encoded: Buffer): Promise<CommandOutcome> {
    const router = this.#router
    const { command, footprint, caller } = submitted
    const { session } = command
    if (command.exceedsShare) return this.#firstAnswerOr(new KvError('NO_SPACE'), session)
    if (footprint.writes.length === 0 && !session) {
      const { revision, compactedRevision } = await router.now()
      const { txn: response, reads } = await this.#evaluate(submitted, revision, compactedRevision)
      return { revision, txn: response, reads }
    }
    const needsRoot = session !== undefined || footprint.leases.length > 0 || footprint.readsPast
    const age = router.revision
    let attempts = 0
    const inOneRegion = async () => {
      if (attempts++ > 0) await this.#takeTurn(caller)
      const owners = ownersOf(await router.map(), footprint)
      if (owners.size > 1) return undefined
      const [region] = owners.keys()
      const named = Buffer.concat([encoded, router.encode({})])
      const { revision, txn, reads } = requireRegionResult(
        await router.proposeAfterLocks(region!, named, age),
      )
      return { revision, txn, reads }
    }
    const outcome = needsRoot ? undefined : await router.repeat(inOneRegion)
    try {
      return outcome ?? (await this.#commits.run(attempt => this.#attempt(attempt, submitted)))
    } catch (error) {
      if (!isKvError(error, 'NO_SPACE')) throw error
      return this.#firstAnswerOr(error, session)
    }
  }

  /** Throws the error of a write, unless it may have failed only because it was carried out before. */
  async #firstAnswerOr(error: unknown, session: KvCommand['session']): Promise<SessionResult> {
    if (!session || !(error instanceof KvError)) throw error
    await this.#root.whenCurrent()
    const first = await this.#root.machine.atOnce(engine => findSessionResult(engine, session))
    if (first) return first
    throw error
  }

  async #attempt(attempt: CommitAttempt, submitted: Submitted): Promise<SessionResult> {
    const { command, footprint, caller } = submitted
    const { txn, session, owner } = command
    await this.#takeTurn(caller)
    const map = await this.#router.map()
    const leases = [...new Set(footprint.leases)]
    const prepares = new Map<number, NewPrepare>()
    for (const [region, span] of ownersOf(map, footprint)) {
      const lock = { ...claimIn(footprint, span), leases }
      prepares.set(region, {
        lock,
        span,
        owner,
        txn: lock.writes.length > 0 ? shareOf(txn!, span) : undefined,
      })
      await this.#router.turns.pause()
    }
    const stamps = (await attempt.prepare(prepares)).map(({ revision }) => revision)
    const now = footprint.readsPast
      ? await this.#router.now()
      : { revision: attempt.id, compactedRevision: 0 }
    let evaluated: Evaluated
    try {
      const revision = Math.max(now.revision, ...stamps)
      evaluated = await this.#evaluate(submitted, revision, now.compactedRevision, {
        id: attempt.id,
        map,
      })
    } catch (error) {
      return this.#firstAnswerOr(error, session)
    }
    const { branches, shares, readRevision, reads } = evaluated
    // The evaluation has read one moment of the store. Without changes, that is all.
    if (shares.length === 0 && !session) return { revision: readRevision, txn: evaluated.txn!, reads }
    const { decision, repeated } = await attempt.decide({
      decision: { branches, shares },
      attached: attachedBy(txn!, branches),
      ...(session && { session, answer: evaluated }),
    })
    return repeated ? decodeSessionResult(repeated) : rebase(evaluated, decision!.revision)
  }

  /** Runs a transaction on the store at a revision, and finds out which region has which of its changes. */
  async #evaluate(
    { command, footprint, caller }: Submitted,
    revision: number,
    compactedRevision: number,
    locked?: { readonly id: number; readonly map: RegionMap },
  ): Promise<Evaluated> {
    const ownLock = locked?.id
    const viewAt = (revision: number) =>
      new RoutedView(this.#router, { revision, ownLock, keysOnly: !footprint.scansValues, caller })
    const before = viewAt(revision)
    await this.#takeTurn(caller)
    await before.prefetch(footprint.keys)
    await this.#takeTurn(caller)
    const revisions = { revision, compactedRevision, partialChanges: 0 }
    // All keys come from views, so the engine is never read.
    const engine = this.#root.machine.engine
    const planner = new TxnPlanner(engine, revisions, { before, checksLeases: false })
    const plan = await planner.plan(command.txn!).catch(error => this.#throwFirst(planner, error))
    const writeSet = new WriteSet(before, revision + 1)
    const runsOf = new Map<number, number[]>()
    const takePart = () => {
      for (const [at, { kv }] of writeSet.events.entries()) {
        const { region } = locked!.map.ownerOf(kv.key)
        const runs = runsOf.get(region) ?? []
        const number = writeSet.firstChange + at
        if (runs.length > 0 && runs.at(-2)! + runs.at(-1)! === number) runs[runs.length - 1]!++
        else runsOf.set(region, runs).get(region)!.push(number, 1)
      }
      writeSet.dropPart()
    }
    const writePart = () => this.#router.turns.yield().then(takePart)
    const transaction = new MvccTransaction({ engine, revisions, writeSet, writePart, viewAt })
    const response = await transaction.run(plan)
    takePart()
    const shares = Array.from(runsOf, ([region, runs]) => ({ region, runs }))
    const { reads } = transaction
    return {
      readRevision: revision,
      txn: response,
      reads,
      hasChanges: shares.length > 0,
      branches: branchesOf(plan),
      shares,
    }
  }

  /** Throws the error of a plan, or LEASE_NOT_FOUND if an earlier put names a missing lease, as etcd does. */
  async #throwFirst({ uncheckedLeases }: TxnPlanner, error: unknown): Promise<never> {
    if (uncheckedLeases.size === 0 || !(error instanceof KvError)) throw error
    await this.#root.whenCurrent()
    await this.#root.machine.atOnce(async engine => {
      // A lease exists for clients until its keys are deleted.
      for (const lease of uncheckedLeases)
        if (!(await engine.get(endingLeaseKey(lease)))) await requireLease(engine, lease)
    })
    throw error
  }
}

/** Returns the regions that a transaction can touch, each with a span that has these keys. */
function ownersOf(map: RegionMap, { reads, writes }: TxnFootprint): Map<number, KvSpan> {
  const owners = new Map<number, KvSpan>()
  for (const { region, span } of [...reads, ...writes].flatMap(one => map.cut(one)))
    owners.set(region, owners.has(region) ? hullOf([owners.get(region)!, span]) : span)
  return owners
}

function attachedBy(txn: TxnRequest, branches: readonly boolean[]) {
  const puts = [...writesOf(txn, branches.values())].flatMap(({ put }) => (put?.lease ? put : []))
  return Array.from(
    Map.groupBy(puts, ({ lease }) => lease),
    ([lease, some]) => ({ lease, span: hullOf(some.map(({ key }) => spanOf(key))) }),
  )
}
