/**
 * A consumer in a share group (KIP-932). It joins the group, keeps one session with each leader of its
 * partitions, and divides the caller's demand among these sessions.
 *
 * The caller says with `request` how many more records it can take. A fetch reserves a part of this demand,
 * and returns what it has not used. So the consumer never locks a record that the caller has not asked for.
 *
 * Requests leave at the end of a turn of the event loop. Records that are acknowledged in one turn therefore
 * share a request, which also fetches their successors.
 *
 * A leader gives a suspect, which may have ended its last member, only to a member that holds nothing else.
 * It sees neither the records of other leaders nor work whose lock has ended, so the consumer checks these.
 *
 * After `start`, the consumer never gives up. It follows leaders and coordinators, and opens new sessions.
 */
import { type Clock, type Timer, withTimeout } from '../../base/clock.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { topicErrorOf } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'
import type { AcquiredReader } from './acquired-records.ts'
import type { AssignedSharePartition, DeliveryEvents, ShareDelivery } from './held-records.ts'
import { isRetriableShareError, RetryBackoff } from './retry-backoff.ts'
import { type ShareAssignment, ShareMember, type ShareMemberOptions } from './share-member.ts'
import { type FetchLimits, type LeaderNotices, ShareSessionHandler } from './share-session-handler.ts'

/** The callbacks must not throw. */
export interface ShareConsumerOptions
  extends DeliveryEvents,
    LeaderNotices,
    FetchLimits,
    Pick<ShareMemberOptions, 'restoring'> {
  readonly group: string
  readonly topics: readonly string[]
  /** Whether the consumer renews locks by itself, which is the default. Otherwise they expire. */
  readonly renewsLocks?: boolean
  /** The wait of a fetch if nothing else needs the session or the demand. It also delays `stopFetching`. */
  readonly waitMs?: number
  /** Called for each record. The caller must acknowledge it sooner or later. */
  deliver(delivery: ShareDelivery): void
  /** Called when a fetch has delivered all its records, if any. */
  fetched?(): void
  /** Returns whether the caller still processes any record, with or without a lock. */
  isWorking?(): boolean
  /** Called when the consumer is in trouble. It keeps trying. */
  failed(error: Error): void
}

const WAIT_MS = 500
/** The time after which the next leader has its turn, if the demand is too small for all of them. */
const TURN_MS = 50

export class ShareConsumer {
  readonly memberId: string
  readonly #client: KafkaClient
  readonly #clock: Clock
  readonly #options: ShareConsumerOptions
  readonly #member: ShareMember
  readonly #backoff: RetryBackoff
  /** The sessions by the id of their leader. */
  readonly #sessions = new Map<number, ShareSessionHandler>()
  /** The sessions whose fetch has reserved demand. */
  readonly #fetching = new Set<ShareSessionHandler>()
  /** The session that has asked for a suspect. No other one fetches until it is done with it. */
  #isolated: ShareSessionHandler | undefined
  #assignment: ShareAssignment = []
  #demand = 0
  #isFetching = true
  #isPaused = false
  #isAwake = false
  #routing: 'done' | 'running' | 'outdated' = 'done'
  #routeTimer: Timer | undefined
  #turnTimer: Timer | undefined
  /** The conditions for which `start`, `stopFetching` and `close` wait. */
  #waiters: { isMet(): boolean; resolve(): void }[] = []
  #refuseStart: ((error: Error) => void) | undefined

