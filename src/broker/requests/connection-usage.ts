/**
 * Keeps what the console shows of a connection: who uses it, how much, and which errors it was last sent.
 *
 * Hot path: a successful request only raises counters.
 */
import type { Clock } from '../../base/clock.ts'
import { truncateName } from '../../protocol/errors.ts'

/** An error in a response, with its repetitions. */
export interface SentError {
  readonly api: string
  readonly errorCode: number
  /** The first topic that had the error, if the error is about topics. */
  readonly topic: string | undefined
  readonly count: number
  readonly at: number
}

const ERRORS_MAX = 3

export class ConnectionUsage {
  readonly #clock: Clock
  readonly openedAt: number
  /** The id in the first request. Clients do not change it. */
  clientId: string | undefined
  requests = 0
  bytesIn = 0
  bytesOut = 0
  /** The last different errors, the newest first. */
  errors: readonly SentError[] = []

  constructor(clock: Clock) {
    this.#clock = clock
    this.openedAt = clock.wall()
  }

  recordRequest(clientId: string | null, bytes: number): void {
    this.clientId ??= truncateName(clientId ?? '')
    this.requests++
    this.bytesIn += bytes
  }

  recordError(api: string, errorCode: number, name: string | undefined): void {
    const topic = name && truncateName(name)
    const same = this.errors.find(
      one => one.api === api && one.errorCode === errorCode && one.topic === topic,
    )
    const error = { api, errorCode, topic, count: (same?.count ?? 0) + 1, at: this.#clock.wall() }
    this.errors = [error, ...this.errors.filter(one => one !== same)].slice(0, ERRORS_MAX)
  }
}
