/**
 * Lets consumers wait for new records on a follower, and get them as soon as they are committed.
 *
 * Usually, a follower hears of a commit with the next records, or a little later. While consumers wait on it,
 * it asks the leader to report each commit at once:
 *
 *     consumer ── waits ──► follower ── READERS ───► leader
 *     consumer ◄─ records ─ follower ◄─ COMMITTED ── leader     after each commit, for some seconds
 *
 * The leader reports to nobody if no follower has asked. Each of these messages may be lost: then consumers
 * get their records a little later.
 */
import type { Clock } from '../../base/clock.ts'
import { addToList } from '../../base/collections/maps.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import type { LeaderTable } from '../links/leader-table.ts'
import { encodePeerMessage, FrameKind, groupKey } from '../links/peer-frame.ts'
import { CommittedEnds, FollowerReaders, groupFields, namedGroup } from '../links/peer-messages.ts'
import type { Replica } from './replica.ts'

export interface FollowerReadsOptions {
  nodeId: number
  links: { send(nodeId: number, parts: readonly Buffer[]): boolean }
  clock: Clock
  leaders: LeaderTable
  /** Returns this broker's replica in a group. */
  find: (key: string) => Replica | undefined
}

/** Time for which a leader reports its commits to a follower that has asked. */
const REPORT_MS = 5_000
/** Time after which a follower asks again, if consumers still wait. */
const ASK_MS = 2_000

type Group = DecodedOf<typeof FollowerReaders>['groups'][number]
type Commit = DecodedOf<typeof CommittedEnds>['groups'][number]

/** The followers that want to hear of the commits of one leader. */
interface Audience {
  /** For each broker, the time until which it wants to hear of them. */
  readonly until: Map<number, number>
  toldEnd: number
}

export class FollowerReads {
  readonly #options: FollowerReadsOptions
  /** When, and in which term, this broker has last asked the leader of a group. */
  readonly #asked = new WeakMap<Replica, { readonly term: number; readonly at: number }>()
  readonly #audiences = new WeakMap<Replica, Audience>()
  /** Leaders that have committed records since the last report. */
  readonly #committed = new Map<Replica, Audience>()

  constructor(options: FollowerReadsOptions) {
    this.#options = options
  }

  /** Returns whether a replica follows a leader that counts it as in sync. */
  isInSync(replica: Replica): boolean {
    const { leaders, nodeId } = this.#options
    const claim = leaders.find(replica.identity)
    return claim !== undefined && claim.nodeId === replica.leaderId && claim.inSync.includes(nodeId)
  }

  /** Asks the leaders of some followers to report each commit at once, because consumers wait for them. */
  awaitCommits(followers: Iterable<Replica>): void {
    const now = this.#options.clock.mono()
    const groups = new Map<number, Group[]>()
    for (const replica of followers) {
      const { term, leaderId } = replica
      const asked = this.#asked.get(replica)
      if (asked?.term === term && now - asked.at < ASK_MS) continue
      this.#asked.set(replica, { term, at: now })
      addToList(groups, leaderId, groupFields(replica.identity, term))
    }
    for (const [leaderId, named] of groups)
      this.#options.links.send(
        leaderId,
        encodePeerMessage(FrameKind.READERS, FollowerReaders, { groups: named }),
      )
  }

  /** Called on the leader, when another broker asks for its commits. */
  asked(nodeId: number, { groups }: DecodedOf<typeof FollowerReaders>): void {
    const until = this.#options.clock.mono() + REPORT_MS
    for (const group of groups) {
      const replica = this.#options.find(groupKey(namedGroup(group)))
      if (!replica?.isServing) continue
      const audience = this.#audienceOf(replica)
      audience.until.set(nodeId, until)
      this.#reportSoon(replica, audience) // the consumer may wait for what is committed already
    }
  }

  /** Called on a follower, when the leader reports how far it has committed some groups. */
  heard({ groups }: DecodedOf<typeof CommittedEnds>): void {
    for (const group of groups)
      this.#options.find(groupKey(namedGroup(group)))?.heardCommitted(group.term, group.committedEnd)
  }

  #audienceOf(replica: Replica): Audience {
    const known = this.#audiences.get(replica)
    if (known) return known
    const audience = { until: new Map<number, number>(), toldEnd: -1 }
    this.#audiences.set(replica, audience)
    replica.onSettled = () => {
      if (replica.log.committedEnd !== audience.toldEnd) this.#reportSoon(replica, audience)
    }
    return audience
  }

  #reportSoon(replica: Replica, audience: Audience): void {
    if (this.#committed.size === 0) this.#options.clock.soon(() => this.#report())
    this.#committed.set(replica, audience)
  }

  /** Sends each broker one frame about all groups in which something was committed in this turn. */
  #report(): void {
    const now = this.#options.clock.mono()
    const news = new Map<number, Commit[]>()
    for (const [replica, audience] of this.#committed) {
      const { committedEnd } = replica.log
      const group = { ...groupFields(replica.identity, replica.term), committedEnd }
      for (const [nodeId, until] of audience.until) {
        if (until < now || !replica.isServing) audience.until.delete(nodeId)
        else addToList(news, nodeId, group)
      }
      audience.toldEnd = committedEnd
      if (audience.until.size > 0) continue
      this.#audiences.delete(replica)
      replica.onSettled = undefined
    }
    this.#committed.clear()
    for (const [nodeId, groups] of news)
      this.#options.links.send(nodeId, encodePeerMessage(FrameKind.COMMITTED, CommittedEnds, { groups }))
  }
}
