/**
 * Finds the keys for which many clients compete, and lets their transactions take turns.
 *
 * A client reads a key, and writes it if nobody else has written it since. If n clients do so at the same
 * time, one of them succeeds, and all others try again. Without turns, that takes n² / 2 transactions. With
 * turns, it takes about 2 n.
 *
 * Only transactions that compete for such a key wait. Reads and all other transactions never do.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import { setNewest } from '../../base/collections/maps.ts'
import type { RpcCaller } from '../../base/rpc.ts'
import type { CommandOutcome } from '../machine/kv-machine.ts'
import { type Compare, CompareResult, CompareTarget, type TxnRequest } from '../messages.ts'
import { keyNameOf } from '../mvcc/keys.ts'
import type { KvEvent } from '../mvcc/write-set.ts'
import { ContendedKey, type ContentionStep } from './contended-key.ts'
import type { WatchChanges } from './watcher.ts'

/** The ways to carry out a transaction. */
export interface TxnExecutors {
  /** Writes it to the log. */
  readonly propose: () => Promise<CommandOutcome>
  /** Resolves when this broker has everything that the transaction must see. */
  readonly catchUp: () => Promise<void>
  /** Carries it out on what this broker has, if it fails as expected. */
  readonly fail: () => Promise<CommandOutcome>
}

/** The question of another broker for a turn. */
export interface TurnRequest {
  readonly condition: Compare
  readonly timeoutMs: number
  /** Time since the client's first attempt that had to give up waiting. */
  readonly waitedMs: number
}

export interface ContentionOptions {
  readonly clock: Clock
  /** Whether this broker grants the turns. */
  readonly isLeading: () => boolean
  /** Returns the result of the leader's `waitForTurn`, once this broker has what the leader then had. */
  readonly askForTurn: (question: TurnRequest) => Promise<boolean>
  /** Returns the changes of a key if `notice` does not get them, because the store has regions. */
  readonly watch?: (
    key: Buffer,
    signal: AbortSignal,
  ) => AsyncIterable<Pick<WatchChanges, 'events'>> | undefined
}

/** A key is contended after this many failures within this time. */
const FAILURES = 5
const FAILURES_MS = 1_000
/** Number of keys whose failures are counted. */
const COUNTED_MAX = 1_000
/** Number of keys that can be contended at the same time. */
const KEYS_MAX = 1_000
/** Longer keys have no turns, because their names would take too much memory. */
const KEY_BYTES_MAX = 4 << 10
/** A key is forgotten when nobody has competed for it for this time. */
const QUIET_MS = 2_000
/** The timeout of clients that have not said one. */
const TIMEOUT_MS = 7_000

export class Contention {
  readonly #options: ContentionOptions
  readonly #keys = new Map<string, ContendedKey>()
  readonly #failures = new Map<string, { count: number; readonly since: number }>()
  #cleaning: Timer | undefined

  constructor(options: ContentionOptions) {
    this.#options = options
  }

