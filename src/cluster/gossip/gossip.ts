/**
 * Runs SWIM on the links between brokers, and answers the question "does anybody reach this broker?". The
 * links answer the other one, "can I reach it?", and only they count for votes, commits and reads.
 *
 * Gossip is advice. It can do only two things:
 * - It adds brokers to those that this one reaches, with their claims (`leader-hints`).
 * - It makes a silent link send heartbeats. The link then finds out for itself whether it works.
 *
 * Invariant: a broker whose link works is up, whatever gossip says. So if all gossip is lost, all brokers
 * exchange heartbeats, and each believes its own links.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import type { LeaderTable } from '../links/leader-table.ts'
import { FrameKind, type PeerFrame } from '../links/peer-frame.ts'
import { decodeGossip, encodeGossip } from './gossip-messages.ts'
import { type HintLinks, LeaderHints } from './leader-hints.ts'
import { Swim, type SwimOutput } from './swim.ts'
import type { BrokerLoad, SwimStatus } from './swim-message.ts'

export interface GossipOptions {
  nodeId: number
  links: HintLinks & { readonly alive: readonly number[] }
  /** The claims that this broker has heard from the leaders themselves. */
  leaders: LeaderTable
  clock: Clock
  random: Random
  /** A partner that is silent for this time counts as lost. It is also the period of SWIM. */
  timeoutMs: number
  /** Called with the wall clock of the sender of each message. */
  onClock: (nodeId: number, wallMs: number) => void
}

export class Gossip {
  readonly hints: LeaderHints
  /** Returns the load of this broker. Undefined until its parts are open. */
  measure: (() => BrokerLoad) | undefined
  readonly #options: GossipOptions
  readonly #swim: Swim
  #state: 'off' | 'on' | 'closed' = 'off'
  #timer: Timer | undefined
  #dueAt = Infinity

  constructor(options: GossipOptions) {
    this.#options = options
    const { nodeId, links, clock, random, timeoutMs: periodMs } = options
    const isLinked = (other: number) => links.isAlive(other)
    // The clock lets the incarnation grow over restarts without a file. If it has gone back, a refutation
    // does.
    const incarnation = Math.floor(clock.wall())
    this.#swim = new Swim(
      { nodeId, incarnation, periodMs, random: random.fork('gossip'), isLinked },
      clock.mono(),
    )
    this.hints = new LeaderHints({ ...options, pick: () => this.#swim.pick() })
  }

  get #isOn(): boolean {
    return this.#state === 'on'
  }

  /** Returns whether this broker reaches another one, or hears from others that they do. */
  isUp(nodeId: number): boolean {
    return this.#options.links.isAlive(nodeId) || this.hints.isRelayed(nodeId)
  }

  /** Returns the status of a broker according to gossip, or undefined if gossip has not named it. */
  statusOf(nodeId: number): SwimStatus | undefined {
    return this.#swim.find(nodeId)?.status
  }

  /** Returns the last known load of a broker that is up. It may be some seconds old. */
  loadOf(nodeId: number): BrokerLoad | undefined {
    return (this.isUp(nodeId) && this.#swim.find(nodeId)?.load) || undefined
  }

  /** Called when a broker can be reached. */
  connected(nodeId: number): void {
    if (this.#isOn) this.#step(now => this.#swim.linked(nodeId, now))
    else if (this.#state === 'off') this.#start()
    this.#review(nodeId)
  }

  /** Called when a link is lost, and before its claims are forgotten. `isGone`: nothing listens there. */
  lost(nodeId: number, isGone: boolean): void {
    if (this.#isOn) this.#step(now => this.#swim.unlinked(nodeId, isGone, now))
    this.#review(nodeId)
    this.hints.lost(nodeId)
  }

  /** Takes in a frame if it belongs to gossip, and returns whether it does. */
  receive(nodeId: number, frame: PeerFrame): boolean {
    if (frame.kind !== FrameKind.GOSSIP) return this.hints.receive(nodeId, frame)
    // The first frame may arrive before the link in the other direction is open.
    if (this.#state === 'off') this.#start()
    if (!this.#isOn) return true
    const message = decodeGossip(frame)
    this.#options.onClock(nodeId, message.wallMs)
    this.#step(now => this.#swim.receive(nodeId, message, now))
    return true
  }

  /** Tells the others that this broker stops on purpose. */
  leave(): void {
    if (this.#isOn) this.#step(now => this.#swim.leave(this.#options.links.alive, now))
  }

  close(): void {
    this.#state = 'closed'
    this.#timer?.cancel()
    this.hints.close()
  }

  #start(): void {
    this.#state = 'on'
    this.hints.start()
    for (const nodeId of this.#options.links.alive) this.#step(now => this.#swim.linked(nodeId, now))
  }

  #step(input: (now: number) => SwimOutput): void {
    const { clock, links } = this.#options
    const now = clock.mono()
    const { messages, changed, silent } = input(now)
    for (const { to, message } of messages) links.send(to, encodeGossip(message, Math.floor(clock.wall())))
    for (const nodeId of changed) this.#review(nodeId)
    for (const nodeId of silent) links.check(nodeId)
    const dueAt = Math.max(now, this.#swim.dueAt)
    if (dueAt >= this.#dueAt) return
    this.#timer?.cancel()
    this.#dueAt = dueAt
    this.#timer = clock.after(Math.ceil(dueAt - now), () => this.#tick(), 'gossip')
  }

  #tick(): void {
    const dueAt = this.#dueAt
    this.#dueAt = Infinity
    if (this.measure) this.#swim.setLoad(this.measure())
    this.#step(now => this.#swim.tick(now, now - dueAt))
  }

  /** Decides whether only others reach a broker. */
  #review(nodeId: number): void {
    const isRelayed = !this.#options.links.isAlive(nodeId) && this.#swim.answers(nodeId)
    this.hints.setRelayed(nodeId, isRelayed)
  }
}
