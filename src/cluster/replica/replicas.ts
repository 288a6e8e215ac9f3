/**
 * The replicas of this broker that have others in their group.
 *
 * - Gathers what they send, and sends each other broker one frame for each write of the journal or turn of
 *   the event loop.
 * - Passes on the messages that arrive.
 * - Tells the other brokers which groups this one leads.
 *
 * Invariant: a replica leads only while the brokers of a majority of its voters can be reached.
 */
import type { BufferRef } from '../../base/buffer-pool.ts'
import { type Clock, pause, type Timer } from '../../base/clock.ts'
import { setNewest } from '../../base/collections/maps.ts'
import type { Random } from '../../base/random.ts'
import { Subscribers } from '../../base/subscribers.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import { type ClaimsVersion, type LeaderClaim, LeaderTable } from '../links/leader-table.ts'
import type { LinkLoad } from '../links/outbox.ts'
import {
  decodeGroups,
  type FrameAttachment,
  FrameKind,
  groupKey,
  type PeerFrame,
} from '../links/peer-frame.ts'
import {
  CommittedEnds,
  ConfirmLeadership,
  FollowerReaders,
  LeadershipConfirmed,
  LeaderClaims as LeadersMessage,
  TransferLeadership,
} from '../links/peer-messages.ts'
import type { RaftMessage } from '../raft/raft-message.ts'
import type { ReplicaId } from '../raft/voters.ts'
import { CampaignScheduler } from './campaign-scheduler.ts'
import { CatchUpWindow } from './catch-up-window.ts'
import { ElectionHistory } from './election-history.ts'
import { hasGap } from './follower-append.ts'
import { FollowerReads } from './follower-reads.ts'
import { GroupFrames } from './group-frames.ts'
import { LeaderCounters } from './leader-counters.ts'
import { LeadershipTransfers } from './leadership-transfers.ts'
import { OwnClaims } from './own-claims.ts'
import { ReadIndex, type ReadIndexLinks } from './read-index.ts'
import { ReadLeases } from './read-leases.ts'
import type { CopyLimits } from './recent-records.ts'
import type { Replica, ReplicaNetwork } from './replica.ts'
import { nodeOf } from './replica-id.ts'
import { ReplicationPartners } from './replication-partners.ts'

/** The part of `PeerLinks` that replicas use. */
export interface ReplicaLinks extends ReadIndexLinks {
  loadOf(nodeId: number): LinkLoad | undefined
  findSilent(): void
}

export interface ReplicasOptions {
  nodeId: number
  links: ReplicaLinks
  clock: Clock
  random: Random
  /** A broker that is silent for this time counts as lost. */
  timeoutMs: number
  /** Returns `replica.lag.time.max.ms`. */
  lagMs: () => number
  /** Limits how fast this broker fills new replicas. */
  throttle: CopyLimits
  /** Returns whether a voter has said that it no longer votes, although its broker may be running. */
  isLost?: (group: LogIdentity, voter: ReplicaId) => boolean
  /** Returns false if the settings of a broker keep it from serving all of a partition. */
  canServe: (group: LogIdentity, nodeId: number) => boolean
}

const NUDGE_MS = 200
const TRANSFER_MS = 1_000
/** A hand-over asks the successor, which asks for votes, sends its first append and makes itself known. */
const TRANSFER_ROUND_TRIPS = 4
const TRANSFER_STEP_MS = 10
/** Time after which an answer of a follower is overdue. */
const PATIENCE_MS = 1_000
/** Maximum number of vote requests that wait for their replica to open. Those for deleted topics age out. */
const EARLY_MAX = 20_000

