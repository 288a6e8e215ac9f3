/**
 * Lets reads wait until this replica is fresh enough for them.
 *
 * - `log`: the read is a command in the log. It sees every write that was answered before.
 * - `index`: the leader makes sure that it still leads, for many reads together. They see the same.
 * - `lease`: the leader may know that without asking. They see the same, if clocks run at about the same
 *   speed.
 * - `local`: the read sees what this replica has, within the bounds of the request.
 */

import type { Clock } from '../../base/clock.ts'
import { coalesced } from '../../base/coalesced.ts'

export type ReadLevel = 'log' | 'index' | 'lease' | 'local'

export interface ReadConsistency {
  readonly level: ReadLevel
  /** Maximum age of what a local read sees, in milliseconds. */
  readonly maxStalenessMs?: number | undefined
  /** Revision that a local read must see, such as that of the client's last write. */
  readonly minRevision?: number | undefined
}

export interface ReadBarrierOptions {
  clock: Clock
  /**
   * Resolves when this replica has applied everything that was committed before the call. With `byLease`, the
   * leader may rely on its read lease.
   */
  catchUp: (byLease: boolean) => Promise<void>
  /** Resolves when this replica has applied a revision. */
  whenRevision: (revision: number) => Promise<void>
}

export class ReadBarrier {
  readonly #options: ReadBarrierOptions
  readonly #byIndex = coalesced(() => this.#ask(false))
  readonly #byLease = coalesced(() => this.#ask(true))
  /** Time for which this replica is known to have had every committed command. */
  #currentAt = -Infinity

  constructor(options: ReadBarrierOptions) {
    this.#options = options
  }

  /** Resolves when a read may begin. */
  async wait({ level, maxStalenessMs, minRevision }: ReadConsistency): Promise<void> {
    if (level === 'index') await this.#byIndex()
    if (level === 'lease') await this.#byLease()
    const { clock, whenRevision } = this.#options
    if (maxStalenessMs !== undefined && clock.mono() - this.#currentAt > maxStalenessMs) await this.#byIndex()
    if (minRevision !== undefined) await whenRevision(minRevision)
  }

  async #ask(byLease: boolean): Promise<void> {
    const { clock, catchUp } = this.#options
    const askedAt = clock.mono()
    await catchUp(byLease)
    this.#currentAt = Math.max(this.#currentAt, askedAt)
  }
}
