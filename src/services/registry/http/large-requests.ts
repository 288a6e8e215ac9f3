/**
 * Lets the requests with large schemas take turns. Each needs many copies of its text, and a good part of a
 * turn of the event loop. Small requests never wait here.
 */
import { type Clock, nextTurn } from '../../../base/clock.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import { Code, RegistryError } from '../state/errors.ts'

/** Size of the bodies that may wait. */
const WAITING_BYTES_MAX = 64 << 20

export class LargeRequests {
  readonly #clock: Clock
  readonly #turn = new Semaphore(1)
  #bytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Waits for the turn of a request, and returns the function that ends it. Rejects if too many wait. */
  async enter(bytes: number): Promise<() => void> {
    if (this.#bytes + bytes > WAITING_BYTES_MAX)
      throw new RegistryError(Code.BUSY, 'too many large schemas wait for this broker: try again')
    this.#bytes += bytes
    await this.#turn.acquire()
    await nextTurn(this.#clock)
    return () => {
      this.#bytes -= bytes
      this.#turn.release()
    }
  }
}
