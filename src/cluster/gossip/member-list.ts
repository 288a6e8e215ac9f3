/**
 * The members of a cluster as one of them knows them, and the rules by which reports change that. Pure.
 *
 *     alive ── a probe fails, or a report accuses it ─► suspect ── its time is up ─► dead
 *       ▲                                                  │                           │
 *       └──────────────── it refutes with a higher incarnation ────────────────────────┘
 *
 * Invariants:
 * - The incarnation of a member never goes back.
 * - No report turns a living member into a dead one. Unlike in SWIM, "dead" from another member is only a
 *   suspicion with the shortest time. So a member that returns from isolation cannot bury the others.
 * - A member that has left says so itself, and refutes nothing after that.
 */
import type { Random } from '../../base/random.ts'
import { BroadcastQueue } from './broadcast-queue.ts'
import { Suspicion } from './suspicion.ts'
import { type BrokerLoad, isPresent, NO_NODE, type SwimReport } from './swim-message.ts'

export interface MemberListOptions {
  nodeId: number
  /** The first incarnation. If an earlier process had a higher one, this member goes beyond it later. */
  incarnation: number
  /** Time between two probes. All other times are multiples of it. */
  periodMs: number
  random: Random
}

/** Maximum number of reports with news in one message. */
const NEWS_MAX = 128
/** Number of reports without news in one message. They spread loads, and repair what news has missed. */
const REPAIRS = 16

export class MemberList {
  readonly #options: MemberListOptions
  #own: SwimReport
  readonly #others = new Map<number, SwimReport>()
  /** The ids of the others in random order, and the places of the next probe and the next repair in it. */
  readonly #order: number[] = []
  #probeIndex = 0
  #repairIndex = 0
  readonly #suspicions = new Map<number, Suspicion>()
  readonly #news = new BroadcastQueue()
  readonly #changed = new Set<number>()

  constructor(options: MemberListOptions) {
    this.#options = options
    const { nodeId, incarnation } = options
    this.#own = { nodeId, incarnation, status: 'alive', accuser: NO_NODE, load: null }
  }

  /** Number of other members, in any status. */
  get size(): number {
    return this.#order.length
  }

  get hasNews(): boolean {
    return !this.#news.isEmpty
  }

