/**
 * Turns the state of a cluster into the input of a plan: what the balancer may do now, and with which
 * partitions. Pure.
 *
 *     a broker is             its replicas                        meanwhile, the others
 *     up                      may move, and it may get more
 *     away                    stay                                are only repaired
 *     away for a long time    are rebuilt on other brokers
 *     drained                 move to other brokers, in any mode
 *
 * If several brokers are away, and they are over a fifth of the cluster, none counts as away for a long time.
 * They probably share a cause that somebody can mend, and their replicas could fill the remaining disks.
 */
import type { PlaceableBroker } from '../controller/placement.ts'
import { type TopicImage, targetNodesOf } from '../metadata/metadata-image.ts'
import { type PartitionImage, PlacedBy } from '../metadata/metadata-records.ts'
import { targetCountOf } from '../metadata/partition-image.ts'
import type { Growth } from './growth.ts'
import { type BalanceGoal, isCritical } from './plan.ts'
import type { PlacedPartition } from './replica-layout.ts'

/** The settings `loggerhead.balance.mode` and `loggerhead.balance.*`. */
export interface BalanceSettings {
  readonly mode: 'off' | 'leaders' | 'all'
  /** Time for which the brokers must be unchanged before replicas move only to even them out. */
  readonly delayMs: number
  /** Time after which the replicas of a broker that is away are rebuilt. */
  readonly rebuildMs: number
  readonly bytesPerSecond: number
  /** Time for which a preferred leader must be in sync before it leads again. Null if it never does. */
  readonly returnMs: number | null
}

/** A broker as the controller sees it. */
export interface SeenBroker extends PlaceableBroker {
  /** Time since it was last alive. */
  readonly awayMs: number
  /** Whether all its log directories are cordoned. */
  readonly isCordoned: boolean
  readonly diskShare: number | undefined
}

/** Share of the average by which the numbers of replicas, or of leaders, may differ between brokers. */
const TOLERANCE = 0.1
const AWAY_SHARE_MAX = 1 / 5

/** Returns the goal of the next plan. */
export function goalFor(
  seen: readonly SeenBroker[],
  { mode, rebuildMs }: Pick<BalanceSettings, 'mode' | 'rebuildMs'>,
): BalanceGoal {
  const members = seen.filter(({ isDrained }) => !isDrained)
  const away = members.filter(({ isAlive }) => !isAlive).length
  const mayRebuild = mode === 'all' && (away < 2 || away <= members.length * AWAY_SHARE_MAX)
  const kept = members.filter(({ isAlive, awayMs }) => isAlive || !mayRebuild || awayMs < rebuildMs)
  return {
    brokers: kept.map(({ nodeId: id, host, rack, isAlive, isCordoned, diskShare }) => {
      return { id, host, rack, isClosed: !isAlive || isCordoned, diskShare }
    }),
    onlyRepairs: mode !== 'all' || kept.some(({ isAlive }) => !isAlive),
    tolerance: TOLERANCE,
  }
}

/**
 * Lists partitions where they will be when their present moves have ended. With `repairsFactor`, one that has
 * fewer replicas than most of its topic shall get as many. A forced recovery leaves such partitions.
 */
export function* placedPartitionsOf(
  topics: Iterable<TopicImage>,
  repairsFactor: boolean,
  growth: Growth | undefined,
  isResting: (topic: string, partition: number) => boolean,
): Generator<PlacedPartition> {
  for (const { name: topic, partitions } of topics) {
    const usual = repairsFactor ? usualFactorOf(partitions) : 0
    const leastOf = growth?.leastFactorsIn(topic)
    for (const [partition, image] of partitions.entries()) {
      const replicas = targetNodesOf(image)
      const isByPerson = image.placedBy === PlacedBy.PERSON
      const rests = isResting(topic, partition)
      const least = rests ? 0 : (leastOf?.(image) ?? 0)
      const factor = Math.max(isByPerson ? 0 : usual, least, replicas.length)
      yield { topic, partition, replicas, factor, isPinned: isByPerson || rests }
    }
  }
}

/**
 * Returns how many of its replicas a partition must keep when brokers are drained. The topics of the
 * coordinators and services grow to five with the cluster, so they must also shrink with it.
 */
export function replicasToKeep(replicas: number, mayGrowWithVoters: boolean): number {
  return mayGrowWithVoters ? Math.min(3, replicas) : replicas
}

/**
 * Returns the brokers on which a move should end instead, if a new replica is not worth waiting for: its
 * broker has been away for a long time, or is running out of space. An old replica then stays in its place.
 * Nor is an additional replica worth a full disk, which would refuse the producers of other partitions.
 */
export function fallbackReplicasOf(
  { voters, learners, wanted, previous }: PartitionImage,
  seen: ReadonlyMap<number, SeenBroker>,
  rebuildMs: number,
): number[] | undefined {
  const old = seen.get(voters.find(({ nodeId }) => !wanted.includes(nodeId))?.nodeId ?? -1)
  if (!old) {
    const filling = learners.find(({ nodeId }) => isCritical(seen.get(nodeId) ?? {}))
    const isExtra = filling && wanted.length > previous.length
    return isExtra && !previous.includes(filling.nodeId)
      ? wanted.filter(id => id !== filling.nodeId)
      : undefined
  }
  const isOptional = old.isAlive && !old.isDrained && !isCritical(old)
  const hopeless = learners.find(({ nodeId }) => {
    const target = seen.get(nodeId)
    return target && (target.isAlive ? isOptional && isCritical(target) : target.awayMs > rebuildMs)
  })
  return hopeless && wanted.map(id => (id === hopeless.nodeId ? old.nodeId : id))
}

/** Returns the most common number of replicas. Of equally common ones, it is the highest. */
function usualFactorOf(partitions: readonly PartitionImage[]): number {
  const counts: number[] = []
  for (const image of partitions) {
    const length = targetCountOf(image)
    if (image.placedBy !== PlacedBy.PERSON) counts[length] = (counts[length] ?? 0) + 1
  }
  return counts.reduce((usual, count, factor) => (count >= (counts[usual] ?? 0) ? factor : usual), 0)
}
