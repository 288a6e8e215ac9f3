/**
 * A key that many clients want to change, each only if nobody else has changed it since it read the key.
 *
 * One client at a time has the turn, and the transactions of all others wait. A transaction that is late for
 * its version fails at its turn. So its client learns the newest version, and has the key to itself for the
 * next attempt:
 *
 *     waits ─► its turn ─► in time: tries ─► has changed the key ─► the next turn begins
 *                      └─► late: fails ─► the client tries again, or the turn ends after a while
 *
 * The leader's broker grants all turns. Another broker asks it for each transaction, except for the next
 * attempt of the client that has the turn. A client is recognized by its connection. Without that, a client
 * that has just read the key would take the turn of any client that is slower or farther from the leader.
 * But etcd's client uses several endpoints in rotation. Where most clients do not come back on the same
 * connection, a turn belongs to the first transaction that is in time.
 *
 * This object only decides when a transaction is carried out, never how it ends. So it may be wrong about the
 * newest version.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import { addToList } from '../../base/collections/maps.ts'
import type { RpcCaller } from '../../base/rpc.ts'
import { KvError } from '../errors.ts'
import { type Compare, CompareTarget, type KeyValue } from '../messages.ts'
import { WaitQueue } from './wait-queue.ts'

/**
 * The step that a transaction may take now:
 * - `try`: change the key. It must call `leave` afterwards.
 * - `fail`: fail, as it is late.
 * - `ask`: call `ask`, because another broker grants the turns.
 * - `pass`: go to the log, and do not call `leave`.
 */
export type ContentionStep = 'try' | 'fail' | 'ask' | 'pass'

/** The parts of a version that conditions compare. A deleted key has only its revision. */
export interface ComparedVersion extends Pick<KeyValue, 'modRevision' | 'version'> {
  /** Undefined if the value is long. Then no transaction counts as late because of it. */
  readonly value: Buffer | undefined
}

interface Attempt {
  readonly condition: Compare
  readonly caller: RpcCaller | undefined
  /** Whether another broker asks for its client. */
  readonly isDistant: boolean
  /** When its client began to wait. */
  readonly since: number
  /** Time that its client has needed to come back, if that was too long for its last turn. Otherwise 0. */
  readonly slownessMs: number
}

interface Waiting extends Attempt {
  readonly answer: PromiseWithResolvers<ContentionStep>
}

interface Turn {
  readonly holder: Attempt
  /** The version that the holder learns. */
  readonly version: ComparedVersion | undefined
  readonly since: number
  /** Whether the holder was in time, so that its broker is already writing. */
  readonly isWriting: boolean
  readonly timer: Timer
}

/** Time that a client has for its next attempt. It gets longer if clients take longer. */
const TURN_MS = 5
const TURN_MS_MAX = 200
/** A turn lasts this many times as long as a client usually needs. */
const PATIENCE = 4
/** Number of clients in a row that may leave their turn unused. After that, nobody waits for some time. */
const UNUSED_MAX = 5
const OPEN_MS = 5_000
/** Turns are reserved while a score is above 0. It gains 2 if a client comes back, and loses 1 if not. */
const LOYALTY_FIRST = 4
const LOYALTY_MAX = 16
/** Number of clients that hear of their success together, if turns are not reserved. */
const WINNERS = 8
/** Time for which an unused turn is remembered. */
const MISSED_MS = 1_000
const VALUE_BYTES_MAX = 4 << 10
/** Stands for all connections that are not known. */
const ANY_CONNECTION = {}

