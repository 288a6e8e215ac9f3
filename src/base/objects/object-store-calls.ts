/**
 * Tracks the calls that an object store has in progress. A call rejects when it has made no progress for too
 * long, or when the store is closed, even if its work still hangs. A slow call that makes progress may take
 * any time.
 */
import { type Clock, interruptiblePause } from '../clock.ts'
import { ObjectStoreError } from './object-store.ts'

export interface ObjectStoreCall {
  /** Aborted when the call has rejected. From then on, the work must not use the caller's memory. */
  readonly signal: AbortSignal
  /** Moves the deadline. */
  progress(): void
}

export class ObjectStoreCalls {
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #open = new Set<() => void>()
  #isClosed = false

  constructor(clock: Clock, timeoutMs: number) {
    this.#clock = clock
    this.#timeoutMs = timeoutMs
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Runs `work`. `what` names the call in messages, as in `GET s3://bucket/name`. */
  async run<T>(what: string, work: (call: ObjectStoreCall) => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new ObjectStoreError('unavailable', `${what}: the object store is closed`)
    const aborting = new AbortController()
    const aborted = Promise.withResolvers<never>()
    const abort = (reason = 'the object store is closed') => {
      const error = new ObjectStoreError('unavailable', `${what}: ${reason}`)
      aborted.reject(error)
      aborting.abort(error)
    }
    let progressMs = this.#clock.mono()
    const progress = () => {
      progressMs = this.#clock.mono()
    }
    const check = () => {
      const leftMs = progressMs + this.#timeoutMs - this.#clock.mono()
      if (leftMs >= 1) timer = this.#clock.after(leftMs, check, 'store deadline')
      else abort(`no progress for ${this.#timeoutMs} ms`)
    }
    let timer = this.#clock.after(this.#timeoutMs, check, 'store deadline')
    this.#open.add(abort)
    try {
      return await Promise.race([aborted.promise, work({ signal: aborting.signal, progress })])
    } catch (error) {
      aborting.abort(error) // a request that was refused early may still be sending its body
      throw error
    } finally {
      timer.cancel()
      this.#open.delete(abort)
    }
  }

  /** Waits for `delayMs`, or until the store is closed. */
  pause(delayMs: number): Promise<void> {
    return interruptiblePause(this.#clock, delayMs, 'store back-off', this.#open)
  }

  close(): void {
    this.#isClosed = true
    for (const abort of this.#open) abort()
  }
}

/** Yields the bytes of `parts` in slices of at most `bytesMax`, without copying them. */
export function* sliceBuffers(parts: readonly Buffer[], bytesMax: number): Generator<Buffer> {
  for (const part of parts)
    for (let start = 0; start < part.length; start += bytesMax) yield part.subarray(start, start + bytesMax)
}

/** Yields the bytes of `parts` in groups of at most `bytesMax`, without copying them. */
export function* groupBuffers(parts: readonly Buffer[], bytesMax: number): Generator<Buffer[]> {
  const group: Buffer[] = []
  let bytes = 0
  for (const slice of sliceBuffers(parts, bytesMax)) {
    if (bytes + slice.length > bytesMax) {
      yield group.splice(0)
      bytes = 0
    }
    group.push(slice)
    bytes += slice.length
  }
  if (group.length > 0) yield group
}
