/**
 * The two names of the cluster to which this broker belongs.
 *
 * - The *cluster id* is the one that clients see. It comes from the settings, so two installations with the
 *   same settings have the same one. A broker with an empty folder derives a provisional id, and takes over
 *   that of the cluster that it joins: the settings may have changed since the cluster began.
 * - The *cluster UUID* is random, and tells such installations apart (`peer-admission`). A broker has none
 *   until it has founded or joined a cluster.
 *
 * Invariant: the getters return only what is on the disk.
 */
import type { ClusterIdentity } from '../../base/cluster-identity.ts'

export interface StoredClusterId {
  readonly clusterUuid?: string | undefined
  readonly isProvisional?: boolean
  /** Writes a final identity to all log directories. */
  readonly store?: (identity: ClusterIdentity) => Promise<unknown>
}

export class ClusterId {
  #identity: ClusterIdentity
  #isProvisional: boolean
  readonly #store: StoredClusterId['store']
  #stored: Promise<unknown> = Promise.resolve()

  constructor(clusterId: string, { clusterUuid, isProvisional = false, store }: StoredClusterId = {}) {
    this.#identity = { clusterId, clusterUuid }
    this.#isProvisional = isProvisional
    this.#store = store
  }

  get value(): string {
    return this.#identity.clusterId
  }

  get uuid(): string | undefined {
    return this.#identity.clusterUuid
  }

  get isProvisional(): boolean {
    return this.#isProvisional
  }

  /**
   * Returns the id that counts on a connection with another broker. Returns undefined if the two have
   * different ids, and neither can take over that of the other.
   */
  agreeWith(other: { readonly clusterId: string; readonly isProvisional: boolean }): string | undefined {
    if (other.clusterId === this.value || (other.isProvisional && !this.isProvisional)) return this.value
    return this.isProvisional && !other.isProvisional ? other.clusterId : undefined
  }

  /** Returns whether this is the final identity on the disk. */
  is({ clusterId, clusterUuid }: ClusterIdentity): boolean {
    return !this.#isProvisional && clusterId === this.value && clusterUuid === this.uuid
  }

  /** Makes an identity final, after those of earlier calls. Resolves when it is on the disk. */
  adopt({ clusterId, clusterUuid }: ClusterIdentity): Promise<void> {
    const identity = { clusterId, clusterUuid }
    const stored = this.#stored.then(async () => {
      if (this.is(identity)) return
      await this.#store?.(identity)
      this.#identity = identity
      this.#isProvisional = false
    })
    this.#stored = stored.catch(() => {})
    return stored
  }
}
