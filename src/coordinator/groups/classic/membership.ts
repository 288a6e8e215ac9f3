/**
 * The members of a classic group. This class knows nothing about the group's state or about responses.
 *
 * Invariants:
 * - The leader is a member. If there are members, there is a leader.
 * - `#staticIds` has the member id of each static member, by instance id.
 * - `#awaitingJoin` is the number of members with a waiting JoinGroup request.
 */
import { assert } from '../../../base/assert.ts'
import { LongKeyMap, LongKeySet } from '../../../base/collections/long-key-map.ts'
import { adjustCount } from '../../../base/collections/maps.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { PENDING_MEMBERS_PER_MEMBER } from '../group-settings.ts'
import { type ClassicMember, classicMemberBytes, NO_BYTES } from './classic-member.ts'
import type { MemberProtocol, SyncInput } from './group-input.ts'

/** A member id is short: see `newMemberId`. */
const PENDING_ID_BYTES = 640

/**
 * The members in order of arrival, the unused member ids, the leader, and the number of members that support
 * each protocol.
 */
export class ClassicMembership {
  readonly #members = new LongKeyMap<ClassicMember>()
  readonly #staticIds = new LongKeyMap<string>()
  /**
   * Member ids that were assigned but not used yet, with the time at which they expire. The oldest comes
   * first.
   */
  readonly pending = new LongKeyMap<number>()
  /** Members of this generation that have not sent SyncGroup yet. */
  readonly pendingSync = new LongKeySet()
  readonly #supporters = new LongKeyMap<number>()
  #leader: string | null = null
  #awaitingJoin = 0
  #memberBytes = 0
  #assignmentBytes = 0

  get size(): number {
    return this.#members.size
  }

  /** An estimate of the memory that the members and the unused ids take. */
  get bytes(): number {
    return this.#memberBytes + this.#assignmentBytes + PENDING_ID_BYTES * this.pending.size
  }

  get assignmentBytes(): number {
    return this.#assignmentBytes
  }

  get leader(): string | null {
    return this.#leader
  }

  /** Number of members that remain when the join phase ends: those that have joined, and static members. */
  get staying(): number {
    let count = this.#awaitingJoin
    for (const member of this.#members.values()) {
      if (member.joinRequest === null && member.groupInstanceId !== null) count++
    }
    return count
  }

  /** True if every member has a waiting JoinGroup request, and no assigned member id is unused. */
  get haveAllJoined(): boolean {
    return this.#members.size === this.#awaitingJoin && this.pending.size === 0
  }

