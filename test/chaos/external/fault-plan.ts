/** Chooses the faults of a trial from `../faults.ts`, so that even a short trial has several kinds. */
import type { Draw } from '../../support/harness/draw.ts'
import { planFaults } from '../faults.ts'

/** A trial takes one fault from each family in turn. The first family always forces an election. */
const faultFamilies: readonly (readonly string[])[] = [
  ['kill the leader', 'kill all nodes'],
  [
    'cut off the leader',
    'cut off a node',
    'cut one way: others do not hear the leader',
    'cut one way: the leader does not hear others',
  ],
  ['pause the leader', 'pause a node'],
  ['rolling restart'],
  ['cut the power of the leader', 'cut the power of all nodes'],
  ['wipe the folder of a node'],
]

/** Returns the names of `count` faults in random order. */
export function planTrial(count: number, draw: Draw): string[] {
  const names = Array.from({ length: count }, (_, index) => {
    const family = faultFamilies[index % faultFamilies.length]!
    return family[draw(family.length)]!
  })
  return planFaults(names, count, draw)
}
