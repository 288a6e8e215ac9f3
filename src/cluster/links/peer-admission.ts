/**
 * Decides whether another broker belongs to the same cluster as this one. Pure.
 *
 * Raft takes two logs for equal if they agree in term and offset. That holds only within one cluster, so
 * brokers whose folders are from different clusters must not exchange a single message of a group.
 *
 * - Two brokers with data need the same cluster id and the same cluster UUID.
 * - A *new* broker has no data. It may be connected with brokers of several clusters, and takes part in no
 *   group until one of them has made it a voter or a learner (`bootstrap`).
 *
 * Of two brokers that disagree, neither knows who has the wrong folder. So a broker gives up only while it
 * starts, and only if a majority of all brokers has proved to belong to one other cluster. Even then it
 * goes on if its own voters are a majority without those brokers, as after the removal of its founders.
 *
 * A broker that has just been restored votes alone, so it gives way even to one other broker. Otherwise,
 * three hosts that each restore their own backup would become three clusters.
 */
import { type ClusterIdentity, formatClusterIdentity } from '../../base/cluster-identity.ts'
import type { ClusterId } from './cluster-id.ts'

/** The folders of a broker, as it describes them to others. */
export interface FolderClaim {
  readonly isNew: boolean
  readonly clusterUuid: string | null
}

/** Another broker, as it has greeted this one or introduced itself. */
export interface PeerClaim {
  readonly nodeId: number
  readonly clusterId: string
  readonly isProvisional?: boolean
  readonly folder: FolderClaim
  /** Whether the broker has refused the folders of this one. */
  readonly findsForeign?: boolean
}

/** A node of another cluster that has the same cluster id. */
export interface ConflictingNode {
  readonly nodeId: number
  readonly clusterUuid: string | null
}

export interface PeerAdmissionOptions {
  clusterId: ClusterId
  /** The log directories of this broker, for messages. */
  roots: readonly string[]
  /** Returns the number of nodes that the settings or the metadata list, this one included. */
  brokers: () => number
  /** Returns whether the cluster of this broker's folders can go on without some nodes. */
  canDoWithout?: (nodeIds: readonly number[]) => boolean
  /** Returns whether this broker starts for the first time after it was restored to continue a cluster. */
  isRestored?: () => boolean
  /** Called whenever a twin has proved the secret. */
  onTwin?: (twin: ConflictingNode) => void
  /** Called with the text for the operator if a majority belongs to another cluster. */
  onOutvoted: (text: string) => void
}

export class PeerAdmission {
  readonly #options: PeerAdmissionOptions
  /** The newest claim of each broker that has proved the secret. */
  readonly #claims = new Map<number, PeerClaim>()
  /** Brokers that no longer answer. They count for no majority. */
  readonly #silent = new Set<number>()
  /** Brokers that have data of the same cluster as this one. */
  readonly #members = new Set<number>()
  #isNew = false

  constructor(options: PeerAdmissionOptions) {
    this.#options = options
  }

  get isNew(): boolean {
    return this.#isNew
  }

