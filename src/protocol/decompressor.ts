/**
 * Decompresses and walks what clients have compressed, without holding the event loop or unbounded memory. A
 * batch of a hundred bytes can hold a megabyte, and one of a megabyte millions of records.
 *
 * Invariants:
 * - Callers take turns, so a turn of the event loop does not grow with their number.
 * - At most `LARGE_OUTPUTS_MAX` large outputs are in use at a time. Small ones never wait for them.
 */

import { type Clock, nextTurn, waitAtMost } from '../base/clock.ts'
import { FairQueue } from '../base/collections/fair-queue.ts'
import { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import {
  Compression,
  DECOMPRESSION_LIMITS,
  type DecompressionLimits,
  decompressAsync,
  decompressIfSmall,
  SMALL_OUTPUT_BYTES,
  storedBatchLimits,
} from './compression.ts'
import { type OpenBatch, openDecompressed, openRecords } from './record.ts'
import { BATCH_HEADER_BYTES, batchBytesOf, codecOf } from './record-batch.ts'

/** Disk operations use the same thread pool, and must not wait for many batches. */
const LARGE_OUTPUTS_MAX = 2
/**
 * How long an output may wait for a client. It is about what decompressing the largest one again would take.
 */
const LINGER_MS = 100
/** Walking an uncompressed batch up to this size costs less than receiving or reading it. */
export const TRIVIAL_BATCH_BYTES = 16 << 10
/** Number of records in one step of a walk that hashes or copies each of them. */
export const COSTLY_STEP_RECORDS = 2_048

/** The request for which something is decompressed. */
export interface DecompressionBudget {
  /** Flows take turns for large outputs, so one client's backlog does not hold up the others. */
  readonly flow: string
  /** May throw to cancel the work after it has waited. */
  requireLeft(limits: DecompressionLimits): void
}

export class Decompressor {
  /** The limits for new input. Stored batches are read with `storedBatchLimits` of them. */
  readonly limits: DecompressionLimits
  readonly #clock: Clock
  readonly #turns: SchedulingGroup
  readonly #waitingForLarge = new FairQueue<() => void>()
  #largeOutputs = 0

  constructor(clock: Clock, limits = DECOMPRESSION_LIMITS) {
    this.limits = limits
    this.#clock = clock
    this.#turns = new SchedulingGroup(clock, 'foreground')
  }

  /**
   * Passes the decompressed bytes to `use`. They count as in use until it settles, so it must not wait for
   * another call of this decompressor. `bytes` must not change meanwhile.
   */
  async decompress<T>(
    codec: number,
    bytes: Buffer,
    use: (output: Buffer) => T | Promise<T>,
    limits = this.limits,
    budget?: DecompressionBudget,
  ): Promise<T> {
    await this.#turns.wait()
    const small = codec === Compression.none ? bytes : decompressIfSmall(codec, bytes, limits)
    if (small) return use(small)
    if (this.#largeOutputs < LARGE_OUTPUTS_MAX) this.#largeOutputs++
    else await new Promise<void>(resolve => this.#waitingForLarge.push(budget?.flow ?? '', resolve))
    try {
      budget?.requireLeft(limits)
      return await use(await decompressAsync(codec, bytes, limits))
    } finally {
      const next = this.#waitingForLarge.shift()
      if (next) next()
      else this.#largeOutputs--
    }
  }

  /** Does the same as `decompress` for the stored batch at a position. */
  async open<T>(
    buffer: Buffer,
    at: number,
    use: (batch: OpenBatch) => T | Promise<T>,
    budget?: DecompressionBudget,
  ): Promise<T> {
    const codec = codecOf(buffer, at)
    const bytes = batchBytesOf(buffer, at)
    if (codec === Compression.none && bytes <= TRIVIAL_BATCH_BYTES) return use(openRecords(buffer, at))
    const stored = buffer.subarray(at + BATCH_HEADER_BYTES, at + bytes)
    return this.decompress(
      codec,
      stored,
      records => use(openDecompressed(buffer, at, records)),
      storedBatchLimits(this.limits),
      budget,
    )
  }

  /**
   * Moves the cursor to each remaining record and calls `visit`, until that returns false. Resolves with
   * whether it never did. Without `stepRecords`, a small output is walked in one step, and so is freed at
   * once.
   */
  async walk({ cursor, count }: OpenBatch, visit: () => boolean, stepRecords = Infinity): Promise<boolean> {
    for (;;) {
      const endIndex = Math.min(count, cursor.recordsRead + stepRecords)
      const endPosition = cursor.position + SMALL_OUTPUT_BYTES
      while (cursor.recordsRead < endIndex && cursor.position < endPosition) {
        cursor.next()
        if (!visit()) return false
      }
      if (cursor.recordsRead >= count) return true
      await this.pause()
    }
  }

  /** Lets `use` keep its output until `done`, but only briefly, so that no client can hold up the others. */
  async linger(done: Promise<void>): Promise<void> {
    await waitAtMost(this.#clock, LINGER_MS, done, 'inflater-linger')
  }

  /** Runs a step of a few milliseconds when it is the caller's turn, which may be now. */
  inTurn<T>(step: () => T): T | Promise<Awaited<T>> {
    return this.#turns.run(step)
  }

  /** Resolves when the caller may take its next step, in a later turn of the event loop. */
  async pause(): Promise<void> {
    await nextTurn(this.#clock)
    await this.#turns.wait()
  }
}
