/**
 * Chooses the brokers and log directories for the replicas of new partitions. Pure.
 *
 * - The leaders of neighbouring partitions are on different brokers, and so are the followers of partitions
 *   that have the same leader.
 * - The replicas of a partition are in different racks, as far as there are enough racks.
 * - A broker that cannot be reached gets replicas only if there are not enough others. It creates them when
 *   it is back.
 *
 * The first broker of a partition is its preferred leader, as in Kafka.
 */
import type { Random } from '../../base/random.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { Metadata } from '../metadata/metadata.ts'

/** A broker that can get new replicas. */
export interface PlaceableBroker {
  readonly nodeId: number
  readonly rack: string | null
  /** Whether the broker can be reached. */
  readonly isAlive: boolean
}

/**
 * Returns the ids of the brokers for each partition. `factor` is the number of replicas, which must not
 * exceed the number of brokers.
 */
export function placeReplicas(
  brokers: readonly PlaceableBroker[],
  partitions: number,
  factor: number,
  random: Random,
): number[][] {
  const order = alternateRacks(brokers.filter(({ isAlive }) => isAlive))
  const absent = brokers.filter(({ isAlive }) => !isAlive)
  const start = random.below(order.length)
  return Array.from({ length: partitions }, (_, index) => {
    const first = (start + index) % order.length
    // After each full turn, the followers are another selection than in the turn before.
    const shift = Math.floor(index / order.length) % Math.max(1, order.length - 1)
    const rotated = rotate(rotate(order, first + 1).slice(0, -1), shift)
    return choose(order[first]!, [...rotated, ...rotate(absent, index)], factor)
  })
}

/** Returns the same brokers, beginning with the one at `first`. */
function rotate(brokers: readonly PlaceableBroker[], first: number): PlaceableBroker[] {
  const at = brokers.length === 0 ? 0 : first % brokers.length
  return [...brokers.slice(at), ...brokers.slice(0, at)]
}

/** Chooses the followers of a leader: first live brokers in racks that have no replica yet. */
function choose(leader: PlaceableBroker, others: readonly PlaceableBroker[], factor: number): number[] {
  const chosen = [leader]
  const racks = new Set([leader.rack])
  for (const broker of others) {
    if (chosen.length === factor) break
    if (!broker.isAlive || (broker.rack !== null && racks.has(broker.rack))) continue
    racks.add(broker.rack)
    chosen.push(broker)
  }
  for (const broker of others) {
    if (chosen.length === factor) break
    if (!chosen.includes(broker)) chosen.push(broker)
  }
  return chosen.map(({ nodeId }) => nodeId)
}

/** Orders the brokers so that neighbours are in different racks, if possible. */
function alternateRacks(brokers: readonly PlaceableBroker[]): PlaceableBroker[] {
  const byRack = new Map<string | null, PlaceableBroker[]>()
  for (const broker of [...brokers].sort((a, b) => a.nodeId - b.nodeId)) {
    byRack.set(broker.rack, [...(byRack.get(broker.rack) ?? []), broker])
  }
  const order: PlaceableBroker[] = []
  while (order.length < brokers.length) {
    for (const rack of byRack.values()) {
      const next = rack.shift()
      if (next) order.push(next)
    }
  }
  return order
}

/**
 * Returns a function that chooses a log directory on another broker: the one with the fewest replicas,
 * including those that the function has placed before.
 */
export function directoriesOf(metadata: Metadata): (nodeId: number) => string {
  const placed = new Map<string, number>()
  return nodeId => {
    const present = metadata.counts.byDirectoryOf(nodeId)
    const countOf = (directoryId: string) => placed.get(directoryId) ?? present.get(directoryId) ?? 0
    const { directories } = metadata.findBroker(nodeId)!
    if (directories.length === 0)
      throw new KafkaError(
        'INVALID_REPLICATION_FACTOR',
        `Unable to replicate the partition: all log directories of broker ${nodeId} that are online are cordoned.`,
      )
    const fewest = directories.reduce((a, b) => (countOf(b) < countOf(a) ? b : a))
    placed.set(fewest, countOf(fewest) + 1)
    return fewest
  }
}

/** Throws the error for the client if a list of replicas is empty, or names a broker twice or a stranger. */
export function requireKnownNodes(
  nodes: readonly number[],
  { brokers }: { readonly brokers: readonly PlaceableBroker[] },
): void {
  if (nodes.length === 0) {
    throw new KafkaError(
      'INVALID_REPLICA_ASSIGNMENT',
      'The manual partition assignment includes an empty replica list.',
    )
  }
  const seen = new Set<number>()
  const repeated = nodes.find(node => seen.size === seen.add(node).size)
  if (repeated !== undefined) {
    throw new KafkaError(
      'INVALID_REPLICA_ASSIGNMENT',
      `The manual partition assignment includes the broker ${repeated} more than once.`,
    )
  }
  const stranger = nodes.find(node => !brokers.some(({ nodeId }) => nodeId === node))
  if (stranger === undefined) return
  throw new KafkaError(
    'INVALID_REPLICA_ASSIGNMENT',
    `The manual partition assignment includes broker ${stranger}, but no such broker is registered.`,
  )
}