  /** The folders of this broker. */
  get claim(): FolderClaim {
    return { isNew: this.#isNew, clusterUuid: this.#options.clusterId.uuid ?? null }
  }

  /** Declares that this broker has no data. Called before it connects to others. */
  beginNew(): void {
    this.#isNew = true
  }

  /** Declares that this broker has joined the cluster of its `clusterId`. Returns whom to disconnect. */
  endNew(): number[] {
    this.#isNew = false
    const claims = [...this.#claims.values()]
    for (const claim of claims) this.record(claim)
    return claims.filter(claim => this.isForeign(claim)).map(({ nodeId }) => nodeId)
  }

  /** Returns whether this broker may take in the messages of groups from another one. */
  isMember(nodeId: number): boolean {
    return this.#members.has(nodeId)
  }

  /** Returns the cluster of a broker that is connected. */
  clusterOf(nodeId: number): ClusterIdentity {
    return identityOf(this.#claims.get(nodeId)!)
  }

  /** Returns whether both brokers have data, and from different clusters. */
  isForeign({ clusterId, isProvisional, folder, findsForeign }: PeerClaim): boolean {
    if (this.#isNew || folder.isNew) return false
    const own = this.#options.clusterId
    if (findsForeign || (clusterId !== own.value && !isProvisional)) return true
    return folder.clusterUuid !== own.uuid
  }

  /** Returns why this broker does not connect with another one, or null if their folders allow it. */
  refusalOf(claim: PeerClaim): string | null {
    const { clusterId, isProvisional = false } = claim
    if (this.isForeign(claim))
      return `it belongs to ${formatClusterIdentity(identityOf(claim))}, not to ${this.#ownCluster}`
    if (this.#options.clusterId.agreeWith({ clusterId, isProvisional }) !== undefined) return null
    return `it belongs to cluster ${clusterId}, or its controller.quorum.voters setting differs`
  }

  /** Takes in the claim of a broker that has proved the secret. Returns the same as `refusalOf`. */
  record(claim: PeerClaim): string | null {
    const { nodeId } = claim
    const refusal = this.refusalOf(claim)
    this.#claims.set(nodeId, claim)
    this.#silent.delete(nodeId)
    if (refusal === null && !this.#isNew && !claim.folder.isNew) this.#members.add(nodeId)
    else this.#members.delete(nodeId)
    if (!this.isForeign(claim)) return refusal
    this.recordForeign(claim)
    this.checkOutvoted()
    return `${refusal}, which ${this.#roots} belongs to. Start the broker that has the wrong data directory with an empty one. Keep the old directory, which may hold the only copy of some records`
  }

  /** Calls `onOutvoted` if this broker should give up. */
  checkOutvoted(): void {
    const majority = this.#findMajority(other => this.isForeign(other))
    if (majority && !this.#options.canDoWithout?.(majority.map(one => one.nodeId)))
      this.#options.onOutvoted(this.#describeOutvoted(majority))
    else if (this.#options.isRestored?.()) this.#checkRival()
  }

  /** Like `note`, for the answer at a seed. It may come from another machine than the member with its id. */
  recordSeed(claim: PeerClaim): string | null {
    if (!this.isMember(claim.nodeId)) return this.record(claim)
    if (this.isForeign(claim)) this.recordForeign(claim)
    return this.refusalOf(claim)
  }

  /** Reports a broker of another cluster that has proved the secret, if it is a twin. Decides nothing. */
  recordForeign({ nodeId, clusterId, folder }: PeerClaim): void {
    if (clusterId === this.#options.clusterId.value)
      this.#options.onTwin?.({ nodeId, clusterUuid: folder.clusterUuid })
  }

  /** Notes that nobody has answered at the address of a broker. */
  missed(nodeId: number): void {
    this.#silent.add(nodeId)
  }

  /** Returns whether a majority of all brokers belongs to another cluster than a connected broker does. */
  isOutvoted(nodeId: number): boolean {
    const { clusterId, clusterUuid } = this.clusterOf(nodeId)
    const differs = (other: ClusterIdentity) =>
      other.clusterId !== clusterId || other.clusterUuid !== clusterUuid
    return this.#findMajority(claim => differs(identityOf(claim))) !== undefined
  }

  #checkRival(): void {
    const { clusterId, canDoWithout, onOutvoted } = this.#options
    const rival = this.#claims
      .values()
      .find(one => this.isForeign(one) && one.clusterId === clusterId.value && !this.#silent.has(one.nodeId))
    if (!rival || canDoWithout?.([rival.nodeId])) return
    onOutvoted(
      `${this.#roots} was restored from a backup, but node ${rival.nodeId} is running with different data: its old directory, or another backup. A cluster can continue from only one restore. Stop the node whose data you do not want, move its directory aside, and start it with an empty one.`,
    )
  }

  /** Finds brokers of one cluster that pass a test, and are a majority of all. */
  #findMajority(passes: (claim: PeerClaim) => boolean): PeerClaim[] | undefined {
    const counted = [...this.#claims.values()].filter(
      claim => !this.#silent.has(claim.nodeId) && !claim.folder.isNew && passes(claim),
    )
    const clusters = Map.groupBy(counted, claim => formatClusterIdentity(identityOf(claim)))
    return [...clusters.values()].find(({ length }) => length * 2 > Math.max(2, this.#options.brokers()))
  }

  #describeOutvoted(majority: readonly PeerClaim[]): string {
    const nodes = majority.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
    const theirs = formatClusterIdentity(identityOf(majority[0]!))
    return `${this.#roots} belongs to ${this.#ownCluster}, but nodes ${nodes.slice(0, -1).join(', ')} and ${nodes.at(-1)} belong to ${theirs}. To join them, move the directory aside, and start this node with its own directory or an empty one (log.dirs). If this directory is the right one, stop those nodes, move their directories aside, and start them with empty ones.`
  }

  get #ownCluster(): string {
    const { value: clusterId, uuid: clusterUuid } = this.#options.clusterId
    return formatClusterIdentity({ clusterId, clusterUuid })
  }

  get #roots(): string {
    const [first, ...others] = this.#options.roots
    return others.length === 0 ? first! : `${first} (with ${others.join(' and ')})`
  }
}

function identityOf({ clusterId, folder }: PeerClaim): ClusterIdentity {
  return { clusterId, clusterUuid: folder.clusterUuid ?? undefined }
}
