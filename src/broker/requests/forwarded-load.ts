/**
 * Bounds the requests that the controller serves for the clients of other brokers. Those brokers count a
 * request only until its timeout, which the client chooses, while the controller's work goes on.
 *
 * Invariants:
 * - Nothing waits here, because a request must not begin after its sender has given up. The sender of a
 *   refused request tries again.
 * - One flow cannot keep another out. Among many, each keeps a share that shrinks with their number.
 */
import { KafkaError } from '../../protocol/errors.ts'

/** A request takes up to 200 times its size on the heap, and so this is about 50 MiB. */
const FRAME_BYTES_MAX = 256 << 10
/** Each flow may always have one request of this size, so that a flood holds up no ordinary client. */
const SMALL_FRAME_BYTES = 4 << 10

export const CONTROLLER_BUSY = new KafkaError('THROTTLING_QUOTA_EXCEEDED', 'the controller is busy')

export class ForwardedLoad {
  #frameBytes = 0
  readonly #bytesByFlow = new Map<string, number>()

  /** Begins `serve` at once, or rejects with `CONTROLLER_BUSY`. */
  async run<T>(
    flow: string,
    frameBytes: number,
    isTurnOverrun: boolean,
    serve: () => Promise<T>,
  ): Promise<T> {
    if (!this.#hasRoom(flow, frameBytes, isTurnOverrun)) throw CONTROLLER_BUSY
    this.#count(flow, frameBytes)
    try {
      return await serve()
    } finally {
      this.#count(flow, -frameBytes)
    }
  }

  #hasRoom(flow: string, frameBytes: number, isTurnOverrun: boolean): boolean {
    const flows = this.#bytesByFlow.size
    const heldBytes = this.#bytesByFlow.get(flow) ?? 0
    if (heldBytes === 0 && frameBytes <= SMALL_FRAME_BYTES) return true
    if (isTurnOverrun) return flows === 0
    if (this.#frameBytes <= FRAME_BYTES_MAX) return true
    // A flood retries most often, and so takes all room that becomes free. The others need room beyond it.
    if (heldBytes === 0 && flows === 1) return true
    return heldBytes + frameBytes <= FRAME_BYTES_MAX / (2 * flows)
  }

  #count(flow: string, frameBytes: number): void {
    const total = (this.#bytesByFlow.get(flow) ?? 0) + frameBytes
    if (total > 0) this.#bytesByFlow.set(flow, total)
    else this.#bytesByFlow.delete(flow)
    this.#frameBytes += frameBytes
  }
}
