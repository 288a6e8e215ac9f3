/**
 * Bounds the requests that the controller serves for the clients of other brokers. Those brokers count a
 * request only until its timeout, which the client chooses, while the controller's work goes on.
 *
 * Invariant: nothing waits here, because a request must not begin after its sender has given up. The sender
 * of a refused request tries again.
 */
import { KafkaError } from '../../protocol/errors.ts'

/** A request takes up to 200 times its size on the heap, and so this is about 50 MiB. */
const FRAME_BYTES_MAX = 256 << 10
/** Each flow may always have one request of this size, so that a flood holds up no ordinary client. */
const SMALL_FRAME_BYTES = 4 << 10

export const CONTROLLER_BUSY = new KafkaError('THROTTLING_QUOTA_EXCEEDED', 'the controller is busy')

export class ForwardedLoad {
  #frameBytes = 0
  readonly #requestsByFlow = new Map<string, number>()

  /** Begins `serve` at once, or rejects with `CONTROLLER_BUSY`. */
  async run<T>(
    flow: string,
    frameBytes: number,
    isTurnOverrun: boolean,
    serve: () => Promise<T>,
  ): Promise<T> {
    const isBusy = this.#frameBytes > (isTurnOverrun ? 0 : FRAME_BYTES_MAX)
    if (isBusy && (frameBytes > SMALL_FRAME_BYTES || this.#requestsByFlow.has(flow))) throw CONTROLLER_BUSY
    this.#count(flow, 1, frameBytes)
    try {
      return await serve()
    } finally {
      this.#count(flow, -1, -frameBytes)
    }
  }

  #count(flow: string, requests: number, frameBytes: number): void {
    const total = (this.#requestsByFlow.get(flow) ?? 0) + requests
    if (total > 0) this.#requestsByFlow.set(flow, total)
    else this.#requestsByFlow.delete(flow)
    this.#frameBytes += frameBytes
  }
}
