/**
 * Raft for one replica of one log: who leads, what is committed, and what a follower must change to agree.
 *
 * The group is synchronous and touches nothing outside. Each method takes in one event, and returns what the
 * caller has to do, or null. The caller carries that out before the next event. The records stay with the
 * caller: the group knows offsets and terms only, and reads them through `RaftLog`.
 *
 *   campaign ─► pre-vote ─► vote ─► leader ─► resigned, or a newer term ─► follower
 *
 * It differs from the paper in two places:
 * - A term begins with a line in the epoch list, not with a record: "term 5 begins at offset 120". A follower
 *   accepts the line once it holds everything below, and removes whatever else it has from there on. So an
 *   election adds nothing that clients would have to skip.
 * - The metadata log decides who votes (`voters.ts`).
 *
 * Invariants:
 * - A candidacy, a vote or an answer leaves only after the hard state and the line on which it depends are
 *   durable. Appends leave at once, so the followers' disks work at the same time as the leader's.
 * - Only durable records count: a follower's answer names its durable end, and a leader counts itself the
 *   same way.
 * - A leader commits nothing before a majority holds its term's line. The records that earlier terms left are
 *   committed with it.
 * - A candidate leads only if it still has the log for which it has asked for votes.
 * - Committed records are never truncated.
 *
 * The parts that can be understood alone have their own files: who may win (`election`), what a leader knows
 * about its followers (`leadership`, `progress`), and where two logs differ (`log-matching`).
 */
import { InvariantError, invariant } from '../../base/assert.ts'
import { Election, isUpToDate } from './election.ts'
import type { FollowerProgress } from './follower-progress.ts'
import { LeaderState, NO_FOLLOWERS } from './leader-state.ts'
import { findConflict, isMatching, nextComparison, type RaftLog } from './log-matching.ts'
import type {
  AppendRequest,
  AppendResponse,
  RaftMessage,
  TermStart,
  TimeoutNow,
  VoteRequest,
  VoteResponse,
} from './raft-message.ts'
import { emptyOutput, type HardState, type RaftOutput } from './raft-output.ts'
import type { ReplicaId, Voters } from './voters.ts'

/** A message before it is addressed: the group adds the sender, its term and its voters. */
type Unaddressed<M extends RaftMessage> = M extends RaftMessage
  ? Omit<M, 'from' | 'to' | 'term' | 'voters'>
  : never

export class RaftNode {
  readonly id: ReplicaId
  readonly #log: RaftLog
  #hardState: HardState
  /** Leader of the present term, as far as this replica knows. */
  #leader: ReplicaId | null = null
  #election: Election | null = null
  #leadership: LeaderState | null = null

  /** End of what the group has committed. This replica may not have all of it durable yet. */
  #committedEnd: number
  #durableEnd: number
  /** Number of truncations. A round of the journal that began before one says nothing of the log after it. */
  #truncations = 0
  /** End up to which all replicas have the log, as the leader has said. */
  #heldByAllEnd = 0
  /** Log start that the leader, or the voters of this leader, already have. */
  #wantedStart = 0
  /** End up to which the log was compared with that of the present leader. */
  #checkedEnd = 0
  /** Last durable end that the present leader was told. */
  #answeredEnd = -1

  #changes = 0
  #persistedChanges = 0
  /** Messages that wait for a change to be durable, oldest first. */
  #held: { change: number; message: RaftMessage }[] = []
  #output: RaftOutput | null = null

  constructor(id: ReplicaId, log: RaftLog, hardState: HardState) {
    this.id = id
    this.#log = log
    this.#hardState = hardState
    this.#committedEnd = log.startOffset
    this.#durableEnd = log.endOffset
  }

  get hardState(): HardState {
    return this.#hardState
  }

  get term(): number {
    return this.#hardState.term
  }

  get voters(): Voters {
    return this.#hardState.voters
  }

  get leader(): ReplicaId | null {
    return this.#leader
  }

  get isLeader(): boolean {
    return this.#leadership !== null
  }

  /** True while this replica asks for votes or pre-votes. */
  get isCandidate(): boolean {
    return this.#election !== null
  }