  constructor(client: KafkaClient, options: ShareConsumerOptions) {
    const { group, topics, restoring } = options
    this.memberId = newUuid(client.random)
    this.#client = client
    this.#clock = client.clock
    this.#options = options
    this.#backoff = new RetryBackoff(client.clock, client.timeoutMs, options.failed)
    const failed = (error: Error) => void this.#backoff.failed(error)
    const assigned = (assignment: ShareAssignment) => {
      this.#assignment = assignment
      void this.#route()
    }
    this.#member = new ShareMember(client, {
      group,
      topics,
      memberId: this.memberId,
      assigned,
      restoring,
      failed,
    })
  }

  /**
   * Joins the group, and waits until the leaders have opened sessions for the first partitions. By then they
   * have chosen the start offsets of a new group. If this takes longer than the client's timeout, the
   * consumer reports it and keeps trying. Rejects if the member is refused; the caller must still `close`.
   *
   * `topicIds` must be from before the group was configured. Then a reset that has erased the settings shows
   * in the ids.
   */
  async start(topicIds: readonly string[]): Promise<void> {
    const refusal = Promise.withResolvers<never>()
    const late = new Error(`share group ${this.#options.group} has no partition ready for this member yet`)
    this.#refuseStart = refusal.reject
    try {
      await Promise.race([this.#member.join(topicIds), refusal.promise])
      const ready = Promise.race([this.#until(() => this.#isEstablished), refusal.promise])
      await withTimeout(this.#clock, this.#client.timeoutMs, ready, () => late, 'share-start')
    } catch (error) {
      if (error !== late) throw error
      this.#options.failed(late)
    } finally {
      this.#refuseStart = undefined
    }
  }

  /** The last reader of each session, which may remember a batch. */
  get lastReaders(): AcquiredReader[] {
    return [...this.#sessions.values()].flatMap(({ lastReader }) => lastReader ?? [])
  }

  /** Asks for `count` more records, or for fewer if it is negative. */
  request(count: number): void {
    this.#demand += count
    this.#wake()
  }

  /** While it is paused, the consumer keeps its demand but begins no fetch. */
  setPaused(isPaused: boolean): void {
    if (this.#isPaused && !isPaused) this.#wake()
    this.#isPaused = isPaused
  }

  /**
   * Takes back demand. Fetches that are under way may have reserved it already, and still deliver records.
   * Resolves when no fetch can deliver more than the remaining demand.
   */
  withdraw(count: number): Promise<void> {
    this.#demand -= count
    return this.#until(() => this.#demand >= 0 || this.#fetching.size === 0)
  }

  /** Asks for no more records. Resolves when the fetches that are under way have delivered theirs. */
  stopFetching(): Promise<void> {
    this.#isFetching = false
    this.#routeTimer?.cancel()
    this.#turnTimer?.cancel()
    for (const session of this.#sessions.values()) session.assign([])
    return this.#until(() => this.#fetching.size === 0)
  }

  /**
   * Sends the last acknowledgements, closes the sessions and leaves the group. Takes at most the client's
   * timeout, and never rejects. Deliveries that are not confirmed by then are lost.
   */
  async close(): Promise<void> {
    void this.stopFetching()
    const { timeoutMs } = this.#client
    const late = () =>
      new Error(`the brokers did not respond within ${timeoutMs / 1000} s while the member was leaving`)
    const closed = this.#until(() => this.#sessions.size === 0)
    const leaving = closed.then(() => this.#member.leave())
    try {
      await withTimeout(this.#clock, timeoutMs, leaving, late, 'share-close')
    } catch (error) {
      for (const session of this.#sessions.values()) session.end(error as Error)
      this.#options.failed(error as Error)
    }
  }

  get #isEstablished(): boolean {
    const sessions = [...this.#sessions.values()]
    const isRouted = this.#routing === 'done' && !this.#routeTimer
    return isRouted && sessions.length > 0 && sessions.every(session => session.isEstablished)
  }

  get #isHealthy(): boolean {
    const isFetching = this.#sessions.values().every(session => session.isHealthy)
    return isFetching && this.#member.isHealthy && this.#isEstablished
  }

  #until(isMet: () => boolean): Promise<void> {
    this.#wake()
    return new Promise(resolve => this.#waiters.push({ isMet, resolve }))
  }

  readonly #wake = (): void => {
    if (this.#isAwake) return
    this.#isAwake = true
    this.#clock.soon(() => {
      this.#isAwake = false
      for (const [leader, session] of this.#sessions) if (session.isEnded) this.#sessions.delete(leader)
      if (this.#isFetching && !this.#isPaused && this.#demand > 0) this.#startFetches()
      for (const session of this.#sessions.values()) if (session.isReady) session.maintain()
      this.#waiters = this.#waiters.filter(({ isMet, resolve }) => !isMet() || void resolve())
    })
  }

  #startFetches(): void {
    const isolated = this.#isolated
    if (isolated && (isolated.holdsRecords || this.#fetching.has(isolated))) return
    this.#isolated = undefined
    const all = [...this.#sessions.values()].filter(session => session.canFetch)
    const withSuspect = all.find(session => session.mustDrain || (session.hasSuspect && this.#isFree))
    if (withSuspect) this.#isolate(withSuspect)
    else this.#divideDemand(all)
  }

  /** Fetches a suspect when all other records are done. Until then, asks whether that is still wanted. */
  #isolate(session: ShareSessionHandler): void {
    if (!session.isReady) return
    if (this.#isFree && this.#fetching.size === 0) this.#isolated = session
    if (this.#isolated || this.#clock.mono() - session.fetchedMs >= TURN_MS) void this.#fetch(session, 1, 0)
    else this.#wakeAfterTurn()
  }

  get #isFree(): boolean {
    return !this.#options.isWorking?.() && !this.#sessions.values().some(session => session.holdsRecords)
  }

  /**
   * Starts fetches. Demand that waits at one leader is missing at the others. So of several leaders, those
   * with a backlog get all of it, and the others are only asked now and then. Without a backlog, each
   * leader waits for one record.
   */
  #divideDemand(all: readonly ShareSessionHandler[]): void {
    const ready = all.filter(session => session.isReady).sort((a, b) => a.fetchedMs - b.fetchedMs || 0)
    const busy = all.filter(session => session.hasBacklog).length
    const share = Math.ceil(this.#demand / busy)
    const { waitMs = WAIT_MS } = this.#options
    const idleWaitMs = this.#demand < all.length - this.#fetching.size ? TURN_MS : waitMs
    for (const session of ready) {
      if (this.#demand <= 0) return
      if (this.#sessions.size === 1) void this.#fetch(session, this.#demand, waitMs)
      else if (session.hasBacklog) void this.#fetch(session, Math.min(share, this.#demand), 0)
      else if (busy === 0) void this.#fetch(session, 1, idleWaitMs)
      else if (this.#clock.mono() - session.fetchedMs >= TURN_MS) void this.#fetch(session, 1, 0)
      else this.#wakeAfterTurn()
    }
  }

  #wakeAfterTurn(): void {
    const wake = () => {
      this.#turnTimer = undefined
      this.#wake()
    }
    this.#turnTimer ??= this.#clock.after(TURN_MS, wake, 'share-turn')
  }

  async #fetch(session: ShareSessionHandler, count: number, waitMs: number): Promise<void> {
    this.#demand -= count
    this.#fetching.add(session)
    const isAlone = session === this.#isolated || (this.#sessions.size === 1 && !this.#options.isWorking?.())
    const deliveries = await session.fetch(count, waitMs, isAlone)
    this.#fetching.delete(session)
    if (this.#isHealthy) this.#backoff.succeeded()
    // Another member was quicker to take the suspect.
    if (session === this.#isolated && !session.hasSuspect) this.#isolated = undefined
    // A second leader may appear while the suspect runs.
    if (isAlone && session.hasSuspect && deliveries.length > 0) this.#isolated = session
    this.request(count - deliveries.length)
    for (const delivery of deliveries) this.#options.deliver(delivery)
    this.#options.fetched?.()
  }

  /** Finds the leaders of the assigned partitions, and tells each session its partitions. */
  async #route(): Promise<void> {
    if (this.#routing !== 'done') {
      this.#routing = 'outdated'
      return
    }
    do {
      this.#routing = 'running'
      try {
        await this.#client.refresh(this.#options.topics)
        if (this.#isFetching) this.#assignSessions()
      } catch (error) {
        this.#failed(error as Error)
      }
    } while (this.#routing !== 'running' && this.#isFetching)
    this.#routing = 'done'
    this.#wake()
  }

  #assignSessions(): void {
    const { view } = this.#client
    const topics = this.#options.topics.flatMap(name => view.topics.get(name) ?? [])
    const byLeader = new Map<number, AssignedSharePartition[]>([...this.#sessions.keys()].map(id => [id, []]))
    for (const { name, errorCode } of topics) {
      const error = topicErrorOf(name, errorCode)
      if (error) this.#failed(new KafkaError(error.error, `topic ${name}: ${error.message}`))
    }
    for (const { topicId, partitions } of this.#assignment) {
      const topic = topics.find(one => one.topicId === topicId)?.name ?? topicId
      for (const partition of partitions) {
        const leader = view.findPartition(topic, partition)?.leader ?? -1
        if (!view.brokers.has(leader))
          this.#failed(new KafkaError('LEADER_NOT_AVAILABLE', `${topic}-${partition} has no leader`))
        else if (byLeader.has(leader)) byLeader.get(leader)!.push({ topic, topicId, partition })
        else byLeader.set(leader, [{ topic, topicId, partition }])
      }
    }
    for (const [leader, partitions] of byLeader) {
      const known = this.#sessions.get(leader)
      if (known && !known.isEnded) known.assign(partitions)
      else if (partitions.length > 0) this.#openSession(leader).assign(partitions)
    }
  }

  #openSession(leader: number): ShareSessionHandler {
    const options = { ...this.#options, memberId: this.memberId, wake: this.#wake, failed: this.#failed }
    const session = new ShareSessionHandler(this.#client, this.#client.view.brokers.get(leader)!, options)
    this.#sessions.set(leader, session)
    return session
  }

  readonly #failed = (error: Error): void => {
    if (!this.#isFetching) return
    if (this.#refuseStart && !isRetriableShareError(error)) {
      this.#refuseStart(error)
      return
    }
    const route = () => {
      this.#routeTimer = undefined
      void this.#route()
    }
    const pauseMs = this.#backoff.failed(error)
    this.#routeTimer ??= this.#clock.after(pauseMs, route, 'share-route')
  }
}
