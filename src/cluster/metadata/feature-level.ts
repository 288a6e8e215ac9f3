/**
 * The feature levels of a cluster: which metadata records and messages between brokers it uses. Pure.
 *
 * The level of a cluster is a record of its metadata. A newer build of Loggerhead joins at the present level,
 * and writes and sends only what this level allows. So builds can be mixed while brokers are upgraded one
 * after another, and each broker can go back to the older build. When all brokers have the newer build,
 * somebody raises the level. After that, older builds refuse to start. The level is never lowered.
 *
 * Rules for a developer:
 * - All work between two releases shares one level. The first change that needs it adds it below.
 * - A new type or version of a metadata record, a new kind of frame between brokers, a new version of such a
 *   frame, and a new file format need that level. Ask `metadata.featureLevel` before you write or send one.
 *   Never change what an earlier level writes or sends.
 * - So does a new internal topic. `raiseLevel` must then refuse while a client's topic has its name.
 * - A tagged field needs no new level if an older build may ignore it.
 * - No code asks for the oldest level: `folder-inspection` refuses every folder below it.
 */

/** The name of the level in the metadata, and for clients of Kafka. */
export const LEVEL_FEATURE = 'loggerhead.version'

/** The name of the record that marks a cluster which once ran without a balancer. It is only read. */
export const UPGRADED_FEATURE = 'loggerhead.upgraded.from'

/** The name of the record that says that `_schemas` was deleted once. */
export const SCHEMAS_DELETED_FEATURE = 'loggerhead.schemas.deleted'

/** The level of metadata that has no record of its level. Stored data depends on this number. */
export const IMPLICIT_LEVEL = 1

/** The level of each release that needs one. Lower numbers belong to builds before the first release. */
export const FeatureLevel = { V1_0: 20 } as const

/** For each level above the oldest, the text for the person who decides to raise the cluster to it. */
export const levelNotes: Readonly<Record<number, string>> = {}

/** The newest level that this build knows. A new cluster begins with it. */
export const NEWEST_LEVEL = Math.max(...Object.values(FeatureLevel))

/** Returns the sentence for a user who wants something that needs a higher level than the cluster has. */
export function levelTooLowText(needed: number, level: number): string {
  return `This requires feature level ${needed}, but the cluster is at level ${level}. When all brokers run the new version of Loggerhead, run: loggerhead cluster upgrade`
}

/** The levels that a build supports. */
export interface LevelRange {
  readonly oldest: number
  readonly newest: number
}

export const OWN_LEVELS: LevelRange = { oldest: FeatureLevel.V1_0, newest: NEWEST_LEVEL }

/** A feature in the registration of a broker. */
interface RegisteredFeature {
  readonly name: string
  readonly level: number
  readonly oldestLevel: number
}

/** Returns how a broker with this build registers its levels. */
export function registeredLevels({ oldest, newest }: LevelRange): RegisteredFeature[] {
  return [{ name: LEVEL_FEATURE, level: newest, oldestLevel: oldest }]
}

/** Returns the levels that a registered broker supports. */
export function levelsOf({ features }: { readonly features: readonly RegisteredFeature[] }): LevelRange {
  const feature = features.find(({ name }) => name === LEVEL_FEATURE)
  return { oldest: feature?.oldestLevel ?? IMPLICIT_LEVEL, newest: feature?.level ?? IMPLICIT_LEVEL }
}
