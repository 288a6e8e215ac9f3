/** The terms in which this broker leads a region. What a leader does in memory holds for one term only. */
import { KvError } from '../errors.ts'
import type { RegionLog } from '../replica/region-log.ts'
import type { RegionReplica } from '../replica/region-replica.ts'

export class RegionLeadership {
  readonly #region: RegionReplica
  readonly #log: RegionLog
  #begun: { readonly term: number; readonly ready: Promise<void> } | undefined

  constructor(region: RegionReplica, log: RegionLog) {
    this.#region = region
    this.#log = log
  }

  /** Resolves with the term, once this leader has applied all commands of its predecessors. */
  async begin(): Promise<number> {
    const { term } = this.#log
    this.require(term)
    if (this.#begun?.term !== term) {
      const ready = this.#region.whenCurrent().catch(() => {
        if (this.#begun?.ready === ready) this.#begun = undefined
        throw new KvError('NO_LEADER')
      })
      this.#begun = { term, ready }
    }
    await this.#begun.ready
    this.require(term)
    return term
  }

  /** Throws unless this broker leads in a term, as far as it knows. */
  require(term: number): void {
    if (!this.#log.isLeading || this.#log.term !== term) throw new KvError('NO_LEADER')
  }

  /** Resolves if this broker has led in a term after the call. Returns the end of what is committed. */
  async confirm(term: number): Promise<number> {
    this.require(term)
    const end = await this.#log.readIndex(false)
    this.require(term) // otherwise the successor may have answered
    return end
  }
}
