/**
 * Limits the memory that requests occupy in the whole broker.
 *
 * A quarter of the memory is reserved for small requests. So clients that send large requests, or stop in the
 * middle of one, cannot keep the broker from serving the others. When a part is full, its unfinished requests
 * continue only with an overdraft. Each size class has its own, for the same reason.
 */
import { MemoryBudget } from './memory-budget.ts'
import { Overdraft } from './overdraft.ts'

const SMALL_REQUEST_BYTES_MAX = 64 << 10
const SMALL_PART = 0.25
/**
 * Memory for `ReadWindow`, as a fraction of the limit and in addition to it. One turn of the event loop may
 * read all of it, and allocate four times as much.
 */
const READ_AHEAD_PART = 0.125
/**
 * The size classes. Until they are served, requests with an overdraft may take `heldParts` times their part.
 * Producers send at most 1 MiB by default, and hundreds of them may wait for one slow partition.
 */
const SIZE_CLASSES = [
  { bytesMax: SMALL_REQUEST_BYTES_MAX, heldParts: 4 },
  { bytesMax: 2 << 20, heldParts: 4 },
  { bytesMax: 16 << 20, heldParts: 2 },
  { bytesMax: Infinity, heldParts: 1 },
]

/** Counts the request memory of the whole broker. */
export class RequestMemory {
  readonly bytesMax: number
  readonly small: MemoryBudget
  readonly large: MemoryBudget
  readonly readAhead: MemoryBudget
  readonly #overdrafts: readonly Overdraft[]

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
    this.small = new MemoryBudget(bytesMax * SMALL_PART)
    this.large = new MemoryBudget(bytesMax * (1 - SMALL_PART))
    this.readAhead = new MemoryBudget(bytesMax * READ_AHEAD_PART)
    this.#overdrafts = SIZE_CLASSES.map(sizeClass => {
      const partBytes = this.partOf(sizeClass.bytesMax).bytesMax
      return new Overdraft({ arrivingBytes: partBytes, heldBytes: partBytes * sizeClass.heldParts })
    })
  }

  get bytes(): number {
    return this.small.bytes + this.large.bytes
  }

  get timesExhausted(): number {
    return this.small.timesExhausted + this.large.timesExhausted
  }

  /** Returns the part in which a request of this size is counted. */
  partOf(bytes: number): MemoryBudget {
    return bytes > SMALL_REQUEST_BYTES_MAX ? this.large : this.small
  }

  overdraftOf(bytes: number): Overdraft {
    let index = 0
    while (bytes > SIZE_CLASSES[index]!.bytesMax) index++
    return this.#overdrafts[index]!
  }
}
