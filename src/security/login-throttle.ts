/**
 * Limits how fast clients can guess passwords, without keeping a user out.
 *
 * A stranger is a client at an address from which the user has not logged in lately. The attempts of
 * strangers are counted for each name, for each network, and for both together. So one network cannot use up
 * what a name has, and many networks together guess no faster than one. The addresses that a user has used
 * are counted by themselves: nothing that others do counts there.
 *
 * Invariant: whether an attempt is admitted never depends on its password. Otherwise a refusal would be as
 * good as the answer, and would cost the attacker nothing.
 *
 * Whatever clients send, the memory is limited, and they cannot make the broker forget their failures: names
 * and networks share a fixed number of counts. Which ones share a count depends on a secret.
 */
import { setNewest } from '../base/collections/maps.ts'
import { onAbort } from '../base/connection-fault.ts'
import { canonicalIp, networkOf } from '../base/ip-address.ts'
import type { Random } from '../base/random.ts'
import { hmac } from './hashes.ts'

/** Thrown if too many attempts wait for an answer. */
export class TooManyLoginsError extends Error {
  override name = 'TooManyLoginsError'
}

/** The attempts of some clients. */
interface Attempts {
  waiting: number
  failures: number
  /** The time of the last failure. */
  failedMs: number
  /** The clients that wait for room here, in the order of their arrival. */
  queue?: Set<() => void>
}

type Limit = readonly [attempts: Attempts, waitingMax: number]

/** Maximum number of attempts that wait at the same time. */
const WAITING_MAX = {
  /** For one name, from all networks of strangers. */
  name: 10,
  /** From one network, for all names. */
  network: 50,
  /** From one network for one name, or from an address that the user has used. */
  client: 3,
  strangers: 500,
} as const
/** Number of clients of one network that `beginInTurn` lets wait. */
const QUEUED_MAX = 1_000
/** Time after which failures are forgotten. */
const MEMORY_MS = 60_000
const COUNTS = 4_096
/** Number of addresses that are remembered because their users have logged in. */
const FAMILIAR_MAX = 10_000

/** An attempt that waits for an answer. */
export interface LoginAttempt {
  /** Notes that the password was wrong. Returns how many failures there were lately. */
  failed(): number
  end(): void
}

export class LoginThrottle {
  readonly #now: () => number
  readonly #names: Counts
  readonly #networks: Counts
  readonly #clients: Counts
  /** The attempts of users from addresses that they have used, the latest last. */
  readonly #familiar = new Map<string, Attempts>()
  readonly #strangers = newAttempts()

  constructor(now: () => number, random: Random) {
    this.#now = now
    const secret = random.bytes(32)
    this.#names = new Counts(secret)
    this.#networks = new Counts(secret)
    this.#clients = new Counts(secret)
  }

  /** Lets a client try a password. Throws a `TooManyLoginsError` if it must try later. */
  begin(user: string, host: string): LoginAttempt {
    const familiar = this.#familiarLimits(user, host)
    const own = familiar ?? [...this.#networkLimits(user, host), [this.#names.of(user), WAITING_MAX.name]]
    const all: Limit[] = familiar ?? [...own, [this.#strangers, WAITING_MAX.strangers]]
    if (all.some(isFull)) throw new TooManyLoginsError()
    return {
      failed: () => Math.max(...own.map(([attempts]) => this.#recordFailure(attempts))),
      end: occupy(all),
    }
  }

  /**
   * Like `begin`, but waits if the client's network is only busy: its attempts fill the limit, and none has
   * failed lately. That is how many users behind one proxy look when they all start.
   */
  beginInTurn(user: string, host: string): LoginAttempt | Promise<LoginAttempt> {
    if (this.#familiarLimits(user, host)) return this.begin(user, host)
    const network = this.#networks.of(networkOf(host))
    const hasFailed = () => network.failures > 0 && this.#now() - network.failedMs <= MEMORY_MS
    const isBusy = isFull([network, WAITING_MAX.network]) && !hasFailed()
    if (!isBusy || (network.queue?.size ?? 0) >= QUEUED_MAX) return this.begin(user, host)
    return new Promise((resolve, reject) => {
      network.queue ??= new Set()
      network.queue.add(() => {
        try {
          if (hasFailed()) throw new TooManyLoginsError()
          resolve(this.begin(user, host))
        } catch (error) {
          reject(error)
        }
      })
    })
  }

  /**
   * Waits until a client may try a password, and returns the function that ends its attempt. This is for
   * Kafka's clients, which take any refusal as final. Only their own network counts: after a change of a
   * password, a fleet that retries the old one must not hold up the machines that have the new one.
   */
  whenAdmitted(user: string, host: string, signal: AbortSignal): Promise<() => void> {
    const limits = this.#familiarLimits(user, host) ?? this.#networkLimits(user, host)
    return new Promise((resolve, reject) => {
      signal.throwIfAborted()
      let full: Attempts | undefined
      const leave = () => {
        full?.queue?.delete(enter)
        reject(signal.reason)
      }
      const enter = () => {
        full = limits.find(isFull)?.[0]
        if (full) {
          full.queue ??= new Set()
          full.queue.add(enter)
          return
        }
        stopListening()
        resolve(occupy(limits))
      }
      const stopListening = onAbort(signal, leave)
      enter()
    })
  }

  /** Notes that a user has logged in from an address. Its failures remain: an attacker may share it. */
  succeeded(user: string, host: string): void {
    const key = familiarKey(user, host)
    const attempts = this.#familiar.get(key) ?? newAttempts()
    setNewest(this.#familiar, key, attempts, FAMILIAR_MAX)
  }

  #familiarLimits(user: string, host: string): Limit[] | undefined {
    const attempts = this.#familiar.get(familiarKey(user, host))
    return attempts && [[attempts, WAITING_MAX.client]]
  }

  #networkLimits(user: string, host: string): Limit[] {
    const network = networkOf(host)
    return [
      [this.#clients.of(`${network} ${user}`), WAITING_MAX.client],
      [this.#networks.of(network), WAITING_MAX.network],
    ]
  }

  /** Returns how many failures there were lately, with this one. */
  #recordFailure(attempts: Attempts): number {
    const now = this.#now()
    if (now - attempts.failedMs > MEMORY_MS) attempts.failures = 0
    attempts.failedMs = now
    return ++attempts.failures
  }
}

/** A fixed number of counts for any number of names. */
class Counts {
  readonly #secret: Buffer
  readonly #all = new Map<number, Attempts>()

  constructor(secret: Buffer) {
    this.#secret = secret
  }

  of(name: string): Attempts {
    const place = hmac('sha256', this.#secret, name).readUInt32BE() % COUNTS
    return this.#all.getOrInsertComputed(place, newAttempts)
  }
}

function isFull([{ waiting }, waitingMax]: Limit): boolean {
  return waiting >= waitingMax
}

/** Takes a place under each limit. Returns the function that passes the places on. */
function occupy(limits: readonly Limit[]): () => void {
  for (const [attempts] of limits) attempts.waiting++
  return () => {
    for (const [attempts] of limits) attempts.waiting--
    for (const limit of limits) {
      const [{ queue }] = limit
      for (const enter of queue ?? []) {
        if (isFull(limit)) break
        queue!.delete(enter)
        enter()
      }
    }
  }
}

function newAttempts(): Attempts {
  return { waiting: 0, failures: 0, failedMs: 0 }
}

function familiarKey(user: string, host: string): string {
  return `${canonicalIp(host) ?? host} ${user}`
}
