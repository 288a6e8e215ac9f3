/**
 * Renders large events whose JSON is needed as a whole: for a signature, or for a response of known length.
 *
 * Invariant: the work is done in steps, for one event at a time. It never waits for a client or a sink.
 */
import { Semaphore } from '../../../base/semaphore.ts'
import { type CloudEvent, structuredPiecesOf } from '../events/cloud-event.ts'
import type { Bus, Host } from './context.ts'

/** Events up to this size are rendered at once, so that ordinary ones never wait for huge ones. */
export const RENDERED_AT_ONCE_BYTES = 1 << 20

export class EventRenderer {
  readonly #host: Host
  readonly #rendering = new Semaphore(1)

  constructor({ host }: Bus) {
    this.#host = host
  }

  render(event: CloudEvent): Promise<Buffer[]> {
    return this.#rendering.run(async () => {
      const pieces: Buffer[] = []
      for (const piece of structuredPiecesOf(event)) {
        pieces.push(Buffer.from(piece))
        await this.#host.turnBudget.pause()
      }
      return pieces
    })
  }
}
