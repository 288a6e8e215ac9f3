/** Retries operations that may soon succeed, until a timeout. */
import { backoffMs } from '../base/backoff.ts'
import { type Clock, pause } from '../base/clock.ts'
import { KafkaError } from '../protocol/errors.ts'
import { ConnectionError } from './connection-error.ts'

const BACKOFF = { minMs: 50, maxMs: 1_000 }

/**
 * Errors that Kafka calls retriable, but that usually mean a mistyped name. Retries would only delay the
 * error message.
 */
const final = new Set(['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID', 'ELECTION_NOT_NEEDED'])

export function isTemporary(error: unknown): boolean {
  if (error instanceof ConnectionError) return error.isTemporary
  return error instanceof KafkaError && error.isRetriable && !final.has(error.error)
}

/** Returns whether a broker has answered, with an error that another attempt would get too. */
export function isFinalResponse(error: unknown): boolean {
  return error instanceof KafkaError && !isTemporary(error)
}

/**
 * Calls `attempt` until it succeeds. After a temporary error, `attempt` is called again, unless `timeoutMs`
 * has passed. Any other error is thrown immediately. `failed` sees each error.
 */
export async function retrying<T>(
  clock: Clock,
  timeoutMs: number,
  attempt: () => Promise<T>,
  failed?: (error: unknown) => void,
): Promise<T> {
  const pauses = new Backoff(clock, timeoutMs)
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      failed?.(error)
      if (!isTemporary(error) || !(await pauses.next())) throw error
    }
  }
}

/**
 * The pauses between attempts, which grow from 50 ms to 1 s. After the timeout there are no more attempts.
 */
export class Backoff {
  readonly #clock: Clock
  readonly #deadline: number
  #retries = 0

  constructor(clock: Clock, timeoutMs: number) {
    this.#clock = clock
    this.#deadline = clock.mono() + timeoutMs
  }

  /**
   * Waits before the next attempt, and returns true. If the next attempt would be after the timeout, returns
   * false without waiting.
   */
  async next(): Promise<boolean> {
    const pauseMs = backoffMs(this.#retries, BACKOFF)
    if (this.#clock.mono() + pauseMs > this.#deadline) return false
    this.#retries++
    await pause(this.#clock, pauseMs, 'client-pause')
    return true
  }
}
