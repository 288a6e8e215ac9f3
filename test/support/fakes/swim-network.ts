/**
 * Many members of the pure core of gossip, on a network that delays and loses messages. Time is virtual, and
 * the seed determines everything. Tests and `npm run bench -- gossip` use it.
 */
import type { Random } from '../../../src/base/random.ts'
import { Swim, type SwimOutput } from '../../../src/cluster/gossip/swim.ts'
import {
  NO_NODE,
  type SwimMessage,
  type SwimReport,
  type SwimStatus,
} from '../../../src/cluster/gossip/swim-message.ts'
import { SeededRandom } from './seeded-random.ts'

export const PERIOD_MS = 1_000
/** Time advances in these steps, and a message takes one of them. */
const STEP_MS = 10

export interface Packet {
  readonly from: number
  readonly to: number
  readonly message: SwimMessage
}

export class SwimNetwork {
  now = 0
  /** Number of messages so far, also lost ones. */
  sent = 0
  /** The share of the messages that are lost, from 0 to 1. */
  loss = 0
  readonly members = new Map<number, Swim>()
  /** Members that do nothing. Messages to them are lost, but their links seem to work. */
  readonly hung = new Set<number>()
  /**
   * The ways `from to` on which messages are lost, and the links `member other` that are known to be down.
   */
  readonly cuts = new Set<string>()
  readonly downLinks = new Set<string>()
  /** Members that run only once in this time, and read their messages after their timers. */
  readonly turnMs = new Map<number, number>()
  onMessage: (packet: Packet, isLost: boolean) => void = () => {}
  onChange: (observer: number, nodeId: number) => void = () => {}
  readonly #random: Random
  readonly #dueAt = new Map<number, number>()
  #packets: Packet[] = []

  /** Creates the members from 1 to `size`, which know each other. */
  constructor(size: number, seed: number) {
    this.#random = new SeededRandom(seed)
    const reports = Array.from({ length: size }, (_, index): SwimReport => {
      return { nodeId: index + 1, incarnation: 0, status: 'alive', accuser: NO_NODE, load: null }
    })
    const probe = { prober: NO_NODE, target: NO_NODE, sequence: 0 }
    for (const { nodeId } of reports)
      this.start(nodeId, 0).receive(NO_NODE, { type: 'gossip', probe, reports }, 0)
  }

  /** Starts a process that knows nobody. */
  start(nodeId: number, incarnation: number): Swim {
    const isLinked = (other: number) => this.downLinks.size === 0 || !this.downLinks.has(`${nodeId} ${other}`)
    const random = this.#random.fork(`member ${nodeId} ${incarnation}`)
    const member = new Swim({ nodeId, incarnation, periodMs: PERIOD_MS, random, isLinked }, this.now)
    this.members.set(nodeId, member)
    this.hung.delete(nodeId)
    this.#dueAt.set(nodeId, member.dueAt)
    return member
  }

  /** Passes an input to a member, and carries out its output. */
  step(from: number, input: (member: Swim, now: number) => SwimOutput): void {
    const member = this.members.get(from)!
    const { messages, changed } = input(member, this.now)
    for (const { to, message } of messages) this.#packets.push({ from, to, message })
    this.sent += messages.length
    for (const nodeId of changed) this.onChange(from, nodeId)
    this.#dueAt.set(from, Math.max(this.now, member.dueAt))
  }

  /** Lets time pass until a condition is true, or at most `msMax`. Returns the time that has passed. */
  run(msMax: number, isDone: () => boolean = () => false): number {
    const begin = this.now
    while (this.now < begin + msMax && !isDone()) {
      this.now += STEP_MS
      const packets = this.#packets
      this.#packets = []
      for (const [nodeId, dueAt] of this.#dueAt) {
        if (dueAt > this.now || this.hung.has(nodeId) || !this.#hasTurn(nodeId)) continue
        this.step(nodeId, (member, now) => member.tick(now, now - dueAt))
      }
      for (const packet of packets) this.#deliver(packet)
    }
    return this.now - begin
  }

  /** Returns the members that run, and for which another one has this status. */
  seeing(nodeId: number, status: SwimStatus): number[] {
    const others = [...this.members].filter(([id]) => id !== nodeId && !this.hung.has(id))
    return others.filter(([, member]) => member.find(nodeId)?.status === status).map(([id]) => id)
  }

  #hasTurn(nodeId: number): boolean {
    return this.now % (this.turnMs.get(nodeId) ?? STEP_MS) === 0
  }

  #deliver(packet: Packet): void {
    const { from, to, message } = packet
    if (!this.#hasTurn(to)) {
      this.#packets.push(packet)
      return
    }
    const isCut = this.hung.has(to) || (this.cuts.size > 0 && this.cuts.has(`${from} ${to}`))
    const isLost = isCut || this.#random.below(1_000) < this.loss * 1_000
    this.onMessage(packet, isLost)
    if (!isLost) this.step(to, (member, now) => member.receive(from, message, now))
  }
}
