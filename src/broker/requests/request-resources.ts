/**
 * The time and the heap that all requests of Kafka's protocol share, and what a request is estimated to need.
 */
import type { RunQueue } from '../../base/scheduling/run-queue.ts'
import type { ResponseMemory } from './response-memory.ts'
import { WorkingMemory } from './working-memory.ts'

/** The heap for one entry of a request, such as a partition, with its promises and its result. */
export const REQUEST_ENTRY_BYTES = 512

const SMALL_BYTES_MIN = 16 << 10
const SMALL_BYTES_MAX = 256 << 10
/** The heap that small requests take if every connection has one. */
const ALL_SMALL_BYTES = 32 << 20
/** A smaller `loggerhead.responses.memory.bytes` limits only fetches, which can return less. */
const RESPONSE_BYTES_MIN = 16 << 20
/** Time for which a large fetch may keep memory that others wait for. It is the default wait of clients. */
const POLL_MS = 500

export class RequestResources {
  readonly scheduler: RunQueue
  /** The memory of requests that finish as soon as the broker can. */
  readonly serving: WorkingMemory
  /** The memory of fetches. It is separate, because their clients choose how long they wait. */
  readonly polling: WorkingMemory
  /** The largest memory for the response to one query. */
  readonly responseBytesMax: number
  #smallBytesMax = SMALL_BYTES_MAX

  constructor(scheduler: RunQueue, responses: ResponseMemory) {
    this.scheduler = scheduler
    this.responseBytesMax = Math.max(responses.bytesMax, RESPONSE_BYTES_MIN)
    const isAllowed = (bytes: number) => bytes <= SMALL_BYTES_MAX || !responses.isOverdrawn
    this.serving = new WorkingMemory(1.5 * this.responseBytesMax, isAllowed)
    this.polling = new WorkingMemory(1.5 * this.responseBytesMax)
    responses.onRoom = () => this.serving.admitWaiting()
  }

  /** The heap up to which a request is not counted, and never waits for memory. */
  get smallBytesMax(): number {
    return this.#smallBytesMax
  }

  /** Returns how long a fetch may wait now, if it has waited `elapsedMs` of its `waitMsMax`. */
  pollWaitMs(isLarge: boolean, elapsedMs: number, waitMsMax: number): number {
    // A rounding error must not leave a wait that is too short to move the clock.
    const waitedMs = Math.round(elapsedMs * 1_000) / 1_000
    const remainingMs = waitMsMax - waitedMs
    if (!isLarge) return remainingMs
    return Math.min(remainingMs, this.polling.waitingCount > 0 ? POLL_MS - waitedMs : POLL_MS)
  }

  setConnectionCount(count: number): void {
    const shareBytes = Math.floor(ALL_SMALL_BYTES / count)
    this.#smallBytesMax = Math.max(SMALL_BYTES_MIN, Math.min(shareBytes, SMALL_BYTES_MAX))
  }
}
