/**
 * Decides how many partitions of each topic go to each cohort, which is a set of members with the same
 * subscription. Pure. Most groups have one cohort, and it gets everything.
 *
 * The result is an optimal semi-matching (Harvey, Ladner, Lovász, Tamir: "Semi-matchings for bipartite graphs
 * and load balancing"). No chain of moves can take a partition from a member, and add one to a member that
 * has two fewer. The shares start from what the cohorts hold, and change only for that balance.
 */
import { adjustCount } from '../../../base/collections/maps.ts'
import type { SlicedWork } from '../heartbeat/pace.ts'
import { subscribersByTopic } from './assignor.ts'

export interface Cohort<T> {
  /** Number of members. */
  readonly size: number
  readonly topics: readonly T[]
  /**
   * Number of partitions by topic: at first those that the members hold, at the end those they shall have.
   */
  readonly shares: Map<T, number>
}

interface Node<T> {
  readonly cohort: Cohort<T>
  load: number
  /** Number of partitions of the members with the fewest, and with the most. */
  low: number
  high: number
  /** True if no partition can leave or reach the cohort with any gain. */
  isFinal: boolean
  /** The last search that has reached the cohort, and the move by which it did. */
  search: number
  from?: Node<T> | undefined
  by?: T
}

/** Completes and balances `shares` of all cohorts. */
export function* balanceShares<T extends { readonly partitions: number }>(
  cohorts: readonly Cohort<T>[],
): SlicedWork {
  const nodes = cohorts.map(cohort => {
    const node: Node<T> = { cohort, load: 0, low: 0, high: 0, isFinal: false, search: 0 }
    for (const share of cohort.shares.values()) addLoad(node, share)
    return node
  })
  const readers = yield* subscribersByTopic(nodes, ({ cohort }) => cohort.topics)
  // Topics with few readers go first, because the others can make up for them.
  for (const [topic, own] of [...readers].sort((a, b) => a[1].length - b[1].length)) {
    let free = own.reduce((left, { cohort }) => left - (cohort.shares.get(topic) ?? 0), topic.partitions)
    const step = own.length === 1 ? free : 1
    for (; free > 0; free -= step) {
      addShare(leastLoaded(own)!, topic, step)
      yield
    }
  }
  for (let search = 1; ; search++) {
    let donor: Node<T> | undefined
    for (const node of nodes) if (!node.isFinal && node.high > (donor?.high ?? 1)) donor = node
    if (!donor) return
    yield* relieve(donor, readers, search)
  }
}

/**
 * Searches breadth first for a chain of moves that ends at a member with two partitions fewer, and makes it.
 */
function* relieve<T>(donor: Node<T>, readers: ReadonlyMap<T, Node<T>[]>, search: number): SlicedWork {
  donor.search = search
  donor.from = undefined
  const reached = [donor]
  const tried = new Set<T>()
  for (const node of reached) {
    for (const topic of node.cohort.shares.keys()) {
      if (tried.has(topic)) continue
      tried.add(topic)
      yield
      const own = readers.get(topic)!
      const taker = leastLoaded(own)!
      if (taker.low <= donor.high - 2) {
        addShare(taker, topic, 1)
        addShare(node, topic, -1)
        for (let at = node; at.from; at = at.from) {
          addShare(at, at.by!, 1)
          addShare(at.from, at.by!, -1)
        }
        return
      }
      for (const next of own) {
        if (next.isFinal || next.search === search) continue
        reached.push(Object.assign(next, { search, from: node, by: topic }))
      }
    }
  }
  // Whatever these cohorts can pass on stays among them, and they differ by one at most.
  for (const node of reached) node.isFinal = true
}

function leastLoaded<T>(nodes: readonly Node<T>[]): Node<T> | undefined {
  let least: Node<T> | undefined
  for (const node of nodes) if (!node.isFinal && (!least || node.low < least.low)) least = node
  return least
}

function addShare<T>(node: Node<T>, topic: T, count: number): void {
  adjustCount(node.cohort.shares, topic, count)
  addLoad(node, count)
}

function addLoad<T>(node: Node<T>, count: number): void {
  node.load += count
  node.low = Math.floor(node.load / node.cohort.size)
  node.high = Math.ceil(node.load / node.cohort.size)
}