export class Replicas implements ReplicaNetwork {
  readonly leaders = new LeaderTable()
  readonly partners = new ReplicationPartners()
  readonly readIndex: ReadIndex
  readonly counters = new LeaderCounters(nodeId => this.isAlive(nodeId))
  readonly readLeases: ReadLeases
  readonly transfers: LeadershipTransfers
  readonly campaigns: CampaignScheduler
  readonly history: ElectionHistory
  readonly followerReads: FollowerReads
  readonly catchUp = new CatchUpWindow()
  readonly #options: ReplicasOptions
  readonly #replicas = new Map<string, Replica>()
  readonly #frames: GroupFrames
  readonly #claims: OwnClaims
  readonly #appended = new Set<Replica>()
  readonly #changed = new Set<Replica>()
  /** Leaders some of whose followers lack records, or do not know what is committed. */
  readonly #busy = new Set<Replica>()
  /** The newest vote request for each group whose replica is not open yet. */
  readonly #early = new Map<string, RaftMessage>()
  #isFlushing = false
  #isAnswering = false
  #isReplicating = false
  #nudges: Timer | undefined
  #lastWatch: number
  #isClosed = false
  /** While this is true, no replica of this broker votes or asks for votes. */
  abstains = false
  /** Called if a leader knows that a replica of this broker has confirmed more than it has. */
  readonly onForgotten = new Subscribers<[replica: Replica, leaderId: number]>()
  /** Called if a leader lacks records that a replica of this broker has as committed. */
  readonly onDiverged = new Subscribers<[replica: Replica]>()
  /** Called before a replica gets records that lack one which it needs (`Replica.gaplessFrom`). */
  readonly onGap = new Subscribers<[replica: Replica]>()
  /** Called when `leaders` has taken in claims of another broker. */
  readonly onClaims = new Subscribers<[nodeId: number, version: ClaimsVersion]>()

  constructor(options: ReplicasOptions) {
    this.#options = options
    this.#lastWatch = options.clock.mono()
    this.#frames = new GroupFrames(options.links, replica => this.#recordChange(replica))
    this.#claims = new OwnClaims({ ...options, leaders: this.leaders, partners: this.partners })
    this.readLeases = new ReadLeases(options.clock)
    this.readIndex = new ReadIndex({ ...options, leases: this.readLeases })
    this.campaigns = new CampaignScheduler({
      ...options,
      isAlive: nodeId => this.isAlive(nodeId),
      isPromised: replica => this.#mustNotVote(replica),
      roundTripMs: () => this.roundTripMs,
    })
    this.history = new ElectionHistory(options.clock)
    const find = (key: string) => this.#replicas.get(key)
    this.transfers = new LeadershipTransfers({ ...options, find })
    this.followerReads = new FollowerReads({ ...options, leaders: this.leaders, find })
    this.#watch()
  }

  *[Symbol.iterator](): Iterator<Replica> {
    yield* this.#replicas.values()
  }

  /** Returns the replica of the group with this key. */
  find(key: string): Replica | undefined {
    return this.#replicas.get(key)
  }

  /** Lets a replica take part in its group. */
  add(replica: Replica): void {
    const key = groupKey(replica.identity)
    this.#replicas.set(key, replica)
    replica.isSuspended = false
    this.partners.track(replica)
    this.history.begin(replica, replica.term < 0 ? 'created' : 'started')
    this.campaigns.awaitLeader(replica)
    const early = this.#early.get(key)
    this.#early.delete(key)
    if (early) this.#deliver(replica, early, NOTHING, null)
  }

