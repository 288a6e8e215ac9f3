/**
 * Limits how many older records are on their way to each other broker.
 *
 * A broker that comes back with an empty disk lacks all records of all its partitions at once. Without a
 * limit, their leaders would read a part of each partition at the same time, and both brokers would need
 * memory for all these parts.
 *
 * A part has a place from before it is read until the other broker has stored it. The others wait in order of
 * arrival, so all partitions are filled equally fast. An urgent log has places of its own. That is the
 * metadata, for which everything else on the other broker waits.
 */
import { FifoQueue } from '../../base/fifo-queue.ts'

/** Maximum number of parts on their way to one broker. Each has up to about 1 MiB. */
export const CATCH_UP_SLOTS = 16

/** Gives up a place. Has no effect if it was given up before. */
export type FreeSlot = () => void

export class CatchUpWindow {
  /** Number of places in use, by the id of the other broker and the kind of log. */
  readonly #used = new Map<string, number>()
  readonly #waiting = new Map<string, FifoQueue<() => void>>()

  /** Resolves when a place is free. The caller must give it up. */
  async take(nodeId: number, isUrgent = false): Promise<FreeSlot> {
    const key = `${nodeId} ${isUrgent}`
    const used = this.#used.get(key) ?? 0
    if (used < CATCH_UP_SLOTS) this.#used.set(key, used + 1)
    else await this.#wait(key)
    let isFree = false
    return () => {
      if (isFree) return
      isFree = true
      const next = this.#waiting.get(key)?.shift()
      if (next) next()
      else this.#used.set(key, this.#used.get(key)! - 1)
    }
  }

  async #wait(key: string): Promise<void> {
    const waiting = this.#waiting.get(key) ?? new FifoQueue<() => void>()
    this.#waiting.set(key, waiting)
    await new Promise<void>(resolve => waiting.push(resolve))
  }
}
