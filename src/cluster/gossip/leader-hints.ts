/**
 * Knows the leaders for clients: also those that this broker cannot reach, as long as others can.
 *
 * Each broker numbers the changes of its claims, and sends them on its links (`replica/own-claims`). Once in
 * a period, a broker sends a random other one a digest with the numbers that it knows. That repairs two
 * faults:
 *
 *     1 has no link to 3        1 ── "I have 3's claims up to 7, and want more" ─► 2 ── 3's claims up to 9 ─► 1
 *     a silent link is broken   2 ── "I have 3's claims up to 9" ─► 1, which has only 7, and checks its link
 *
 * While a broker wants claims, it asks five times in a period.
 *
 * Invariants:
 * - Hints have a table of their own, and never get into `Replicas.leaders`. So no campaign, no read and no
 *   forwarded request depends on them.
 * - A broker relays only what it has from the leader itself, on a link that still works.
 * - The hints of a broker end when it is down, or when it has sent its own list again.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import { Subscribers } from '../../base/subscribers.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import { type ClaimsVersion, claimFields, type KnownLeader, LeaderTable } from '../links/leader-table.ts'
import { encodePeerMessage, FrameKind, type PeerFrame } from '../links/peer-frame.ts'
import { ClaimsDigest, RelayedClaims } from './gossip-messages.ts'

/** The part of `PeerLinks` that hints use. */
export interface HintLinks {
  isAlive(nodeId: number): boolean
  send(nodeId: number, parts: readonly Buffer[]): boolean
  check(nodeId: number): void
}

export interface LeaderHintsOptions {
  links: HintLinks
  /** The claims that this broker has heard from the leaders themselves. */
  leaders: LeaderTable
  clock: Clock
  timeoutMs: number
  /** Returns a random broker that can be reached. */
  pick: () => number | undefined
}

/** Number of digests in a period while this broker wants claims. */
const EAGER_DIGESTS = 5
/** Maximum number of lists that answer one digest, so that the turn of the event loop stays short. */
const LISTS_MAX = 4
const NO_VERSION: ClaimsVersion = { run: 0, number: -1 }

export class LeaderHints {
  /** Called when `of` has another result for a partition. */
  readonly onChange: LeaderTable['onChange'] = new Subscribers()
  readonly #options: LeaderHintsOptions
  readonly #hints = new LeaderTable()
  /** The versions of the claims in `leaders`, and of those in `#hints`, by the id of their broker. */
  readonly #heard = new Map<number, ClaimsVersion>()
  readonly #hinted = new Map<number, ClaimsVersion>()
  /** The brokers that only others reach. The one whose claims have arrived last is the last. */
  readonly #relayed = new Set<number>()
  #timer: Timer | undefined