  /** Called when a replica no longer belongs to this broker, or must no longer take part in its group. */
  remove(replica: Replica): void {
    const key = groupKey(replica.identity)
    replica.isSuspended = true
    if (this.#replicas.get(key) !== replica) return
    this.#replicas.delete(key)
    replica.resign()
    for (const set of [this.#appended, this.#busy]) set.delete(replica)
    this.campaigns.forget(replica)
    this.readLeases.forget(replica)
    this.#recordChange(replica)
  }

  /** Returns the replicas whose groups have a majority now, but none in sync without this broker. */
  neededForMajority(): Replica[] {
    const { nodeId: own } = this.#options
    return [...this.#replicas.values()].filter(replica => {
      const { id, identity, voters } = replica
      if (!voters.members.includes(id) || !this.campaigns.hasMajority(replica)) return false
      const inSync = this.leaders.find(identity)?.inSync ?? voters.members.map(nodeOf)
      return inSync.filter(one => one !== own && this.isAlive(one)).length * 2 <= voters.members.length
    })
  }

  /**
   * Hands over everything that this broker leads to followers that are in sync. Resolves when this broker
   * knows who leads instead, so that it can tell its clients, or after some time.
   */
  async transferLeadership(): Promise<void> {
    const { clock, nodeId: own } = this.#options
    const deadline = clock.mono() + TRANSFER_MS + TRANSFER_ROUND_TRIPS * this.roundTripMs
    const handed = new Map<Replica, { term: number; successor: number }>()
    // A replica that leads again was handed back by a broker that stops too.
    const isBack = (replica: Replica) => (handed.get(replica)?.term ?? replica.term) !== replica.term
    for (;;) {
      const led = [...this.#replicas.values()].filter(
        replica => replica.isLeader && replica.inSync.length > 1 && !isBack(replica),
      )
      if (led.length === 0) break
      if (clock.mono() >= deadline) return
      for (const [index, replica] of led.entries()) {
        const { inSync, isServing, term } = replica
        const last = handed.get(replica)?.successor
        if (last === undefined && !isServing) continue
        const followers = inSync.filter(id => id !== own)
        const able = followers.filter(id => this.canServe(replica.identity, id))
        const others = able.length > 0 ? able : followers
        // A successor ignores the request if it does not know this term yet, so the request is repeated.
        const successor = others.find(id => id === last) ?? others[index % others.length]!
        handed.set(replica, { term, successor })
        replica.transferLeadership(successor)
      }
      await pause(clock, Math.max(TRANSFER_STEP_MS, this.roundTripMs / 2), 'hand-over')
    }
    const isAwaited = (replica: Replica) =>
      !replica.isLeader && this.campaigns.hasMajority(replica) && !this.leaders.find(replica.identity)
    while ([...handed.keys()].some(isAwaited) && clock.mono() < deadline)
      await pause(clock, TRANSFER_STEP_MS, 'hand-over')
  }

  close(): void {
    this.#isClosed = true
    this.campaigns.close()
    this.#claims.close()
    this.#nudges?.cancel()
    this.#options.throttle.close()
    this.readIndex.close()
  }

  isAlive(nodeId: number): boolean {
    return this.#options.links.isAlive(nodeId)
  }

  loadOf(nodeId: number): LinkLoad | undefined {
    return this.#options.links.loadOf(nodeId)
  }

  /** See `PeerLinks.roundTripMs`. */
  get roundTripMs(): number {
    return this.#options.links.roundTripMs
  }

  confirm(replica: Replica, wantsLease: boolean): Promise<void> {
    return this.readIndex.wait(replica, wantsLease)
  }

  hasReadLease(replica: Replica): boolean {
    return this.readLeases.has(replica)
  }

  get throttle(): CopyLimits {
    return this.#options.throttle
  }

  findPause(): void {
    const { clock, links, timeoutMs } = this.#options
    const now = clock.mono()
    if (now - this.#lastWatch > timeoutMs) links.findSilent()
  }

  // --- Sending

  send(replica: Replica, message: RaftMessage, attachment: FrameAttachment | null): void {
    this.#frames.add(replica, message, attachment)
    if (message.type === 'append response') this.#answerSoon()
    else if (!this.#isReplicating) this.#flushSoon()
    if (message.type === 'vote response' && message.isGranted && replica.leaderId === -1)
      this.campaigns.awaitElection(replica)
    // A new leader serves nobody before a majority has its first appends. So it repeats lost ones.
    if (!replica.isLeader || replica.isServing) return
    this.#busy.add(replica)
    this.#nudgeSoon()
  }

  appended(replica: Replica): void {
    if (!this.#busy.has(replica)) replica.followers?.wake(this.#options.clock.mono())
    this.#appended.add(replica)
    this.#busy.add(replica)
    this.#nudgeSoon()
  }

  replicateSoon(replica: Replica): void {
    this.appended(replica)
    this.#flushSoon()
  }

  /**
   * Sends the followers what was appended. Called when this broker's journal begins to write the same
   * records: then the disks of all replicas work at the same time, and each of them needs few writes.
   */
  replicate(): void {
    this.#isReplicating = true
    for (const replica of this.#appended) replica.replicate()
    this.#isReplicating = false
    this.#appended.clear()
    this.#flush()
  }

  #flush(): void {
    this.#sendClaims()
    this.#frames.flush()
  }

  /**
   * Sends the answers to leaders when all records of the journal's write have landed. If this broker has
   * appends of its own, it waits for the end of the turn, so that each other broker gets one frame with both.
   */
  #answerSoon(): void {
    if (this.#appended.size > 0) this.#flushSoon()
    else if (!this.#isAnswering) {
      this.#isAnswering = true
      void RESOLVED.then(() => {
        this.#isAnswering = false
        this.#flush()
      })
    }
  }

  #flushSoon(): void {
    if (this.#isFlushing) return
    this.#isFlushing = true
    this.#options.clock.soon(() => {
      this.#isFlushing = false
      this.replicate()
    })
  }

  // --- Receiving

  /** Takes in a frame, unless it is of a kind that replicas do not know. */
  receive(nodeId: number, frame: PeerFrame, ref: BufferRef | null): void {
    const { reader } = frame
    if (frame.kind === FrameKind.GROUPS) {
      this.#receiveMessages(nodeId, frame, ref)
    } else if (frame.kind === FrameKind.LEADERS) {
      const message = decodeFrom(reader, LeadersMessage, 0)
      const claims = this.leaders.receive(nodeId, message)
      this.onClaims.notify(nodeId, message)
      if (message.isComplete)
        for (const replica of this.#replicas.values()) this.#findResigned(replica, nodeId)
      for (const { group, inSync } of message.isComplete ? [] : claims) {
        const replica = inSync.length === 0 && this.#replicas.get(groupKey(group))
        if (replica) this.#findResigned(replica, nodeId)
      }
    } else if (frame.kind === FrameKind.CONFIRM) {
      this.readIndex.answer(nodeId, decodeFrom(reader, ConfirmLeadership, 0), key => this.#replicas.get(key))
    } else if (frame.kind === FrameKind.CONFIRMED) {
      this.readIndex.confirmed(nodeId, decodeFrom(reader, LeadershipConfirmed, 0))
    } else if (frame.kind === FrameKind.TRANSFER_LEADERSHIP) {
      this.transfers.receive(decodeFrom(reader, TransferLeadership, 0))
    } else if (frame.kind === FrameKind.READERS) {
      this.followerReads.asked(nodeId, decodeFrom(reader, FollowerReaders, 0))
    } else if (frame.kind === FrameKind.COMMITTED) {
      this.followerReads.heard(decodeFrom(reader, CommittedEnds, 0))
    }
  }

  /** Notes if a broker no longer leads a replica's group, although it can be reached. */
  #findResigned(replica: Replica, nodeId: number): void {
    if (replica.leaderId !== nodeId || this.leaders.find(replica.identity)?.nodeId === nodeId) return
    this.history.begin(replica, 'resigned', nodeId)
    replica.loseLeader()
    this.campaigns.awaitLeader(replica)
  }

  #receiveMessages(nodeId: number, frame: PeerFrame, ref: BufferRef | null): void {
    const { clock } = this.#options
    const beganMs = clock.mono()
    let isForClients = false
    for (const { key, message, bytes } of decodeGroups(frame)) {
      const replica = this.#replicas.get(key)
      if (nodeOf(message.from) !== nodeId) continue
      isForClients ||= bytes.length > 0 && !replica?.log.settings.isBackground
      if (replica) this.#deliver(replica, message, bytes, ref)
      else if (message.type === 'vote request') setNewest(this.#early, key, message, EARLY_MAX)
    }
    if (isForClients) clock.scheduler.clients.record(beganMs, clock.mono())
  }

  #deliver(replica: Replica, message: RaftMessage, bytes: Buffer, ref: BufferRef | null): void {
    const { leaderId, term } = replica
    // The candidate asks again.
    if (message.type === 'vote request' && !message.isTransfer && this.#mustNotVote(replica)) return
    const forgetful = replica.findForgetful(message)
    if (forgetful === 'follower') this.onForgotten.notify(replica, nodeOf(message.from))
    else if (forgetful === 'leader') this.onDiverged.notify(replica)
    if (replica.gaplessFrom !== undefined) this.#findGap(replica, message, bytes)
    if (replica.isSuspended) return
    replica.receive(message, bytes, ref)
    if (replica.term > term && replica.leaderId === -1 && replica.votedFor !== -1)
      this.campaigns.awaitElection(replica)
    if (replica.leaderId === leaderId) return
    this.history.follow(replica, message, leaderId, term)
    this.partners.track(replica)
    if (replica.leaderId === -1) this.campaigns.awaitLeader(replica)
    else this.campaigns.forget(replica)
  }

  #findGap(replica: Replica, message: RaftMessage, bytes: Buffer): void {
    if (message.type !== 'append request' || message.to !== replica.id || message.term < replica.term) return
    if (replica.log.endOffset >= Math.max(message.termStart, message.committedEnd))
      replica.gaplessFrom = undefined
    else if (!message.isBase && hasGap(message, bytes, replica.gaplessFrom!)) this.onGap.notify(replica)
  }

  #mustNotVote(replica: Replica): boolean {
    return this.abstains || this.readLeases.isPromised(replica)
  }

  // --- Leaders

  /**
   * Lets the leaders resign that have too few voters left. Called when voters have said that they are lost.
   */
  checkVoters(): void {
    for (const replica of this.#replicas.values())
      if (replica.isLeader && !this.campaigns.hasMajority(replica)) replica.resign()
  }

  /** Called when a broker can be reached, and has perhaps missed messages. */
  connected(nodeId: number): void {
    this.#claims.sendAll(nodeId)
    for (const replica of this.#replicas.values()) {
      if (replica.isLeader) {
        replica.followers?.reconnected(nodeId)
        this.#busy.add(replica)
      } else this.campaigns.hurry(replica)
    }
    this.#nudgeSoon()
  }

  /** Called when a broker cannot be reached any more. */
  lost(nodeId: number): void {
    this.leaders.forget(nodeId)
    for (const replica of this.#replicas.values()) {
      if (replica.isLeader) {
        if (this.campaigns.hasMajority(replica)) replica.followers?.findInSync(this.lagLimit)
        else {
          this.history.begin(replica, 'isolated', this.#options.nodeId)
          replica.resign()
        }
      } else if (replica.leaderId === nodeId) {
        this.history.begin(replica, 'lost', nodeId)
        replica.loseLeader()
        this.campaigns.awaitLeader(replica)
      }
    }
    this.readIndex.lost(nodeId)
  }

  changed(replica: Replica): void {
    this.history.changed(replica, this.#options.nodeId)
    this.#recordChange(replica)
    if (replica.isLeader) {
      replica.followers?.wake(this.#options.clock.mono())
      this.campaigns.forget(replica)
      this.#busy.add(replica)
      this.#nudgeSoon()
    } else if (replica.leaderId === -1) this.campaigns.awaitLeader(replica)
  }

  #recordChange(replica: Replica): void {
    this.#changed.add(replica)
    this.#flushSoon()
  }

  /** Tells the other brokers which groups this one leads now, and which it no longer leads. */
  #sendClaims(): void {
    if (this.#changed.size === 0) return
    const { nodeId } = this.#options
    const claims: LeaderClaim[] = []
    for (const replica of this.#changed) {
      const { identity: group, term } = replica
      const claim = { group, nodeId, term, inSync: replica.isServing ? replica.inSync : [] }
      this.counters.record(replica, claim, this.leaders.find(group))
      this.partners.track(replica)
      claims.push(claim)
    }
    this.#changed.clear()
    this.#claims.change(claims)
  }

  // --- Followers

  get lagLimit(): number {
    return this.#options.clock.mono() - this.#options.lagMs()
  }

  canServe(group: LogIdentity, nodeId: number): boolean {
    return this.#options.canServe(group, nodeId)
  }

  #handOver({ identity: group, term, inSync }: Replica): void {
    const successor = inSync.find(id => this.canServe(group, id))
    if (successor !== undefined)
      this.transfers.ask([{ group, nodeId: this.#options.nodeId, term, inSync }], successor)
  }

  #watch(): void {
    const { clock, timeoutMs, nodeId } = this.#options
    clock.after(
      timeoutMs / 2,
      () => {
        this.#lastWatch = clock.mono()
        this.partners.recount(this.#replicas.values())
        for (const replica of this.#replicas.values())
          if (replica.isLeader && !this.campaigns.mayLead(replica)) replica.resign()
          else if (replica.isServing && !this.canServe(replica.identity, nodeId)) this.#handOver(replica)
        if (!this.#isClosed) this.#watch()
      },
      'replicas-watch',
    )
  }

  #nudgeSoon(): void {
    if (this.#nudges || this.#isClosed || this.#busy.size === 0) return
    this.#nudges = this.#options.clock.after(NUDGE_MS, () => this.#nudge(), 'nudge')
  }

  #nudge(): void {
    this.#nudges = undefined
    const now = this.#options.clock.mono()
    for (const replica of this.#busy) {
      if (!replica.isLeader || !replica.followers?.nudge(now, PATIENCE_MS)) this.#busy.delete(replica)
      if (replica.isLeader) replica.followers?.findInSync(this.lagLimit)
    }
    this.#nudgeSoon()
  }
}

const NOTHING = Buffer.alloc(0)
const RESOLVED = Promise.resolve()
