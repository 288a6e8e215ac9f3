/**
 * Tracks when leases end, on every replica. Only the leader of the region ends them, by a command.
 *
 * The time is not in the log. With a new leader, every lease therefore begins its full time again, so no
 * lease ends too early. Nor does one whose renewal waits in an overloaded broker: see `RenewalWatermark`.
 *
 * A timing wheel has each lease in the round in which it may end. A renewal does not move it: that round
 * finds it alive, and puts it into a later one. So a round costs as much as the leases that are due in it.
 */
import { type Clock, nextTurn, pause, type Timer } from '../../base/clock.ts'
import { addToSet, deleteNested } from '../../base/collections/maps.ts'
import { isFairShare, OwnerQuota, type QuotaOwner } from '../../base/owner-quota.ts'
import { RenewalWatermark } from './renewal-watermark.ts'

interface Lease {
  readonly id: bigint
  readonly owner: QuotaOwner
  readonly ttlMs: number
  renewedAt: number
  /** Number of the round in which the lease is looked at. */
  round: number
}

/** Leases that the leader has begun to end. There is no way back in its term: the command may come late. */
interface Ending {
  readonly leases: readonly Lease[]
  /** Resolves when the command is committed, or when the leader has changed. */
  readonly decided: PromiseWithResolvers<void>
}

export interface LessorOptions {
  clock: Clock
  /** Returns the term in which this node leads the region, or undefined if it does not lead. */
  leadingTerm: () => number | undefined
  /**
   * Ends leases, if this node still leads in the term. Calls `onCommitted` when the log has the commands.
   * Settles when they are applied, or have failed. Leases that are left are tried again.
   */
  revoke: (leases: readonly bigint[], term: number, onCommitted: () => void) => Promise<unknown>
  /** Tells the leader by how much this broker is behind with its clients' requests. */
  reportLag: (lagMs: number) => void
}

const ROUND_MS = 500
/** Number of leases that are ended together. The commands of clients come between two such batches. */
const ENDED_TOGETHER = 100
/** Number of leases that are looked at before others are served. */
const SEEN_TOGETHER = 5_000

export class Lessor {
  readonly watermark: RenewalWatermark
  readonly #options: LessorOptions
  readonly #leases = new Map<bigint, Lease>()
  /** The rounds that have leases, by their number. A round is due at its number times `ROUND_MS`. */
  readonly #wheel = new Map<number, Set<Lease>>()
  /** Only the grant in the log names the owner, so leases from a checkpoint have none. */
  #quota = new OwnerQuota()
  #nextRound = 0
  #ending: Ending | undefined
  /** Exists while there are leases. */
  #timer: Timer | undefined
  #isSweeping = false
  /** The term in which this node led at the last look, and the time of the first look in that term. */
  #term: number | undefined
  #termBeganAt = -Infinity

  constructor(options: LessorOptions) {
    this.#options = options
    this.watermark = new RenewalWatermark(options.clock)
  }

  get count(): number {
    return this.#leases.size
  }

