/** Defects of tiered storage. */
import type { Mutant } from './mutant.ts'

export const tierMutants: readonly Mutant[] = []
