/**
 * A random walk of one group over five nodes, on the real consensus code.
 *
 * The walk delivers, delays, repeats and loses messages. It syncs disks late or in part, fails writes,
 * crashes, pauses and cuts off nodes, wipes folders, deletes old records, and changes the voters. Then the
 * faults stop, and the group must agree.
 *
 * After every step these hold, or the walk throws an error:
 * - An offset is committed once, with one record.
 * - A term has one leader, whose log has everything that was committed before.
 * - A read that waited for its heartbeat round sees every write that was acknowledged before the read began.
 * - Records whose deletion a majority has stored are never served again.
 */

import type { RaftNode } from '../../../src/cluster/raft/raft-node.ts'
import type { RaftOutput } from '../../../src/cluster/raft/raft-output.ts'
import type { ReplicaId, Voters } from '../../../src/cluster/raft/voters.ts'
import { type Packet, Replica as RaftReplica } from '../fakes/raft-replica.ts'
import { SeededRandom } from '../fakes/seeded-random.ts'

export interface WalkCounts {
  commits: number
  leaders: number
  versions: number
  reads: number
  bases: number
  wipes: number
  transfers: number
  failedWrites: number
}

const NODES = 5
const RECORDS_MAX = 14
/** Steps for which a node is paused or cut off at most. */
const FAULT_STEPS = 600

/** A replica, and what the walk has seen of it since its last start. */
class Replica extends RaftReplica {
  /** End up to which its commits were compared with those of the others. */
  checkedEnd = 0
  reads: { term: number; round: number; neededEnd: number }[] = []

  override restart(disk: Parameters<RaftReplica['restart']>[0]): void {
    super.restart(disk)
    this.checkedEnd = this.log.startOffset
    this.reads = []
  }
}

interface Node {
  readonly index: number
  /** Number of times that its folder was wiped. */
  folder: number
  /** Newest version of the voters that it has read in the metadata, and the same after a crash. */
  readVersion: number
  durableVersion: number
  replica: Replica | null
  pausedUntil: number
  cutOffUntil: number
}

interface Heartbeat {
  readonly type: 'heartbeat' | 'heard'
  readonly from: ReplicaId
  readonly to: ReplicaId
  readonly term: number
  readonly round: number
  /** End of what is committed. The leader of the store also says that when it answers a follower. */
  readonly committedEnd: number
}
type Sent = Packet | Heartbeat

