/**
 * Finds a counterpart for each member of a collection in another one: a maximum matching in a bipartite
 * graph, by augmenting paths. It asks for an edge only when it needs one, so members that have kept their key
 * or their order take linear time.
 */
import type { SchemaBudget } from '../format.ts'

/**
 * Returns nothing if each of `lefts` can have one of `rights` for itself. Otherwise returns one that cannot,
 * and the rights that were still free.
 */
export function findUnmatched<T>(
  lefts: ReadonlyMap<string, T>,
  rights: ReadonlyMap<string, T>,
  fits: (left: T, right: T) => boolean,
  budget: SchemaBudget,
): { left: T; free: T[] } | undefined {
  budget.spend(rights.size)
  const free = new Set(rights.values())
  const owners = new Map<T, T>()
  const others: T[] = []
  for (const [key, left] of lefts) {
    const right = rights.get(key)
    if (right !== undefined && fits(left, right)) {
      free.delete(right)
      owners.set(right, left)
    } else others.push(left)
  }
  const augment = (first: T): boolean => {
    // Each left in the queue passes its right on to the previous one, if it finds another.
    const queue: Step<T>[] = [{ left: first }]
    const reached = new Set<T>()
    for (const step of queue) {
      let right = free.values().find(right => fits(step.left, right))
      if (right !== undefined) {
        free.delete(right)
        for (let at: Step<T> | undefined = step; at; right = at.right, at = at.previous)
          owners.set(right!, at.left)
        return true
      }
      budget.spend(owners.size >> 3)
      for (const [right, left] of owners) {
        if (reached.has(right) || !fits(step.left, right)) continue
        reached.add(right)
        queue.push({ left, right, previous: step })
      }
    }
    return false
  }
  const left = others.find(left => !augment(left))
  return left === undefined ? undefined : { left, free: [...free] }
}

interface Step<T> {
  readonly left: T
  /** The right that it has now. */
  readonly right?: T
  readonly previous?: Step<T>
}
