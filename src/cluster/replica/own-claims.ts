/**
 * Tells the other brokers which groups this one leads.
 *
 * A broker gets the whole list when its link begins, and changes afterwards. Partners get each change at
 * once, because their elections depend on it. The others only tell clients, so they get at most one frame in
 * 50 ms.
 *
 * Invariant: a broker that has got the frame with some number has all changes up to this number. So it can
 * relay them (`gossip/leader-hints`).
 */
import type { Clock, Timer } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { encodeClaims, type LeaderClaim, type LeaderTable } from '../links/leader-table.ts'
import { groupKey } from '../links/peer-frame.ts'
import type { ReplicationPartners } from './replication-partners.ts'

export interface OwnClaimsOptions {
  nodeId: number
  links: { readonly alive: readonly number[]; send(nodeId: number, parts: readonly Buffer[]): boolean }
  leaders: LeaderTable
  partners: Pick<ReplicationPartners, 'has'>
  clock: Clock
  random: Random
}

const GATHER_MS = 50

export class OwnClaims {
  readonly #options: OwnClaimsOptions
  readonly #version: { readonly run: number; number: number }
  /**
   * The brokers that wait for changes, and the newest change of each group since the first of them began to.
   */
  readonly #waiting = new Set<number>()
  readonly #gathered = new Map<string, LeaderClaim>()
  /** Exists for some time after a frame to brokers that are no partners. */
  #pause: Timer | undefined

  constructor(options: OwnClaimsOptions) {
    this.#options = options
    this.#version = { run: options.random.fork('claims').u32(), number: 0 }
  }

  /** Sends a broker the whole list. */
  sendAll(receiver: number): void {
    const { nodeId, links, leaders } = this.#options
    links.send(receiver, encodeClaims(leaders.ledBy(nodeId), true, this.#version))
  }

  /** Takes in changes. An empty `inSync` means that this broker no longer leads the group. */
  change(claims: readonly LeaderClaim[]): void {
    const { links, leaders, partners } = this.#options
    for (const claim of claims) leaders.claim(claim)
    this.#version.number++
    const frame = encodeClaims(claims, false, this.#version)
    for (const nodeId of links.alive) {
      if (partners.has(nodeId) && !this.#waiting.has(nodeId)) links.send(nodeId, frame)
      else this.#waiting.add(nodeId)
    }
    if (this.#waiting.size === 0) return
    for (const claim of claims) this.#gathered.set(groupKey(claim.group), claim)
    if (!this.#pause) this.#flush()
  }

  close(): void {
    this.#pause?.cancel()
  }

  #flush(): void {
    const { links, clock } = this.#options
    this.#pause = undefined
    if (this.#waiting.size === 0) return
    const frame = encodeClaims(this.#gathered.values(), false, this.#version)
    for (const nodeId of this.#waiting) links.send(nodeId, frame)
    this.#waiting.clear()
    this.#gathered.clear()
    this.#pause = clock.after(GATHER_MS, () => this.#flush(), 'claims')
  }
}
