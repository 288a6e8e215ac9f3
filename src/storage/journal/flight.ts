/**
 * A flight: appends of one partition that are written to the disk together. All producers of these appends
 * wait for the same promise.
 *
 * The batches of a flight are adjacent in one segment. They begin at byte `position` of the segment's file
 * and are `bytes` bytes long. Every record in the flight has an offset below `endOffset`.
 */
import type { BufferRef } from '../../base/buffer-pool.ts'

/** Timestamps of the batches in a segment. If the segment is empty, all fields are −1. */
export interface SegmentTimes {
  /** Timestamp of the first batch. */
  first: number
  /** Largest timestamp. */
  max: number
  /** Offset of the batch with the largest timestamp. */
  maxOffset: number
}

/**
 * Tells any number of callers how something has ended. The promise is created when the first caller asks for
 * it, because most flights have callers for only one of their two outcomes.
 */
class Outcome {
  /** Undefined until it has ended; null after a success. */
  #error: Error | null | undefined
  #waiting: PromiseWithResolvers<void> | undefined

  get hasEnded(): boolean {
    return this.#error !== undefined
  }

  get promise(): Promise<void> {
    if (!this.#waiting) {
      this.#waiting = Promise.withResolvers()
      this.#tell()
    }
    return this.#waiting.promise
  }

  end(error: Error | null): void {
    if (this.#error !== undefined) return
    this.#error = error
    this.#tell()
  }

  #tell(): void {
    if (this.#error === undefined || !this.#waiting) return
    if (this.#error === null) {
      this.#waiting.resolve()
      return
    }
    // Without this handler, a rejection would end the process if no caller waits any more. Callers that do
    // wait still get the error.
    this.#waiting.promise.catch(() => {})
    this.#waiting.reject(this.#error)
  }
}

export class Flight {
  /** Base offset of the segment. */
  readonly segment: number
  readonly position: number
  readonly baseOffset: number
  /** The segment's timestamps before this flight. A rollback restores them. */
  readonly timesBefore: SegmentTimes
  /** Record batches. They are not copied: each is a view of the buffer that was passed to `append`. */
  parts: Buffer[] = []
  /** References that keep the buffers of `parts` in memory. */
  refs: BufferRef[] = []
  bytes = 0
  endOffset: number
  epoch = 0
  /**
   * True if producers wait until the bytes are durable. Otherwise they wait only until the bytes are written.
   */
  sync = false
  readonly #landed = new Outcome()
  readonly #committed = new Outcome()
  readonly #ended = new Outcome()

  constructor(segment: number, position: number, baseOffset: number, timesBefore: SegmentTimes) {
    this.segment = segment
    this.position = position
    this.baseOffset = baseOffset
    this.timesBefore = timesBefore
    this.endOffset = baseOffset
  }

  /** Resolves when the flight is written here. If `sync` is true, resolves only when it is durable here. */
  get landed(): Promise<void> {
    return this.#landed.promise
  }

  /**
   * Resolves when the flight is committed: a majority of the log's replicas has it, and nobody can lose it.
   */
  get committed(): Promise<void> {
    return this.#committed.promise
  }

  /** Resolves when no write of this flight is in progress any more, whether it has landed or failed. */
  get ended(): Promise<void> {
    return this.#ended.promise
  }

  get hasEnded(): boolean {
    return this.#ended.hasEnded
  }

  releaseBatches(): void {
    for (const ref of this.refs) ref.release()
  }

  land(): void {
    this.#landed.end(null)
    this.#ended.end(null)
  }

  commit(): void {
    this.#committed.end(null)
  }

  /** Called when the flight could not be written, or was rolled back. */
  fail(error: Error): void {
    this.refuse(error)
    this.#ended.end(null)
  }

  /** Tells the producers that still wait that the flight has failed. It may still be written. */
  refuse(error: Error): void {
    this.#landed.end(error)
    this.#committed.end(error)
  }
}

/** Returns a flight (a group of appends) for the uncommitted records that an earlier run has written. */
export function recoveredFlight({
  segment,
  position,
  endOffset,
}: {
  segment: number
  position: number
  endOffset: number
}): Flight {
  const flight = new Flight(segment, 0, 0, { first: -1, max: -1, maxOffset: -1 })
  flight.bytes = position
  flight.endOffset = endOffset
  return flight
}
