/**
 * Decides when a node is ready after its start. A rollout then stops the next one, and may empty its folder.
 *
 * The node has replayed its own registration by now, so it has the current metadata. It is ready when it
 * votes on the metadata or is meant only to observe it, and when it has caught up in its partitions:
 *
 *     its replica                        the partition has a leader    it has none
 *     votes                              waits until it is in sync     does not wait
 *     is lost, or replaces a lost one    waits until it votes          waits, unless a setting says otherwise
 *     is one more than there were        waits until it votes          does not wait
 *     replaces that of another broker    does not wait                 does not wait
 *
 * Invariants:
 * - A node that is ready stays so. Otherwise, load would take all followers out of service at once.
 * - Nothing that a node waits for depends on the readiness of another node. So nodes can start together.
 */
import type { Clock, Timer } from '../base/clock.ts'
import type { Logger } from '../base/logger.ts'
import type { Cluster } from './cluster.ts'
import { START_PATIENCE_MS } from './links/peer-event-log.ts'
import { hasIntendedRole } from './membership/metadata-voters.ts'
import { PartitionTally } from './membership/partition-tally.ts'
import { isReassigning, type TopicImage } from './metadata/metadata-image.ts'
import type { PartitionImage, ReplicaImage } from './metadata/metadata-records.ts'
import { logIdentityOf } from './partitions/partitions.ts'

export const IGNORE_LOST = 'loggerhead.readiness.lost.partitions.ignored'

export interface ReadinessOptions {
  cluster: Cluster
  clock: Clock
  logger: Logger
  /** `controller.quorum.election.timeout.ms` */
  timeoutMs: number
  /** Returns the value of `IGNORE_LOST`. */
  ignoresLost: () => boolean
}

/** The part that a node has in a partition; see the table above. */
export type ReplicaRole = 'voter' | 'lost' | 'added' | 'none'

/** The partitions for which a node waits, by the reason. */
type Waiting = Record<'lagging' | 'leaderless' | 'lost', PartitionTally>

const CHECK_MS = 25
/** Number of partitions that are checked in one turn of the event loop. */
const PARTITIONS_PER_CHECK = 1_000
/** Weight of a partition that only other nodes have. It needs no more than a glance. */
const FOREIGN_WEIGHT = 1 / 32
/**
 * A partition counts as leaderless only after this number of election timeouts. Until then, an election may
 * be in progress, or its leader may not be connected yet.
 */
const ELECTION_TIMEOUTS = 2
const REPORT_MS = 60_000
const isNever = () => false

export class Readiness {
  readonly #options: ReadinessOptions
  readonly #ready = Promise.withResolvers<void>()
  /** The number of partitions of each topic at the start. The node cannot have lost newer ones. */
  readonly #partitionCounts = new Map<string, number>()
  #reason: string | undefined = "checking this node's partitions"
  #isStuck = false
  #stuckMs = 0
  #timer: Timer | undefined
  #reportAt: number

  /** Begins to watch a cluster that has just opened. A broker without others is ready at once. */
  constructor(options: ReadinessOptions) {
    this.#options = options
    const { cluster, clock } = options
    this.#reportAt = clock.mono() + START_PATIENCE_MS
    for (const { topicId, partitions } of cluster.metadata.topics)
      this.#partitionCounts.set(topicId, partitions.length)
    this.#continue(this.#checks())
  }

  /** The reason why the node is not ready, in a few sentences. Undefined once it is. */
  get reason(): string | undefined {
    return this.#reason
  }

  /** Whether the node waits for a partition that it has lost, and in which no election has succeeded. */
  get needsOperator(): boolean {
    return this.#stuckMs > ELECTION_TIMEOUTS * this.#options.timeoutMs
  }

  /** Resolves when the node is ready. Never settles if it is closed before. */
  get whenReady(): Promise<void> {
    return this.#ready.promise
  }

  close(): void {
    this.#timer?.cancel()
  }

