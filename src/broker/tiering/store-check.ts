/**
 * Probes the store in the background after a start, and again until it works. So health and the log name a
 * wrong setting before any topic has something to upload. Later failures show in the work that meets them.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { ObjectStore } from '../../base/objects/object-store.ts'
import { probeStore } from '../../base/objects/probe-store.ts'

const FIRST_BACK_OFF_MS = 1_000
const BACK_OFF_MS_MAX = 60_000

export interface StoreCheckOptions {
  readonly store: ObjectStore
  /** The name of the object that the probe writes and deletes. */
  readonly name: string
  readonly clock: Clock
  readonly logger: Logger
  /** Returns whether this cluster may only read the store. The probe then only lists. */
  isReadOnly(): boolean
}

export class StoreCheck {
  /** Why the last probe has failed. */
  problem: string | undefined
  readonly #options: StoreCheckOptions
  #timer: Timer
  #isClosed = false

  constructor(options: StoreCheckOptions) {
    this.#options = options
    this.#timer = options.clock.after(0, () => void this.#probe(FIRST_BACK_OFF_MS), 'store check')
  }

  close(): void {
    this.#isClosed = true
    this.#timer.cancel()
  }

  async #probe(backOffMs: number): Promise<void> {
    const { store, name, clock, logger, isReadOnly } = this.#options
    const problem = await probeStore(store, name, isReadOnly())
    if (this.#isClosed) return
    if (problem === undefined)
      logger.info({ event: 'remote-usable', url: store.url }, `${store.url} can be used`)
    else if (problem !== this.problem) logger.warn({ event: 'remote-unusable', url: store.url }, problem)
    this.problem = problem
    if (problem === undefined) return
    const next = () => void this.#probe(Math.min(2 * backOffMs, BACK_OFF_MS_MAX))
    this.#timer = clock.after(backOffMs, next, 'store check')
  }
}
