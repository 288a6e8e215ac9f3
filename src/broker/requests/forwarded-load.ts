/**
 * Bounds the requests that the controller serves for the clients of other brokers. Those brokers count a
 * request only until its timeout, which the client chooses, while the controller's work goes on.
 *
 * Invariants:
 * - Nothing waits here, because a request must not begin after its sender has given up. The sender of a
 *   refused request tries again.
 * - No flow is kept out. Each keeps a share that shrinks with their number. A flood retries most often, and
 *   takes all other room that becomes free. So the flows that were refused take turns at one extra place.
 */
import type { Clock } from '../../base/clock.ts'
import { adjustCount } from '../../base/collections/maps.ts'
import { KafkaError } from '../../protocol/errors.ts'

/** A request takes up to 200 times its size on the heap, and so this is about 50 MiB. */
const FRAME_BYTES_MAX = 256 << 10
/** Each flow may always have one request of this size, so that a flood holds up no ordinary client. */
const SMALL_FRAME_BYTES = 4 << 10

export const BUSY_RETRY_MS_MAX = 1_000
/** A flow that has not tried again for this long has given up, and loses its turn. */
const GONE_MS = 3 * BUSY_RETRY_MS_MAX

export const CONTROLLER_BUSY = new KafkaError('THROTTLING_QUOTA_EXCEEDED', 'the controller is busy')

export class ForwardedLoad {
  #frameBytes = 0
  readonly #bytesByFlow = new Map<string, number>()
  /** The flows that wait for the extra place, in the order of their turns, with the time of the last try. */
  readonly #refused = new Map<string, number>()
  #isExtraTaken = false
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Begins `serve` at once, or rejects with `CONTROLLER_BUSY`. */
  async run<T>(
    flow: string,
    frameBytes: number,
    isTurnOverrun: boolean,
    serve: () => Promise<T>,
  ): Promise<T> {
    const isExtra = !this.#hasRoom(flow, frameBytes, isTurnOverrun)
    if (isExtra && !this.#takeExtra(flow)) throw CONTROLLER_BUSY
    this.#count(flow, frameBytes)
    try {
      return await serve()
    } finally {
      this.#count(flow, -frameBytes)
      if (isExtra) this.#isExtraTaken = false
    }
  }

  #takeExtra(flow: string): boolean {
    if ((this.#bytesByFlow.get(flow) ?? 0) > SMALL_FRAME_BYTES) return false
    const nowMs = this.#clock.mono()
    this.#refused.set(flow, nowMs)
    for (const [earlier, triedMs] of this.#refused) {
      if (earlier === flow) break
      if (nowMs - triedMs < GONE_MS) return false
      this.#refused.delete(earlier)
    }
    if (this.#isExtraTaken) return false
    this.#isExtraTaken = true
    this.#refused.delete(flow)
    return true
  }

  #hasRoom(flow: string, frameBytes: number, isTurnOverrun: boolean): boolean {
    const flows = this.#bytesByFlow.size
    const heldBytes = this.#bytesByFlow.get(flow) ?? 0
    if (heldBytes === 0 && frameBytes <= SMALL_FRAME_BYTES) return true
    if (isTurnOverrun) return flows === 0
    if (this.#frameBytes <= FRAME_BYTES_MAX) return true
    return heldBytes + frameBytes <= FRAME_BYTES_MAX / (2 * flows)
  }

  #count(flow: string, frameBytes: number): void {
    adjustCount(this.#bytesByFlow, flow, frameBytes)
    this.#frameBytes += frameBytes
  }
}