export class ContendedKey {
  /** Aborted when the key is forgotten. */
  readonly closing = new AbortController()
  readonly #clock: Clock
  /** Returns whether this broker grants the turns. */
  readonly #isLeading: () => boolean
  /** The newest version that this broker has seen. */
  #newest: ComparedVersion | undefined
  /** When a transaction was last late. */
  #contendedAt: number
  /** Number of transactions for which this broker is asking the leader. */
  #asking = 0
  /** The last client of this broker that has had a turn, until it comes back. */
  #invited: (Pick<RpcCaller, 'connection'> & Pick<Turn, 'version'>) | undefined
  #loyalty = LOYALTY_FIRST
  readonly #waiting: WaitQueue<Waiting>
  /** When the clients began to wait that have had to give up, by connection. */
  readonly #keptPlaces = new WeakMap<object, number[]>()
  #trying: Attempt | undefined
  #turn: Turn | undefined
  /** Moving averages of the time until a client's next attempt. For distant ones, it includes the write. */
  readonly #usualMs = { near: 0, distant: TURN_MS }
  /** The clients that have changed the key, and wait for their answer. */
  #winners: { readonly answer: PromiseWithResolvers<void>; readonly timer: Timer } | undefined
  /** Number of turns in a row that were not used. */
  #unused = 0
  /** Turns that have ended unused. A slow client is recognized by the version with which it comes back. */
  #missed: Turn[] = []
  /** Until then, nobody waits. */
  #openUntil = -Infinity

  constructor(clock: Clock, isLeading: () => boolean) {
    this.#clock = clock
    this.#isLeading = isLeading
    this.#waiting = new WaitQueue(clock)
    this.#contendedAt = clock.mono()
  }