  get ids(): bigint[] {
    return [...this.#leases.keys()]
  }

  hasRoomFor(owner: QuotaOwner, limit: number): boolean {
    return isFairShare(this.#quota.presumedHeldBy(owner) + 1, limit - this.count - 1)
  }

  /** Notes a lease that was granted. `ttl` is in seconds. */
  add(id: bigint, ttl: number, owner?: QuotaOwner): void {
    this.remove(id)
    this.#quota.add(owner, 1)
    const now = this.#options.clock.mono()
    const lease = { id, owner, ttlMs: ttl * 1_000, renewedAt: now, round: 0 }
    if (!this.#timer) {
      this.#nextRound = Math.ceil(now / ROUND_MS)
      this.watermark.restart()
    }
    this.#leases.set(id, lease)
    this.#plan(lease, now + lease.ttlMs)
    this.#timer ??= this.#tickLater()
  }

  remove(id: bigint): void {
    const lease = this.#leases.get(id)
    if (!lease) return
    this.#unplan(lease)
    this.#quota.add(lease.owner, -1)
    this.#leases.delete(id)
  }

  /**
   * Gives a lease its full time again, if it still exists. If the lease is about to end, waits until that is
   * decided.
   */
  async renew(id: bigint): Promise<void> {
    if (this.isEnding(id)) await this.#ending!.decided.promise
    const lease = this.#leases.get(id)
    if (lease) lease.renewedAt = this.#options.clock.mono()
  }

  /** Returns whether the leader has begun to end a lease, so that no renewal helps. */
  isEnding(id: bigint): boolean {
    return this.#ending?.leases.includes(this.#leases.get(id)!) ?? false
  }

  /**
   * Returns the time that a lease has left and its full time, in seconds. Undefined if there is no such
   * lease.
   */
  timeOf(id: bigint): { readonly left: number; readonly granted: number } | undefined {
    const lease = this.#leases.get(id)
    if (!lease) return undefined
    const left = Math.max(0, Math.floor((this.#endOf(lease) - this.#options.clock.mono()) / 1_000))
    return { left, granted: lease.ttlMs / 1_000 }
  }

  clear(): void {
    this.#giveUpEnding()
    this.#leases.clear()
    this.#quota = new OwnerQuota()
    for (const round of this.#wheel.values()) round.clear()
    this.#wheel.clear()
  }

  close(): void {
    this.#timer?.cancel()
    this.clear()
  }

  #endOf({ renewedAt, ttlMs }: Lease): number {
    return Math.max(renewedAt, this.#termBeganAt) + ttlMs
  }

  #plan(lease: Lease, at: number): void {
    this.#unplan(lease)
    lease.round = Math.max(this.#nextRound, Math.ceil(at / ROUND_MS))
    addToSet(this.#wheel, lease.round, lease)
  }

  #unplan(lease: Lease): void {
    deleteNested(this.#wheel, lease.round, lease)
  }

  #tickLater(): Timer {
    const { clock } = this.#options
    return clock.after(ROUND_MS - (clock.mono() % ROUND_MS), () => this.#tick(), 'leases')
  }

  #tick(): void {
    this.#timer = this.#leases.size > 0 ? this.#tickLater() : undefined
    const isLeading = this.#findTerm() !== undefined
    const lagMs = this.watermark.localLagMs
    if (lagMs !== undefined) {
      this.watermark.recordLag(lagMs)
      if (!isLeading) this.#options.reportLag(lagMs)
      void this.#sweep() // the lag has a limit, even if no measurement ends
    }
    void this.watermark.measure().then(() => this.#sweep())
  }

  /** Looks at the rounds that the watermark has passed. */
  async #sweep(): Promise<void> {
    if (this.#isSweeping) return
    this.#isSweeping = true
    while (this.#leases.size > 0) {
      const now = this.watermark.timeMs
      if (this.#nextRound * ROUND_MS > now) break
      const round = this.#wheel.get(this.#nextRound++)
      while (round?.size) await this.#endSome(round, now)
    }
    this.#isSweeping = false
  }

  /** Returns the term in which this node leads. In an earlier one, clients may have renewed with another. */
  #findTerm(): number | undefined {
    const { clock, leadingTerm } = this.#options
    const term = leadingTerm()
    if (term !== this.#term) {
      this.#termBeganAt = clock.mono()
      this.#giveUpEnding()
    }
    this.#term = term
    return term
  }

  /** Ends some leases of a round, and puts those that go on into later rounds. */
  async #endSome(round: Set<Lease>, now: number): Promise<void> {
    const { clock, revoke } = this.#options
    const term = this.#findTerm()
    const leases = this.#ending?.leases.filter(one => this.#leases.get(one.id) === one) ?? []
    // The last ending may have been applied late. Its decision says nothing about other leases.
    if (leases.length === 0) this.#giveUpEnding()
    let seen = 0
    for (const lease of leases.length > 0 ? [] : round) {
      if (++seen > SEEN_TOGETHER || leases.length === ENDED_TOGETHER) break
      const endsAt = term === undefined ? now + lease.ttlMs : this.#endOf(lease)
      if (endsAt > now || term === undefined) this.#plan(lease, endsAt)
      else leases.push(lease)
    }
    if (leases.length === 0) return nextTurn(clock)
    const { decided } = this.#ending ?? { decided: Promise.withResolvers<void>() }
    this.#ending = { leases, decided }
    const ids = leases.map(({ id }) => id)
    await revoke(ids, term!, decided.resolve).catch(() => {})
    if (leases.some(one => this.#leases.get(one.id) === one)) await pause(clock, ROUND_MS, 'leases')
    else this.#giveUpEnding()
  }

  #giveUpEnding(): void {
    this.#ending?.decided.resolve()
    this.#ending = undefined
  }
}
