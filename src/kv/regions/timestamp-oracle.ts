/**
 * Hands out the revisions of all regions. It runs on the leader of the root.
 *
 * Invariants:
 * - It counts in memory, below a ceiling that the root has committed. A new leader continues above that
 *   ceiling, so no revision is handed out twice.
 * - It confirms that it leads after it has counted, so revisions follow real time.
 */
import { KvError } from '../errors.ts'
import { encodeCommand } from '../machine/command.ts'
import type { Shard } from '../machine/shard-messages.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import type { GlobalKvState } from './messages.ts'
import type { RegionLeadership } from './region-leadership.ts'

/** Number of revisions that one command reserves. A change of the leader skips up to this many. */
const BLOCK = 2 ** 20

export class TimestampOracle {
  readonly #root: RegionReplica
  readonly #leadership: RegionLeadership
  /** The term and the generation to which `#last` belongs. */
  #epoch = ''
  #last = 0
  #reserving: Promise<void> | undefined

  constructor(root: RegionReplica, leadership: RegionLeadership) {
    this.#root = root
    this.#leadership = leadership
  }

  /** Returns the newest revision without confirming that this broker still leads in a term. */
  peek(term: number): number {
    const { ceiling, generation } = this.#shard
    return this.#epoch === `${term} ${generation}` ? this.#last : ceiling
  }

  /** Returns the last of `count` new revisions, which are all above one. With 0, returns the newest. */
  async take(count: number, above: number, generation: number): Promise<GlobalKvState> {
    const term = await this.#leadership.begin()
    const revision = await this.allocate(count, above, term)
    await this.#leadership.confirm(term)
    const shard = this.#shard
    if (shard.generation !== generation) throw new KvError('WRONG_REGION')
    return { revision, compactedRevision: shard.compactedRevision, firstRevision: shard.firstRevision }
  }

  /** Like `take`, for the root's own commands. Their append in the same term confirms the leader. */
  async allocate(count: number, above: number, term: number): Promise<number> {
    for (;;) {
      this.#leadership.require(term)
      const { ceiling, generation } = this.#shard
      if (this.#epoch !== `${term} ${generation}`) this.#last = ceiling
      this.#epoch = `${term} ${generation}`
      // After a forced recovery of the root, a region may have higher revisions than the root knows.
      const last = Math.max(this.#last, above, this.#root.machine.revision) + count
      if (last > ceiling) await this.#reserve(last + BLOCK, term)
      else {
        if (count > 0 && ceiling - last < BLOCK / 4) this.#reserve(last + BLOCK, term).catch(() => {})
        this.#last = last
        return last
      }
    }
  }

  get #shard(): Shard {
    const { shard } = this.#root.machine
    if (!shard) throw new KvError('WRONG_REGION')
    return shard
  }

  #reserve(ceiling: number, term: number): Promise<void> {
    const reserve = async () => {
      await this.#root.proposeInTerm([encodeCommand({ reserve: { ceiling } })], term).outcomes[0]
    }
    this.#reserving ??= reserve().finally(() => {
      this.#reserving = undefined
    })
    return this.#reserving
  }
}
