/**
 * Decides when replicas without a leader try to become one.
 *
 * The first live replica in the list of voters campaigns at once, and the others later, so that usually only
 * one asks for votes. If thousands of replicas lose their leaders together, they campaign in groups.
 *
 * Brokers open the partitions of a large new topic at their own pace, and may be seconds apart. The other
 * replicas wait for the first one while that work goes on. Otherwise the fastest broker would lead them all.
 *
 * A campaign must end before the next one begins. The delays are made for a fast network, so they count on a
 * clock of their own, which runs slower while round trips are long. Votes also wait for disks. So a replica
 * gives each term more time if its own disk is slow, or if earlier terms have ended without a leader.
 */
import { backoffMs } from '../../base/backoff.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import { isMajority, type ReplicaId } from '../raft/voters.ts'
import type { Replica } from './replica.ts'
import { nodeOf } from './replica-id.ts'

/** Time until the first live replica campaigns. The others need it to notice that the leader is lost. */
const FIRST_CAMPAIGN_MS = 10
/** Each further replica waits longer by this time. */
const RANK_MS = 100
const RETRY_MS = 150
/** The longest round trip for which these delays are enough. An election needs two and a half. */
const ROUND_TRIP_MS = 50
/** Number of replicas that campaign in one turn of the event loop, so that heartbeats are sent in between. */
const CAMPAIGNS_MAX = 500
/** A timer that is late by this time shows that the event loop was busy. */
const LATE_MS = 50
/** A disk that has not finished a write for this number of timeouts hangs. */
const STALLS = 3
/** The longest synced write for which the delays are enough. */
const SYNC_MS = 100
/** The vote of the candidate, that of a voter and the line of the term may each wait for an earlier write. */
const SYNCS_PER_ELECTION = 6
/** Number of terms without a leader that a split vote explains. Each further one doubles the wait. */
const QUICK_TERMS = 2
const BACKOFF_MS = 400
/** With more new replicas than this without a leader, a large topic is being opened. */
const NEW_REPLICAS_MAX = 16
/** That work has ended when no new replica has come, or got its first replica as leader, for this time. */
const OPENING_MS = 500
/** Maximum time for which a new replica waits for that end. */
const OPENING_MS_MAX = 10_000

export interface CampaignSchedulerOptions {
  clock: Clock
  random: Random
  /** A broker that is silent for this time counts as lost. */
  timeoutMs: number
  isAlive: (nodeId: number) => boolean
  isLost?: (group: LogIdentity, voter: ReplicaId) => boolean
  /** Returns false if the settings of a broker keep it from serving all of a partition. */
  canServe?: (group: LogIdentity, nodeId: number) => boolean
  /** Returns the longest round trip to another broker. */
  roundTripMs: () => number
  /** Returns whether a replica must not campaign yet; see `ReadLeases`. */
  isPromised: (replica: Replica) => boolean
}

export class CampaignScheduler {
  readonly #options: CampaignSchedulerOptions
  /** Replicas without a known leader, and when each campaigns. */
  readonly #leaderless = new Map<Replica, number>()
  /** Those of them that have never had a leader, and since when. */
  readonly #new = new Map<Replica, number>()
  /** The newest term in which each of them was due, and the number of such terms. */
  readonly #terms = new Map<Replica, { readonly term: number; readonly count: number }>()
  #openingEndsAt = Number.NEGATIVE_INFINITY
  #timer: Timer | undefined
  /** Time of the next campaign; Infinity if none is due. */
  #nextAt = Infinity
  /** When the timer is due, on the broker's clock. */
  #dueAt = 0
  /** How far the clock of the campaigns is behind the broker's, and when it was last read. */
  #lagMs = 0
  #readAt = 0
  #isClosed = false
  #holdsSoleVoters = false
  /** Number of campaigns since the start, for metrics. */
  count = 0

  constructor(options: CampaignSchedulerOptions) {
    this.#options = options
  }

