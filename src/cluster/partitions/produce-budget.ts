/**
 * Limits the work of validating all batches of one request. Each batch has limits of its own, but a request
 * can have thousands of batches.
 *
 * Work is counted in decompressed bytes; see `workOf`. The first batch always has budget, and the error for
 * the others is retriable. So a producer with extremely compressible records is slowed down, but loses
 * nothing.
 */
import { Semaphore } from '../../base/semaphore.ts'
import type { DecompressionLimits } from '../../protocol/compression.ts'
import { KafkaError, LimitError } from '../../protocol/errors.ts'

/** Every request may cost as much as this many batches of the largest size. */
const LARGEST_BATCHES = 8
/** Each byte that the client has really sent pays for this much more. */
const WORK_PER_REQUEST_BYTE = 100
/** Checking a record or a header takes about as long as decompressing this many bytes. */
const WORK_PER_ITEM = 8

export function workOf(decompressedBytes: number, recordsAndHeaders: number): number {
  return decompressedBytes + WORK_PER_ITEM * recordsAndHeaders
}

interface Client {
  readonly user?: string
  readonly clientHost?: string
  readonly isClosed: boolean
  readonly isDisconnected?: boolean
}

export class ProduceBudget {
  readonly requestBytes: number
  spent = 0
  readonly #client: Client | undefined
  readonly #outlivesClient: boolean
  #deferred: Semaphore | undefined
  #refusal: KafkaError | undefined

  /** The budget ends when `client` disconnects, unless it `outlivesClient`. */
  constructor(requestBytes: number, client?: Client, outlivesClient = false) {
    this.#outlivesClient = outlivesClient
    this.#client = client
    this.requestBytes = requestBytes
  }

  get flow(): string {
    return `${this.#client?.clientHost} ${this.#client?.user}`
  }

  get isAbandoned(): boolean {
    if (this.#outlivesClient) return false
    return this.#client?.isClosed === true || this.#client?.isDisconnected === true
  }

  get hasDeferred(): boolean {
    return this.#deferred !== undefined
  }

  /** Throws if nothing is left for another batch. */
  requireLeft({ outputBytesMax }: DecompressionLimits): void {
    const allowed = LARGEST_BATCHES * outputBytesMax + WORK_PER_REQUEST_BYTE * this.requestBytes
    if (this.isAbandoned) this.#refusal ??= new KafkaError('REQUEST_TIMED_OUT', 'the client has disconnected')
    else if (this.spent < allowed) return
    this.#refusal ??= new LimitError(
      'loggerhead.decompressed.batch.max.bytes',
      'REQUEST_TIMED_OUT',
      `the decompressed request is too large for loggerhead.decompressed.batch.max.bytes=${outputBytesMax}: retry this batch`,
    )
    throw this.#refusal
  }

  /** Runs the request's deferred work one piece at a time, so that it takes one place in any shared queue. */
  defer<T>(work: () => Promise<T>): Promise<T> {
    this.#deferred ??= new Semaphore(1)
    return this.#deferred.run(work)
  }
}
