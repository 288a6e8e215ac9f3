/** The feature levels of invented builds. A broker with such `levels` acts as that build in an upgrade. */
import { type LevelRange, OWN_LEVELS } from '../../src/cluster/metadata/feature-level.ts'

export const NEXT_LEVEL = OWN_LEVELS.newest + 1
/** The next release, which can run in a cluster of this one. */
export const NEXT_BUILD: LevelRange = { ...OWN_LEVELS, newest: NEXT_LEVEL }
/** A build whose folders are too old for this one. */
export const OBSOLETE_BUILD: LevelRange = { oldest: OWN_LEVELS.oldest - 1, newest: OWN_LEVELS.oldest - 1 }
/** A build that can raise the level of those folders far enough. */
export const BRIDGE_BUILD: LevelRange = { ...OBSOLETE_BUILD, newest: OWN_LEVELS.oldest }