  #continue(checks: Generator<void>): void {
    if (checks.next().done) {
      this.#reason = undefined
      this.#partitionCounts.clear()
      this.#ready.resolve()
      return
    }
    this.#report()
    this.#timer = this.#options.clock.after(CHECK_MS, () => this.#continue(checks), 'readiness')
  }

  /** Checks the node again and again, and ends when it is ready. Each `yield` is a pause of `CHECK_MS`. */
  *#checks(): Generator<void> {
    const { cluster, timeoutMs } = this.#options
    if (!cluster.hasOthers) return
    // Pauses are counted, and not the time: a busy process needs longer for its elections, too.
    const { partitions, byBroker } = cluster.metadata.counts
    const own = byBroker.get(cluster.nodeId) ?? 0
    const pausesPerPass = 1 + Math.floor((own + (partitions - own) * FOREIGN_WEIGHT) / PARTITIONS_PER_CHECK)
    let leaderlessMs = 0
    for (;;) {
      const forMetadata = this.#findMetadataReason()
      const waiting = forMetadata === undefined ? yield* this.#checkPartitions() : undefined
      this.#reason = waiting ? describe(waiting) : forMetadata
      this.#isStuck = waiting !== undefined && waiting.lost.count > 0
      this.#stuckMs = this.#isStuck ? this.#stuckMs + pausesPerPass * CHECK_MS : 0
      const isOnlyLeaderless = waiting?.lagging.count === 0 && !this.#isStuck
      leaderlessMs = isOnlyLeaderless ? leaderlessMs + pausesPerPass * CHECK_MS : 0
      if (this.#reason === undefined || leaderlessMs > ELECTION_TIMEOUTS * timeoutMs) return
      yield
    }
  }

  #findMetadataReason(): string | undefined {
    const { cluster } = this.#options
    const { replica } = cluster.metadataLog
    // To a node that is cut off, all partitions seem to have no leader.
    if (cluster.controllerId < 0) return 'this node cannot find a controller, so its metadata may be stale'
    const isMember = !replica.isSuspended && hasIntendedRole(replica, cluster.metadata)
    return isMember ? undefined : 'this node does not vote on the metadata yet'
  }

  *#checkPartitions(): Generator<void, Waiting> {
    const { metadata, nodeId } = this.#options.cluster
    const waiting = {
      lagging: new PartitionTally(),
      leaderless: new PartitionTally(),
      lost: new PartitionTally(),
    }
    let checked = 0
    for (const [topicId, count] of this.#partitionCounts) {
      for (let index = 0; index < count; index++) {
        if (checked >= PARTITIONS_PER_CHECK) {
          checked = 0
          yield
        }
        const topic = metadata.findTopicById(topicId)
        if (!topic) break
        const isForeign = replicaRoleOf(topic.partitions[index]!, nodeId, isNever) === 'none'
        checked += isForeign ? FOREIGN_WEIGHT : 1
        const cause = !isForeign && this.#findCause(topic, index)
        if (cause) waiting[cause].add(`${topic.name}-${index}`)
      }
    }
    return waiting
  }

  /** Returns why the node waits for a partition, or undefined if it does not. */
  #findCause(topic: TopicImage, index: number): keyof Waiting | undefined {
    const { cluster, ignoresLost } = this.#options
    const { nodeId, metadata, partitions, quorum } = cluster
    const replica = partitions.findById(topic.topicId, index)?.replica
    // This node suspends a replica that has forgotten something before the metadata says that it is lost.
    const isLost = (one: ReplicaImage) => replica?.isSuspended || metadata.isLost(one, topic.topicId, index)
    const role = replicaRoleOf(topic.partitions[index]!, nodeId, isLost)
    const claim = quorum!.replicas.leaders.find(logIdentityOf(topic, index))
    if (!claim) return role === 'lost' && !ignoresLost() ? 'lost' : 'leaderless'
    if (claim.nodeId === nodeId) return undefined
    // After a quick restart, the leader's list may still speak of the process before this one.
    const isInSync = claim.inSync.includes(nodeId) && replica?.hasCaughtUp
    return role === 'voter' && isInSync ? undefined : 'lagging'
  }

  #report(): void {
    const { clock, logger } = this.#options
    if (clock.mono() < this.#reportAt) return
    this.#reportAt = clock.mono() + REPORT_MS
    const reason = this.#reason
    logger[this.#isStuck ? 'warn' : 'info']({ event: 'not-ready', reason }, `not ready yet: ${reason}`)
  }
}

/** Returns the part that a node has in a partition. `isLost` returns whether a replica's copy is gone. */
export function replicaRoleOf(
  image: PartitionImage,
  nodeId: number,
  isLost: (replica: ReplicaImage) => boolean,
): ReplicaRole {
  const { voters, leaving, wanted, previous } = image
  const voter = voters.find(one => one.nodeId === nodeId)
  if (voter) return isLost(voter) ? 'lost' : 'voter'
  if (!isReassigning(image) || leaving.some(one => one.nodeId === nodeId)) return 'none'
  const [isWanted, wasThere] = [wanted.includes(nodeId), previous.includes(nodeId)]
  // A move has fewer voters than before and after it only if one was lost. That may have been this node's.
  const lacksVoter = voters.length < Math.min(previous.length, wanted.length)
  if ((isWanted && wasThere) || ((isWanted || wasThere) && lacksVoter)) return 'lost'
  return isWanted && voters.length < wanted.length ? 'added' : 'none'
}

function describe({ lagging, leaderless, lost }: Waiting): string | undefined {
  if (lost.count > 0)
    return (
      `this node has lost its replica of ${lost}, and there is no leader to rebuild it from. Start the ` +
      'brokers that hold the other replicas. If they are permanently lost, run: loggerhead cluster ' +
      'recover (with --empty if no replica remains). To become ready without these records, set ' +
      `${IGNORE_LOST} to true`
    )
  if (lagging.count > 0) return `this node is catching up on ${lagging}`
  return leaderless.count > 0 ? `this node is waiting for a leader election in ${leaderless}` : undefined
}
