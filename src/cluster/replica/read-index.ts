/**
 * Keeps reads from being stale: a broker that was cut off may still believe that it leads.
 *
 * Before a leader answers such a read, it asks the other voters whether they know a newer term. If a majority
 * knows none, the leader led when the read arrived, and knows everything that was committed before
 * (dissertation §6.4, "ReadIndex"). All reads that arrive in one turn of the event loop share a round, which
 * costs one small message for each other voter of their groups, and needs no clock.
 *
 * The question may overtake appends that wait for a slow link. That does no harm: an answer speaks only of
 * terms, and the leader reads from its own log.
 *
 * The same question serves another purpose, for which it follows the appends of its group. A broker that
 * has answered has then also heard of everything that was committed before the question.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import { encodePeerMessage, FrameKind, groupKey } from '../links/peer-frame.ts'
import { ConfirmLeadership, groupFields, LeadershipConfirmed, namedGroup } from '../links/peer-messages.ts'
import type { ReplicaId } from '../raft/voters.ts'
import type { ReadLeases } from './read-leases.ts'
import type { Replica } from './replica.ts'
import { nodeOf } from './replica-id.ts'

export interface ReadIndexLinks {
  readonly alive: readonly number[]
  readonly roundTripMs: number
  isAlive(nodeId: number): boolean
  send(nodeId: number, parts: readonly Buffer[], onSent?: () => void, stream?: string): boolean
}

export interface ReadIndexOptions {
  links: ReadIndexLinks
  clock: Clock
  random: Random
  leases: ReadLeases
  timeoutMs: number
}

interface Read {
  readonly replica: Replica
  readonly term: number
  /** Whether the leader shall get a read lease. */
  readonly wantsLease: boolean
  /** Whether to wait for all brokers that can be reached, and not only for a majority. */
  readonly needsAll: boolean
  /** Set when a read that needs all brokers has waited long enough for those that do not vote. */
  needsVotersOnly?: boolean
  readonly promise: PromiseWithResolvers<void>
}

type NewRead = Omit<Read, 'term' | 'promise'>

/** Time, plus two round trips, for which a change of the metadata waits for observers. */
const OBSERVER_MS = 100

/** Reads that wait for the answers to one question. */
interface Round {
  readonly number: number
  readonly askedAt: number
  readonly reads: Read[]
  readonly timer: Timer
  /** The brokers that have not answered yet, with the groups about which each was asked. */
  readonly missing: Map<number, readonly Replica[]>
}

export class ReadIndex {
  readonly #options: ReadIndexOptions
  #next: Read[] = []
  #rounds: Round[] = []
  /** Random, so that a late answer to the process before this one confirms no round. */
  readonly #firstNumber: number
  #number: number

  constructor(options: ReadIndexOptions) {
    this.#options = options
    this.#firstNumber = options.random.fork('read barrier').u32()
    this.#number = this.#firstNumber
  }

  /** Number of questions that this broker has asked the others, for metrics. */
  get rounds(): number {
    return this.#number - this.#firstNumber
  }

  /** Resolves when this replica has led after the call. Rejects if it may have been replaced. */
  wait(replica: Replica, wantsLease: boolean): Promise<void> {
    return this.#add({ replica, wantsLease, needsAll: false })
  }

