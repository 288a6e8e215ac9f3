/**
 * Slows down clients that exceed a quota, and clients that write to a disk that is nearly full.
 *
 * As in Kafka since KIP-219, the client gets its response without a delay. The response contains the throttle
 * time. For that time, the broker does not read from the connection, so throttling also works for clients
 * that ignore the throttle time.
 *
 * The methods that count the usage of a request return the throttle time in milliseconds, so that the caller
 * can put it into the response. They also make the broker stop reading from the connection for this time.
 */
import type { Clock } from '../../base/clock.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import { QuotaKey } from '../../cluster/controller/client-quota-alteration.ts'
import type { Charge } from '../../cluster/controller/controller.ts'
import type { ClientQuotas } from '../../cluster/metadata/client-quotas.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { Config } from '../settings/load.ts'
import { QuotaAccounts } from './quota-accounts.ts'
import { type ClientQuotaKey, type Limit, QuotaLimits } from './quota-limits.ts'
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

/**
 * The largest size of a fetch response, as a fraction of the bytes that the quota allows in one window. If
 * responses are small, a client receives records at a steady rate.
 */
const FETCH_SHARE = 1 / 4
/** The longest throttle time in milliseconds that fits into a response. */
const THROTTLE_MS_MAX = 2 ** 31 - 1

/** The client that sent a request. */
interface Caller {
  readonly clientId: string | null
  readonly session: { readonly user: string; mute(ms: number): void }
}

/** Measures the usage of all clients, and throttles the clients that exceed a quota. */
export class Throttle {
  readonly #options: ThrottleOptions
  readonly #limits: QuotaLimits
  readonly #produced: QuotaAccounts<RateMeter>
  readonly #fetched: QuotaAccounts<RateMeter>
  readonly #worked: QuotaAccounts<RateMeter>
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
    const newMeter = () => new RateMeter(options.windows)
    this.#produced = new QuotaAccounts(newMeter)
    this.#fetched = new QuotaAccounts(newMeter)
    this.#worked = new QuotaAccounts(newMeter)
    this.#connected = new QuotaAccounts(newMeter)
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
    const quotaMs = this.#limits.has(QuotaKey.PRODUCER_BYTE_RATE) ? this.#recordProduced(caller, bytes) : 0
    if (diskMs === 0 && quotaMs === 0) return 0
    return diskMs > quotaMs ? this.#mute(caller, 'disk', diskMs) : this.#mute(caller, 'produce', quotaMs)
  }

  /** Returns the largest number of record bytes that a fetch response may contain. */
  fetchBytesMax(caller: Caller): number {
    if (!this.#limits.has(QuotaKey.CONSUMER_BYTE_RATE)) return Number.POSITIVE_INFINITY
    const found = this.#find(QuotaKey.CONSUMER_BYTE_RATE, caller)
    if (!found) return Number.POSITIVE_INFINITY
    return Math.max(1, Math.floor(((found.limit * this.#options.windows.ms) / 1_000) * FETCH_SHARE))
  }

  /**
   * Counts the record bytes of a fetch response before it is sent, and returns the throttle time. If the
   * throttle time is not 0, the response must be sent without its records.
   */
  fetched(caller: Caller, bytes: number): number {
    if (bytes === 0 || !this.#limits.has(QuotaKey.CONSUMER_BYTE_RATE)) return 0
    const found = this.#find(QuotaKey.CONSUMER_BYTE_RATE, caller)
    if (!found) return 0
    const delayMs = this.#fetched.of(found.account).take(bytes, found.limit, this.#now)
    return this.#mute(caller, 'fetch', delayMs)
  }

  /** Whether any client has a quota on request time. */
  get countsTime(): boolean {
    return this.#limits.has(QuotaKey.REQUEST_PERCENTAGE)
  }

  /** Counts the time for which a request has occupied the event loop, and returns the throttle time. */
  worked(caller: Caller, busyMs: number): number {
    const found = this.#find(QuotaKey.REQUEST_PERCENTAGE, caller)
    if (!found) return 0
    const meter = this.#worked.of(found.account)
    meter.record(busyMs, this.#now)
    const delayMs = meter.delayMs(found.limit * 10, this.#now) // 1 % of a second is 10 ms
    // As in Kafka, the throttle time is at most the length of one window. Request times are measured too
    // roughly to justify a longer one.
    return this.#mute(caller, 'request', Math.min(delayMs, this.#options.windows.ms))
  }

  /**
   * Returns a counter for the partitions that a request creates or deletes. If the client is above its quota
   * and `isStrict` is true, the request is refused. If `isStrict` is false, the broker serves the request,
   * and then throttles the client.
   */
  mutations(caller: Caller, isStrict: boolean): MutationCharge {
    const found = this.#limits.has(QuotaKey.CONTROLLER_MUTATION_RATE)
      ? this.#find(QuotaKey.CONTROLLER_MUTATION_RATE, caller)
      : undefined
    if (!found) return NO_CHARGE
    const { limit } = found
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

  #find(key: ClientQuotaKey, { session, clientId }: Caller): Limit | undefined {
    return this.#limits.find(key, session.user, clientId ?? '')
  }

  #recordProduced(caller: Caller, bytes: number): number {
    const found = this.#find(QuotaKey.PRODUCER_BYTE_RATE, caller)
    if (!found) return 0
    const meter = this.#produced.of(found.account)
    meter.record(bytes, this.#now)
    return meter.delayMs(found.limit, this.#now)
  }

  #mute({ session }: Caller, kind: ThrottleKind, delayMs: number): number {
    const ms = this.#count(kind, Math.min(delayMs, THROTTLE_MS_MAX))
    if (ms > 0) session.mute(ms)
    return ms
  }

  #count(kind: ThrottleKind, ms: number): number {
    if (ms === 0) return 0
    this.counters[kind].times++
    this.counters[kind].ms += ms
    return ms
  }
}

/** Counts the partitions that one request creates or deletes. */
export interface MutationCharge {
  readonly take: Charge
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
