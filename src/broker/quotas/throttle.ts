/**
 * Slows down clients that exceed a quota, and clients that write to a disk that is nearly full.
 *
 * As in Kafka since KIP-219, the client gets its response without a delay. The response contains the throttle
 * time. For that time, the broker does not read from the connection, so throttling also works for clients
 * that ignore the throttle time.
 *
 * The methods that count the usage of a request return the throttle time in milliseconds, so that the caller
 * can put it into the response. They also make the broker stop reading from the connection for this time.
 *
 * A service may open a client for each request of its user, so a wait that ends with the connection would
 * limit nothing. For the clients of services, the quota's account keeps the wait instead (`serviceWaitMs`).
 */
import type { Clock } from '../../base/clock.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import { QuotaKey } from '../../cluster/controller/client-quota-alteration.ts'
import type { ChargeMutations } from '../../cluster/controller/controller.ts'
import type { ClientQuotas } from '../../cluster/metadata/client-quotas.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import { SERVICE_LISTENER } from '../../settings/listeners.ts'
import type { Config } from '../../settings/load.ts'
import { QuotaAccounts } from './quota-accounts.ts'
import { type ClientQuotaKey, type QuotaLimit, QuotaLimits } from './quota-limits.ts'
import { type QuotaWindows, RateMeter } from './quota-meter.ts'

export interface ThrottleOptions {
  quotas: ClientQuotas
  windows: QuotaWindows
  mutationWindows: QuotaWindows
  clock: Clock
  /** Returns the time in milliseconds that producers must wait because a disk is nearly full. */
  diskMs: () => number
}

export type ThrottleKind = 'produce' | 'fetch' | 'request' | 'controller-mutation' | 'connection' | 'disk'

/** The size of a response that causes only a short wait, as a fraction of the quota of one window. */
const STEADY_WINDOWS = 1 / 4
/** The longest time for which a client saves up its quota before it gets a response. */
const ADVANCE_MS_MAX = 500
/** The longest throttle time in milliseconds that fits into a response. */
const THROTTLE_MS_MAX = 2 ** 31 - 1

/** The client that sent a request. */
interface Caller {
  readonly clientId: string | null
  readonly session: { readonly user: string; readonly listenerName: string; mute(ms: number): void }
}

/** A time until which a client must wait. */
class Wait {
  #until = 0
  /** The quota from which the wait was computed. The wait does not apply under any other. */
  #limit = 0

  extend(ms: number, limit: number, now: number): void {
    this.#until = now + Math.max(ms, this.remainingMs(limit, now))
    this.#limit = limit
  }

  remainingMs(limit: number, now: number): number {
    return limit === this.#limit ? Math.max(0, Math.ceil(this.#until - now)) : 0
  }
}

/** The usage of an account. */
class Account extends RateMeter {
  /** The wait that the clients of services have incurred. */
  readonly serviceWait = new Wait()
  /** Lasts until what was borrowed is paid for, even if the windows forget it earlier. */
  readonly #debt = new Wait()

  /**
   * Like `take`, but a large amount is mostly paid for afterwards. A client that had to save up for responses
   * as large as all windows would get only half of its quota.
   */
  borrow(amount: number, limit: number, now: number): number {
    const advance = Math.min(amount, (limit * ADVANCE_MS_MAX) / 1_000)
    const delayMs = Math.max(this.delayMs(limit, now, advance), this.#debt.remainingMs(limit, now))
    if (delayMs > 0) return delayMs
    this.record(amount, now)
    this.#debt.extend(this.delayMs(limit, now), limit, now)
    return 0
  }
}

/** Measures the usage of all clients, and throttles the clients that exceed a quota. */
export class Throttle {
  readonly #options: ThrottleOptions
  readonly #limits: QuotaLimits
  readonly #produced: QuotaAccounts<Account>
  readonly #fetched: QuotaAccounts<Account>
  readonly #worked: QuotaAccounts<Account>
  readonly #connected: QuotaAccounts<RateMeter>
  readonly #mutated: QuotaAccounts<TokenBucket>
  readonly counters: Record<ThrottleKind, { times: number; ms: number }> = {
    produce: { times: 0, ms: 0 },
    fetch: { times: 0, ms: 0 },
    request: { times: 0, ms: 0 },
    'controller-mutation': { times: 0, ms: 0 },
    connection: { times: 0, ms: 0 },
    disk: { times: 0, ms: 0 },
  }

