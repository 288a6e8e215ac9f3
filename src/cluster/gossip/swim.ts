/**
 * Finds out which members of a cluster are alive: SWIM with Lifeguard. Pure: each input has the time, and
 * returns the messages to send. The transcripts in `testdata` show it at work.
 *
 * In each period, a member pings the next one of a shuffled list. Without an ack after half a period, it asks
 * three others to ping it. Without any ack at the end, it suspects it. `member-list` has the rest of the way.
 * News rides on all messages, and also goes to three random members five times in a period.
 *
 * A member that may itself be the slow one is more patient (Lifeguard's local health). It stretches its
 * period up to eightfold while helpers do not even send a nack, while it must refute, or while its timers are
 * late.
 *
 * Messages travel on links, and a member knows which of its links are down. It sends nothing there, and does
 * not wait for an answer from there.
 *
 * Invariant: while nothing changes, a member sends about two messages in a period, in a cluster of any size.
 */
import { MemberList, type MemberListOptions } from './member-list.ts'
import {
  type BrokerLoad,
  isPresent,
  NO_NODE,
  type ProbeId,
  type SwimMessage,
  type SwimReport,
} from './swim-message.ts'

export interface SwimOptions extends MemberListOptions {
  /** Returns whether the link to a member seems to work. */
  isLinked: (nodeId: number) => boolean
}

export interface SwimOutput {
  readonly messages: readonly { readonly to: number; readonly message: SwimMessage }[]
  /** The members that have another status now, or for which `answers` has another result. */
  readonly changed: readonly number[]
  /** The members that have not answered a ping in time, although their links seem to work. */
  readonly silent: readonly number[]
}

/** Number of helpers of a probe, and of members that get news in one round. */
const FAN_OUT = 3
/** These times are shares of a period. */
const PING_TIME = 0.5
const NACK_TIME = 0.4
const NEWS_TIME = 0.2
const LATE_TIME = 0.2
const STRETCH_MAX = 8
const NO_PROBE: ProbeId = { prober: NO_NODE, target: NO_NODE, sequence: 0 }

interface Probe {
  readonly id: ProbeId
  /** The incarnation that is probed. A failure says nothing about a later one. */
  readonly incarnation: number
  /** When the next step is due: to ask helpers, or to give up. */
  dueAt: number
  /** The helpers that have not sent a nack. Undefined until they are asked. */
  helpers: Set<number> | undefined
}

export class Swim {
  readonly #options: SwimOptions
  readonly #members: MemberList
  /** The probes of this member, by their targets. */
  readonly #probes = new Map<number, Probe>()
  /** The probes in which this member helps, and when each gets a nack. */
  #relays: { readonly id: ProbeId; readonly nackAt: number }[] = []
  #sequence: number
  #stretch = 1
  #probeAt: number
  #spreadAt = 0
  #messages: SwimOutput['messages'][number][] = []
  #silent: number[] = []

  constructor(options: SwimOptions, now: number) {
    this.#options = options
    this.#members = new MemberList(options)
    // An ack for the process before this one must not match, and members that start together must not keep
    // step.
    this.#sequence = options.random.u32()
    this.#probeAt = now + options.random.below(options.periodMs)
  }

