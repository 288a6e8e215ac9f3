/**
 * Two-phase commit across regions, for transactions, the ends of leases and hand-overs. The broker of the
 * client coordinates.
 *
 *     id ─► prepare in each region ─► evaluate ─► decide in the root ─► resolve in each region ─► forget
 *           (locks)                               (the commit)          (writes, and unlocks)
 *
 * Invariants:
 * - The stamp of `decide` is the revision of the transaction.
 * - The coordinator unlocks only if it has not sent `decide`, or if that was refused. If `decide` gets no
 *   answer, it does nothing more: the leaders of the regions settle the locks.
 * - The root forgets a decision only after all its regions have resolved it.
 */
import { type Clock, pause } from '../../base/clock.ts'
import type { EncodableMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { isKvError, KvError } from '../errors.ts'
import { ROOT_REGION } from '../machine/region-map.ts'
import type { DecideCommand, PrepareCommand, TxnDecision } from '../machine/shard-messages.ts'
import type { RegionResult } from './messages.ts'
import { type RegionRouter, ROUTER_TIMEOUT_MS, requireRegionResult } from './region-router.ts'

export type NewPrepare = EncodableMessage<typeof PrepareCommand>

/** Time after which the locks of a first attempt are settled. A slow one gets more the next time. */
const PATIENCE_MS = 2_000
/** The decisions of this time are forgotten together. */
const FORGET_MS = 50
/** Errors after which a command may have been carried out. */
const UNSURE = ['TIMED_OUT', 'LEADER_CHANGED', 'STOPPED'] as const

export class TwoPhaseCommitter {
  readonly router: RegionRouter
  readonly nodeId: number
  readonly #clock: Clock
  #resolved: number[] = []

  constructor(router: RegionRouter, clock: Clock, nodeId: number) {
    this.router = router
    this.#clock = clock
    this.nodeId = nodeId
  }

  /** Runs attempts until one is not refused. Each unlocks what it has not brought to a decision. */
  async run<T>(work: (attempt: CommitAttempt) => Promise<T>, timeoutMs?: number): Promise<T> {
    let last: CommitAttempt | undefined
    let patienceMs = PATIENCE_MS
    const once = async () => {
      const attempt = new CommitAttempt(this, await this.router.take(1), patienceMs, last)
      const began = this.#clock.mono()
      last = attempt
      try {
        return await work(attempt)
      } catch (error) {
        if (isKvError(error, 'ABORTED')) patienceMs = Math.max(patienceMs, 2 * (this.#clock.mono() - began))
        throw error
      } finally {
        attempt.release()
      }
    }
    return this.router.repeat(once, () => (timeoutMs ?? ROUTER_TIMEOUT_MS) + patienceMs - PATIENCE_MS)
  }

  /** Carries out a decision in one region. Without a decision, it only unlocks. */
  async resolve(region: number, id: number, decision: TxnDecision | undefined): Promise<void> {
    const runs = decision?.shares.find(share => share.region === region)?.runs
    const resolve = { id, ...(runs && { revision: decision!.revision, branches: decision!.branches, runs }) }
    await this.router.repeat(() =>
      this.router.propose(region, { resolve }).then(requireRegionResult).catch(repeatable),
    )
  }

  /** Carries out a decision in all its regions, and then lets the root forget it. */
  async finish(decision: TxnDecision): Promise<void> {
    await Promise.all(decision.shares.map(({ region }) => this.resolve(region, decision.id, decision)))
    if (decision.shares.length > 0 && this.#resolved.push(decision.id) === 1) void this.#forget()
  }

  async #forget(): Promise<void> {
    await pause(this.#clock, FORGET_MS, 'kv-forget')
    const ids = this.#resolved.splice(0)
    await this.router.propose(ROOT_REGION, { forget: { ids } }).catch(() => {}) // the root's leader does the rest
  }
}

/** Lets `RegionRouter.repeat` send a command again that does no harm if it is carried out twice. */
function repeatable(error: unknown): never {
  throw isKvError(error, ...UNSURE) ? new KvError('NO_LEADER') : error
}

/** One attempt of a transaction. */
export class CommitAttempt {
  readonly id: number
  readonly #age: number
  readonly #patienceMs: number
  readonly #commits: TwoPhaseCommitter
  /** The regions that may have a lock which this attempt must release, each with the end of its `prepare`. */
  readonly #locked = new Map<number, Promise<unknown>>()
  /** The region in which the last attempt had to yield, or that had no leader. */
  #contended: number | undefined

  constructor(commits: TwoPhaseCommitter, id: number, patienceMs: number, last: CommitAttempt | undefined) {
    this.#commits = commits
    this.id = id
    this.#age = last ? last.#age : id
    this.#contended = last ? last.#contended : undefined
    this.#patienceMs = Math.ceil(patienceMs)
  }

  /** Takes locks in some regions. Returns the results in the same order. */
  async prepare(prepares: ReadonlyMap<number, NewPrepare>): Promise<RegionResult[]> {
    // Without any lock, a transaction can wait for older ones too. So it begins where it had to yield.
    const [only] = prepares.size === 1 ? prepares.keys() : []
    const first = this.#locked.size === 0 ? (only ?? this.#contended) : undefined
    const early = prepares.has(first!) && (await this.#prepareIn(first!, prepares.get(first!)!, 0))
    return Promise.all(
      Array.from(
        prepares,
        ([region, one]) => (region === first && early) || this.#prepareIn(region, one, this.#age),
      ),
    )
  }

  /**
   * Commits. Returns the result of `decide`, and a promise of the end of the second phase. A region without a
   * share is only unlocked.
   */
  async decide(decide: EncodableMessage<typeof DecideCommand>) {
    const commits = this.#commits
    const locked = [...this.#locked]
    this.#locked.clear()
    const command = { decide: { ...decide, decision: { ...decide.decision, id: this.id } } }
    const keep = (regions: typeof locked) => {
      for (const [region, prepared] of regions) this.#locked.set(region, prepared)
    }
    const { result } = await commits.router
      .propose(ROOT_REGION, command)
      .then(requireRegionResult)
      .catch(error => {
        if (error instanceof KvError && !isKvError(error, ...UNSURE)) keep(locked)
        throw error
      })
    const { decision } = result!
    keep(locked.filter(([region]) => !decision?.shares.some(share => share.region === region)))
    const finished = decision ? commits.finish(decision) : Promise.resolve()
    finished.catch(() => {}) // the leaders of the regions and of the root finish it
    return { ...result!, finished }
  }

  release(): void {
    for (const [region, prepared] of this.#locked)
      prepared.then(() => this.#commits.resolve(region, this.id, undefined)).catch(() => {}) // it is settled later
  }

  async #prepareIn(region: number, prepare: NewPrepare, yieldsBelow: number): Promise<RegionResult> {
    const { router, nodeId } = this.#commits
    const lock = { ...prepare.lock, id: this.id, age: this.#age, nodeId, patienceMs: this.#patienceMs }
    const send = () =>
      router.proposeAfterLocks(
        region,
        router.encode({ prepare: { ...prepare, lock } }),
        this.#age,
        yieldsBelow,
      )
    const sent = router.turns.pause()?.then(send) ?? send()
    this.#locked.set(
      region,
      sent.catch(() => {}),
    )
    try {
      return requireRegionResult(await sent)
    } catch (error) {
      if (isKvError(error, 'LOCKED', 'NO_LEADER')) this.#contended = region
      if (!isKvError(error, ...UNSURE)) this.#locked.delete(region)
      return repeatable(error) // the next attempt has another id
    }
  }
}