  constructor(options: ThrottleOptions) {
    this.#options = options
    this.#limits = new QuotaLimits(options.quotas)
    const { mutationWindows: mutations } = options
    const newAccount = () => new Account(options.windows)
    this.#produced = new QuotaAccounts(newAccount)
    this.#fetched = new QuotaAccounts(newAccount)
    this.#worked = new QuotaAccounts(newAccount)
    this.#connected = new QuotaAccounts(() => new RateMeter(options.windows))
    this.#mutated = new QuotaAccounts(() => new TokenBucket(mutations.count * mutations.ms))
    const accounts: { [key: string]: { clear(): void } } = {
      [QuotaKey.PRODUCER_BYTE_RATE]: this.#produced,
      [QuotaKey.CONSUMER_BYTE_RATE]: this.#fetched,
      [QuotaKey.REQUEST_PERCENTAGE]: this.#worked,
      [QuotaKey.CONNECTION_CREATION_RATE]: this.#connected,
      [QuotaKey.CONTROLLER_MUTATION_RATE]: this.#mutated,
    }
    this.#limits.onNone = key => accounts[key]?.clear()
  }

  /** The number of accounts for all kinds of quotas together. */
  get accountCount(): number {
    const kinds = [this.#produced, this.#fetched, this.#worked, this.#connected, this.#mutated]
    return kinds.reduce((sum, { count }) => sum + count, 0)
  }

  /** Counts the bytes of a produce request, and returns the throttle time. */
  produced(caller: Caller, bytes: number): number {
    const diskMs = this.#options.diskMs()
    const quotaMs = this.#recordProduced(caller, bytes)
    if (diskMs === 0 && quotaMs === 0) return 0
    return diskMs > quotaMs ? this.#mute(caller, 'disk', diskMs) : this.#mute(caller, 'produce', quotaMs)
  }

  /**
   * Returns the largest number of record bytes that a Fetch response may contain. As in Kafka, this is the
   * quota of all windows but one.
   */
  fetchBytesMax(caller: Caller): number {
    return this.#fetchBytesIn(isService(caller) ? STEADY_WINDOWS : this.#options.windows.count - 1, caller)
  }

  /** Returns the same for a client that cannot wait for long, because it has locks to renew. */
  steadyBytesMax(caller: Caller): number {
    return this.#fetchBytesIn(STEADY_WINDOWS, caller)
  }

  #fetchBytesIn(windows: number, caller: Caller): number {
    const found = this.#find(QuotaKey.CONSUMER_BYTE_RATE, caller)
    if (!found) return Number.POSITIVE_INFINITY
    return Math.max(1, Math.floor(((found.limit * this.#options.windows.ms) / 1_000) * windows))
  }

  /**
   * Counts the record bytes of a fetch response before it is sent, and returns the throttle time. If the
   * throttle time is not 0, the response must be sent without its records.
   */
  fetched(caller: Caller, bytes: number): number {
    if (bytes === 0) return 0
    const found = this.#find(QuotaKey.CONSUMER_BYTE_RATE, caller)
    if (!found) return 0
    const account = this.#fetched.of(found.account)
    const delayMs = account.borrow(bytes, found.limit, this.#now)
    if (isService(caller)) account.serviceWait.extend(delayMs, found.limit, this.#now)
    return this.#mute(caller, 'fetch', delayMs)
  }

  /**
   * Counts the bytes of further copies that a service has sent of a fetch, and returns how long it must wait.
   */
  copied(caller: Caller, bytes: number): number {
    const found = this.#find(QuotaKey.CONSUMER_BYTE_RATE, caller)
    if (!found) return 0
    const account = this.#fetched.of(found.account)
    if (bytes > 0) {
      account.record(bytes, this.#now)
      const delayMs = this.#count('fetch', account.delayMs(found.limit, this.#now))
      account.serviceWait.extend(delayMs, found.limit, this.#now)
    }
    return account.serviceWait.remainingMs(found.limit, this.#now)
  }

  /** Returns whether any quota applies to the fetches of a client. */
  limitsFetches(caller: Caller): boolean {
    return [QuotaKey.CONSUMER_BYTE_RATE, QuotaKey.REQUEST_PERCENTAGE].some(key => this.#find(key, caller))
  }

  /** Whether any client has a quota on request time. */
  get countsTime(): boolean {
    return this.#limits.has(QuotaKey.REQUEST_PERCENTAGE)
  }

  /** Counts the time for which a request has occupied the event loop, and returns the throttle time. */
  worked(caller: Caller, busyMs: number): number {
    const found = this.#find(QuotaKey.REQUEST_PERCENTAGE, caller)
    if (!found) return 0
    const account = this.#worked.of(found.account)
    account.record(busyMs, this.#now)
    const neededMs = account.delayMs(found.limit * 10, this.#now) // 1 % of a second is 10 ms
    // As in Kafka, the throttle time is at most the length of one window. Request times are measured too
    // roughly to justify a longer one.
    const delayMs = Math.min(neededMs, this.#options.windows.ms)
    if (isService(caller)) account.serviceWait.extend(delayMs, found.limit, this.#now)
    return this.#mute(caller, 'request', delayMs)
  }

  /**
   * Returns the time in milliseconds for which a request of a service's client must wait, because such a
   * client has exceeded a quota that counts this request. Sockets cause no such wait: a user's busy producer
   * would otherwise lock that user out of all services.
   */
  serviceWaitMs(caller: Caller, apiKey: number): number {
    const waitMs = (key: ClientQuotaKey, accounts: QuotaAccounts<Account>) => {
      const found = this.#find(key, caller)
      return (found && accounts.find(found.account)?.serviceWait.remainingMs(found.limit, this.#now)) ?? 0
    }
    return Math.max(
      waitMs(QuotaKey.REQUEST_PERCENTAGE, this.#worked),
      apiKey === Produce.key ? waitMs(QuotaKey.PRODUCER_BYTE_RATE, this.#produced) : 0,
      apiKey === Fetch.key ? waitMs(QuotaKey.CONSUMER_BYTE_RATE, this.#fetched) : 0,
    )
  }

  /**
   * Returns a counter for the partitions that a request creates or deletes. If the client is above its quota
   * and `knowsRefusal` is true, the request is refused. Otherwise the broker serves the request, and then
   * throttles the client. A service's client is always refused, because the controller cannot make a
   * forwarded request wait.
   */
  mutations(caller: Caller, knowsRefusal: boolean): MutationCharge {
    const found = this.#find(QuotaKey.CONTROLLER_MUTATION_RATE, caller)
    if (!found) return NO_CHARGE
    const { limit } = found
    const isStrict = knowsRefusal || isService(caller)
    const bucket = this.#mutated.of(found.account)
    let delayMs = 0
    return {
      take: partitions => {
        if (isStrict) {
          delayMs = Math.max(delayMs, bucket.delayMs(limit, this.#now))
          if (delayMs > 0) throw new KafkaError('THROTTLING_QUOTA_EXCEEDED', MUTATION_REFUSED)
        }
        bucket.record(partitions, limit, this.#now)
        if (!isStrict) delayMs = Math.max(delayMs, bucket.delayMs(limit, this.#now))
      },
      settle: () => this.#mute(caller, 'controller-mutation', delayMs),
    }
  }

  /**
   * Counts a new connection. Returns 0 if the connection is within the quota of its address. Otherwise
   * returns the time in milliseconds after which the caller must close the connection.
   */
  connected(host: string): number {
    const found = this.#limits.connectionsFrom(host)
    if (!found) return 0
    const delayMs = this.#connected.of(found.account).take(1, found.limit, this.#now)
    return this.#count('connection', Math.min(delayMs, this.#options.windows.ms))
  }

  get #now(): number {
    return this.#options.clock.mono()
  }

  #find(key: ClientQuotaKey, { session, clientId }: Caller): QuotaLimit | undefined {
    return this.#limits.has(key) ? this.#limits.find(key, session.user, clientId ?? '') : undefined
  }

  #recordProduced(caller: Caller, bytes: number): number {
    const found = this.#find(QuotaKey.PRODUCER_BYTE_RATE, caller)
    if (!found) return 0
    const account = this.#produced.of(found.account)
    account.record(bytes, this.#now)
    const delayMs = account.delayMs(found.limit, this.#now)
    if (isService(caller)) account.serviceWait.extend(delayMs, found.limit, this.#now)
    return delayMs
  }

  #mute(caller: Caller, kind: ThrottleKind, delayMs: number): number {
    const ms = this.#count(kind, Math.min(delayMs, THROTTLE_MS_MAX))
    if (ms > 0 && (kind === 'disk' || !isService(caller))) caller.session.mute(ms)
    return ms
  }

  #count(kind: ThrottleKind, ms: number): number {
    if (ms === 0) return 0
    this.counters[kind].times++
    this.counters[kind].ms += ms
    return ms
  }
}

function isService({ session }: Caller): boolean {
  return session.listenerName === SERVICE_LISTENER
}

/** Counts the partitions that one request creates or deletes. */
export interface MutationCharge {
  readonly take: ChargeMutations
  /**
   * Throttles the client if it is above its quota. Returns the throttle time in milliseconds for the
   * response.
   */
  settle(): number
}

const NO_CHARGE: MutationCharge = { take: () => {}, settle: () => 0 }
const MUTATION_REFUSED = 'The throttling quota has been exceeded.'

/**
 * Creates the throttle of a broker. `diskMs` returns how long producers are delayed for a disk that is nearly
 * full.
 */
export function openThrottle(
  { config, clock }: { config: Config; clock: Clock },
  quotas: ThrottleOptions['quotas'],
  diskMs: () => number,
): Throttle {
  return new Throttle({
    quotas,
    windows: {
      count: config.value('quota.window.num'),
      ms: config.value('quota.window.size.seconds') * 1_000,
    },
    mutationWindows: {
      count: config.value('controller.quota.window.num'),
      ms: config.value('controller.quota.window.size.seconds') * 1_000,
    },
    clock,
    diskMs,
  })
}
