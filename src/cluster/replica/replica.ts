/**
 * One replica of a partition on this broker: its log, and the consensus group that decides who leads and what
 * is committed.
 *
 * The replica tells the group what has happened to the log, and carries out what the group asks for:
 *
 *     appends leave ─► group.appended ─► their records go to the followers
 *     appends land  ─► group.landed   ─► log.commitTo ─► producers and consumers hear of it
 *     a message     ─► group.receive  ─► truncate, append, vote ─► durable ─► the answer
 *
 * Invariants:
 * - What the group asks for is carried out before it takes in the next event. While records are being removed
 *   from the log, events wait.
 * - When a leader resigns, its producers and its coordinator hear of that first. Only then may records go.
 *
 * `followers.ts` has what a leader does for its followers.
 *
 * A replica without others has no network: its records are committed in the step in which they land.
 */
import { invariant } from '../../base/assert.ts'
import type { BufferRef } from '../../base/buffer-pool.ts'
import { JUMPED_MIN } from '../../base/counter-jump.ts'
import { type ErrorName, KafkaError } from '../../protocol/errors.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import type { LogAppendResult, PartitionLog } from '../../storage/log/partition-log.ts'
import type { LinkLoad } from '../links/outbox.ts'
import type { FrameAttachment } from '../links/peer-frame.ts'
import { contradictsCommitted } from '../raft/log-matching.ts'
import type { RaftMessage, TermStart } from '../raft/raft-message.ts'
import { RaftNode } from '../raft/raft-node.ts'
import type { RaftOutput } from '../raft/raft-output.ts'
import type { ReplicaId, Voters } from '../raft/voters.ts'
import type { CatchUpWindow } from './catch-up-window.ts'
import { appendReceived, hasWholeBatches, restartAtBase } from './follower-append.ts'
import { Followers, leaderChanged } from './followers.ts'
import { isForced, type PlannedJump, planForcedJump, planJump } from './jump.ts'
import { RaftLogView } from './raft-log-view.ts'
import type { CopyLimits } from './recent-records.ts'
import { nodeOf, replicaIdOf } from './replica-id.ts'

/** The parts of a broker with which a replica reaches the others of its group. */
export interface ReplicaNetwork {
  /** Limits how fast new replicas are filled. */
  readonly throttle: Pick<CopyLimits, 'read'>
  /** Limits how many older records are on their way to each other broker. */
  readonly catchUp: CatchUpWindow
  /** The moment on the monotonic clock since which a follower must have caught up to be in sync. */
  readonly lagLimit: number
  /** Sends a message, at the latest at the end of this turn of the event loop. */
  send(replica: Replica, message: RaftMessage, attachment: FrameAttachment | null): void
  /** Calls `replicate` as soon as the records that the replica has appended are being written. */
  appended(replica: Replica): void
  /** Calls `replicate` at the end of this turn. */
  replicateSoon(replica: Replica): void
  /** Called when the replica begins or ceases to serve clients, or when its followers have changed. */
  changed(replica: Replica): void
  isAlive(nodeId: number): boolean
  /** Returns how busy the link to a broker is, or undefined while there is none. */
  loadOf(nodeId: number): LinkLoad | undefined
  /** Resolves when this replica has led after the call; see `ReadIndex`. */
  confirm(replica: Replica, wantsLease: boolean): Promise<void>
  /** Returns whether this replica certainly leads now; see `ReadLeases`. */
  hasReadLease(replica: Replica): boolean
  /** Notices if this broker was paused, and may have been replaced as the leader. */
  findPause(): void
}

/** An event that waits until records were removed from the log. */
interface Waiting {
  readonly event: () => RaftOutput | null
  readonly received: Received | null
}

/** Bytes that came with a message. */
interface Received {
  readonly message: RaftMessage
  readonly bytes: Buffer
  readonly ref: BufferRef | null
}