  /** Longest rebalance timeout of all members. */
  get rebalanceTimeoutMs(): number {
    let longest = 0
    for (const member of this.#members.values()) longest = Math.max(longest, member.rebalanceTimeoutMs)
    return longest
  }

  /** The time at which the first session or unused id expires. */
  get earliestDeadline(): number {
    let earliest = Number.POSITIVE_INFINITY
    for (const { sessionDeadline } of this.#members.values()) earliest = Math.min(earliest, sessionDeadline)
    for (const deadline of this.pending.values()) earliest = Math.min(earliest, deadline)
    return earliest
  }

  find(id: string): ClassicMember | undefined {
    return this.#members.get(id)
  }

  findStatic(groupInstanceId: string | null): ClassicMember | undefined {
    const id = groupInstanceId === null ? undefined : this.#staticIds.get(groupInstanceId)
    return id === undefined ? undefined : this.#members.get(id)
  }

  /** Checks the identity that a client claims. Returns NONE or an error code. */
  check(memberId: string, groupInstanceId: string | null): number {
    if (groupInstanceId !== null) {
      const known = this.findStatic(groupInstanceId)
      if (known === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
      if (known.id !== memberId) return ErrorCode.FENCED_INSTANCE_ID
    }
    return this.#members.has(memberId) ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
  }

  /** Returns the members that have not rejoined, or after the join phase the leader. */
  awaited(isJoining: boolean): ClassicMember[] {
    return [...this.all().filter(one => (isJoining ? one.joinRequest === null : one.id === this.#leader))]
  }

  /** Notes an id that was assigned. Returns true if the oldest unused one had to make room for it. */
  addPending(id: string, deadline: number, sizeMax: number): boolean {
    const isFull = this.pending.size >= PENDING_MEMBERS_PER_MEMBER * sizeMax
    if (isFull) this.pending.delete(this.pending.keys().next().value!)
    this.pending.set(id, deadline)
    return isFull
  }

  all(): IteratorObject<ClassicMember> {
    return this.#members.values()
  }

  add(member: ClassicMember): void {
    assert(!this.#members.has(member.id), 'a member is added once')
    this.#members.set(member.id, member)
    if (member.groupInstanceId !== null) this.#staticIds.set(member.groupInstanceId, member.id)
    this.#count(member, +1)
    this.#leader ??= member.id
    if (member.joinRequest !== null) this.#awaitingJoin++
    this.pending.delete(member.id)
  }

  /**
   * Removes a member or an unused member id. If the leader is removed, the oldest remaining member becomes
   * the leader.
   */
  remove(id: string): ClassicMember | undefined {
    this.pending.delete(id)
    const member = this.#members.get(id)
    if (member === undefined) return undefined
    this.#members.delete(id)
    if (member.groupInstanceId !== null) this.#staticIds.delete(member.groupInstanceId)
    this.#count(member, -1)
    if (member.joinRequest !== null) this.#awaitingJoin--
    if (this.#leader === id) this.#leader = this.#members.keys().next().value ?? null
    return member
  }

  /**
   * Replaces the member id of a static member. Drops the member's waiting requests, but keeps everything
   * else, including its role as leader.
   */
  replaceStatic(old: ClassicMember, newId: string): ClassicMember {
    const leads = this.#leader === old.id
    this.remove(old.id)
    const member: ClassicMember = { ...old, id: newId, joinRequest: null, syncRequest: null, isNew: false }
    this.add(member)
    if (leads) this.#leader = newId
    return member
  }

  updateProtocols(member: ClassicMember, protocols: readonly MemberProtocol[]): void {
    this.#count(member, -1)
    member.protocols = protocols
    this.#count(member, +1)
  }

  /** Replaces the assignments of all members. A member that the list lacks gets an empty one. */
  assign(assignments: SyncInput['assignments']): void {
    const byMember = new Map(assignments.map(({ memberId, assignment }) => [memberId, assignment]))
    this.#assignmentBytes = 0
    for (const member of this.#members.values()) {
      member.assignment = byMember.get(member.id) ?? NO_BYTES
      this.#assignmentBytes += member.assignment.length
    }
  }

  park(member: ClassicMember, joinRequest: number): void {
    if (member.joinRequest === null) this.#awaitingJoin++
    member.joinRequest = joinRequest
  }

  /** Removes the waiting JoinGroup request from the member, and returns its id. */
  unpark(member: ClassicMember): number | null {
    const request = member.joinRequest
    if (request !== null) this.#awaitingJoin--
    member.joinRequest = null
    return request
  }

  restoreLeader(leader: string | null): void {
    if (leader !== null && this.#members.has(leader)) this.#leader = leader
  }

  /**
   * Chooses the leader among the members that have rejoined. Keeps the present leader if possible, and
   * otherwise takes the first such member. Returns true if there is a leader, or false if no member has
   * rejoined.
   */
  electLeader(): boolean {
    if (this.#leader === null) return false
    if (this.#members.get(this.#leader)!.joinRequest !== null) return true
    for (const member of this.#members.values()) {
      if (member.joinRequest === null) continue
      this.#leader = member.id
      return true
    }
    return false
  }

  supportsAny(protocols: readonly MemberProtocol[]): boolean {
    return protocols.some(({ name }) => (this.#supporters.get(name) ?? 0) === this.#members.size)
  }

  /**
   * Chooses the protocol of the group. Each member votes for the first protocol in its list that all members
   * support. If there is a tie, the protocol that got its first vote earliest wins.
   */
  selectProtocol(): string {
    const votes = new LongKeyMap<number>()
    for (const { protocols } of this.#members.values()) {
      const vote = protocols.find(({ name }) => this.#supporters.get(name) === this.#members.size)
      assert(vote, 'members were admitted only with a protocol that all support')
      adjustCount(votes, vote.name, 1)
    }
    const [first, ...others] = votes
    assert(first, 'a protocol is selected among members')
    return others.reduce((best, candidate) => (candidate[1] > best[1] ? candidate : best), first)[0]
  }

  #count(member: ClassicMember, change: number): void {
    this.#memberBytes += change * classicMemberBytes(member)
    this.#assignmentBytes += change * member.assignment.length
    for (const { name } of member.protocols) adjustCount(this.#supporters, name, change)
  }
}