  /** Notes the changes of a revision. */
  notice(events: readonly KvEvent[]): void {
    if (this.#keys.size === 0) return
    for (const { kv } of events) this.#keys.get(keyNameOf(kv.key))?.change(kv)
  }

  find(key: Buffer): ContendedKey | undefined {
    return this.#keys.get(keyNameOf(key))
  }

  /** Carries out a transaction when it is time for it. */
  async run(txn: TxnRequest, caller: RpcCaller | undefined, ways: TxnExecutors): Promise<CommandOutcome> {
    const condition = this.#keys.size === 0 ? undefined : this.#findContended(txn)
    if (!condition) {
      const outcome = await ways.propose()
      if (outcome.txn?.succeeded === false) this.#recordFailure(txn)
      return outcome
    }
    const key = this.#keys.get(keyNameOf(condition.key))!
    const entering = key.enter(condition, caller)
    const hasTurn = entering === 'pass'
    let outcome = await (hasTurn ? ways.propose() : this.#takeTurn(key, condition, entering, caller, ways))
    // A client that has come too late for its turn waits for another one. The failure has changed nothing.
    if (hasTurn && outcome.txn?.succeeded === false && key.isLate(condition) && !this.#options.isLeading()) {
      outcome.snapshot?.release()
      outcome = await this.#takeTurn(key, condition, 'ask', caller, ways)
    }
    if (outcome.txn?.succeeded) await key.whenAnswerable(caller)
    return outcome
  }

  /** Resolves with true when a transaction of another broker has its turn, or with false if it gets none. */
  async waitForTurn({ condition, timeoutMs, waitedMs }: TurnRequest): Promise<boolean> {
    const name = keyNameOf(condition.key)
    this.#add(name)
    return (
      (await this.#keys.get(name)?.waitForTurn(condition, { hasGone: false, timeoutMs }, waitedMs)) ?? false
    )
  }

  close(): void {
    this.#cleaning?.cancel()
    for (const key of this.#keys.values()) key.close()
    this.#keys.clear()
  }

  async #takeTurn(
    key: ContendedKey,
    condition: Compare,
    entering: ContentionStep | Promise<ContentionStep>,
    caller: RpcCaller | undefined,
    { propose, catchUp, fail }: TxnExecutors,
  ): Promise<CommandOutcome> {
    // The question to the leader takes no time while the transaction waits.
    const current = entering === 'try' ? undefined : catchUp()
    current?.catch(() => {}) // it is awaited later, or not at all
    let permission = await entering
    if (permission === 'ask') {
      const timeoutMs = caller?.timeoutMs ?? TIMEOUT_MS
      const askLeader = (waitedMs: number) => this.#options.askForTurn({ condition, timeoutMs, waitedMs })
      permission = await key.ask(condition, caller, askLeader)
    }
    if (permission !== 'try') {
      await current
      return permission === 'fail' ? fail() : propose()
    }
    let hasChanged = false
    try {
      const outcome = await propose()
      hasChanged = outcome.txn?.succeeded === true
      return outcome
    } finally {
      key.leave(hasChanged)
    }
  }

  /** Returns the first condition of a transaction that is about a contended key which it would change. */
  #findContended({ compare, success, failure }: TxnRequest): Compare | undefined {
    // Who writes in any case does not compete.
    if (!failure.every(({ range }) => range)) return undefined
    const changes = ({ key }: Compare) =>
      success.some(({ put, deleteRange }) => (put ?? deleteRange)?.key.equals(key))
    return compare.find(one => isAboutVersion(one) && this.#keys.has(keyNameOf(one.key)) && changes(one))
  }

  #recordFailure({ compare }: TxnRequest): void {
    const now = this.#options.clock.mono()
    for (const one of compare) {
      if (!isAboutVersion(one)) continue
      const name = keyNameOf(one.key)
      const failures = this.#failures.get(name)
      if (failures && now - failures.since < FAILURES_MS) {
        failures.count++
        if (failures.count >= FAILURES) this.#add(name)
      } else setNewest(this.#failures, name, { count: 1, since: now }, COUNTED_MAX)
    }
  }

  #add(name: string): void {
    if (this.#keys.has(name) || this.#keys.size >= KEYS_MAX) return
    const { clock, isLeading } = this.#options
    this.#failures.delete(name)
    const key = new ContendedKey(clock, isLeading)
    this.#keys.set(name, key)
    this.#cleaning ??= this.#cleanLater()
    this.#follow(name, key).catch(() => {}) // then no transaction is late, and the key is forgotten
  }

  async #follow(name: string, key: ContendedKey): Promise<void> {
    for await (const { events } of this.#options.watch?.(Buffer.from(name, 'latin1'), key.closing.signal) ??
      [])
      for (const { kv } of events) key.learn(kv)
  }

  #cleanLater(): Timer {
    const clean = () => {
      for (const [name, { idleMs, closing }] of this.#keys) {
        if (idleMs < QUIET_MS) continue
        this.#keys.delete(name)
        closing.abort()
      }
      this.#cleaning = this.#keys.size > 0 ? this.#cleanLater() : undefined
    }
    return this.#options.clock.after(QUIET_MS, clean, 'kv-contention')
  }
}

/**
 * Returns whether a condition needs a certain version of a key. Clients that only want to create a key do not
 * try again when it exists, so their condition does not count.
 */
function isAboutVersion({ key, result, target, rangeEnd, modRevision, version }: Compare): boolean {
  if (result !== CompareResult.EQUAL || rangeEnd.length > 0 || key.length > KEY_BYTES_MAX) return false
  if (target === CompareTarget.MOD) return modRevision > 0
  return target === CompareTarget.VERSION ? version > 0 : target === CompareTarget.VALUE
}