  /** The time at which `tick` has something to do. It may be in the past. */
  get dueAt(): number {
    let dueAt = Math.min(this.#probeAt, this.#members.dueAt, this.#relays[0]?.nackAt ?? Infinity)
    for (const probe of this.#probes.values()) dueAt = Math.min(dueAt, probe.dueAt)
    return this.#members.hasNews ? Math.min(dueAt, this.#spreadAt) : dueAt
  }

  /** The factor by which this member stretches its period at the moment, from 1 to 8. */
  get stretch(): number {
    return this.#stretch
  }

  /** Returns the state of a member, which may be this one. */
  find(nodeId: number): SwimReport | undefined {
    return this.#members.find(nodeId)
  }

  /** Returns whether a member is present, and this one has no failed probe of its own against it. */
  answers(nodeId: number): boolean {
    return this.#members.answers(nodeId)
  }

  /** Returns a random member that is present and linked. */
  pick(): number | undefined {
    return this.#members.pick(1, this.#options.isLinked)[0]
  }

  /** Sets the load that the next messages tell. It is no news, so it causes no message. */
  setLoad(load: BrokerLoad): void {
    this.#members.setLoad(load)
  }

  /** Does what is due. `lateMs` is the time by which the caller's timer was late. */
  tick(now: number, lateMs = 0): SwimOutput {
    if (lateMs > LATE_TIME * this.#options.periodMs) this.#postpone(lateMs)
    else this.#judge(now)
    this.#nack(({ nackAt }) => nackAt <= now)
    if (this.#probeAt <= now) this.#probeNext(now)
    if (this.#members.hasNews && this.#spreadAt <= now) this.#spread(now)
    return this.#output(now)
  }

  receive(from: number, { type, probe: id, reports }: SwimMessage, now: number): SwimOutput {
    const { nodeId: own } = this.#options
    for (const report of reports) {
      if (report.nodeId !== own) this.#members.merge(report, from, now)
      else if (this.#members.refute(report)) this.#stretchBy(1)
    }
    if (type === 'ping' && id.target === own) this.#send(from, 'ack', id)
    else if (type === 'ping request') this.#help(id, now)
    else if (type === 'ack' && id.prober !== own) this.#passOn(id)
    else if (type === 'ack' || type === 'nack') this.#answered(from, type, id, now)
    return this.#output(now)
  }

  /** Greets a member whose link has begun to work. This is also how a member joins. */
  linked(nodeId: number, now: number): SwimOutput {
    this.#send(nodeId, 'gossip', NO_PROBE, true)
    return this.#output(now)
  }

  /**
   * Asks others about a member whose link is lost. If its machine has refused a connection (`isGone`), no
   * process listens there, and the member is dead at once.
   */
  unlinked(nodeId: number, isGone: boolean, now: number): SwimOutput {
    this.#nack(({ id }) => id.target === nodeId)
    this.#probes.delete(nodeId)
    for (const probe of this.#probes.values()) this.#dismiss(probe, nodeId, now)
    if (isGone) this.#members.bury(nodeId, now)
    // The lost link may also have been the last way to other members.
    for (const other of this.#members.pick(Infinity, id => this.#needsHelpers(id))) this.#probe(other, now)
    return this.#output(now)
  }

  /** Tells some members that this one stops on purpose. It still answers pings. */
  leave(receivers: Iterable<number>, now: number): SwimOutput {
    this.#members.leave()
    for (const nodeId of receivers) this.#send(nodeId, 'gossip', NO_PROBE)
    return this.#output(now)
  }

  // --- Probing

  get #periodMs(): number {
    return this.#options.periodMs * this.#stretch
  }

  /** Returns whether a member seems to answer, although it has no link and nobody is asking it. */
  #needsHelpers(nodeId: number): boolean {
    return !this.#options.isLinked(nodeId) && this.answers(nodeId) && !this.#probes.has(nodeId)
  }

  #probeNext(now: number): void {
    const { nodeId: prober } = this.#options
    this.#probeAt = now + this.#periodMs
    for (let left = this.#members.size; left > 0; left--) {
      const member = this.#members.next()
      const { nodeId: target } = member
      // If it is only thought to be dead, it hears of that now. Its ack then has the refutation.
      if (!isPresent(member)) this.#send(target, 'ping', { ...NO_PROBE, prober, target })
      else if (!this.#probes.has(target)) {
        this.#probe(target, now)
        return
      }
    }
  }

  #probe(target: number, now: number): void {
    const { nodeId: prober, isLinked } = this.#options
    this.#sequence = (this.#sequence + 1) >>> 0
    const probe: Probe = {
      id: { prober, target, sequence: this.#sequence },
      incarnation: this.find(target)!.incarnation,
      dueAt: now + PING_TIME * this.#periodMs,
      helpers: undefined,
    }
    this.#probes.set(target, probe)
    if (isLinked(target)) this.#send(target, 'ping', probe.id)
    else this.#askHelpers(probe, now + this.#periodMs, now)
  }

  #askHelpers(probe: Probe, dueAt: number, now: number): void {
    const { isLinked } = this.#options
    const helpers = this.#members.pick(FAN_OUT, nodeId => nodeId !== probe.id.target && isLinked(nodeId))
    probe.helpers = new Set(helpers)
    probe.dueAt = dueAt
    for (const helper of helpers) this.#send(helper, 'ping request', probe.id)
    this.#failIfHopeless(probe, now)
  }

  #answered(from: number, type: 'ack' | 'nack', { target, sequence }: ProbeId, now: number): void {
    const probe = this.#probes.get(target)
    if (probe?.id.sequence !== sequence) return
    if (type === 'nack') this.#dismiss(probe, from, now)
    else {
      this.#probes.delete(target)
      this.#stretchBy(-1)
    }
  }

  /** Waits no longer for a helper. */
  #dismiss(probe: Probe, helper: number, now: number): void {
    if (probe.helpers?.delete(helper)) this.#failIfHopeless(probe, now)
  }

  #failIfHopeless(probe: Probe, now: number): void {
    if (probe.helpers!.size === 0 && !this.#options.isLinked(probe.id.target)) this.#fail(probe, now)
  }

  #fail({ id: { target }, incarnation, helpers }: Probe, now: number): void {
    this.#probes.delete(target)
    // If the helpers are silent too, the fault may be here.
    this.#stretchBy(helpers!.size)
    if (this.find(target)!.incarnation === incarnation) this.#members.accuse(target, now)
  }

  #judge(now: number): void {
    for (const probe of this.#probes.values()) {
      if (probe.dueAt > now) continue
      if (probe.helpers) this.#fail(probe, now)
      else {
        this.#silent.push(probe.id.target)
        this.#askHelpers(probe, now + (1 - PING_TIME) * this.#periodMs, now)
      }
    }
    this.#members.expire(now)
  }