  /** Time since clients have competed for the key. */
  get idleMs(): number {
    if (this.#waiting.size > 0 || this.#asking > 0) return 0
    return this.#clock.mono() - Math.max(this.#contendedAt, this.#openUntil)
  }

  /** Notes a new version. That ends the turn of a client that may have come back to another broker. */
  change({ modRevision, version, value }: ComparedVersion): void {
    // The value is a part of a command, which may be much larger.
    const copy = value && value.length <= VALUE_BYTES_MAX ? Buffer.from(value) : undefined
    this.#newest = { modRevision, version, value: copy }
    if (version % WINNERS === 0) this.#answerWinners()
    if (!this.#turn || (!this.#turn.holder.isDistant && this.#isReserving)) return
    this.#recordReturn(this.#turn)
    this.#endTurn()
    this.#admitNext()
  }

  get newest(): ComparedVersion | undefined {
    return this.#newest
  }

  /** Like `change`, for a version that may be known already, or replaced. */
  learn(version: ComparedVersion): void {
    if (version.modRevision > (this.#newest?.modRevision ?? 0)) this.change(version)
  }

  /** Returns whether the key has another version than a condition needs. */
  isLate(condition: Compare): boolean {
    return isLate(condition, this.#newest)
  }

  /** Returns what a transaction may do, or resolves with it when the transaction has waited. */
  enter(condition: Compare, caller?: RpcCaller): ContentionStep | Promise<ContentionStep> {
    const invited = this.#invited
    const isInvited = invited?.connection === caller?.connection && needs(condition, invited?.version)
    if (isInvited) {
      this.#invited = undefined
      this.#loyalty = Math.min(LOYALTY_MAX, this.#loyalty + 2)
    }
    if (this.#isLeading())
      return this.#arrive({ condition, caller, isDistant: false, since: this.#takePlace(caller) }, isInvited)
    return (isInvited || !this.#isReserving) && !this.isLate(condition) ? 'pass' : 'ask'
  }

  /** Asks the leader for a turn, and returns the next step. `askLeader` says whether it is granted. */
  async ask(
    condition: Compare,
    caller: RpcCaller | undefined,
    askLeader: (waitedMs: number) => Promise<boolean>,
  ): Promise<ContentionStep> {
    const since = this.#takePlace(caller)
    this.#asking++
    // Without a leader, there are no turns.
    const hasTurn = await askLeader(Math.round(this.#clock.mono() - since)).catch(() => false)
    this.#asking--
    if (!hasTurn) this.#keepPlace(caller, since)
    if (!this.isLate(condition)) return 'pass'
    this.#contendedAt = this.#clock.mono()
    if (hasTurn) this.#invite(caller)
    return 'fail'
  }

  /** Resolves with whether a transaction of another broker has got its turn within its time to wait. */
  async waitForTurn(condition: Compare, caller: RpcCaller, waitedMs = 0): Promise<boolean> {
    const since = this.#clock.mono() - waitedMs
    return (await this.#arrive({ condition, caller, isDistant: true, since }, false)) === 'pass'
  }

  /** Lets the next transaction have the key, after one has tried to change it. */
  leave(hasChanged: boolean): void {
    const last = this.#trying!
    this.#trying = undefined
    if (hasChanged || !this.#isLeading()) this.#admitNext()
    else if (!this.#admitInTime()) this.#beginTurn(last, false)
  }

  /**
   * Resolves when a client may hear that it has changed the key. It often reads the key again at once. If
   * turns are not reserved, it would then take every second turn from a client that has waited. So all
   * brokers answer their winners at the same versions, and these can take only one turn together.
   */
  async whenAnswerable(caller: RpcCaller | undefined): Promise<void> {
    if (this.#isReserving || this.#waiting.size + this.#asking < WINNERS) return
    if ((this.#newest?.version ?? 0) % WINNERS === 0) return
    // The client may have waited for half of its timeout already.
    if ((caller?.timeoutMs ?? Infinity) < 4 * TURN_MS_MAX) return
    this.#winners ??= {
      answer: Promise.withResolvers(),
      timer: this.#clock.after(TURN_MS_MAX, () => this.#answerWinners(), 'kv-turn'),
    }
    await this.#winners.answer.promise
  }

  /** Refuses all that wait. */
  close(): void {
    this.closing.abort()
    this.#answerWinners()
    this.#endTurn()
    for (const { answer } of this.#waiting.takeAll()) answer.reject(new KvError('STOPPED'))
  }

  /** Whether a turn is only for the connection that has got it. */
  get #isReserving(): boolean {
    return this.#loyalty > 0
  }

  #answerWinners(): void {
    this.#winners?.timer.cancel()
    this.#winners?.answer.resolve()
    this.#winners = undefined
  }

  /** Returns when a client began to wait: now, unless it had to give up before. */
  #takePlace(caller: RpcCaller | undefined): number {
    return this.#keptPlaces.get(caller?.connection ?? ANY_CONNECTION)?.shift() ?? this.#clock.mono()
  }

  #keepPlace(caller: RpcCaller | undefined, since: number): void {
    const connection = caller?.connection ?? ANY_CONNECTION
    addToList(this.#keptPlaces, connection, since)
  }

  #arrive(
    arrival: Omit<Attempt, 'slownessMs'>,
    isInvited: boolean,
  ): ContentionStep | Promise<ContentionStep> {
    const { condition } = arrival
    const now = this.#clock.mono()
    const isInTime = !this.isLate(condition)
    if (!isInTime) this.#contendedAt = now
    if (now < this.#openUntil) return 'pass'
    const missed = this.#missed.find(({ version }) => needs(condition, version))
    const attempt = { ...arrival, slownessMs: missed ? now - missed.since : 0 }
    const turn = this.#turn
    if (!turn) return this.#trying ? this.#wait(attempt) : this.#grant(attempt)
    // The client of a distant turn comes back to its own broker.
    const isHolder = isInvited && !turn.holder.isDistant
    const isFree = !this.#isReserving && !turn.isWriting && isInTime
    // If all clients are slow, the first one comes back during the turn of a later one.
    if (isInTime && missed) this.#recordReturn(missed)
    else if (isHolder) this.#recordReturn(turn)
    if (!isHolder && !isFree) return this.#wait(attempt)
    this.#unused = 0
    // The holder can be late again, because others can write without a condition. Then it keeps the turn.
    return this.#grant(attempt)
  }

  #wait(attempt: Attempt): Promise<ContentionStep> {
    const answer = Promise.withResolvers<ContentionStep>()
    const { caller, isDistant, since } = attempt
    this.#waiting.add({ ...attempt, answer }, caller?.timeoutMs, () => {
      if (!isDistant) this.#keepPlace(caller, since)
      answer.resolve('fail')
    })
    return answer.promise
  }

  /** Gives the key to a transaction. */
  #grant(attempt: Attempt): ContentionStep {
    this.#endTurn()
    const isInTime = !this.isLate(attempt.condition)
    if (isInTime && !attempt.isDistant) {
      this.#trying = attempt
      return 'try'
    }
    this.#beginTurn(attempt, isInTime)
    return attempt.isDistant ? 'pass' : 'fail'
  }

  #admitNext(): void {
    if (!this.#isLeading()) this.#admitAll('ask')
    let next = this.#waiting.takeFirst()
    while (next?.caller?.hasGone) {
      next.answer.reject(new KvError('TIMED_OUT'))
      next = this.#waiting.takeFirst()
    }
    next?.answer.resolve(this.#grant(next))
  }

  /** Admits a transaction that can succeed at once, and returns whether there was one. */
  #admitInTime(): boolean {
    const found = this.#waiting.takeFirst(({ condition }) => !this.isLate(condition))
    found?.answer.resolve(this.#grant(found))
    return found !== undefined
  }

  #admitAll(permission: ContentionStep): void {
    for (const { answer } of this.#waiting.takeAll()) answer.resolve(permission)
  }

  #beginTurn(holder: Attempt, isWriting: boolean): void {
    if (!holder.isDistant) this.#invite(holder.caller)
    const usualMs = Math.max(TURN_MS, PATIENCE * this.#usualMs[placeOf(holder)]) * 2 ** this.#unused
    const lengthMs = Math.min(TURN_MS_MAX, usualMs + 2 * holder.slownessMs)
    const timer = this.#clock.after(lengthMs, () => this.#endUnused(), 'kv-turn')
    this.#turn = { holder, version: this.#newest, since: this.#clock.mono(), isWriting, timer }
  }

  #invite(caller: RpcCaller | undefined): void {
    if (this.#invited) this.#loyalty = Math.max(0, this.#loyalty - 1)
    this.#invited = { connection: caller?.connection, version: this.#newest }
  }

  #endTurn(): void {
    this.#turn?.timer.cancel()
    this.#turn = undefined
  }

  #recordReturn({ holder, since }: Turn): void {
    this.#unused = 0
    const place = placeOf(holder)
    this.#usualMs[place] += (this.#clock.mono() - since - this.#usualMs[place]) / 8
  }

  /** Ends a turn whose client has not changed the key. */
  #endUnused(): void {
    const turn = this.#turn!
    const now = this.#clock.mono()
    this.#turn = undefined
    if (this.#waiting.size === 0) return
    this.#missed = [...this.#missed.filter(one => now - one.since < MISSED_MS), turn]
    if (!turn.isWriting && this.#admitInTime()) this.#unused = 0
    else if (++this.#unused < UNUSED_MAX) this.#admitNext()
    else this.#open()
  }

  /** Lets everybody through, because those who wait do not try again. */
  #open(): void {
    this.#unused = 0
    this.#openUntil = this.#clock.mono() + OPEN_MS
    this.#admitAll('pass')
  }
}

const placeOf = ({ isDistant }: Attempt) => (isDistant ? 'distant' : 'near')

/** Returns whether a key has another version than a condition needs, and will not get that one again soon. */
function isLate(
  { target, modRevision, version, value }: Compare,
  newest: ComparedVersion | undefined,
): boolean {
  if (!newest) return false
  // The client may know a newer version than this broker.
  if (target === CompareTarget.MOD) return newest.modRevision > modRevision
  if (target === CompareTarget.VERSION) return newest.version > version
  return newest.value !== undefined && !newest.value.equals(value)
}

/** Returns whether a condition needs exactly this version. */
function needs({ target, modRevision, version, value }: Compare, one: ComparedVersion | undefined): boolean {
  if (target === CompareTarget.MOD) return one?.modRevision === modRevision
  if (target === CompareTarget.VERSION) return one?.version === version
  return one?.value?.equals(value) === true
}
