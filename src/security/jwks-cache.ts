/**
 * Keeps the public keys of an identity provider (a JWKS, RFC 7517) up to date.
 *
 * The keys are read again at intervals, and when a token names an unknown key, because providers change their
 * keys. Anybody can send such a token, so this happens at most once in ten seconds. While the keys cannot be
 * read, the last ones remain in use. Before the first ones are there, no token is accepted.
 */

import type * as Jose from 'jose'
import { backoffMs } from '../base/backoff.ts'
import type { Clock, Timer } from '../base/clock.ts'
import { hasCode } from '../base/disk.ts'
import type { Logger } from '../base/logger.ts'
import type { FindKey } from './bearer-tokens.ts'
import { TokenError } from './sasl/oauth-bearer.ts'

export interface JwksCacheOptions {
  /** The address of the keys, for the log. */
  readonly url: string
  /** Reads the keys as JSON. */
  readonly read: () => Promise<string>
  readonly refreshMs: number
  /** Time until the keys are read again after a failure. It doubles with each further failure. */
  readonly retryMs: number
  readonly retryMsMax: number
  readonly clock: Clock
  readonly logger: Logger
}

/** Shortest time between two reads that tokens with an unknown key cause. */
const UNKNOWN_KEY_MS = 10_000

export class JwksCache {
  readonly #options: JwksCacheOptions
  #find: Jose.LocalJWKSet | undefined
  #reading: Promise<void> | undefined
  #readAt = -Infinity
  #retries = 0
  #timer: Timer | undefined
  #isClosed = false

  constructor(options: JwksCacheOptions) {
    this.#options = options
  }

  /** Whether any keys are known. */
  get isLoaded(): boolean {
    return this.#find !== undefined
  }

  /** Reads the keys now. If that fails, the next attempt is scheduled. */
  refresh(): Promise<void> {
    this.#reading ??= this.#read().finally(() => {
      this.#reading = undefined
    })
    return this.#reading
  }

  readonly findKey: FindKey = async (header, token) => {
    // A client can connect before the broker has read the first keys.
    if (!this.#find) await this.#reading
    try {
      return await this.#lookUp(header, token)
    } catch (error) {
      const isUnknown = hasCode(error, 'ERR_JWKS_NO_MATCHING_KEY')
      const isRecent = this.#options.clock.mono() - this.#readAt < UNKNOWN_KEY_MS
      if (!isUnknown || (isRecent && !this.#reading)) throw error
    }
    await this.refresh()
    return this.#lookUp(header, token)
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #lookUp(...[header, token]: Parameters<FindKey>): Promise<Jose.CryptoKey> {
    if (!this.#find) throw new TokenError("the identity provider's keys have not been loaded yet")
    return this.#find(header, token)
  }

  async #read(): Promise<void> {
    const { url, read, refreshMs, retryMs, retryMsMax, clock, logger } = this.#options
    this.#readAt = clock.mono()
    try {
      const { createLocalJWKSet } = await import('jose')
      this.#find = createLocalJWKSet(JSON.parse(await read()))
      this.#retries = 0
      this.#schedule(refreshMs)
    } catch (error) {
      const text = `cannot read the token verification keys from ${url}: ${error}`
      logger.limited('token-keys', { event: 'token-keys-not-read', url }, text)
      this.#schedule(backoffMs(this.#retries++, { minMs: retryMs, maxMs: retryMsMax }))
    }
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel()
    if (!this.#isClosed)
      this.#timer = this.#options.clock.after(delayMs, () => void this.refresh(), 'token-keys')
  }
}