  /** Judges nobody after a long turn of the event loop, because the answers may still wait to be read. */
  #postpone(lateMs: number): void {
    this.#stretchBy(1)
    for (const probe of this.#probes.values()) probe.dueAt += lateMs + LATE_TIME * this.#options.periodMs
    this.#members.postpone(lateMs)
  }

  #stretchBy(steps: number): void {
    this.#stretch = Math.max(1, Math.min(this.#stretch + steps, STRETCH_MAX))
  }

  // --- Helping

  #help(id: ProbeId, now: number): void {
    const { isLinked, periodMs } = this.#options
    if (isLinked(id.target)) {
      this.#relays.push({ id, nackAt: now + NACK_TIME * periodMs })
      this.#send(id.target, 'ping', id)
    } else this.#send(id.prober, 'nack', id)
  }

  #passOn(ack: ProbeId): void {
    this.#relays = this.#relays.filter(({ id }) => id.prober !== ack.prober || id.sequence !== ack.sequence)
    this.#send(ack.prober, 'ack', ack)
  }

  #nack(isDue: (relay: { readonly id: ProbeId; readonly nackAt: number }) => boolean): void {
    for (const { id } of this.#relays.filter(isDue)) this.#send(id.prober, 'nack', id)
    this.#relays = this.#relays.filter(relay => !isDue(relay))
  }

  // --- Sending

  #spread(now: number): void {
    const { periodMs, isLinked } = this.#options
    this.#spreadAt = now + NEWS_TIME * periodMs
    for (const nodeId of this.#members.pick(FAN_OUT, isLinked))
      if (this.#members.hasNews) this.#send(nodeId, 'gossip', NO_PROBE)
  }

  #send(
    to: number,
    type: SwimMessage['type'],
    probe: ProbeId,
    withRepairs = type === 'ping' || type === 'ack',
  ) {
    if (!this.#options.isLinked(to)) return
    this.#messages.push({ to, message: { type, probe, reports: this.#members.reportsFor(to, withRepairs) } })
  }

  #output(now: number): SwimOutput {
    const changed = this.#members.takeChanged()
    // Without a link, only a probe can tell this member what has become of a suspect.
    for (const nodeId of changed)
      if (this.find(nodeId)!.status === 'suspect' && this.#needsHelpers(nodeId)) this.#probe(nodeId, now)
    this.#members.takeChanged() // a probe without helpers fails at once, but its target is in the list already
    const output = { messages: this.#messages, changed, silent: this.#silent }
    this.#messages = []
    this.#silent = []
    return output
  }
}