  /**
   * Resolves when all voters that can be reached have heard of everything that this leader has committed, or
   * after some time. The other replicas get only `OBSERVER_MS`, because one of a hundred is always slow.
   */
  async tellAll(replica: Replica): Promise<void> {
    const { committedEnd } = replica.log
    const { clock, links } = this.#options
    const read: NewRead = { replica, wantsLease: false, needsAll: true }
    // A broker commits a record only when the record is durable there. One that has lost its disk never does.
    const giveUp = (late: readonly ReplicaId[]) => replica.followers?.giveUpOnLate(committedEnd, late)
    const excuse = () => {
      read.needsVotersOnly = true
      giveUp(replica.voters.learners)
      for (const round of [...this.#rounds]) this.#settle(round)
    }
    const timers = [
      clock.after(
        this.#patienceMs,
        () => giveUp([...replica.voters.members, ...replica.voters.learners]),
        'tell-all',
      ),
    ]
    if (replica.voters.learners.length > 0)
      timers.push(clock.after(OBSERVER_MS + 2 * links.roundTripMs, excuse, 'tell-all'))
    try {
      await replica.followers?.whenHeldByAll(committedEnd)
      await this.#add(read)
    } catch {
      // The replica no longer leads. Its successor tells the others.
    } finally {
      for (const timer of timers) timer.cancel()
    }
  }

  get #patienceMs(): number {
    return this.#options.timeoutMs + 2 * this.#options.links.roundTripMs
  }

  async #add(read: NewRead): Promise<void> {
    const { replica } = read
    replica.requireServing()
    const promise = Promise.withResolvers<void>()
    if (this.#next.length === 0) this.#options.clock.soon(() => this.#askNext())
    this.#next.push(Object.assign(read, { term: replica.term, promise }))
    await promise.promise
  }

  /** Answers another broker. `find` returns this broker's replica in a group. */
  answer(
    nodeId: number,
    { round, groups }: DecodedOf<typeof ConfirmLeadership>,
    find: (key: string) => Replica | undefined,
  ): void {
    const { links, leases } = this.#options
    const refused = groups.flatMap((group, index) => {
      const replica = find(groupKey(namedGroup(group)))
      if (!replica || replica.term > group.term) return [index]
      if (group.wantsLease) leases.promise(replica)
      return []
    })
    links.send(nodeId, encodePeerMessage(FrameKind.CONFIRMED, LeadershipConfirmed, { round, refused }))
  }

  confirmed(nodeId: number, { round: number, refused }: DecodedOf<typeof LeadershipConfirmed>): void {
    const round = this.#rounds.find(one => one.number === number)
    const asked = round?.missing.get(nodeId)
    if (!round || !asked) return
    round.missing.delete(nodeId)
    for (const [index, replica] of asked.entries())
      if (!refused.includes(index)) replica.heard(nodeId, number)
    this.#settle(round)
  }

  /** Lets reads fail that can no longer be confirmed. */
  lost(nodeId: number): void {
    for (const round of [...this.#rounds]) {
      round.missing.delete(nodeId)
      this.#settle(round)
    }
  }

  close(): void {
    for (const round of this.#rounds) this.#refuse(round)
    this.#rounds = []
  }

  #askNext(): void {
    const streamOf = ({ needsAll, replica }: Read) => (needsAll ? groupKey(replica.identity) : undefined)
    const next = this.#next
    this.#next = []
    for (const [stream, reads] of Map.groupBy(next, streamOf)) this.#ask(reads, stream)
  }

  /** With a `stream`, the question follows the frames that wait in it. */
  #ask(reads: Read[], stream: string | undefined): void {
    const { clock, links } = this.#options
    const replicas = [...new Set(reads.map(({ replica }) => replica))]
    // An answer to this round also counts for earlier rounds, so it has to promise what they need.
    const waiting = [...this.#rounds.flatMap(round => round.reads), ...reads]
    const leased = new Set(waiting.filter(({ wantsLease }) => wantsLease).map(({ replica }) => replica))
    const number = ++this.#number
    const expire = () => {
      this.#rounds = this.#rounds.filter(one => one !== round)
      this.#refuse(round)
    }
    const timer = clock.after(this.#patienceMs, expire, 'read-barrier')
    const missing = reads[0]!.needsAll
      ? new Map(links.alive.map(nodeId => [nodeId, replicas]))
      : this.#votersOf(replicas)
    const round: Round = { number, askedAt: clock.mono(), reads, timer, missing }
    this.#rounds.push(round)
    const frameOf = (asked: readonly Replica[]) => {
      const groups = asked.map(replica => ({
        ...groupFields(replica.identity, replica.term),
        wantsLease: leased.has(replica),
      }))
      return encodePeerMessage(FrameKind.CONFIRM, ConfirmLeadership, { round: number, groups })
    }
    let whole: Buffer[] | undefined
    for (const [nodeId, asked] of missing) {
      const frame = asked.length < replicas.length ? frameOf(asked) : (whole ?? frameOf(replicas))
      if (asked.length === replicas.length) whole = frame
      links.send(nodeId, frame, undefined, stream)
    }
    this.#settle(round)
  }

  /** Returns the other brokers that can be reached, each with those of the groups in which it votes. */
  #votersOf(replicas: readonly Replica[]): Map<number, Replica[]> {
    const byBroker = new Map<number, Replica[]>()
    for (const replica of replicas) {
      for (const id of replica.voters.members) {
        const nodeId = nodeOf(id)
        if (nodeId === nodeOf(replica.id) || !this.#options.links.isAlive(nodeId)) continue
        const asked = byBroker.get(nodeId)
        if (!asked) byBroker.set(nodeId, [replica])
        else if (asked.at(-1) !== replica) asked.push(replica)
      }
    }
    return byBroker
  }

  /** Ends the reads of a round that are confirmed by a majority, or whose replica has resigned. */
  #settle(round: Round): void {
    const waiting = round.reads.filter(
      ({ replica, term, needsAll, needsVotersOnly, wantsLease, promise }) => {
        if (replica.term !== term || !replica.isServing) {
          promise.reject(new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the leader has changed'))
          return false
        }
        const lacksVoter = () => replica.voters.members.some(id => round.missing.has(nodeOf(id)))
        if (
          needsAll
            ? round.missing.size > 0 && (!needsVotersOnly || lacksVoter())
            : replica.majorityRound < round.number
        )
          return true
        if (wantsLease) this.#options.leases.grant(replica, round.askedAt)
        promise.resolve()
        return false
      },
    )
    round.reads.splice(0, Infinity, ...waiting)
    if (waiting.length > 0) return
    round.timer.cancel()
    this.#rounds = this.#rounds.filter(one => one !== round)
  }

  #refuse({ reads, timer }: Round): void {
    timer.cancel()
    const error = new KafkaError('NOT_LEADER_OR_FOLLOWER', 'a majority of the replicas did not respond')
    for (const { promise } of reads) promise.reject(error)
  }
}
