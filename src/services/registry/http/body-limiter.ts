/**
 * Limits the bodies on which the registry works, also for clients that have gone. Large ones take turns,
 * because each needs many copies of its text, and a good part of a turn of the event loop.
 */
import { type Clock, nextTurn } from '../../../base/clock.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import { RegistryError } from '../state/errors.ts'

/** Size up to which a body waits for no other, and is parsed on the event loop. */
export const SMALL_BYTES = 128 << 10
const BYTES_MAX = 64 << 20
/** Memory of a request beside its body. */
const REQUEST_BYTES = 4 << 10

export class BodyLimiter {
  readonly #clock: Clock
  readonly #large = new Semaphore(1)
  #bytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Waits for the turn of a body, and returns the function that ends it. Rejects if too many are under way.
   */
  async enter(bytes: number): Promise<() => void> {
    if (this.#bytes + bytes > BYTES_MAX)
      throw new RegistryError('BUSY', 'too many schemas are pending on this broker: try again')
    this.#bytes += REQUEST_BYTES + bytes
    const isLarge = bytes > SMALL_BYTES
    if (isLarge) {
      await this.#large.acquire()
      await nextTurn(this.#clock)
    }
    return () => {
      this.#bytes -= REQUEST_BYTES + bytes
      if (isLarge) this.#large.release()
    }
  }
}