  /** The time at which the next suspect counts as dead; Infinity if there is none. */
  get dueAt(): number {
    let dueAt = Infinity
    for (const { endsAt } of this.#suspicions.values()) dueAt = Math.min(dueAt, endsAt)
    return dueAt
  }

  find(nodeId: number): SwimReport | undefined {
    return nodeId === this.#own.nodeId ? this.#own : this.#others.get(nodeId)
  }

  /**
   * Returns whether a member is present, and has answered the probes of this one since its last refutation.
   */
  answers(nodeId: number): boolean {
    const member = this.find(nodeId)
    return member !== undefined && isPresent(member) && !this.#suspicions.get(nodeId)?.isOwn
  }

  /** Returns the members for which `find` has another status, or `answers` another result, than before. */
  takeChanged(): number[] {
    const changed = [...this.#changed]
    this.#changed.clear()
    return changed
  }

  /** Returns the next member to probe. Each has one turn in each round, and each round has a new order. */
  next(): SwimReport {
    if (this.#probeIndex >= this.size) {
      for (let index = 1; index < this.size; index++) this.#swapBack(index)
      this.#probeIndex = 0
    }
    return this.#others.get(this.#order[this.#probeIndex++]!)!
  }

  /** Returns at most `count` random members that are present, and that `isWanted` accepts. */
  pick(count: number, isWanted: (nodeId: number) => boolean): number[] {
    const picked: number[] = []
    const start = this.#options.random.below(Math.max(1, this.size))
    for (let step = 0; step < this.size && picked.length < count; step++) {
      const nodeId = this.#order[(start + step) % this.size]!
      if (isPresent(this.#others.get(nodeId)!) && isWanted(nodeId)) picked.push(nodeId)
    }
    return picked
  }

  /** Returns the reports for one message, and counts their news as passed on. */
  reportsFor(receiver: number, withRepairs: boolean): SwimReport[] {
    const ids = new Set([this.#own.nodeId])
    // An accused member hears of it with each message, so that it can refute (Lifeguard's buddy system).
    if ((this.#others.get(receiver)?.status ?? 'alive') !== 'alive') ids.add(receiver)
    for (const nodeId of this.#news.take(NEWS_MAX, this.size + 1)) ids.add(nodeId)
    for (let left = withRepairs ? Math.min(REPAIRS, this.size) : 0; left > 0; left--)
      ids.add(this.#order[this.#repairIndex++ % this.size]!)
    return Array.from(ids, nodeId => this.find(nodeId)!)
  }

  setLoad(load: BrokerLoad): void {
    this.#own = { ...this.#own, load: { ...load, sample: (this.#own.load?.sample ?? 0) + 1 } }
  }

  leave(): void {
    this.#own = { ...this.#own, status: 'left' }
  }

  /** Takes in a report about this member. Returns whether it had to refute it. */
  refute({ incarnation, status }: SwimReport): boolean {
    const own = this.#own
    const isWrong = incarnation > own.incarnation || (incarnation === own.incarnation && status !== 'alive')
    if (!isWrong || own.status === 'left') return false
    this.#own = { ...own, incarnation: incarnation + 1 }
    this.#news.add(own.nodeId)
    return true
  }

  /** Takes in a report about another member. */
  merge(report: SwimReport, sender: number, now: number): void {
    const { nodeId, incarnation, status, load } = report
    const known = this.#others.get(nodeId)
    if (!known) {
      this.#order.push(nodeId)
      this.#swapBack(this.size - 1)
      // A member greets all that it reaches. If they passed on each other's greetings, a start would be a
      // storm.
      this.#set(report, now, sender === nodeId)
    } else if (incarnation > known.incarnation) {
      if (status === 'dead' && isPresent(known)) this.#doubt(report, now)
      else this.#set(report, now)
    } else if (incarnation === known.incarnation) {
      const hasNewerLoad = (load?.sample ?? 0) > (known.load?.sample ?? 0)
      if (hasNewerLoad) this.#others.set(nodeId, { ...known, load })
      if (status !== 'alive')
        this.#worsen(known, hasNewerLoad ? report : { ...report, load: known.load }, now)
    }
  }

  /** Suspects a member, because a probe of this one has failed. */
  accuse(nodeId: number, now: number): void {
    const known = this.#others.get(nodeId)!
    this.#worsen(known, { ...known, status: 'suspect', accuser: this.#own.nodeId }, now)
    const suspicion = this.#suspicions.get(nodeId)
    if (!suspicion || suspicion.isOwn) return
    suspicion.isOwn = true
    this.#changed.add(nodeId)
  }

  /** Declares a member dead, unless it has left. */
  bury(nodeId: number, now: number): void {
    const known = this.#others.get(nodeId)
    if (known && isPresent(known)) this.#set({ ...known, status: 'dead', accuser: this.#own.nodeId }, now)
  }

  /** Declares the suspects dead whose time is up. */
  expire(now: number): void {
    for (const [nodeId, { endsAt }] of this.#suspicions) if (endsAt <= now) this.bury(nodeId, now)
  }

  postpone(ms: number): void {
    for (const suspicion of this.#suspicions.values()) suspicion.postpone(ms)
  }

  /** Takes in a report that has the known incarnation, and does not say "alive". */
  #worsen(known: SwimReport, report: SwimReport, now: number): void {
    const { nodeId, status, accuser } = report
    const suspicion = this.#suspicions.get(nodeId)
    if (status === 'left') {
      if (known.status !== 'left') this.#set(report, now)
    } else if (known.status === 'alive') this.#doubt(report, now)
    else if (status === 'dead') suspicion?.hurry()
    else if (suspicion?.confirm(accuser)) {
      this.#others.set(nodeId, report)
      this.#news.add(nodeId)
    }
  }

  /** Begins a suspicion because of a report that says "suspect" or "dead". */
  #doubt(report: SwimReport, now: number): void {
    this.#set({ ...report, status: 'suspect' }, now)
    if (report.status === 'dead') this.#suspicions.get(report.nodeId)!.hurry()
  }

  #set(report: SwimReport, now: number, isNews = true): void {
    const { nodeId, status, accuser } = report
    if (this.#others.get(nodeId)?.status !== status || this.#suspicions.get(nodeId)?.isOwn)
      this.#changed.add(nodeId)
    this.#others.set(nodeId, report)
    if (isNews) this.#news.add(nodeId)
    if (status === 'suspect')
      this.#suspicions.set(nodeId, new Suspicion(accuser, this.size + 1, this.#options.periodMs, now))
    else this.#suspicions.delete(nodeId)
  }

  /**
   * Exchanges an id with a random one at or before its place: one step of the shuffle of Fisher and Yates.
   */
  #swapBack(index: number): void {
    const order = this.#order
    const other = this.#options.random.below(index + 1)
    ;[order[index], order[other]] = [order[other]!, order[index]!]
  }
}