  /** True while this replica leads and knows everything that is committed, so that it may answer clients. */
  get isServing(): boolean {
    return this.#leadership?.isServing ?? false
  }

  /** End of what is committed and durable here. */
  get committedEnd(): number {
    return Math.min(this.#committedEnd, this.#durableEnd)
  }

  /**
   * End of what a majority has, as far as this replica knows. If its own disk is slow, others may have
   * applied more than is committed here.
   */
  get majorityEnd(): number {
    return this.#committedEnd
  }

  /**
   * End up to which all voters and learners durably hold the log, as far as this replica knows. Compaction
   * may remove the deletion of a key only below it. A replica that has missed the deletion would keep the
   * key.
   */
  get heldByAllEnd(): number {
    return this.#leadership?.heldByAllEnd(this.#ownLog()) ?? this.#heldByAllEnd
  }

  get truncations(): number {
    return this.#truncations
  }

  /** The followers, as far as this replica knows them. Empty unless it leads. */
  get followers(): ReadonlyMap<ReplicaId, Readonly<FollowerProgress>> {
    return this.#leadership?.followers ?? NO_FOLLOWERS
  }

  /**
   * Newest heartbeat round that a majority has answered. A read that arrived before that round began is not
   * stale.
   */
  get majorityRound(): number {
    return this.#leadership?.majorityRound(this.voters) ?? -1
  }

  /** First offset of the log on a majority of the voters. What was deleted below it stays deleted. */
  get majorityStart(): number {
    return this.#leadership?.majorityStart(this.voters, this.#log.durableStart) ?? 0
  }

  /** True when the leader may ask the metadata for the next version of the voters. */
  get isReadyForNextVoters(): boolean {
    const { voters } = this
    // `committedEnd` would not do: others may have committed records that are not durable here yet.
    return this.#leadership?.isReadyForNextVoters(voters, this.#ownLog(), this.#committedEnd) ?? false
  }

  /** Tries to become leader. The caller calls it when the leader is lost, and again after a random time. */
  campaign(): RaftOutput | null {
    const { members, learners } = this.voters
    if (this.#leadership || !members.includes(this.id)) return null
    this.#leader = null
    if (members.length + learners.length === 1) this.#campaignAlone()
    else this.#ask({ isPreVote: true, isTransfer: false })
    return this.#takeOutput()
  }

  /**
   * Begins a term without asking anybody. The own vote decides, so it is written together with the line of
   * the term. The replica leads when both are durable: if a crash came first, it could vote for another
   * candidate in this term.
   */
  #campaignAlone(): void {
    this.#election = new Election(this.voters, false, this.#log)
    this.#changeHardState({ term: this.term + 1, vote: this.id })
    const { startOffset, endOffset } = this.#log
    this.#beginTerm({ term: this.term, offset: endOffset })
    this.#send(this.id, { type: 'vote response', isPreVote: false, isGranted: true, startOffset })
  }

  /** Notes that the leader cannot be reached. From now on this replica may vote for another. */
  loseLeader(): void {
    if (!this.#leadership) this.#leader = null
  }

  /** Gives up leadership, for example when the replica's disk has failed. */
  resign(): RaftOutput | null {
    if (this.#leadership) this.#becomeFollower()
    return this.#takeOutput()
  }

  /**
   * Continues in this term at least, because replicas that are lost for good may have used the earlier ones.
   */
  skipToTerm(term: number): RaftOutput | null {
    this.#adoptTerm(term)
    return this.#takeOutput()
  }

  /**
   * Hands leadership to a voter as soon as that holds the whole log. The caller appends nothing until then.
   * If the voter is this replica, it goes on leading, and an earlier call has no effect any more.
   */
  transferTo(successor: ReplicaId): RaftOutput | null {
    if (!this.#leadership || !this.voters.members.includes(successor)) return null
    this.#leadership.successor = successor
    this.#transferIfReady()
    return this.#takeOutput()
  }

  /** Takes in a newer version of the voters from the metadata. */
  changeVoters(voters: Voters): RaftOutput | null {
    this.#adoptVoters(voters)
    return this.#takeOutput()
  }

  /** The leader's log has grown: sends the new records to every follower that is in step. */
  appended(): RaftOutput | null {
    const leadership = this.#leadership
    if (!leadership || leadership.followers.size === 0) return null
    const { endOffset } = this.#log
    for (const [id, progress] of leadership.followers) {
      if (!progress.isProbing && progress.nextOffset === leadership.sentEnd) {
        this.#sendAppend(id, progress, endOffset)
      }
    }
    leadership.sentEnd = endOffset
    return this.#takeOutput()
  }

  /**
   * Sends a follower the records from where it is, up to `endOffset`, or none to tell it what is committed.
   * The message says where it begins; the caller adds the records.
   */
  appendTo(follower: ReplicaId, endOffset: number): RaftOutput | null {
    const progress = this.#leadership?.followers.get(follower)
    if (progress) this.#sendAppend(follower, progress, endOffset)
    return this.#takeOutput()
  }

  /** Begins again with a follower whose connection was lost, and with it perhaps some messages. */
  reconnected(follower: ReplicaId): RaftOutput | null {
    const progress = this.#leadership?.followers.get(follower)
    progress?.restart()
    if (progress) this.#sendAppend(follower, progress, progress.nextOffset)
    return this.#takeOutput()
  }

  /** Notes that a follower has answered a heartbeat round, and knows no newer term. */
  heard(follower: ReplicaId, round: number): void {
    const progress = this.#leadership?.followers.get(follower)
    if (progress) progress.heardRound = Math.max(progress.heardRound, round)
  }

  /**
   * Notes how far the leader of a term has committed its log. A leader says so in its appends, but also when
   * it answers another request. A client may wait for that answer, and the next append may come late.
   */
  heardCommitted(term: number, committedEnd: number): RaftOutput | null {
    if (term === this.term && this.#leader !== null && !this.#leadership) {
      this.#recordCommitted(committedEnd, this.#checkedEnd)
      this.#deleteOld()
    }
    return this.#takeOutput()
  }

  /**
   * Notes that the log is durable up to `endOffset`. `truncations` is their number when the records were
   * appended: a round that ends after its records were replaced says nothing of those that replaced them.
   */
  landed(endOffset: number, truncations: number): RaftOutput | null {
    if (truncations !== this.#truncations || endOffset <= this.#durableEnd) return null
    this.#durableEnd = endOffset
    if (this.#leadership) this.#advance()
    else {
      this.#deleteOld() // the leader may have deleted what was not durable here yet
      if (this.#leader && Math.min(this.#checkedEnd, endOffset) > this.#answeredEnd) this.#answerMatch()
    }
    return this.#takeOutput()
  }

  /** Notes that the move of the log start is durable, and tells the leader. */
  startMoved(): RaftOutput | null {
    if (!this.#leadership && this.#leader && this.#answeredEnd >= 0) this.#answerMatch()
    return this.#takeOutput()
  }

  /** Notes that the numbered change, and all earlier ones, are durable. */
  persisted(change: number): RaftOutput | null {
    invariant(change <= this.#changes, 'a change is made before it is durable')
    this.#persistedChanges = Math.max(this.#persistedChanges, change)
    while (this.#held.length > 0 && this.#held[0]!.change <= this.#persistedChanges) {
      this.#deliver(this.#held.shift()!.message)
    }
    if (this.#leadership) this.#advance()
    return this.#takeOutput()
  }

  /** Takes in a message. Those for an earlier stay of this replica are dropped. */
  receive(message: RaftMessage): RaftOutput | null {
    if (message.to !== this.id) return null
    this.#adoptVoters(message.voters)
    this.#handle(message)
    return this.#takeOutput()
  }

  #handle(message: RaftMessage): void {
    switch (message.type) {
      case 'vote request':
        this.#handleVoteRequest(message)
        break
      case 'vote response':
        this.#handleVoteResponse(message)
        break
      case 'append request':
        this.#handleAppend(message)
        break
      case 'append response':
        this.#handleAppendResponse(message)
        break
      case 'timeout now':
        this.#handleTimeoutNow(message)
        break
    }
  }

  // --- Elections

  #ask(kind: { isPreVote: boolean; isTransfer: boolean }): void {
    this.#election = new Election(this.voters, kind.isPreVote, this.#log)
    if (!kind.isPreVote) {
      this.#changeHardState({ term: this.term + 1, vote: this.id })
      this.#checkedEnd = 0 // another candidate may win this term, and its log was not compared yet
    }
    const { newestTerm, endOffset, startOffset } = this.#log
    const term = kind.isPreVote ? this.term + 1 : this.term
    for (const id of this.voters.members) {
      if (id !== this.id) this.#send(id, { type: 'vote request', ...kind, newestTerm, endOffset }, term)
    }
    // The own vote is a message too: it counts when it is durable.
    this.#send(
      this.id,
      { type: 'vote response', isPreVote: kind.isPreVote, isGranted: true, startOffset },
      term,
    )
  }

  #handleVoteRequest(request: VoteRequest): void {
    const { isPreVote, isTransfer, from, voters } = request
    // A voter that hears from its leader does not help to depose it (dissertation §4.2.3). If the leader
    // itself asks for votes, it has resigned.
    const hasLeader = this.#leader !== null && this.#leader !== from && !isTransfer
    if (!isPreVote && !hasLeader) this.#adoptTerm(request.term)
    const isFree = isPreVote
      ? request.term > this.term
      : request.term === this.term && (this.#hardState.vote === null || this.#hardState.vote === from)
    const isGranted =
      !hasLeader && isFree && voters.version === this.voters.version && isUpToDate(request, this.#log)
    if (isGranted && !isPreVote && this.#hardState.vote === null) {
      this.#election = null
      this.#changeHardState({ vote: from })
    }
    invariant(!isGranted || isPreVote || this.#hardState.vote === from, 'a granted vote is in the hard state')
    const { startOffset } = this.#log
    const term = isGranted ? request.term : this.term
    this.#send(from, { type: 'vote response', isPreVote, isGranted, startOffset }, term)
  }

  #handleVoteResponse({ from, term, isPreVote, isGranted, startOffset }: VoteResponse): void {
    if (!isGranted) {
      this.#adoptTerm(term)
      return
    }
    const election = this.#election
    const expectedTerm = isPreVote ? this.term + 1 : this.term
    if (!election || election.isPreVote !== isPreVote || term !== expectedTerm) return
    election.grant(from, startOffset)
    if (!election.isWon) return
    if (isPreVote) this.#ask({ isPreVote: false, isTransfer: false })
    else if (isUpToDate(this.#log, election.log)) this.#lead(election)
    // A failed write has removed records that were not durable. The votes were for a log that has them.
    else this.#ask({ isPreVote: true, isTransfer: false })
  }

  #lead({ startOffset }: { readonly startOffset: number }): void {
    invariant(this.#hardState.vote === this.id, 'a leader has voted for itself')
    const { endOffset } = this.#log
    this.#election = null
    this.#leader = this.id
    this.#wantedStart = startOffset
    const hasLine = this.#log.newestTerm === this.term // written by `#campaignAlone`
    if (!hasLine) this.#beginTerm({ term: this.term, offset: endOffset })
    this.#leadership = new LeaderState(this.id, this.voters, endOffset, this.#changes)
    this.#probeAll(this.#leadership)
  }

  /** Only the leader of the term sends this, so it counts even if this replica has lost sight of it. */
  #handleTimeoutNow({ term }: TimeoutNow): void {
    if (term !== this.term || !this.voters.members.includes(this.id)) return
    this.#leader = null
    this.#ask({ isPreVote: false, isTransfer: true })
  }

  #adoptTerm(term: number): void {
    if (term <= this.term) return
    this.#changeHardState({ term, vote: null })
    this.#becomeFollower()
  }

  #becomeFollower(): void {
    if (this.#leadership) this.#toDo().hasResigned = true
    this.#leadership = null
    this.#election = null
    this.#leader = null
    this.#heldByAllEnd = 0
    this.#checkedEnd = 0
    this.#answeredEnd = -1
  }

  // --- The leader

  #sendAppend(id: ReplicaId, progress: FollowerProgress, endOffset: number): void {
    const log = this.#log
    const isBase = progress.nextOffset < log.baseOffset
    const previousOffset = isBase ? log.baseOffset : Math.min(progress.nextOffset, log.endOffset)
    const end = Math.max(previousOffset, Math.min(endOffset, log.endOffset))
    this.#deliver({
      type: 'append request',
      from: this.id,
      to: id,
      term: this.term,
      voters: this.voters,
      previousOffset,
      previousTerm: log.termAt(previousOffset - 1),
      endOffset: end,
      terms: log.termsBetween(previousOffset, end),
      termStart: this.#leadership!.termStart,
      // Not what a majority has: consumers of a follower must not see more than those of this leader.
      committedEnd: this.committedEnd,
      heldByAllEnd: this.heldByAllEnd,
      startOffset: log.startOffset,
      isBase,
    })
    if (!progress.isProbing) progress.nextOffset = end
  }

  /**
   * Sends every follower an append without records, to learn where its log differs and which voters it knows.
   */
  #probeAll(leadership: LeaderState): void {
    for (const [id, progress] of leadership.followers) this.#sendAppend(id, progress, progress.nextOffset)
  }

  #handleAppendResponse(response: AppendResponse): void {
    this.#adoptTerm(response.term)
    const progress = this.#leadership?.followers.get(response.from)
    if (!progress || response.term !== this.term) return
    progress.answered(response)
    this.#advance()
    if (progress.isProbing || progress.nextOffset < this.#log.endOffset) {
      this.#toDo().lagging.push(response.from)
    }
  }

  /** Commits what a majority holds durably, once that includes the line of this term (Raft §5.4.2). */
  #advance(): void {
    const leadership = this.#leadership!
    const end = leadership.majorityEnd(this.voters, this.#ownLog())
    if (end < leadership.termStart || end < this.#committedEnd) return
    this.#committedEnd = end
    // The others may hold what this replica still writes. Until that has landed here, clients would see less
    // than the last leader has shown them.
    if (this.committedEnd >= leadership.termStart) leadership.isServing = true
    this.#deleteOld()
    this.#transferIfReady()
  }

  #transferIfReady(): void {
    const leadership = this.#leadership!
    const { successor } = leadership
    if (successor === null || leadership.followers.get(successor)?.matchEnd !== this.#log.endOffset) return
    leadership.successor = null
    this.#send(successor, { type: 'timeout now' })
  }

  #ownLog() {
    const { startOffset, durableStart } = this.#log
    const isLineDurable = this.#leadership !== null && this.#persistedChanges >= this.#leadership.change
    return { startOffset, durableStart, durableEnd: isLineDurable ? this.#durableEnd : -1 }
  }

  // --- The follower

  #handleAppend(request: AppendRequest): void {
    const { from, term, previousOffset, isBase } = request
    if (term < this.term) {
      this.#answer(from, false, this.#log.endOffset)
      return
    }
    this.#adoptTerm(term)
    if (this.#leadership) throw new InvariantError(`${from} and ${this.id} both lead term ${term}`)
    this.#election = null
    this.#leader = from

    if (isMatching(this.#log, request, this.#committedEnd)) {
      const conflict = findConflict(this.#log, request)
      this.#accept(request, conflict === null ? this.#log.endOffset : this.#truncate(conflict))
    } else if (isBase) this.#accept(request, this.#reset(request))
    else this.#answer(from, false, nextComparison(this.#log, previousOffset, this.#committedEnd))
  }

  /**
   * Takes over the records, the line and the commit of an append. `end` is where the log ends after
   * truncation.
   */
  #accept(request: AppendRequest, end: number): void {
    const { term, termStart, committedEnd, voters } = request
    const checkedEnd = Math.max(request.endOffset, this.#log.startOffset)
    if (request.endOffset > end) this.#toDo().appendFrom = end
    if (checkedEnd >= termStart && this.#log.newestTerm !== term) this.#beginTerm({ term, offset: termStart })
    this.#checkedEnd = Math.max(this.#checkedEnd, checkedEnd)
    // A late answer can make the leader go back. What it has compared before in this term still matches.
    this.#recordCommitted(committedEnd, this.#checkedEnd)
    // A leader with older voters does not speak for the new ones.
    if (voters.version === this.voters.version) this.#heldByAllEnd = request.heldByAllEnd
    this.#wantedStart = request.startOffset
    this.#deleteOld()
    if (this.#durableEnd >= checkedEnd) this.#answerMatch()
  }

  /** Records beyond what was compared may be those of a deposed leader, whatever their number. */
  #recordCommitted(committedEnd: number, checkedEnd: number): void {
    this.#committedEnd = Math.max(this.#committedEnd, Math.min(committedEnd, checkedEnd))
  }

  #truncate(to: number): number {
    invariant(to >= this.#committedEnd, `truncation to ${to}, below the committed ${this.#committedEnd}`)
    this.#toDo().truncateTo = to
    this.#truncations++
    this.#durableEnd = Math.min(this.#durableEnd, to)
    return to
  }

  /** Begins a new log where the leader's begins, since the leader has deleted what this one lacks. */
  #reset({ previousOffset, previousTerm }: AppendRequest): number {
    this.#toDo().resetTo = { term: previousTerm, offset: previousOffset }
    this.#truncations++
    this.#durableEnd = -1
    this.#committedEnd = Math.max(this.#committedEnd, previousOffset)
    return previousOffset
  }

  #answerMatch(): void {
    this.#answeredEnd = Math.min(this.#checkedEnd, this.#durableEnd)
    this.#answer(this.#leader!, true, this.#answeredEnd)
  }

  #answer(leader: ReplicaId, isMatch: boolean, endOffset: number): void {
    const { id: from, term, voters } = this
    const startOffset = this.#log.durableStart
    this.#promise({
      type: 'append response',
      from,
      to: leader,
      term,
      voters,
      isMatch,
      endOffset,
      startOffset,
    })
  }

  // --- Both

  /** Deletes what other replicas have deleted already, as far as it is committed here. */
  #deleteOld(): void {
    const start = Math.min(this.#wantedStart, this.committedEnd)
    if (start > this.#log.startOffset) this.#toDo().deleteBelow = start
  }

  #adoptVoters(voters: Voters): void {
    if (voters.version <= this.voters.version) return
    this.#changeHardState({ voters })
    this.#heldByAllEnd = 0
    this.#election = null // it was held under the older version
    if (!this.#leadership) return
    this.#leadership.follow(voters, this.#log.endOffset)
    this.#probeAll(this.#leadership)
  }

  #beginTerm(termStart: TermStart): void {
    const output = this.#toDo()
    output.termStart = termStart
    output.change = ++this.#changes
  }

  #changeHardState(change: Partial<HardState>): void {
    const { term, vote, voters } = this.#hardState
    const next = { ...this.#hardState, ...change }
    invariant(next.term >= term, 'the term never goes back')
    invariant(next.term > term || vote === null || next.vote === vote, 'a replica votes once in a term')
    invariant(next.voters.version >= voters.version, 'the version of the voters never goes back')
    this.#hardState = next
    this.#toDo().change = ++this.#changes
  }

  #send(
    to: ReplicaId,
    content: Unaddressed<VoteRequest | VoteResponse | TimeoutNow>,
    term = this.term,
  ): void {
    this.#promise({ ...content, from: this.id, to, term, voters: this.voters })
  }

  /** Sends a message as soon as all changes so far are durable. Only appends need not wait for that. */
  #promise(message: RaftMessage): void {
    if (this.#persistedChanges < this.#changes) this.#held.push({ change: this.#changes, message })
    else this.#deliver(message)
  }

  #deliver(message: RaftMessage): void {
    if (message.to === this.id) this.#handle(message)
    else this.#toDo().messages.push(message)
  }

  #toDo(): RaftOutput {
    this.#output ??= emptyOutput()
    return this.#output
  }

  #takeOutput(): RaftOutput | null {
    const output = this.#output
    this.#output = null
    return output
  }
}
