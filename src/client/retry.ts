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

/** Like `isTemporary`, for a caller that knows its topic to exist. Some brokers may not know it yet. */
export function isRetriable(error: unknown): boolean {
  if (error instanceof ConnectionError) return error.isTemporary
  return error instanceof KafkaError && error.isRetriable
}

export function isTemporary(error: unknown): boolean {
  return isRetriable(error) && !(error instanceof KafkaError && final.has(error.error))
}

/** Returns whether a broker has not answered in time. */
export function isSilence(error: unknown): error is ConnectionError {
  return error instanceof ConnectionError && error.code === 'ETIMEDOUT'
}

/** Returns whether a broker has answered, with an error that another attempt would get too. */
export function isFinalResponse(error: unknown): boolean {
  return error instanceof KafkaError && !isTemporary(error)
}

/**
 * Calls `attempt` until it succeeds. After a temporary error, `attempt` is called again, as long as there are
 * pauses. Any other error is thrown immediately. `failed` sees each error.
 */
export async function retrying<T>(
  pauses: Backoff,
  attempt: () => Promise<T>,
  failed?: (error: unknown) => void,
): Promise<T> {
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      failed?.(error)
      if (!(await pauses.after(error))) throw error
    }
  }
}

/**
 * The pauses between attempts, which grow from 50 ms to 1 s. After the timeout there are no more attempts.
 */
export class Backoff {
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #isClusterUp: () => Promise<boolean>
  #hasFailedOver = false
  #deadline: number
  #retries = 0

  /** `isClusterUp` returns whether a broker that has gone silent can have a successor. */
  constructor(clock: Clock, timeoutMs: number, isClusterUp = async () => false, waitedMs = 0) {
    this.#clock = clock
    this.#timeoutMs = timeoutMs
    this.#isClusterUp = isClusterUp
    this.#deadline = clock.mono() - waitedMs + timeoutMs
  }

  /**
   * Like `next`, but returns false at once if another attempt would not help. It takes a whole timeout to
   * notice a silent broker, so the timeout then begins again, once. If the wait began after the deadline, the
   * attempt has had that chance in a loop of its own.
   */
  async after(error: unknown, mayPass = isTemporary): Promise<boolean> {
    const beganInTime = ({ waitedMs = this.#timeoutMs }: ConnectionError) =>
      this.#clock.mono() - waitedMs < this.#deadline
    if (isSilence(error) && !this.#hasFailedOver && beganInTime(error)) {
      this.#hasFailedOver = true
      if (await this.#isClusterUp()) {
        this.#deadline = this.#clock.mono() + this.#timeoutMs
        return true
      }
    }
    return mayPass(error) && this.next()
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