export class Replica {
  readonly #group: RaftNode
  readonly #view: RaftLogView
  readonly #network: ReplicaNetwork | undefined
  /** The other replicas, as this one serves them while it leads. Null if there is no network. */
  readonly followers: Followers | null
  #directory: LogDirectory
  /** The newest term that has begun in the log, and where. */
  #termStart: TermStart | null
  /** Settles the promise of `lead`. */
  #leading: PromiseWithResolvers<void> | undefined
  /** Events that wait while the log is being changed. Undefined at all other times. */
  #waiting: Waiting[] | undefined
  /** The change of the log for which they wait. */
  #held: Promise<void> | undefined
  /** Repeats the change of the log, after it has failed because the disk was full. */
  #tryAgain: (() => void) | undefined
  #jump: PlannedJump | undefined
  #isServing = false
  #isHandingOver = false
  /** The last term in which this replica has asked another one to take over. */
  #handedOverTerm = -1
  /** The term of the newest leader, and what it had committed when its first append came. */
  #firstAppend = { term: -1, committedEnd: 0 }
  /** True while the replica must not take part in its group. It then asks for no vote, and sends nothing. */
  isSuspended = false
  /** Offset from which this replica needs every record, until it has caught up; see `metadata-repair`. */
  gaplessFrom: number | undefined
  /** Whether a leader may get a read lease. Then a new leader must wait for the end of that lease. */
  hasReadLeases = false
  /**
   * True if followers must hear at once what is committed. They then also catch up without waiting for other
   * logs. Otherwise they hear of a commit with the next append, or a little later.
   */
  tellsCommits = false
  /** Called after each event. Set only while somebody wants to hear of commits. */
  onSettled: (() => void) | undefined
  /** Called when this replica begins to serve clients, and when it ceases to. */
  onServing: (isServing: boolean) => void = () => {}

