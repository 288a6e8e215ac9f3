/**
 * The feature levels of a cluster: which metadata records and messages between brokers it uses. Pure.
 *
 * The level of a cluster is a record of its metadata. A newer build of Loggerhead joins at the present level,
 * and writes and sends only what this level allows. So builds can be mixed while brokers are upgraded one
 * after another, and each broker can go back to the older build. When all brokers have the newer build,
 * somebody raises the level. After that, older builds refuse to start. The level is never lowered.
 *
 * Rules for a developer:
 * - A new type or version of a metadata record, a new kind of frame between brokers, a new version of such a
 *   frame, and a new file format need a new level, with a line below. Ask `metadata.featureLevel` before you
 *   write or send one. Never change what an earlier level writes or sends.
 * - A tagged field needs no new level if an older build may ignore it.
 * - This file imports nothing, so the layers below the metadata may name levels too.
 */

/** The name of the level in the metadata, and for clients of Kafka. */
export const LEVEL_FEATURE = 'loggerhead.version'

/** The name of the record that marks a cluster which once ran without a balancer. It is only read. */
export const UPGRADED_FEATURE = 'loggerhead.upgraded.from'

/** The name of the record that says that `_schemas` was deleted once. */
export const SCHEMAS_DELETED_FEATURE = 'loggerhead.schemas.deleted'

/** The level of metadata that has no record of its level. Stored data depends on this number. */
export const IMPLICIT_LEVEL = 1

/** The levels, with a line on what each one brings. */
export const FeatureLevel = {
  /** Everything before levels existed. A cluster without a record of its level has this one. */
  FIRST: 1,
  /** Partitions and the metadata log can get other replicas. */
  VOTER_CHANGES: 2,
  /** Consumers can read from followers, and these hear of each commit at once. */
  FOLLOWER_READS: 2,
  /** The metadata can have users and access rules. */
  ACCESS_RULES: 3,
  /** Each user of the key-value store has sessions of its own, in which writes can be repeated. */
  USER_SESSIONS: 4,
  /** Brokers end the transactions of producers in each other's partitions. */
  TRANSACTIONS: 5,
  /** A replica that has forgotten records is filled again, and one with damaged records gets a patch. */
  SELF_REPAIR: 6,
  /** Leaders of partitions ask the coordinators on other brokers whether they know an open transaction. */
  HANGING_TRANSACTIONS: 6,
  /** The cluster has a random UUID, and refuses folders with another one. */
  CLUSTER_UUID: 6,
  /** Brokers measure their links, and send large frames in fragments, as fast as a link delivers them. */
  FLOW_CONTROL: 6,
  /** Leaders pause their appends for a moment, so that a backup gets a consistent cut. */
  CONSISTENT_CUT: 6,
  /** The guard of a compacted segment has its end offset. */
  GUARD_END_OFFSET: 7,
  /** A transaction of the key-value store is written in parts, and its large reads are deferred. */
  LARGE_KV_TRANSACTIONS: 8,
  /** Brokers call each other's methods by number: they serve each other's clients, and ask leaders. */
  NUMBERED_CALLS: 9,
  /** Three or five brokers vote on the metadata, the others observe, and a broker joins by one address. */
  OBSERVERS: 10,
  /** Brokers gossip about who is alive and who leads, and only partners exchange heartbeats. */
  GOSSIP: 10,
  /** The controller moves replicas by itself, and partitions record who has placed them. */
  BALANCER: 10,
  /** The key-value store can be split into regions. */
  REGIONS: 11,
  /** Consumer groups and streams groups. An older coordinator would take them for empty classic groups. */
  GROUP_PROTOCOLS: 12,
  /** Access rules for ranges of addresses. An older broker would let in the clients that they deny. */
  ADDRESS_RANGES: 12,
  /** Share groups. An older broker would neither coordinate `__share_group_state` nor deliver records. */
  SHARE_GROUPS: 13,
  /** The schema registry. An older leader would neither decide its writes nor check records. */
  SCHEMAS: 14,
  /** Brokers ask each other for the views that the console shows. */
  INSIGHT: 15,
  /** The event bus. An older broker would neither answer its calls nor deliver its subscriptions. */
  EVENT_BUS: 16,
  /** Tiered storage. An older broker would take the local start of a partition for its start. */
  TIERED_STORAGE: 17,
  /** Buckets and access keys. An older broker would compact a blob log without regard to its index. */
  OBJECTS: 18,
  /** Volumes and file systems, which are blob logs too. */
  EXPORTS: 19,
  /** The metadata can have certificates, and a proof of the secret must be bound to its TLS session. */
  CERTIFICATES: 20,
} as const

/** The text for the person who decides to raise the level, for each level. */
export const levelNotes: Readonly<Record<number, string>> = {
  1: 'everything before there were levels',
  2: 'partitions can move to other brokers, brokers can be added and replaced, and consumers can read from followers',
  3: 'users with passwords, access rules and delegation tokens',
  4: 'users of the key-value store cannot see or disturb the repeated writes of others',
  5: 'transactions',
  6: 'replicas repair themselves, and brokers refuse late requests and folders of other clusters',
  7: 'brokers notice a segment that is missing after a compacted one',
  8: 'transactions of the key-value store can read and delete any number of keys, in little memory',
  9: 'services can reach the partitions and internal topics on other brokers',
  10: 'large clusters: few brokers vote on the metadata, new ones join by one address, all gossip, and the cluster can balance itself',
  11: 'the key-value store can be split into regions',
  12: 'consumer groups (KIP-848), streams groups (KIP-1071), and access rules for ranges of addresses',
  13: 'share groups (KIP-932), which read a topic as a queue',
  14: 'the schema registry, and the check of records against it',
  15: 'the console of each broker can look inside the others',
  16: 'the event bus: subscriptions, mirrors, and requests that any broker serves',
  17: 'tiered storage',
  18: "the object store with Amazon's S3 API",
  19: 'volumes over NBD, and file systems over NFS',
  20: "certificates by ACME, and from the cluster's own authority",
}

/** The newest level that this build knows. A new cluster begins with it. */
export const NEWEST_LEVEL = 20

/** Returns the sentence for a user who wants something that needs a higher level than the cluster has. */
export function levelTooLowText(needed: number, level: number): string {
  return `This needs feature level ${needed}, and the cluster has ${level}. When all brokers have the new version of Loggerhead, run: loggerhead cluster upgrade`
}

/** The levels that a build supports. */
export interface LevelRange {
  readonly oldest: number
  readonly newest: number
}

export const OWN_LEVELS: LevelRange = { oldest: FeatureLevel.FIRST, newest: NEWEST_LEVEL }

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
