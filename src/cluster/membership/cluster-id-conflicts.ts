/**
 * Remembers the nodes of other clusters that have the same cluster id as this one.
 *
 * Brokers tell such clusters apart by their UUIDs, and never mix them (`peer-admission`). Clients cannot, and
 * may write to both. No node knows which cluster is the right one, so both go on and tell their operator.
 */
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { ConflictingNode } from '../links/peer-admission.ts'

export const ID_CONFLICT_REMEDY =
  'Clients cannot tell the two clusters apart, and may have written to both. Stop the nodes of the wrong cluster, but do not delete their data directories: see "Two clusters with the same id" in docs/reference/failures.md'

/** A node that is refused tries again twice a second. After this time without an attempt, it is gone. */
const GONE_MS = 5_000

export class ClusterIdConflicts {
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #met = new Map<number, { readonly twin: ConflictingNode; readonly at: number }>()

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock
    this.#logger = logger
  }

  /** Those that are running, sorted by id. */
  get all(): ConflictingNode[] {
    this.#forgetGone()
    return Array.from(this.#met.values(), ({ twin }) => twin).sort((a, b) => a.nodeId - b.nodeId)
  }

  /** The text for the operator, or undefined if there are none. */
  get problem(): string | undefined {
    const { all } = this
    return all.length > 0 ? describe(all) : undefined
  }

  /** Called after each handshake with such a node. */
  met(twin: ConflictingNode): void {
    const { nodeId: peer, clusterUuid } = twin
    this.#forgetGone()
    if (!this.#met.has(peer))
      this.#logger.error({ event: 'cluster-conflict', peer, clusterUuid }, describe([twin]))
    this.#met.set(peer, { twin, at: this.#clock.mono() })
  }

  #forgetGone(): void {
    for (const [nodeId, { at }] of this.#met) if (this.#clock.mono() - at > GONE_MS) this.#met.delete(nodeId)
  }
}

export function idConflictText({ nodeId, clusterUuid }: ConflictingNode): string {
  return `node ${nodeId} (${clusterUuid === null ? 'no UUID' : `UUID ${clusterUuid}`})`
}

function describe(twins: readonly ConflictingNode[]): string {
  return `another cluster with the same id is running on ${twins.map(idConflictText).join(', ')}. ${ID_CONFLICT_REMEDY}`
}