  /** `voters` are those of the metadata. The directory may know newer ones. */
  constructor(
    id: ReplicaId,
    voters: Voters,
    directory: LogDirectory,
    log: PartitionLog,
    network?: ReplicaNetwork,
  ) {
    const hardState = directory.hardStateOf(log.identity)
    this.#directory = directory
    this.#view = new RaftLogView(log)
    this.#termStart = hardState.termStart
    this.#network = network
    log.isFollowing = network !== undefined
    this.#group = new RaftNode(id, this.#view, {
      term: hardState.term,
      vote: hardState.vote,
      voters: hardState.voters.version >= voters.version ? hardState.voters : voters,
    })
    this.followers = network ? this.#followers(network) : null
    this.#watchLog()
    const pending = directory.catalogue.find(log.identity)?.jump
    if (pending) this.#beginJump(planJump(pending, this.#jumpOrigin))
    this.#jumpIfForced(hardState.voters, voters)
  }

  #followers(network: ReplicaNetwork): Followers {
    return new Followers({
      group: this.#group,
      view: this.#view,
      isAlive: nodeId => network.isAlive(nodeId),
      loadOf: nodeId => network.loadOf(nodeId),
      throttle: network.throttle,
      catchUp: network.catchUp,
      isUrgent: () => this.tellsCommits,
      isHeld: () => this.#waiting !== undefined,
      step: event => this.#step(event),
      send: (message, attachment) => network.send(this, message, attachment),
      onInSync: () => network.changed(this),
    })
  }

  /** Returns the replica of a log that only this node has. */
  static alone(nodeId: number, directory: LogDirectory, log: PartitionLog): Replica {
    // If `node.id` has changed, the replica keeps the name under which it votes.
    const [id = replicaIdOf({ nodeId, joinedVersion: 0 })] = directory.hardStateOf(log.identity).voters
      .members
    return new Replica(id, { version: 0, members: [id], learners: [] }, directory, log)
  }

  get id(): ReplicaId {
    return this.#group.id
  }

  get identity(): LogIdentity {
    return this.log.identity
  }

  get log(): PartitionLog {
    return this.#view.log
  }

  /** The current term, which clients know as the leader epoch. */
  get term(): number {
    return this.#group.term
  }

  /** Id of the broker for which this replica has voted in the current term; −1 if it has not voted. */
  get votedFor(): number {
    const { vote } = this.#group.hardState
    return vote === null ? -1 : nodeOf(vote)
  }

  get voters(): Voters {
    return this.#group.voters
  }

  /** Id of the broker that leads, as far as this replica knows; −1 if it knows none. */
  get leaderId(): number {
    return this.#group.leader === null ? -1 : nodeOf(this.#group.leader)
  }

  get isLeader(): boolean {
    return this.#group.isLeader
  }

  get isCandidate(): boolean {
    return this.#group.isCandidate
  }

  /** End up to which all replicas durably have the log, as far as this one knows. */
  get heldByAllEnd(): number {
    return this.#group.heldByAllEnd
  }

  /** Whether other brokers have voting replicas. */
  get isReplicated(): boolean {
    const { members, learners } = this.#group.voters
    return members.length > 1 || learners.includes(this.id)
  }

  /** True if this replica leads, and knows everything that is committed. Only then may it answer clients. */
  get isServing(): boolean {
    return this.#group.isServing && !this.#isHandingOver
  }

  /** Whether this follower has everything that was committed when it first heard of its present leader. */
  get hasCaughtUp(): boolean {
    const { term, committedEnd } = this.#firstAppend
    return term === this.term && this.log.committedEnd >= committedEnd
  }

  /** Whether another replica was asked to take over in this term. It may still do so. */
  get hasHandedOver(): boolean {
    return this.#handedOverTerm === this.term
  }

  /** Ids of the brokers whose replicas are in sync. Empty unless this replica leads. */
  get inSync(): readonly number[] {
    return this.followers?.inSync ?? []
  }

  /**
   * Tries to become the leader. Resolves when the replica serves clients. Rejects if the replica may not
   * become the leader.
   */
  async lead(): Promise<void> {
    const leading = Promise.withResolvers<void>()
    this.#leading = leading
    if (!this.campaign()) {
      this.#leading = undefined
      throw new Error(`${this.log.path} has no leader: ${this.#group.id} is not a voter`)
    }
    await leading.promise
  }

  /** Asks the other voters for their votes. Returns false if this replica does not vote. */
  campaign(): boolean {
    if (this.isSuspended || !this.#group.voters.members.includes(this.id)) return false
    this.#step(() => this.#group.campaign())
    return true
  }

  /** True if this replica leads, and the metadata may change the voters; see `RaftNode`. */
  get isReadyForNextVoters(): boolean {
    return this.#group.isReadyForNextVoters
  }

  /** Gives up leadership, if this replica has it. */
  resign(): void {
    this.#step(() => this.#group.resign())
  }

  /** Gives up the present term, and tries to lead in one after `term`. */
  raiseTerm(term: number): void {
    this.#step(() => this.#group.skipToTerm(term))
    this.campaign()
  }

  /** Notes that the leader cannot be reached. */
  loseLeader(): void {
    this.#group.loseLeader()
  }

  /** Takes over a newer version of the voters from the metadata. */
  changeVoters(voters: Voters): void {
    this.#jumpIfForced(this.voters, voters)
    this.#step(() => this.#group.changeVoters(voters))
    // New learners may not be open yet. The leader must go on asking them.
    if (this.isLeader) this.#network?.changed(this)
  }

  /**
   * Hands leadership to a follower on another broker. From now on, clients are sent away. Call `keepLeading`
   * if the follower has not taken over after some time.
   */
  transferLeadership(nodeId: number): void {
    const successor = [...this.#group.followers.keys()].find(id => nodeOf(id) === nodeId)
    if (successor === undefined) return
    this.#isHandingOver = true
    this.#handedOverTerm = this.term
    this.#step(() => this.#group.transferTo(successor))
  }

  /** Serves clients again after `transferLeadership`, because the follower has not taken over. */
  keepLeading(): void {
    this.#isHandingOver = false
    this.#step(() => this.#group.transferTo(this.id))
    // A change during the hand-over has told the other brokers that this replica no longer serves.
    this.#network?.changed(this)
  }

  /**
   * Throws if this replica may not answer clients. `whileElected` is the error if the replica leads, but does
   * not know yet what is committed.
   */
  requireServing(whileElected: ErrorName = 'NOT_LEADER_OR_FOLLOWER'): void {
    this.#network?.findPause()
    if (this.isServing) return
    this.log.requireUsable() // if the log is damaged, the client gets that error
    if (this.#group.isLeader) throw new KafkaError(whileElected, `${this.log.folder} has a new leader`)
    throw new KafkaError('NOT_LEADER_OR_FOLLOWER', `this broker is not the leader of ${this.log.folder}`)
  }

  /** Appends a checked batch in the current term; see `PartitionLog.append`. */
  append(batch: Buffer, ref: BufferRef | null = null): LogAppendResult {
    this.requireServing()
    const appended = this.log.append(batch, this.#group.term, ref)
    this.#network?.appended(this)
    return appended
  }

  /** Sends the followers what was appended since the last call. */
  replicate(): void {
    this.followers?.markSent()
    this.#step(() => this.#group.appended())
  }

  /** Takes in a message of another replica. `bytes` are the records that came with it. */
  receive(message: RaftMessage, bytes: Buffer, ref: BufferRef | null): void {
    if (message.type === 'append response') this.followers?.answered(message.from)
    else if (message.type === 'append request' && message.term > this.#firstAppend.term)
      this.#firstAppend = { term: message.term, committedEnd: message.committedEnd }
    // The sender repeats what is dropped here.
    if (bytes.length > 0 && (!this.log.isWritable || !hasWholeBatches(message, bytes))) return
    this.#jumpIfForced(this.voters, message.voters)
    this.#step(() => this.#group.receive(message), { message, bytes, ref })
    // The candidate has lost sight of this leader, and an idle group sends nothing else that would tell it.
    if (message.type === 'vote request' && this.isServing)
      this.#step(() => this.#group.appendTo(message.from, 0))
    const isNew = message.type === 'append response' && !this.inSync.includes(nodeOf(message.from))
    if (isNew && this.#group.isLeader && this.voters.members.includes(message.from))
      this.followers?.findInSync(this.#network!.lagLimit)
  }

  /**
   * Returns who has forgotten something, if a message proves that: this replica lacks records that it has
   * confirmed, or its leader lacks committed ones.
   */
  findForgetful(message: RaftMessage): 'follower' | 'leader' | undefined {
    if (message.type !== 'append request' || message.to !== this.id || message.term < this.term)
      return undefined
    if (message.heldByAllEnd > this.log.endOffset) return 'follower'
    return contradictsCommitted(this.#view, message, this.log.committedEnd) ? 'leader' : undefined
  }

  /** Notes that another broker knows no newer term than this leader's; see `RaftNode.heard`. */
  heard(nodeId: number, round: number): void {
    for (const id of this.#group.followers.keys()) if (nodeOf(id) === nodeId) this.#group.heard(id, round)
  }

  /** End of what a linearizable read must see; see `RaftNode.majorityEnd`. */
  get majorityEnd(): number {
    return this.#group.majorityEnd
  }

  /** Notes how far the leader of a term has committed the log; see `RaftNode.heardCommitted`. */
  heardCommitted(term: number, committedEnd: number): void {
    this.#step(() => this.#group.heardCommitted(term, committedEnd))
  }

  /** Newest heartbeat round that a majority has answered. */
  get majorityRound(): number {
    return this.#group.majorityRound
  }

  /**
   * Returns a promise that resolves when this replica has led after the call, so that a read is not stale.
   * Returns undefined if nothing has to be waited for: the partition has no other replicas, or the caller
   * wants to read by a lease, and there is one. On a replica that does not lead, the promise rejects.
   */
  confirm(wantsLease = false): Promise<void> | undefined {
    const network = this.#network
    if (!network || (this.isLeader && this.#group.followers.size === 0)) return undefined
    const byLease = wantsLease && this.hasReadLeases
    return byLease && network.hasReadLease(this) ? undefined : network.confirm(this, byLease)
  }

  /** Continues with a complete copy of the log in another directory. */
  moveTo(directory: LogDirectory, log: PartitionLog): void {
    this.log.onLanded = () => {}
    this.#directory = directory
    this.#view.log = log
    this.#watchLog()
  }

  /** Lets all events wait while `run` works on the log, such as when it moves to another directory. */
  async whileHeld<T>(run: () => Promise<T>): Promise<T> {
    while (this.#waiting) {
      await this.#held
      this.log.requireUsable()
    }
    this.#waiting = []
    const work = run()
    this.#held = work.then(
      () => {},
      () => {},
    )
    try {
      return await work
    } finally {
      this.#continue()
    }
  }

  /** The jump that the owner of the log must make before it serves clients, if any; see `jump.ts`. */
  get jump(): PlannedJump | undefined {
    return this.#jump
  }

  /** Plans a jump, unless one is pending. Called if the partition has gone back from `endOffset` or later. */
  requireJump(endOffset: number, loss?: Pick<PlannedJump, 'isIncomplete'>): void {
    const origin = { ...this.#jumpOrigin, endOffset }
    if (!this.#jump) this.#beginJump(planJump({ ...loss, lostSinceMs: origin.wallMs }, origin))
  }

  /**
   * Lets a new log begin in the term of the metadata, if that has jumped. The partition may have existed in
   * the lost time. Its records begin at `offset`: usually 0, as in any topic that is created again.
   */
  inheritJump(metadataTerm: number, offset: number): void {
    const isNew = this.term < 0 && this.voters.version === 0
    if (isNew && metadataTerm >= JUMPED_MIN)
      this.#beginJump({ lostSinceMs: this.#jumpOrigin.wallMs, term: metadataTerm, offset })
  }

  /** Notes that the records which complete the jump are committed. */
  endJump(): void {
    const { folder: partition } = this.log
    // A follower has got its records back from the leader.
    if (this.#jump?.isIncomplete && this.isLeader)
      this.#directory.environment.logger.warn(
        { event: 'records-lost', partition },
        `${partition} may be missing acknowledged records after a repair, a forced recovery, or a start from an old or incomplete copy. The log contains a records-lost event for each affected partition`,
      )
    this.#jump = undefined
    this.#directory.catalogue.changeJump(this.identity, null).catch(() => {}) // a second jump does no harm
  }

  get #jumpOrigin() {
    return {
      term: this.term,
      endOffset: this.log.endOffset,
      wallMs: this.#directory.environment.clock.wall(),
    }
  }

  #jumpIfForced(present: Voters, next: Voters): void {
    if (isForced(this.id, present, next)) this.#beginJump(planForcedJump(this.#jump, next, this.#jumpOrigin))
  }

  #beginJump(jump: PlannedJump): void {
    this.#jump = jump
    // The journal has this note before the new term and voters. If it fails, they are not stored either.
    this.#directory.catalogue.changeJump(this.identity, jump).catch(() => {})
    const hadLeader = this.leaderId !== -1
    this.#step(() => this.#group.skipToTerm(jump.term))
    if (hadLeader) this.#network?.changed(this)
  }

  /** Leaves the jump to a leader that has committed records in one of the new terms. */
  #followJump({ term }: PlannedJump): void {
    const isFollower = !this.isLeader && this.leaderId !== -1
    if (isFollower && this.#view.termAt(this.log.committedEnd - 1) >= term) this.endJump()
  }

  #watchLog(): void {
    if (this.#network) {
      this.log.onRollBack = () => this.resign()
      // Followers delete what their leader has deleted, even if nothing is appended any more.
      this.log.onStartMoved = () => this.isLeader && this.#network!.replicateSoon(this)
    }
    this.log.onLanded = () => {
      // After records were removed, `#resume` tells the group how far the log is durable.
      if (this.#waiting) return
      this.#carryOut(this.#group.landed(this.log.durableEnd, this.#group.truncations), null)
      this.#settle()
    }
  }

  #step(event: () => RaftOutput | null, received: Received | null = null): void {
    if (this.#waiting) {
      received?.ref?.retain()
      this.#waiting.push({ event, received })
      this.#tryAgain?.()
      return
    }
    const { majorityEnd, voters } = this.#group
    const output = event()
    invariant(this.#group.majorityEnd >= majorityEnd, 'the commit never goes back')
    this.#carryOut(output, received)
    // A former voter must not count as in sync any more, and producers must not wait for a new one to answer.
    if (this.#group.voters !== voters) this.followers?.findInSync(this.#network!.lagLimit)
    this.#settle()
  }

  /** Passes on what the last event has changed: commits, and who serves clients. */
  #settle(): void {
    this.log.commitTo(this.#group.committedEnd)
    if (this.#jump) this.#followJump(this.#jump)
    this.#trackServing()
    if (this.tellsCommits && this.#group.isServing) this.followers?.tellCommitted()
    this.followers?.settle()
    this.onSettled?.()
  }

  #trackServing(): void {
    const { isServing } = this.#group
    if (isServing === this.#isServing) return
    this.#isServing = isServing
    this.#isHandingOver = false
    this.log.isFollowing = !isServing
    if (isServing) this.#endElection()
    this.followers?.findInSync(0)
    this.onServing(isServing)
    this.#network?.changed(this)
  }

  #carryOut(output: RaftOutput | null, received: Received | null): void {
    if (!output) return
    invariant(!this.#waiting, 'events wait while the log is being changed')
    if (output.hasResigned) this.#refuseWaiters()
    if (output.truncateTo === null && output.resetTo === null) {
      this.#carryOutRest(output, received)
      return
    }
    invariant(!this.isLeader && !this.#isServing, 'a leader resigns before it removes records')
    this.#waiting = []
    received?.ref?.retain()
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#held = promise
    const attempt = () => {
      this.#tryAgain = undefined
      this.#replaceTail(output, received).then(
        () => {
          this.#resume(output, received)
          resolve()
        },
        () => {
          // If the disk was full, the next event tries again. Otherwise, the directory is offline or the log
          // was removed, and this replica takes part in nothing any more.
          if (this.log.isUsable) {
            this.#tryAgain = attempt
            return
          }
          received?.ref?.release()
          resolve()
        },
      )
    }
    attempt()
  }

  #refuseWaiters(): void {
    this.log.refuseWaiters(leaderChanged())
    this.followers?.refuseWaiters()
    // The followers must hear of it, even if this leader has never served clients.
    if (this.#isServing) this.#trackServing()
    else this.#network?.changed(this)
  }

  async #replaceTail({ truncateTo, resetTo }: RaftOutput, received: Received | null): Promise<void> {
    if (truncateTo !== null) await this.log.truncateTo(truncateTo)
    if (resetTo) await restartAtBase(this.log, resetTo, received!.bytes)
  }

  /** Continues after records were removed: carries out the rest, then the events that had to wait. */
  #resume(output: RaftOutput, received: Received | null): void {
    this.#carryOutRest(output, received)
    received?.ref?.release()
    this.#continue()
  }

  /** Lets the group take in what has happened while its events had to wait. */
  #continue(): void {
    const waiting = this.#waiting!
    this.#waiting = undefined
    this.#step(() => this.#group.landed(this.log.durableEnd, this.#group.truncations))
    for (const one of waiting) {
      this.#step(one.event, one.received)
      one.received?.ref?.release()
    }
  }

  #carryOutRest(output: RaftOutput, received: Received | null): void {
    const { appendFrom, termStart, change, messages, deleteBelow, lagging } = output
    if (appendFrom !== null) {
      invariant(received?.message.type === 'append request', 'only an append brings records')
      appendReceived(this.log, received.message, received.bytes, appendFrom, received.ref)
    }
    if (termStart) {
      this.#termStart = termStart
      this.followers?.markSent()
      // If records of the term came with its line, they have begun it already.
      if (this.log.term < termStart.term) this.log.beginTerm(termStart.term, termStart.offset)
    }
    if (change !== null) this.#persist(change)
    for (const message of this.isSuspended ? [] : messages) {
      if (message.type === 'append request') this.followers!.send(message)
      else this.#network!.send(this, message, null)
    }
    if (deleteBelow !== null) this.#deleteBelow(deleteBelow)
    for (const follower of lagging) this.followers!.catchUp(follower)
  }

  /** Deletes what the leader has deleted. If this fails, the leader's next message asks for it again. */
  #deleteBelow(offset: number): void {
    // The message that asks for it may also be the first to say that these records are committed.
    this.log.commitTo(this.#group.committedEnd)
    this.log.moveStart(offset).then(
      () => this.#step(() => this.#group.startMoved()),
      () => {},
    )
  }

  #endElection(error?: Error): void {
    if (error) this.#leading?.reject(error)
    else this.#leading?.resolve()
    this.#leading = undefined
  }

  /** Makes the group's hard state durable, and tells the group. */
  #persist(change: number): void {
    const { term, vote, voters } = this.#group.hardState
    const state = { term, vote, voters, termStart: this.#termStart }
    this.#directory.changeHardState(this.log.identity, state).then(
      () => this.#step(() => this.#group.persisted(change)),
      error => this.#endElection(error),
    )
  }
}