export class RaftWalk {
  readonly counts: WalkCounts = {
    commits: 0,
    leaders: 0,
    versions: 0,
    reads: 0,
    bases: 0,
    wipes: 0,
    transfers: 0,
    failedWrites: 0,
  }
  readonly #random: SeededRandom
  readonly #nodes: Node[]
  /** True when the group is that of the metadata, whose voters are records of its own log. */
  readonly #ownsVoters: boolean
  /** True when disks sync at once. */
  readonly #isFast: boolean
  /** True when writes fail, as on a full disk. */
  readonly #hasFullDisks: boolean
  readonly #packetsMax: number
  readonly #versions: Voters[] = []
  readonly #folderOf = new Map<ReplicaId, number>()
  readonly #committed: { value: string; term: number }[] = []
  readonly #leaderOf = new Map<number, ReplicaId>()
  #proposals: { version: number; members: readonly ReplicaId[] }[] = []
  #packets: Sent[] = []
  #now = 0
  #stays = 0
  #nextRecord = 1
  #acknowledgedEnd = 0
  /** Newest term in which clients were served. */
  #servedTerm = 0
  #deleted = { below: 0, term: 0 }
  #isCalm = false

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
    this.#ownsVoters = this.#below(3) === 0
    this.#isFast = this.#below(3) > 0
    this.#hasFullDisks = seed % 4 === 0
    this.#packetsMax = this.#one([8, 15, 60])
    const members = [0, 1, 2].map(index => this.#newStay(index, 0))
    this.#versions.push({ version: 0, members, learners: [] })
    this.#nodes = Array.from({ length: NODES }, (_, index) => {
      const fresh = { folder: 0, readVersion: -1, durableVersion: -1, pausedUntil: 0, cutOffUntil: 0 }
      return { index, ...fresh, replica: null }
    })
    for (const node of this.#nodes.slice(0, 3)) {
      this.#readMetadata(node)
      this.#sync(node.replica!)
    }
  }

  /** Takes random steps, then lets the group come to rest. Throws when a rule is broken. */
  run(steps: number): WalkCounts {
    const acts = this.#weather()
    const sum = acts.reduce((total, [weight]) => total + weight, 0)
    for (; this.#now < steps; this.#now++) {
      let left = this.#below(sum)
      for (const [weight, act] of acts) {
        left -= weight
        if (left >= 0) continue
        act(this.#nodes[this.#below(NODES)]!)
        break
      }
    }
    this.#comeToRest()
    return this.counts
  }

  /** Returns what can happen, with weights that differ from walk to walk. */
  #weather(): [number, (node: Node) => void][] {
    const awake = (act: (replica: Replica) => void) => (node: Node) => {
      if (node.replica && node.pausedUntil <= this.#now) act(node.replica)
    }
    const leading = (act: (leader: Replica) => void) => () => {
      const leader = this.#someLeader()
      if (leader) act(leader)
    }
    const varied = (weight: number) => Math.round(weight * this.#one([0.3, 1, 1, 4]))
    return [
      [900, () => this.#deliverOne()],
      [900, awake(replica => this.#sync(replica))],
      [varied(50), awake(replica => this.#campaign(replica))],
      [varied(30), leading(leader => this.#write(leader))],
      [varied(150), leading(leader => this.#replicate(leader))],
      [varied(30), leading(leader => this.#sendHeartbeats(leader))],
      [varied(30), leading(leader => this.#read(leader))],
      [varied(10), node => this.#crash(node)],
      [varied(5), node => this.#isolate(node)],
      [varied(2), node => this.#wipe(node)],
      [varied(6), leading(leader => this.#deleteRecords(leader))],
      [varied(60), node => node.pausedUntil <= this.#now && this.#readMetadata(node)],
      [varied(60), () => this.#decide()],
      [varied(100), leading(leader => this.#proposeVoters(leader))],
      [varied(5), leading(leader => this.#transfer(leader))],
      [varied(3), leading(leader => this.#carryOut(leader, leader.group.resign()))],
      [this.#hasFullDisks ? varied(200) : 0, awake(replica => this.#failWrite(replica))],
    ]
  }

  // --- One replica

  /** Carries out what a group asks for, sends its messages, and checks what must always hold. */
  #carryOut(replica: Replica, output: RaftOutput | null): void {
    replica.carryOut(output)
    this.#settle(replica)
  }

  #settle(replica: Replica): void {
    for (const packet of replica.outbox.splice(0)) this.#send(packet)
    this.counts.bases += replica.takeResets()
    if (replica.group.isLeader) this.#checkLeader(replica)
    this.#checkCommits(replica)
    this.#checkHeldByAll(replica)
    for (const id of replica.lagging.splice(0)) if (this.#below(2)) this.#replicateTo(replica, id)
  }

  /** Begins a sync, or ends the one that has begun. A fast disk does both at once. */
  #sync(replica: Replica): void {
    if (!replica.isSyncing) replica.beginSync(!this.#isCalm && replica.disk !== null && this.#below(4) === 0)
    if (!this.#isCalm && !this.#isFast && this.#below(2)) return
    const node = this.#nodeOf(replica.id)
    // A new replica is durable together with the place in the metadata that it was read from.
    if (!replica.disk) node.durableVersion = node.readVersion
    replica.endSync()
    this.#settle(replica)
  }

  #failWrite(replica: Replica): void {
    if (replica.failWrite()) this.counts.failedWrites++
    this.#settle(replica)
  }

  #crash(node: Node): void {
    node.readVersion = node.durableVersion
    const { replica } = node
    if (!replica) return
    if (replica.disk) replica.restart(replica.disk)
    else node.replica = null
  }

  // --- Messages

  #send(packet: Sent): void {
    this.#packets.push(packet)
    if (!this.#isCalm && this.#packets.length > this.#packetsMax) {
      this.#packets.splice(this.#below(this.#packets.length), 1)
    }
  }

  #deliverOne(): void {
    if (this.#packets.length === 0) return
    const index = this.#below(this.#packets.length)
    const packet = this.#packets[index]!
    const { from, to } = 'message' in packet ? packet.message : packet
    if (this.#nodeOf(to).pausedUntil > this.#now) return
    const isCutOff = [from, to].some(id => this.#nodeOf(id).cutOffUntil > this.#now)
    // One packet in ten stays, and is delivered again.
    if (isCutOff || this.#below(10)) this.#packets.splice(index, 1)
    if (isCutOff) return
    this.#deliver(packet)
    const replica = this.#alive(to)
    if (replica && this.#isFast) this.#sync(replica)
  }

  #deliver(packet: Sent): void {
    if (!('message' in packet)) {
      this.#deliverHeartbeat(packet)
      return
    }
    const replica = this.#alive(packet.message.to)
    if (!replica?.disk) return
    replica.receive(packet)
    this.#settle(replica)
  }

  #deliverHeartbeat({ type, from, to, term, round, committedEnd }: Heartbeat): void {
    const replica = this.#alive(to)
    if (!replica?.disk) return
    this.#carryOut(replica, replica.group.heardCommitted(term, committedEnd))
    if (type === 'heard') {
      if (replica.group.term === term) replica.group.heard(from, round)
      this.#finishReads(replica)
    } else if (replica.group.term <= term)
      this.#send({ type: 'heard', from: to, to: from, term, round, committedEnd: 0 })
  }

  #sendHeartbeats({ id, group }: Replica): void {
    for (const to of this.#others(group)) {
      const { term, committedEnd } = group
      this.#send({ type: 'heartbeat', from: id, to, term, round: this.#now, committedEnd })
    }
  }

  // --- Leaders

  #campaign(replica: Replica): void {
    if (!replica.disk) return
    for (const node of this.#nodes) if (this.#below(3)) node.replica?.group.loseLeader()
    this.#carryOut(replica, replica.group.campaign())
  }

  #write(leader: Replica): void {
    const { log, group } = leader
    if (log.endOffset >= RECORDS_MAX + log.startOffset) return
    log.append({ term: group.term, value: `${this.#nextRecord++}` })
    if (this.#below(2)) this.#carryOut(leader, group.appended())
  }

  #replicate(leader: Replica): void {
    for (const id of this.#others(leader.group)) {
      if (!this.#below(3)) continue
      if (this.#below(4)) this.#replicateTo(leader, id)
      else this.#carryOut(leader, leader.group.reconnected(id))
    }
  }

  #replicateTo(leader: Replica, id: ReplicaId): void {
    const end = this.#isCalm ? leader.log.endOffset : this.#below(leader.log.endOffset + 1)
    this.#carryOut(leader, leader.group.appendTo(id, end))
  }

  #transfer(leader: Replica): void {
    this.counts.transfers++
    this.#carryOut(leader, leader.group.transferTo(this.#one(leader.group.voters.members)))
  }

  /** Moves the log start, as retention and DeleteRecords do. */
  #deleteRecords({ log, group }: Replica): void {
    const offset = Math.min(log.startOffset + 1 + this.#below(3), group.committedEnd)
    if (group.isServing && offset > log.startOffset) log.deleteBelow(offset)
  }

  #read(leader: Replica): void {
    if (!leader.group.isServing) return
    leader.reads.push({ term: leader.group.term, round: this.#now, neededEnd: this.#acknowledgedEnd })
    if (leader.reads.length > 3) leader.reads.shift()
    this.#finishReads(leader)
  }

  #finishReads(replica: Replica): void {
    const { group } = replica
    if (!group.isServing) return
    const { majorityRound } = group
    replica.reads = replica.reads.filter(({ term, round, neededEnd }) => {
      if (term !== group.term) return false
      if (round >= majorityRound) return true
      this.counts.reads++
      if (group.committedEnd < neededEnd) {
        this.#fail(`a read in term ${group.term} saw ${group.committedEnd} of ${neededEnd}`)
      }
      return false
    })
  }

  // --- Rules that hold for the whole group

  #checkLeader({ id, group, log }: Replica): void {
    const known = this.#leaderOf.get(group.term)
    if (known !== undefined && known !== id) this.#fail(`${known} and ${id} both lead term ${group.term}`)
    if (known === undefined) {
      this.#leaderOf.set(group.term, id)
      this.counts.leaders++
      for (const [offset, { value, term }] of this.#committed.entries()) {
        if (term < group.term && offset >= log.startOffset && log.records[offset]?.value !== value) {
          this.#fail(`the leader of term ${group.term} lacks offset ${offset}, committed in term ${term}`)
        }
      }
    }
    if (!group.isServing) return
    if (group.term >= this.#servedTerm && group.committedEnd < this.#acknowledgedEnd)
      this.#fail(
        `${id} serves ${group.committedEnd} records, after clients have seen ${this.#acknowledgedEnd}`,
      )
    this.#servedTerm = Math.max(this.#servedTerm, group.term)
    this.#acknowledgedEnd = Math.max(this.#acknowledgedEnd, group.committedEnd)
    const below = Math.min(log.startOffset, group.majorityStart)
    if (below > this.#deleted.below) this.#deleted = { below, term: group.term }
    const { below: deleted, term } = this.#deleted
    if (group.term >= term && group.committedEnd >= deleted && log.startOffset < deleted) {
      this.#fail(`records below ${deleted} were deleted, and are served again from ${log.startOffset}`)
    }
  }

  /** Compaction removes deletions of keys for good. Every replica must have them by then. */
  #checkHeldByAll({ id, group }: Replica): void {
    const end = Math.min(group.heldByAllEnd, group.committedEnd)
    for (const other of group.voters.members) {
      const replica = this.#alive(other)
      if (!replica || replica.group.voters.version !== group.voters.version) continue
      const durableEnd = replica.disk?.log.endOffset ?? 0
      if (durableEnd < end) this.#fail(`${id} says that all have ${end}, but ${other} has ${durableEnd}`)
    }
  }

  #checkCommits(replica: Replica): void {
    const { log, group } = replica
    const end = group.committedEnd
    for (let offset = Math.max(replica.checkedEnd, log.startOffset); offset < end; offset++) {
      const record = log.records[offset]!
      if (log.termAt(offset) !== record.term) {
        this.#fail(
          `the epoch list has term ${log.termAt(offset)} for offset ${offset} of term ${record.term}`,
        )
      }
      const known = this.#committed[offset]
      if (known && known.value !== record.value) {
        this.#fail(
          `offset ${offset} is committed as ${known.value} in term ${known.term}, and as ${record.value}`,
        )
      }
      if (!known) {
        this.#committed[offset] = { value: record.value, term: group.term }
        this.counts.commits++
      }
    }
    const first = Math.max(replica.checkedEnd, log.startOffset)
    replica.checkedEnd = Math.max(replica.checkedEnd, end)
    if (this.#ownsVoters) this.#adoptOwnVoters(replica, first, end)
  }

  #adoptOwnVoters(replica: Replica, from: number, to: number): void {
    for (const record of replica.log.records.slice(from, Math.max(from, to))) {
      const voters = record?.voters
      if (!voters) continue
      if (voters.version === this.#versions.length) {
        this.#versions.push(voters)
        this.counts.versions++
      } else if (this.#versions[voters.version] !== voters) {
        this.#fail(`two versions ${voters.version} of the voters`)
      }
      this.#carryOut(replica, replica.group.changeVoters(voters))
    }
  }

  // --- Voters

  /** The leader asks for the next version: one voter less, or one more. */
  #proposeVoters(leader: Replica): void {
    const { group, log } = leader
    const { voters } = group
    if (!group.isReadyForNextVoters) return
    if (!this.#ownsVoters && voters.version !== this.#versions.length - 1) return
    const isChanging = log.records.slice(group.committedEnd).some(record => record?.voters)
    if (this.#ownsVoters && isChanging) return
    const members = this.#nextMembers(voters.members)
    if (this.#ownsVoters) {
      log.append({
        term: group.term,
        value: `${this.#nextRecord++}`,
        voters: { version: voters.version + 1, members, learners: [] },
      })
    } else this.#proposals.push({ version: voters.version, members })
  }

  #nextMembers(members: readonly ReplicaId[]): readonly ReplicaId[] {
    const away = this.#nodes.filter(({ index }) => !members.some(id => this.#nodeOf(id).index === index))
    if (members.length > 1 && (away.length === 0 || this.#below(2))) {
      const wiped = members.filter(id => !this.#hasFolder(id))
      const removed = this.#one(wiped.length > 0 ? wiped : members)
      return members.filter(id => id !== removed)
    }
    const { index, folder } = this.#one(away)
    return [...members, this.#newStay(index, folder)]
  }

  /** The controller accepts a proposal only for the newest version. */
  #decide(): void {
    if (this.#proposals.length === 0) return
    const [proposal] = this.#proposals.splice(this.#below(this.#proposals.length), 1)
    if (proposal!.version !== this.#versions.length - 1) return
    this.#versions.push({ version: this.#versions.length, members: proposal!.members, learners: [] })
    this.counts.versions++
  }

  /** A node reads the next record about the voters, and creates or removes its replica. */
  #readMetadata(node: Node): void {
    if (node.readVersion < this.#versions.length - 1) node.readVersion++
    const voters = this.#versions[node.readVersion]
    if (!voters) return
    const id = voters.members.find(id => this.#nodeOf(id) === node && this.#hasFolder(id))
    if (node.replica && node.replica.id !== id) {
      node.replica = null
      node.durableVersion = node.readVersion // a removal is durable together with the place that it was read from
    }
    if (id !== undefined) node.replica ??= new Replica(id, voters)
    if (node.replica) this.#carryOut(node.replica, node.replica.group.changeVoters(voters))
  }

  // --- Faults

  #isolate(node: Node): void {
    const until = this.#now + this.#below(FAULT_STEPS)
    if (this.#below(3)) node.cutOffUntil = until
    else node.pausedUntil = until
  }

  /** Replaces a node's folder by an empty one, but never those of half the voters. */
  #wipe(node: Node): void {
    const { members } = this.#versions.at(-1)!
    const lost = members.filter(id => !this.#hasFolder(id) || this.#nodeOf(id) === node)
    const isMinority = (ids: readonly ReplicaId[], all: readonly ReplicaId[]) => ids.length * 2 < all.length
    const leavesMajorities = this.#replicas().every(({ group: { voters } }) => {
      return isMinority(
        voters.members.filter(id => lost.includes(id) || !this.#alive(id)),
        voters.members,
      )
    })
    if (!isMinority(lost, members) || !leavesMajorities) return
    this.counts.wipes++
    Object.assign(node, { folder: node.folder + 1, readVersion: -1, durableVersion: -1, replica: null })
  }

  /** Ends all faults. The group must then elect a leader, and all replicas must come to hold the same log. */
  #comeToRest(): void {
    this.#isCalm = true
    for (let round = 0; round < 400; round++, this.#now++) {
      for (const node of this.#nodes) {
        node.pausedUntil = 0
        node.cutOffUntil = 0
        do this.#readMetadata(node)
        while (node.readVersion < this.#versions.length - 1)
        if (node.replica) this.#sync(node.replica)
      }
      for (const packet of this.#packets.splice(0)) this.#deliver(packet)
      const { members } = this.#versions.at(-1)!
      if (members.filter(id => this.#alive(id)).length * 2 <= members.length) return
      const leader = this.#replicas()
        .filter(replica => replica.group.isLeader)
        .sort((a, b) => b.group.term - a.group.term)[0]
      for (const { group } of this.#replicas()) {
        if (group.leader !== leader?.id) group.loseLeader()
      }
      if (!leader || !members.includes(leader.id)) {
        const candidate = this.#alive(members[(round >> 3) % members.length]!)
        if (round % 8 === 0) {
          if (leader && candidate) for (const { group } of this.#replicas()) group.loseLeader()
          if (candidate) this.#carryOut(candidate, candidate.group.campaign())
        }
        if (!leader) continue
      }
      if (this.#agrees(leader, members)) return
      for (const id of this.#others(leader.group)) this.#carryOut(leader, leader.group.reconnected(id))
    }
    this.#fail('no agreement after the faults have ended')
  }

  #agrees({ group, log }: Replica, members: readonly ReplicaId[]): boolean {
    return (
      group.isServing &&
      members.every(id => {
        const replica = this.#alive(id)
        return (
          !replica ||
          (replica.group.committedEnd === log.endOffset && replica.log.endOffset === log.endOffset)
        )
      })
    )
  }

  // --- Small questions

  #newStay(index: number, folder: number): ReplicaId {
    const id = `${index}/${this.#stays++}`
    this.#folderOf.set(id, folder)
    return id
  }

  #nodeOf(id: ReplicaId): Node {
    return this.#nodes[Number(id.split('/')[0])]!
  }

  #hasFolder(id: ReplicaId): boolean {
    return this.#folderOf.get(id) === this.#nodeOf(id).folder
  }

  #alive(id: ReplicaId): Replica | null {
    const { replica } = this.#nodeOf(id)
    return replica?.id === id ? replica : null
  }

  #replicas(): Replica[] {
    return this.#nodes.flatMap(({ replica, pausedUntil }) =>
      replica && pausedUntil <= this.#now ? [replica] : [],
    )
  }

  #someLeader(): Replica | undefined {
    const leaders = this.#replicas().filter(replica => replica.group.isLeader)
    return leaders[this.#below(Math.max(leaders.length, 1))]
  }

  #others({ id, voters }: RaftNode): ReplicaId[] {
    return voters.members.filter(member => member !== id)
  }

  #below(limit: number): number {
    return this.#random.below(limit)
  }

  #one<T>(list: readonly T[]): T {
    return list[this.#below(list.length)]!
  }

  #fail(what: string): never {
    throw new Error(what)
  }
}
