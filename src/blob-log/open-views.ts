/**
 * The snapshots that readers have of one index. The garbage collector waits for those that are older than its
 * own, because they may point at records that it would remove.
 */
import type { Clock } from '../base/clock.ts'
import type { IndexView } from './blob-index.ts'

/** The time for which a reader may keep garbage on the disk, and the same while the disk is full. */
const HOLD_MS = 3_600_000
const URGENT_HOLD_MS = 5_000

export class OpenViews {
  readonly #clock: Clock
  /** In the order of their ids. */
  readonly #views = new Map<number, { view: IndexView; openedAt: number }>()
  #lastId = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get lastId(): number {
    return this.#lastId
  }

  /** Returns the function that ends the view. */
  add(view: IndexView): () => void {
    const id = ++this.#lastId
    this.#views.set(id, { view, openedAt: this.#clock.mono() })
    return () => this.#end(id)
  }

  /** Ends the views up to an id that are too old. Returns whether none of them is left. */
  endUpTo(lastId: number, isUrgent: boolean): boolean {
    const oldest = this.#clock.mono() - (isUrgent ? URGENT_HOLD_MS : HOLD_MS)
    for (const [id, { openedAt }] of this.#views) {
      if (id > lastId) break
      if (openedAt > oldest) return false
      this.#end(id)
    }
    return true
  }

  close(): void {
    for (const id of this.#views.keys()) this.#end(id)
  }

  #end(id: number): void {
    this.#views.get(id)?.view.release()
    this.#views.delete(id)
  }
}
