/**
 * Settings of the group coordinator, with Kafka's names in camelCase and Kafka's defaults.
 *
 * The intended differences from Kafka: the size of a group is limited by default, heartbeats and assignments
 * come sooner (docs/decisions/kafka-protocol.md), and the settings from `groupsMax` to `onRebalanced` do not
 * exist in Kafka.
 */
import type { GroupType } from './group.ts'

export interface GroupSettings {
  groupMinSessionTimeoutMs: number
  groupMaxSessionTimeoutMs: number
  groupInitialRebalanceDelayMs: number
  groupMaxSize: number
  offsetMetadataMaxBytes: number
  offsetsRetentionMinutes(): number
  offsetsRetentionCheckIntervalMs: number
  /** Maximum number of groups on this node. */
  groupsMax: number
  /** Returns the memory for all groups on this node, in bytes. */
  memoryBytes(): number
  /**
   * Delay of a group's first generation in milliseconds, used only if the initial rebalance delay is 0. The
   * delay starts again whenever a member arrives. 0 means that there is no delay. Development mode uses this
   * setting so that the consumers of a test join the same generation.
   */
  groupStragglerDelayMs: number
  /** Maximum size of a record and of a batch in bytes, unless the log has its own limit. */
  batchBytesMax: number
  /** Lowest number of a new generation. Lost records of the log may have had the numbers below it. */
  generationMin?: number
  /** Called each time a client is refused because of a limit. */
  onLimit: (limit: GroupLimit) => void
  /** Called when a group is stable again, with the time since it last was. */
  onRebalanced: (type: GroupType, ms: number) => void
  /** The assignors that members of consumer groups may ask for. The first one is the default. */
  consumerAssignors: readonly string[]
  /** In which directions a group with members may be converted between classic and consumer. */
  migrationPolicy: 'bidirectional' | 'upgrade' | 'downgrade' | 'disabled'
  /** These three return the present settings of one group. */
  consumerSettingsOf: (groupId: string) => HeartbeatSettings
  shareSettingsOf: (groupId: string) => HeartbeatSettings
  streamsSettingsOf: (groupId: string) => StreamsSettings
}

type GroupLimit =
  | 'group.max.size'
  | `group.${'consumer' | 'share' | 'streams'}.max.size`
  | `loggerhead.groups.${'max' | 'memory.bytes'}`

/** The settings of a group in which the coordinator assigns. */
export interface HeartbeatSettings {
  readonly sizeMax: number
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  readonly assignmentIntervalMs: number
}

export interface StreamsSettings extends HeartbeatSettings {
  readonly initialRebalanceDelayMs: number
  readonly standbyReplicas: number
  readonly rackAwareTags: readonly string[]
}

const GROUP_SIZE_MAX = 1_000
const GROUPS_MAX = 20_000
/**
 * Maximum total delay in milliseconds that `groupStragglerDelayMs` can cause. This is enough for many members
 * that join together, and too short for people to notice.
 */
export const STRAGGLER_WAIT_MS_MAX = 30
/**
 * Maximum number of unused member ids, as a multiple of `groupMaxSize`. The factor 2 allows each client one
 * retry.
 */
export const PENDING_MEMBERS_PER_MEMBER = 2
/**
 * Maximum time in milliseconds that the first JoinGroup request of a new member can wait for its response.
 * After that, the member is removed, because its client may be gone. The value is Kafka's.
 */
export const NEW_MEMBER_JOIN_TIMEOUT_MS = 5 * 60 * 1_000
/**
 * Minimum time in milliseconds by which a rebalance is extended if no member has rejoined. Clients choose the
 * rebalance timeout, and a timeout of 0 would keep the coordinator busy until the last session ends.
 */
export const REJOIN_WAIT_MS_MIN = 1_000

export const HEARTBEAT_SETTINGS: HeartbeatSettings = {
  sizeMax: 5_000,
  sessionTimeoutMs: 45_000,
  heartbeatIntervalMs: 1_000,
  assignmentIntervalMs: 0,
}

export const STREAMS_SETTINGS: StreamsSettings = {
  ...HEARTBEAT_SETTINGS,
  initialRebalanceDelayMs: 3_000,
  standbyReplicas: 0,
  rackAwareTags: [],
}

export const GROUP_SETTINGS: Readonly<GroupSettings> = {
  groupMinSessionTimeoutMs: 6_000,
  groupMaxSessionTimeoutMs: 1_800_000,
  groupInitialRebalanceDelayMs: 3_000,
  groupMaxSize: GROUP_SIZE_MAX,
  offsetMetadataMaxBytes: 4_096,
  offsetsRetentionMinutes: () => 10_080,
  offsetsRetentionCheckIntervalMs: 600_000,
  groupsMax: GROUPS_MAX,
  memoryBytes: () => 536_870_912,
  groupStragglerDelayMs: 0,
  batchBytesMax: 1_048_588,
  onLimit: () => {},
  onRebalanced: () => {},
  consumerAssignors: ['uniform', 'range'],
  migrationPolicy: 'bidirectional',
  consumerSettingsOf: () => HEARTBEAT_SETTINGS,
  shareSettingsOf: () => HEARTBEAT_SETTINGS,
  streamsSettingsOf: () => STREAMS_SETTINGS,
}
