/**
 * Plans on which brokers partitions shall be. Pure.
 *
 * In the order of their importance:
 * - Each partition has the wanted number of replicas, on the given brokers only.
 * - Its replicas are in different racks, as far as there are enough racks.
 * - The brokers have equal numbers of replicas, unless the racks prevent it.
 * - Few replicas are copied.
 * - The brokers are the preferred leaders of equal numbers of partitions.
 *
 * A second plan after the first one has been carried out changes nothing.
 */
import { evenLeaders } from './leaders.ts'
import { type Broker, type PlacedPartition, Placement } from './placement.ts'

export interface Goal {
  /** The brokers that can have replicas. */
  readonly brokers: readonly Broker[]
  /** Number of replicas of each partition. If undefined, each one keeps its number. */
  readonly factor?: number | undefined
}

/**
 * Returns the brokers of each partition, the preferred leader first. No partition may need more replicas than
 * there are brokers.
 */
export function planBalance(partitions: readonly PlacedPartition[], { brokers, factor }: Goal): number[][] {
  const placement = new Placement(partitions, brokers)
  for (const [index, { replicas }] of partitions.entries())
    changeCount(placement, index, factor ?? replicas.length)
  for (const index of partitions.keys()) spreadOverRacks(placement, index)
  evenReplicas(placement)
  return evenLeaders(placement)
}

/**
 * Like `planBalance`, but replaces only the replicas that are on none of the given brokers. A partition gets
 * fewer replicas if there are too few brokers.
 */
export function planDrain(partitions: readonly PlacedPartition[], brokers: readonly Broker[]): number[][] {
  const placement = new Placement(partitions, brokers)
  for (const [index, { replicas }] of partitions.entries())
    changeCount(placement, index, Math.min(replicas.length, brokers.length))
  return placement.replicas
}

/** Adds or removes replicas of a partition until it has the wanted number. */
function changeCount(placement: Placement, index: number, wanted: number): void {
  while (placement.replicas[index]!.length > wanted) {
    const worst = best(placement.replicas[index]!, id => [
      placement.sharesRack(index, id) ? 0 : 1,
      -placement.heldBy(id).size,
    ])
    placement.remove(index, worst!)
  }
  while (placement.replicas[index]!.length < wanted) placement.add(index, bestNewBroker(placement, index)!)
}

/** Replaces replicas in the same rack, as long as there is a rack without a replica. */
function spreadOverRacks(placement: Placement, index: number): void {
  for (;;) {
    const crowded = placement.replicas[index]!.filter(id => placement.sharesRack(index, id))
    const from = best(crowded, id => [-placement.heldBy(id).size])
    const to = bestNewBroker(placement, index)
    if (from === undefined || to === undefined || placement.sharesRack(index, to)) return
    placement.replace(index, from, to)
  }
}

/** Returns the broker that should get the next replica, or undefined if all brokers have one. */
function bestNewBroker(placement: Placement, index: number): number | undefined {
  const others = placement.brokers.filter(id => !placement.replicas[index]!.includes(id))
  return best(others, id => [
    placement.sharesRack(index, id) ? 1 : 0,
    placement.heldBy(id).size,
    placement.countOfTopic(index, id),
  ])
}

/** Moves replicas until the brokers have equal numbers, as far as the racks allow it. */
function evenReplicas(placement: Placement): void {
  const sizeOf = (id: number) => placement.heldBy(id).size
  const isFair = (from: number, to: number) =>
    sizeOf(from) > placement.average && sizeOf(to) < placement.average
  // First, brokers above the average give to those below it, so that no replica is copied in vain. Of these
  // moves, the ones come first that copy nothing, and then those that also spread a topic more evenly.
  for (const copiesMax of [0, 1]) {
    const isCheap = (index: number, from: number, to: number) =>
      isFair(from, to) && copiesOf(placement, index, from, to) <= copiesMax
    const spreadsTopic = (index: number, from: number, to: number) =>
      placement.countOfTopic(index, from) > placement.countOfTopic(index, to)
    moveWhere(placement, (...move) => isCheap(...move) && spreadsTopic(...move))
    while (moveWhere(placement, isCheap)) {}
  }
  while (moveWhere(placement, () => true)) {}
}

/**
 * Looks at each replica once, and moves it if another broker has at least two replicas less. Returns whether
 * any was moved.
 */
function moveWhere(
  placement: Placement,
  isGood: (index: number, from: number, to: number) => boolean,
): boolean {
  let hasMoved = false
  const sizeOf = (id: number) => placement.heldBy(id).size
  for (const [index, replicas] of placement.replicas.entries())
    for (const from of replicas) {
      const targets = placement.brokers.filter(
        to =>
          sizeOf(from) - sizeOf(to) >= 2 && isGood(index, from, to) && canMove(placement, index, from, to),
      )
      const to = best(targets, id => [sizeOf(id)])
      if (to === undefined) continue
      placement.replace(index, from, to)
      hasMoved = true
    }
  return hasMoved
}

function canMove(placement: Placement, index: number, from: number, to: number): boolean {
  const before = placement.replicas[index]!
  if (before.includes(to)) return false
  const after = before.map(id => (id === from ? to : id))
  return placement.countRacks(after) >= placement.countRacks(before)
}

/** Returns by how much a move changes the number of replicas that have to be copied. */
function copiesOf({ partitions }: Placement, index: number, from: number, to: number): number {
  const { replicas } = partitions[index]!
  return Number(replicas.includes(from)) - Number(replicas.includes(to))
}

/** Returns the item with the lowest rank. The first number counts most. */
function best(items: readonly number[], rankOf: (item: number) => readonly number[]): number | undefined {
  let found: { item: number; rank: readonly number[] } | undefined
  for (const item of items) {
    const rank = rankOf(item)
    if (!found || isLower(rank, found.rank)) found = { item, rank }
  }
  return found?.item
}

function isLower(a: readonly number[], b: readonly number[]): boolean {
  const at = a.findIndex((value, index) => value !== b[index])
  return at >= 0 && a[at]! < b[at]!
}
