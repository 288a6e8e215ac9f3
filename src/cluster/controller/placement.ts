/**
 * Chooses the brokers and log directories for the replicas of new partitions. Pure.
 *
 * - The leaders of neighbouring partitions are on different brokers.
 * - The replicas of a partition are on different hosts, and then in different racks, as far as there are
 *   enough.
 * - The brokers form a ring, and followers come from the next few after the leader. So a broker shares
 *   partitions with few others, its partners, however large the cluster is. If it fails, `SUCCESSORS` of them
 *   take over equal parts.
 * - A broker that cannot be reached gets replicas only if there are not enough other brokers or hosts. It
 *   creates them when it is back.
 *
 * The first broker of a partition is its preferred leader, as in Kafka.
 */
import type { Random } from '../../base/random.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { MetadataImage } from '../metadata/metadata-image.ts'
import { PlacedBy } from '../metadata/metadata-records.ts'

/** The place of a broker. An empty host, or no rack, is shared with no other broker. */
export interface BrokerLocation {
  readonly host: string
  readonly rack: string | null
}

/** A broker that can get new replicas. */
export interface PlaceableBroker extends BrokerLocation {
  readonly nodeId: number
  /** Whether the broker can be reached. */
  readonly isAlive: boolean
  /** Whether the broker shall have no replicas. */
  readonly isDrained?: boolean
}

/** Number of brokers among which the first followers of one leader are spread. */
const SUCCESSORS = 8
/** Number of partners that a broker has if partitions have three replicas. */
export const PARTNERS = 2 * (SUCCESSORS + 1)
/** A multiple of every number up to `SUCCESSORS`, so that all successors are equally likely. */
const SHIFTS = 840
/** The weights of what speaks against a broker. Each outweighs any number of the next. */
const Penalty = { SAME_HOST: 2 ** 32, ABSENT: 2 ** 16, SAME_RACK: 1 } as const

/** Returns how likely two brokers are to fail together. The result is 0 if they share nothing. */
export function overlapOf(a: BrokerLocation, b: BrokerLocation): number {
  const ofHost = a.host !== '' && a.host === b.host ? Penalty.SAME_HOST : 0
  return ofHost + (a.rack !== null && a.rack === b.rack ? Penalty.SAME_RACK : 0)
}

/**
 * Returns the ids of the brokers for each partition. `factor` is the number of replicas, which must not
 * exceed the number of brokers. Partitions with the same brokers share one list, which is chosen only once.
 */
export function placeReplicas(
  brokers: readonly PlaceableBroker[],
  partitions: number,
  factor: number,
  random: Random,
): (readonly number[])[] {
  const ring = ringOf(brokers.filter(({ isAlive }) => isAlive))
  const absent = brokers.filter(({ isAlive }) => !isAlive)
  const start = random.below(ring.length)
  const firstShift = factor > 1 ? random.below(SHIFTS) : 0
  const choices: (readonly number[])[][] = []
  return Array.from({ length: partitions }, (_, index) => {
    const first = (start + index) % ring.length
    choices[first] ??= choicesOf(rotate(ring, first), rotate(absent, first), factor)
    // After each full turn, the followers are another selection than in the turn before.
    const shift = firstShift + Math.floor(index / ring.length)
    return choices[first][shift % choices[first].length]!
  })
}

/** Returns the lists of replicas that the first broker of a ring may lead: one for each of its successors. */
function choicesOf(
  ring: readonly PlaceableBroker[],
  absent: readonly PlaceableBroker[],
  factor: number,
): number[][] {
  const [leader, ...others] = ring as [PlaceableBroker, ...PlaceableBroker[]]
  const least = Math.min(...others.map(one => overlapOf(one, leader)))
  const shifts = [...others.keys()].filter(at => overlapOf(others[at]!, leader) === least)
  return (shifts.length > 0 ? shifts.slice(0, SUCCESSORS) : [0]).map(shift =>
    choose(leader, [...rotate(others, shift), ...absent], factor),
  )
}

/** Chooses the followers of a leader. Of the brokers that are equally good, each time the first one wins. */
function choose(leader: PlaceableBroker, others: PlaceableBroker[], factor: number): number[] {
  const chosen = [leader]
  while (chosen.length < factor) {
    let best = { at: 0, penalty: Infinity }
    for (let at = 0; at < others.length && best.penalty > 0; at++) {
      const broker = others[at]!
      const own = broker.isAlive ? 0 : Penalty.ABSENT
      const penalty = chosen.reduce((sum, one) => sum + overlapOf(one, broker), own)
      if (penalty < best.penalty) best = { at, penalty }
    }
    chosen.push(...others.splice(best.at, 1))
  }
  return chosen.map(({ nodeId }) => nodeId)
}

/** Returns the same brokers, beginning with the one at `first`. */
function rotate(brokers: readonly PlaceableBroker[], first: number): PlaceableBroker[] {
  const at = brokers.length === 0 ? 0 : first % brokers.length
  return [...brokers.slice(at), ...brokers.slice(0, at)]
}

/** Orders the brokers so that neighbours are in different racks and on different hosts, if possible. */
function ringOf(brokers: readonly PlaceableBroker[]): PlaceableBroker[] {
  const sorted = brokers.toSorted((a, b) => a.nodeId - b.nodeId)
  const racks = [...Map.groupBy(sorted, ({ rack }) => rack).values()]
  return interleave(racks.map(rack => interleave([...Map.groupBy(rack, ({ host }) => host).values()])))
}

/** Returns the first item of each list, then the second of each, and so on. */
function interleave<T>(lists: readonly (readonly T[])[]): T[] {
  const longest = Math.max(...lists.map(({ length }) => length))
  return Array.from({ length: longest }).flatMap((_, at) => lists.flatMap(list => list.slice(at, at + 1)))
}

/**
 * Returns a function that chooses a log directory on another broker: the one with the fewest replicas,
 * including those that the function has placed before.
 */
export function directoriesOf(metadata: MetadataImage): (nodeId: number) => string {
  const placed = new Map<string, number>()
  return nodeId => {
    const present = metadata.counts.byDirectoryOf(nodeId)
    const countOf = (directoryId: string) => placed.get(directoryId) ?? present.get(directoryId) ?? 0
    const { directories } = metadata.findBroker(nodeId)!
    if (directories.length === 0)
      throw new KafkaError(
        'INVALID_REPLICATION_FACTOR',
        `Unable to replicate the partition: all online log directories of broker ${nodeId} are cordoned.`,
      )
    const fewest = directories.reduce((a, b) => (countOf(b) < countOf(a) ? b : a))
    placed.set(fewest, countOf(fewest) + 1)
    return fewest
  }
}

/** Returns the key of a topic in a table of reserved names. A key that ends with a dot is a prefix. */
export function reservedNameOf(topic: string, reserved: ReadonlyMap<string, unknown>): string {
  return reserved.has(topic) ? topic : topic.slice(0, topic.indexOf('.') + 1)
}

/** Returns how a partition records who has chosen its brokers. */
export function placerOf(isByPerson: boolean): number {
  return isByPerson ? PlacedBy.PERSON : PlacedBy.CLUSTER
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