  constructor(options: LeaderHintsOptions) {
    this.#options = options
    const { leaders } = options
    const follow = (
      table: LeaderTable,
      newestWith: (one: KnownLeader | undefined, topicId: string, index: number) => KnownLeader | undefined,
    ) =>
      table.onChange.subscribe((topicId, index, before, after) => {
        const [was, is] = [newestWith(before, topicId, index), newestWith(after, topicId, index)]
        if (was !== is) this.onChange.notify(topicId, index, was, is)
      })
    follow(leaders, (heard, topicId, index) => newest(heard, this.#hints.of(topicId, index)))
    follow(this.#hints, (hint, topicId, index) => newest(leaders.of(topicId, index), hint))
  }

  /**
   * Returns the leader of a partition. A hint counts only if it has a newer term than this broker has heard.
   */
  of(topicId: string, partition: number): KnownLeader | undefined {
    return newest(this.#options.leaders.of(topicId, partition), this.#hints.of(topicId, partition))
  }

  /** Returns a number that is the same as before only if the hints for a topic are. */
  revisionOf(topicId: string): number {
    return this.#hints.revisionOf(topicId)
  }

  isRelayed(nodeId: number): boolean {
    return this.#relayed.has(nodeId)
  }

  /** Notes whether only others reach a broker. */
  setRelayed(nodeId: number, isRelayed: boolean): void {
    if (isRelayed) this.#relayed.add(nodeId)
    else this.#relayed.delete(nodeId)
    if (!isRelayed && !this.#options.links.isAlive(nodeId)) this.#forget(nodeId)
  }

  /** Called when `leaders` has taken in claims from their broker. The first list on a link is complete. */
  heard(nodeId: number, { run, number }: ClaimsVersion): void {
    this.#heard.set(nodeId, { run, number })
    this.#forget(nodeId)
  }

  /** Keeps the claims of a broker whose link is lost, if it may still be up. */
  lost(nodeId: number): void {
    const version = this.#heard.get(nodeId)
    this.#heard.delete(nodeId)
    if (!this.isRelayed(nodeId)) this.#forget(nodeId)
    else if (version) {
      this.#hinted.set(nodeId, version)
      for (const claim of this.#options.leaders.ledBy(nodeId)) this.#hints.claim(claim)
      this.start()
    }
  }

  /** Takes in a frame if it belongs to hints, and returns whether it does. */
  receive(nodeId: number, { kind, reader }: PeerFrame): boolean {
    if (kind === FrameKind.CLAIMS_DIGEST) this.#compare(nodeId, decodeFrom(reader, ClaimsDigest, 0))
    else if (kind === FrameKind.RELAYED_CLAIMS) this.#adopt(decodeFrom(reader, RelayedClaims, 0))
    else return false
    return true
  }

  /** Sends digests from now on. */
  start(): void {
    const { clock, timeoutMs } = this.#options
    this.#timer?.cancel()
    const delayMs = this.#relayed.size > 0 ? timeoutMs / EAGER_DIGESTS : timeoutMs
    this.#timer = clock.after(delayMs, () => this.#sendDigest(), 'claims-digest')
  }

  close(): void {
    this.#timer?.cancel()
  }

  #sendDigest(): void {
    const { links, pick } = this.#options
    this.start()
    const receiver = pick()
    if (receiver === undefined) return
    const brokers = Array.from(this.#heard, ([nodeId, version]) => ({ nodeId, ...version, isWanted: false }))
    for (const nodeId of this.#relayed)
      brokers.push({ nodeId, ...(this.#hinted.get(nodeId) ?? NO_VERSION), isWanted: true })
    links.send(receiver, encodePeerMessage(FrameKind.CLAIMS_DIGEST, ClaimsDigest, { brokers }))
  }

  #compare(sender: number, { brokers }: DecodedOf<typeof ClaimsDigest>): void {
    const { links, leaders } = this.#options
    let lists = 0
    for (const { nodeId, isWanted, ...theirs } of brokers) {
      const ours = this.#heard.get(nodeId)
      if (!ours) continue
      // Usually the change is on its way. Its arrival then ends the check.
      if (!isWanted && isNewer(theirs, ours)) links.check(nodeId)
      if (!isWanted || !isNewer(ours, theirs) || ++lists > LISTS_MAX) continue
      const list = { nodeId, ...ours, groups: leaders.ledBy(nodeId).map(claimFields) }
      links.send(sender, encodePeerMessage(FrameKind.RELAYED_CLAIMS, RelayedClaims, list))
    }
  }

  #adopt({ nodeId, groups, ...version }: DecodedOf<typeof RelayedClaims>): void {
    if (!this.isRelayed(nodeId) || !isNewer(version, this.#hinted.get(nodeId) ?? NO_VERSION)) return
    this.#hinted.set(nodeId, version)
    this.#hints.receive(nodeId, { isComplete: true, groups })
    this.#relayed.delete(nodeId)
    this.#relayed.add(nodeId)
  }

  #forget(nodeId: number): void {
    if (this.#hinted.delete(nodeId)) this.#hints.forget(nodeId)
  }
}

function newest(heard: KnownLeader | undefined, hint: KnownLeader | undefined): KnownLeader | undefined {
  if (!heard || !hint) return heard ?? hint
  return (hint.incarnation - heard.incarnation || hint.term - heard.term) > 0 ? hint : heard
}

/**
 * Runs have no order. But a broker speaks only of the run to which it has a link, so that is the present one.
 */
function isNewer(theirs: ClaimsVersion, ours: ClaimsVersion): boolean {
  return theirs.run !== ours.run || theirs.number > ours.number
}
