/**
 * The followers of one partition, as their leader serves them.
 *
 * The consensus group decides what each follower needs next. This class attaches the records:
 *
 *     a follower in step      gets each record as soon as it has an offset, from memory
 *     one that is late        gets older records, which are read from the disk, one read at a time
 *     one that is too late    gets a Base, because the leader has deleted what it lacks
 *
 * A follower whose link cannot keep up becomes a late one. So its records wait on the disk, not in memory.
 *
 * It also knows which replicas are in sync, and lets callers wait until the followers have come far enough.
 *
 * Invariants:
 * - On a replica that does not lead, nothing is in sync and nobody waits.
 * - A follower hears of each commit, even if no record follows.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { LogSlice } from '../../storage/log/log-reader.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { LinkLoad } from '../links/outbox.ts'
import { type FrameAttachment, groupKey } from '../links/peer-frame.ts'
import type { FollowerProgress } from '../raft/follower-progress.ts'
import type { AppendRequest } from '../raft/raft-message.ts'
import type { RaftNode } from '../raft/raft-node.ts'
import type { RaftOutput } from '../raft/raft-output.ts'
import type { ReplicaId } from '../raft/voters.ts'
import type { CatchUpWindow, FreeSlot } from './catch-up-window.ts'
import { baseOf } from './follower-append.ts'
import { FollowerMonitor, type FollowerState } from './follower-monitor.ts'
import type { RaftLogView } from './raft-log-view.ts'
import { type CopyLimits, recentRecords, recordsToCatchUp, releaseRecords } from './recent-records.ts'
import { nodeOf } from './replica-id.ts'

/** The parts of the leading replica that this class uses. */
export interface FollowersOptions {
  group: RaftNode
  view: RaftLogView
  isAlive: (nodeId: number) => boolean
  loadOf: (nodeId: number) => LinkLoad | undefined
  /** Limits how fast new replicas are filled. */
  throttle: Pick<CopyLimits, 'read'>
  /** Limits how many older records are on their way. */
  catchUp: CatchUpWindow
  /** Whether the log has places of its own. */
  isUrgent: () => boolean
  /** Whether events wait at the moment, because the log is being changed. */
  isHeld: () => boolean
  /** Lets the group take in an event, and carries out what the group asks for. */
  step: (event: () => RaftOutput | null) => void
  send: (message: AppendRequest, attachment: FrameAttachment | null) => void
  /** Called when other replicas are in sync than before. */
  onInSync: () => void
}

/** A caller that waits until the followers have come far enough. */
interface Waiter {
  readonly isDone: () => boolean
  readonly promise: PromiseWithResolvers<void>
}

/** Older records that are being read for a follower, or are on their way to it. */
interface OlderRecords {
  readonly follower: ReplicaId
  /** The follower has the records when its log ends here. Infinity until they are read. */
  endOffset: number
  readonly freeSlot: FreeSlot
}

const NO_NODES: readonly number[] = []
/** A learner may vote if it lacked nothing at some moment within this time, plus two round trips. */
const RECENT_MS = 500
/** An answer needs one round trip, but a full window may be before it, and makes the next ones longer. */
const ANSWER_ROUND_TRIPS = 3
/** A follower stays in step until this many bytes of its group wait for the link, or of all groups. */
const GROUP_BACKLOG_BYTES = 1 << 20
const LINK_BACKLOG_BYTES = 16 << 20

export class Followers {
  readonly #options: FollowersOptions
  readonly #watch = new FollowerMonitor()
  /** Followers whose brokers can be reached, but that did not answer in time. */
  readonly #deaf = new Set<ReplicaId>()
  /** Followers for which older records are being read. */
  readonly #reading = new Set<ReplicaId>()
  readonly #older = new Set<OlderRecords>()
  /** End of the log when its records were last sent to all followers. */
  #sentEnd = 0
  #inSync: readonly number[] = NO_NODES
  #waiters: Waiter[] = []

  constructor(options: FollowersOptions) {
    this.#options = options
  }

