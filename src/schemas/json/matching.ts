/**
 * Finds a counterpart for each member of a list in another list: a maximum matching in a bipartite graph, by
 * augmenting paths. It asks for an edge only when it needs one. Lists that fit in their order take linear
 * time.
 */
import type { Budget } from '../format.ts'

/**
 * Returns nothing if each of `lefts` can have one of `rights` for itself. Otherwise returns the first that
 * cannot, and the rights that were still free.
 */
export function findUnmatched<T>(
  lefts: readonly T[],
  rights: readonly T[],
  fits: (left: T, right: T) => boolean,
  budget: Budget,
): { left: T; free: T[] } | undefined {
  budget.spend(rights.length)
  const free = new Set(rights)
  const owners = new Map<T, T>()
  for (const first of lefts) {
    /** Each left in the queue could pass its right on to the left before it, if it finds another one. */
    const queue: Step<T>[] = [{ left: first }]
    const reached = new Set<T>()
    let isMatched = false
    for (const step of queue) {
      let right = free.values().find(right => fits(step.left, right))
      if (right !== undefined) {
        free.delete(right)
        for (let at: Step<T> | undefined = step; at; right = at.right, at = at.previous)
          owners.set(right!, at.left)
        isMatched = true
        break
      }
      budget.spend(owners.size >> 3)
      for (const [right, left] of owners) {
        if (reached.has(right) || !fits(step.left, right)) continue
        reached.add(right)
        queue.push({ left, right, previous: step })
      }
    }
    if (!isMatched) return { left: first, free: [...free] }
  }
  return undefined
}

interface Step<T> {
  readonly left: T
  /** The right that it has now. */
  readonly right?: T
  readonly previous?: Step<T>
}