  /** Lets a replica campaign, later than the live replicas before it in the list of voters. */
  awaitLeader(replica: Replica): void {
    if (this.#leaderless.has(replica)) return
    if (replica.term < 0) {
      this.#new.set(replica, this.#now())
      this.#recordOpening()
    }
    this.#plan(replica)
  }

  /** Lets an election end before a replica campaigns. Called when it has granted a vote or a pre-vote. */
  awaitElection(replica: Replica): void {
    this.awaitLeader(replica)
    this.#leaderless.set(replica, Math.max(this.#leaderless.get(replica)!, this.#now() + RANK_MS))
  }

  /**
   * Lets a replica without a leader campaign soon. Called when it may win although it could not before,
   * because another broker can be reached now, or the voters are known now.
   */
  hurry(replica: Replica): void {
    if (replica.leaderId === -1) this.#plan(replica)
  }

  /** Keeps the replicas that need no other vote from campaigning until `until` resolves. */
  async holdSoleVoters(until: Promise<void>): Promise<void> {
    this.#holdsSoleVoters = true
    await until
    this.#holdsSoleVoters = false
    for (const replica of this.#leaderless.keys())
      if (replica.voters.members.length === 1) this.#plan(replica)
  }

  /** Called when a replica has a leader, or is gone. */
  forget(replica: Replica): void {
    this.#leaderless.delete(replica)
    this.#terms.delete(replica)
    if (!this.#new.delete(replica)) return
    // A takeover by another replica is no sign that the first one's broker is still at work.
    const [first] = replica.voters.members
    if (first !== undefined && nodeOf(first) === replica.leaderId) this.#recordOpening()
  }

  /** Returns whether a majority of the voters can be reached, and still votes. */
  hasMajority({ voters, identity }: Replica): boolean {
    const { isAlive, isLost } = this.#options
    return isMajority(voters, id => isAlive(nodeOf(id)) && !isLost?.(identity, id))
  }

  /** Returns false if the disk of a replica has failed, or hangs. Another one must then lead. */
  mayLead({ log }: Replica): boolean {
    return log.isUsable && log.stalledMs < this.#options.timeoutMs * STALLS
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  /** Factor by which the clock of the campaigns is slower than the broker's. */
  get #slowdown(): number {
    return Math.max(1, this.#options.roundTripMs() / ROUND_TRIP_MS)
  }

  #now(): number {
    const mono = this.#options.clock.mono()
    this.#lagMs += (mono - this.#readAt) * (1 - 1 / this.#slowdown)
    this.#readAt = mono
    return mono - this.#lagMs
  }

  #recordOpening(): void {
    const now = this.#now()
    if (this.#new.size > NEW_REPLICAS_MAX || now < this.#openingEndsAt) this.#openingEndsAt = now + OPENING_MS
  }

  /** Returns whether the broker of a group's first replica may not have opened it yet. */
  #isOpening(replica: Replica, now: number): boolean {
    return now < this.#openingEndsAt && now < (this.#new.get(replica) ?? -Infinity) + OPENING_MS_MAX
  }

  #plan(replica: Replica): void {
    const at = this.#now() + this.#delayOf(replica)
    this.#leaderless.set(replica, Math.min(at, this.#leaderless.get(replica) ?? Infinity))
    if (at < this.#nextAt) this.#schedule()
  }

  #delayOf(replica: Replica): number {
    const { random } = this.#options
    if (!this.hasMajority(replica)) return RETRY_MS + random.below(RETRY_MS)
    const rank = this.#rankOf(replica)
    const delayMs = FIRST_CAMPAIGN_MS + rank * RANK_MS + random.below(1 + rank * RANK_MS)
    // A replica whose disk is full could serve only readers.
    return delayMs + (replica.log.isWritable ? 0 : RETRY_MS * 2)
  }

  /** Returns how much longer a replica that is due waits for the election of its term. It does so once. */
  #takeExtension(replica: Replica): number {
    const { term, log, isReplicated } = replica
    const last = this.#terms.get(replica)
    if (last?.term === term || term < 0) return 0
    const count = last?.count ?? 0
    this.#terms.set(replica, { term, count: count + 1 })
    // The only replica need not wait for an election by others, but its own vote must reach the disk.
    if (!isReplicated && count === 0) return 0
    const diskMs = log.syncMs > SYNC_MS ? SYNCS_PER_ELECTION * log.syncMs : 0
    const stallMs = this.#options.timeoutMs * STALLS
    // A disk may have recovered since it was measured. Terms without a leader show that it has not.
    const diskMsMax = count < QUICK_TERMS ? stallMs : SYNCS_PER_ELECTION * stallMs
    const range = { minMs: BACKOFF_MS, maxMs: stallMs }
    return Math.max(
      count < QUICK_TERMS ? 0 : backoffMs(count - QUICK_TERMS, range),
      Math.min(diskMs, diskMsMax),
    )
  }

  /** Returns the place of a replica among those whose brokers can be reached, and can serve it. */
  #rankOf({ id: own, voters, identity }: Replica): number {
    const { isAlive, canServe = () => true } = this.#options
    const able = voters.members.filter(id => isAlive(nodeOf(id)) && canServe(identity, nodeOf(id)))
    // It still campaigns, because it may be the only one with all committed records.
    return canServe(identity, nodeOf(own)) ? Math.max(0, able.indexOf(own)) : able.length
  }

  #schedule(): void {
    this.#timer?.cancel()
    this.#nextAt = Infinity
    if (this.#isClosed) return
    const { clock } = this.#options
    for (const at of this.#leaderless.values()) this.#nextAt = Math.min(this.#nextAt, at)
    if (this.#nextAt === Infinity) return
    // The network may become fast again in the meantime.
    const delayMs = Math.min(Math.max(1, (this.#nextAt - this.#now()) * this.#slowdown), 2 * RETRY_MS)
    this.#dueAt = clock.mono() + delayMs
    this.#timer = clock.after(delayMs, () => this.#campaign(), 'campaign')
  }

  #campaign(): void {
    const { clock, random } = this.#options
    const now = this.#now()
    // After a long turn of the event loop, the votes of others may still wait to be read. If thousands of
    // replicas did not wait for them, all brokers would campaign at once, again and again.
    const isLate = clock.mono() - this.#dueAt > LATE_MS
    const slowdown = this.#slowdown
    let left = CAMPAIGNS_MAX
    for (const [replica, at] of this.#leaderless) {
      if (at > now) continue
      if (left-- === 0) break
      const extensionMs = Math.ceil(this.#takeExtension(replica) / slowdown)
      if (extensionMs > 0) {
        this.#leaderless.set(replica, now + extensionMs + random.below(extensionMs))
        continue
      }
      const isFirst = this.#rankOf(replica) === 0
      // A voter with a slow link refuses until it has missed the leader too. So the first replica asks again
      // after one or two round trips, before the turn of the next one has come.
      const haste = isFirst ? Math.min(slowdown, RETRY_MS / ROUND_TRIP_MS) : 1
      this.#leaderless.set(replica, now + (RETRY_MS + random.below(RETRY_MS)) / haste)
      if (!isFirst && (isLate || this.#isOpening(replica, now))) continue
      if (!this.mayLead(replica) || !this.hasMajority(replica)) continue
      if (this.#options.isPromised(replica)) continue
      if (this.#holdsSoleVoters && replica.voters.members.length === 1) continue
      this.count++
      replica.campaign()
    }
    this.#schedule()
  }
}