  get #group(): RaftNode {
    return this.#options.group
  }

  get #log(): PartitionLog {
    return this.#options.view.log
  }

  /** Ids of the brokers whose replicas vote and are in sync, the leader's first. */
  get inSync(): readonly number[] {
    return this.#inSync
  }

  /** Returns how far each follower is. */
  states(): FollowerState[] {
    return this.#watch.statesOf(this.#group.followers)
  }

  /**
   * Returns the ids of the brokers whose replicas are in sync and have the record at an offset, or end there.
   * The one that has most is first.
   */
  inSyncAt(offset: number): number[] {
    return [...this.#group.followers]
      .filter(([id, { matchEnd, startOffset }]) => {
        return matchEnd >= offset && startOffset <= offset && this.#inSync.includes(nodeOf(id))
      })
      .sort(([, one], [, other]) => other.matchEnd - one.matchEnd)
      .map(([id]) => nodeOf(id))
  }

  /** Notes that the group now sends all followers what the log has. */
  markSent(): void {
    this.#sentEnd = this.#log.endOffset
  }

  /** Begins again with a follower, because messages to it may have been lost. */
  reconnected(nodeId: number): void {
    for (const id of this.#group.followers.keys()) {
      if (nodeOf(id) !== nodeId) continue
      this.#watch.forget(id)
      this.#beginAgainWith(id)
    }
  }

  #beginAgainWith(follower: ReplicaId): void {
    this.#watch.forgetTold(follower)
    this.#options.step(() => this.#group.reconnected(follower))
  }

  /**
   * Notes which followers lack nothing at the moment, so that they do not count as late when the log begins
   * to grow.
   */
  wake(now: number): void {
    this.#watch.sample(this.#group.followers, this.#sentEnd, now)
  }

  /**
   * Tells followers what is committed, and begins again with those that do not answer. Returns false if there
   * is nothing left to do until the next append. `patienceMs` is the time after which a follower is stuck.
   */
  nudge(now: number, patienceMs: number): boolean {
    const { followers } = this.#group
    if (followers.size === 0) return false
    // The followers of an idle log would keep its last tombstones, unless they hear that all have them.
    let isBusy = this.tellCommitted(this.#log.settings.isCompacted ? this.#group.heldByAllEnd : 0)
    // The followers may hold what the leader still writes. It is committed later, and they must hear of it.
    if (this.#group.committedEnd < this.#log.endOffset) isBusy = true
    for (const [id, progress] of followers) {
      if (!this.#options.isAlive(nodeOf(id))) continue
      const { endOffset } = this.#log
      const lacksStart = progress.startOffset < this.#log.durableStart
      if (progress.isProbing || progress.matchEnd < endOffset || lacksStart) isBusy = true
      if (this.#isOverdue(id, progress, now, patienceMs)) {
        this.#watch.excuse(id, now)
        this.#beginAgainWith(id)
      } else if (lacksStart && !progress.isProbing)
        this.#options.step(() => this.#group.appendTo(id, progress.nextOffset))
    }
    this.#watch.sample(followers, this.#log.endOffset, now)
    return isBusy
  }

  /** Returns whether a follower should have answered by now, so that a message may have been lost. */
  #isOverdue(id: ReplicaId, progress: Readonly<FollowerProgress>, now: number, patienceMs: number): boolean {
    if (this.#backlogOf(id) > 0 || (this.#reading.has(id) && !progress.isProbing)) {
      this.#watch.excuse(id, now)
      return false
    }
    const since = now - ANSWER_ROUND_TRIPS * this.#roundTripMsTo(id)
    if (progress.isProbing) return !this.#watch.hasMovedSince(id, since)
    return this.#watch.isStuck(id, progress, this.#log.endOffset, since - patienceMs)
  }

  #roundTripMsTo(id: ReplicaId): number {
    return this.#options.loadOf(nodeOf(id))?.roundTripMs ?? 0
  }

  /** Returns the number of bytes of this group that wait for the link to a follower. */
  #backlogOf(id: ReplicaId): number {
    const link = this.#options.loadOf(nodeOf(id))
    return link?.waitingBytes ? link.waitingBytesOf(groupKey(this.#log.identity)) : 0
  }

  /** Returns whether new records for a follower must wait on the disk, because its link cannot keep up. */
  #isCongested(id: ReplicaId): boolean {
    const backlog = this.#backlogOf(id)
    if (backlog === 0) return false
    const { waitingBytes, windowBytes } = this.#options.loadOf(nodeOf(id))!
    return backlog > Math.max(GROUP_BACKLOG_BYTES, windowBytes) || waitingBytes > LINK_BACKLOG_BYTES
  }

  /**
   * Tells the followers what is committed and deleted, and returns whether some did not know it yet. A
   * follower whose log is still being compared hears of it afterwards.
   */
  tellCommitted(heldByAllEnd = 0): boolean {
    let isNews = false
    for (const [id, { isProbing, nextOffset }] of this.#group.followers) {
      if (isProbing || !this.#watch.tell(id, this.#group.committedEnd, this.#log.startOffset, heldByAllEnd))
        continue
      isNews = true
      this.#options.step(() => this.#group.appendTo(id, nextOffset))
    }
    return isNews
  }

  /** Finds out which replicas are in sync: those that have caught up since `since`. */
  findInSync(since: number): void {
    if (!this.#group.isServing) {
      this.#setInSync(NO_NODES)
      return
    }
    const end = Math.min(this.#log.endOffset, this.#log.committedEnd)
    const nodes = [nodeOf(this.#group.id)]
    for (const [id, progress] of this.#group.followers) {
      if (!this.#group.voters.members.includes(id)) continue
      const isIn = this.#watch.isCaughtUp(id, progress, end, since)
      if (isIn && this.#options.isAlive(nodeOf(id))) nodes.push(nodeOf(id))
    }
    this.#setInSync(nodes)
    this.settle()
  }

  /** Returns the ids of the brokers whose replicas are in sync, or are learners that could vote now. */
  caughtUp(now: number): number[] {
    const end = Math.min(this.#log.endOffset, this.#log.committedEnd)
    const learners = this.#group.voters.learners.flatMap(id => {
      const progress = this.#group.followers.get(id)
      const since = now - RECENT_MS - 2 * this.#roundTripMsTo(id)
      const isReady = progress && this.#watch.isCaughtUp(id, progress, end, since)
      return isReady && this.#options.isAlive(nodeOf(id)) ? nodeOf(id) : []
    })
    return [...this.#inSync, ...learners]
  }

  #setInSync(nodes: readonly number[]): void {
    if (nodes.length === this.#inSync.length && nodes.every((id, i) => id === this.#inSync[i])) return
    this.#inSync = nodes
    this.#options.onInSync()
  }

  /**
   * Throws NOT_ENOUGH_REPLICAS if a new record could not be committed at the moment, or not by as many
   * replicas as the topic demands.
   */
  requireInSync(count: number): void {
    const { members } = this.#group.voters
    if (members.length < 2) return
    const needed = Math.max((members.length >> 1) + 1, Math.min(count, members.length))
    if (this.#inSync.length >= needed) return
    const text = `${this.#inSync.length} of ${members.length} replicas are in sync, but ${needed} are required`
    throw new KafkaError('NOT_ENOUGH_REPLICAS', text)
  }

  /** Resolves when the records below an offset are durable on this number of replicas. */
  async whenSyncedBy(count: number, endOffset: number): Promise<void> {
    const endOf = (id: ReplicaId) =>
      id === this.#group.id ? this.#log.durableEnd : (this.#group.followers.get(id)?.matchEnd ?? -1)
    const holders = () => this.#group.voters.members.filter(id => endOf(id) >= endOffset).length
    await this.until(() => holders() >= count)
  }

  /** Notes that a follower has answered. */
  answered(id: ReplicaId): void {
    this.#watch.answered(id)
    if (this.#deaf.size > 0) this.#deaf.delete(id)
  }

  /** Resolves when all replicas that can be reached durably have the records below an offset. */
  async whenHeldByAll(endOffset: number): Promise<void> {
    await this.until(() => this.#lacking(endOffset).length === 0)
  }

  /**
   * Waits no longer for those of some replicas that lack records below an offset, until they answer again.
   */
  giveUpOnLate(endOffset: number, among: readonly ReplicaId[]): void {
    for (const id of this.#deaf) if (!this.#group.followers.has(id)) this.#deaf.delete(id)
    for (const id of this.#lacking(endOffset)) if (among.includes(id)) this.#deaf.add(id)
    this.settle()
  }

  #lacking(endOffset: number): ReplicaId[] {
    return [...this.#group.followers.keys()].filter(id => {
      const { matchEnd } = this.#group.followers.get(id)!
      return matchEnd < endOffset && !this.#deaf.has(id) && this.#options.isAlive(nodeOf(id))
    })
  }

  /** Resolves when a majority has durably deleted what is below an offset. */
  async whenDeletedBelow(offset: number): Promise<void> {
    this.tellCommitted()
    await this.until(() => this.#group.majorityStart >= offset)
  }

  /** Resolves when `isDone` returns true. It is called now, and after each event of the replica. */
  async until(isDone: () => boolean): Promise<void> {
    if (isDone()) return
    // Only a leader hears of its followers. It may have resigned since the caller has checked that it leads.
    if (!this.#group.isLeader) throw leaderChanged()
    const promise = Promise.withResolvers<void>()
    this.#waiters.push({ isDone, promise })
    await promise.promise
  }

  /** Called after each event. Lets callers go on whose followers have come far enough. */
  settle(): void {
    if (this.#older.size > 0) this.#freeSlots()
    if (this.#waiters.length === 0) return
    for (const { isDone, promise } of this.#waiters) if (isDone()) promise.resolve()
    this.#waiters = this.#waiters.filter(({ isDone }) => !isDone())
  }

  /** Gives up the places of records that followers have stored, or that they will not get. */
  #freeSlots(): void {
    for (const older of this.#older) {
      const progress = this.#group.isLeader ? this.#group.followers.get(older.follower) : undefined
      const isOnTheWay = progress && !progress.isProbing && progress.matchEnd < older.endOffset
      if (!isOnTheWay) this.#free(older)
    }
  }

  #free(older: OlderRecords): void {
    this.#older.delete(older)
    older.freeSlot()
  }

  /** Rejects what callers wait for, because the leader has resigned. */
  refuseWaiters(): void {
    const waiters = this.#waiters
    this.#waiters = []
    for (const { promise } of waiters) promise.reject(leaderChanged())
  }

  /** Sends a follower what the group asks for. `prepared` are the records, if they were read before. */
  send(message: AppendRequest, prepared?: LogSlice): void {
    // A Base may be large, and each answer to an earlier probe asks for it again. So does `nudge`.
    if (message.isBase && this.#backlogOf(message.to) > 0) return
    if (message.endOffset === message.previousOffset) {
      this.#options.send(message, message.isBase ? baseOf(this.#log, message.previousOffset) : null)
      return
    }
    if (!prepared && this.#isCongested(message.to)) {
      // The answers to the appends that wait ask for these records again.
      this.#group.followers.get(message.to)?.withhold(message.previousOffset)
      return
    }
    const slice = prepared ?? recentRecords(this.#log, message.previousOffset)
    if (slice) this.#options.send(message, slice)
    // The records are not in memory. The follower gets them in the way of one that is late.
    else this.#beginAgainWith(message.to)
  }

  /** Sends a follower the next records that it lacks. Its answer asks for more. */
  catchUp(follower: ReplicaId): void {
    const progress = this.#group.followers.get(follower)
    if (!progress || this.#reading.has(follower)) return
    const from = progress.nextOffset
    // Newer records are sent to all followers together, at the end of this turn.
    if (!progress.isProbing && from >= this.#sentEnd) return
    if (progress.isProbing || from < this.#options.view.baseOffset || from >= this.#log.endOffset) {
      this.#options.step(() => this.#group.appendTo(follower, from))
      return
    }
    this.#reading.add(follower)
    const end = () => this.#reading.delete(follower)
    this.#readFor(follower, from).then(
      slice => {
        end()
        this.#sendOlder(follower, from, slice)
      },
      end, // the log is damaged or was removed; `nudge` tries again
    )
  }

  /** Reads the next records for a follower. A new replica may have to wait for them. */
  #readFor(follower: ReplicaId, from: number): Promise<LogSlice> {
    const { throttle } = this.#options
    const read = () => this.#readInWindow(follower, from)
    const isNew = this.#group.voters.learners.includes(follower)
    return isNew ? throttle.read(this.#log, nodeOf(follower), read) : read()
  }

  async #readInWindow(follower: ReplicaId, from: number): Promise<LogSlice> {
    const { catchUp, isUrgent, loadOf } = this.#options
    const freeSlot = await catchUp.take(nodeOf(follower), isUrgent())
    const older = { follower, endOffset: Infinity, freeSlot }
    this.#older.add(older)
    try {
      // On a slow link, small parts arrive one after another, where large ones would all arrive late.
      const slice = await recordsToCatchUp(this.#log, from, loadOf(nodeOf(follower))?.windowBytes)
      older.endOffset = slice.nextOffset
      return slice
    } catch (error) {
      this.#free(older)
      throw error
    }
  }

  #sendOlder(follower: ReplicaId, from: number, slice: LogSlice): void {
    const progress = this.#group.followers.get(follower)
    const isNeeded = progress?.nextOffset === from && !progress.isProbing
    // Retention may have removed the records while they were being read. The follower then needs a Base.
    if (isNeeded && from >= this.#options.view.baseOffset && !this.#options.isHeld()) {
      const output = this.#group.appendTo(follower, slice.nextOffset)
      const hasAll = progress.matchEnd === from
      for (const message of output?.messages ?? []) this.send(message as AppendRequest, slice)
      // While the follower writes these records, the next ones are already on their way.
      if (hasAll) this.catchUp(follower)
      return
    }
    releaseRecords(slice)
    for (const older of this.#older) if (older.follower === follower) this.#free(older)
    if (!progress) return
    this.#options.step(() => {
      this.catchUp(follower)
      return null
    })
  }
}

/** Returns the error for callers that wait while the leader resigns. */
export function leaderChanged(): KafkaError {
  return new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the leader has changed')
}
