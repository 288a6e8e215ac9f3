/**
 * Merges the deleted ranges of several sorted runs into one run of fragments. Where fragments overlap, they
 * are cut, and the common part gets the deletes of both.
 *
 * The result is computed while it is read. So a merge can pause after each fragment, and has only one
 * fragment of each run in memory.
 */
import { compareKeys } from '../engine/key-order.ts'
import type { TombstoneFragment } from './table/range-tombstones.ts'

/** Fragments that are sorted, and do not overlap. */
export type TombstoneFragments = Generator<TombstoneFragment, undefined>

export function* mergeFragments(runs: readonly TombstoneFragments[]): TombstoneFragments {
  if (runs.length <= 1) return yield* runs[0] ?? []
  const half = runs.length >> 1
  let a = mergeFragments(runs.slice(0, half))
  let b = mergeFragments(runs.slice(half))
  let ofA = a.next().value
  let ofB = b.next().value
  while (ofA || ofB) {
    // From here on, `a` is the run whose fragment begins first.
    if (!ofA || (ofB && compareKeys(ofB.from, ofA.from) < 0)) [a, b, ofA, ofB] = [b, a, ofB, ofA]
    const { from, to: end, sequences } = ofA!
    if (ofB && compareKeys(ofB.from, from) === 0) {
      const to = lesserOf(end, ofB.to)
      yield { from, to, sequences: [...sequences, ...ofB.sequences].sort((x, y) => y - x) }
      ofA = restOf(ofA!, to) ?? a.next().value
      ofB = restOf(ofB, to) ?? b.next().value
    } else {
      const to = ofB ? lesserOf(end, ofB.from) : end
      yield { from, to, sequences }
      ofA = restOf(ofA!, to) ?? a.next().value
    }
  }
}

/** Returns the part of a fragment from a key on, or undefined if the fragment ends there. */
function restOf({ to, sequences }: TombstoneFragment, from: Buffer): TombstoneFragment | undefined {
  return from !== to && compareKeys(from, to) < 0 ? { from, to, sequences } : undefined
}

function lesserOf(a: Buffer, b: Buffer): Buffer {
  return compareKeys(a, b) <= 0 ? a : b
}
