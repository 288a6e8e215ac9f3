/** The parts and the settings with which a `Cluster` is opened. */
import type { BackgroundTasks } from '../base/background-tasks.ts'
import type { Clock } from '../base/clock.ts'
import type { Logger } from '../base/logger.ts'
import type { Random } from '../base/random.ts'
import type { LogDirectory } from '../storage/directory/log-directory.ts'
import type { LogSettings } from '../storage/log/log-settings.ts'
import type { BalanceSettings } from './balance/goal.ts'
import type { WantedFactors } from './balance/growth.ts'
import type { ControllerSettings, TopicPartitionReplica } from './controller/controller.ts'
import type { ClusterId } from './links/cluster-id.ts'
import type { OwnRegistration } from './membership/broker-registrar.ts'
import type { QuorumSettings } from './membership/quorum.ts'
import type { LevelRange } from './metadata/feature-level.ts'
import type { MetadataImage } from './metadata/metadata-image.ts'
import type { PartitionConfig } from './partitions/partitions.ts'

export interface OpenClusterOptions {
  directories: readonly LogDirectory[]
  /**
   * The metadata object that the cluster uses. It must be empty, because `Cluster.open` fills it by replaying
   * the metadata log.
   */
  metadata: MetadataImage
  clusterId: ClusterId
  clock: Clock
  tasks: BackgroundTasks
  random: Random
  logger: Logger
  controller: ControllerSettings
  /** Returns the present settings of the balancer. */
  balance: () => BalanceSettings
  metadataLog: LogSettings
  /** How this broker registers itself. */
  registration: OwnRegistration
  /** The feature levels that this broker supports. Only tests set them. */
  levels?: LevelRange | undefined
  /** How this node reaches the others of its cluster. Undefined if it is alone. */
  quorum?: QuorumSettings | undefined
  /**
   * Tells the controller that a replica of this node has moved to another log directory. Called if another
   * node is the controller. Rejects with REQUEST_TIMED_OUT if the outcome is unknown.
   */
  reportAssignment?: (replica: TopicPartitionReplica, directoryId: string) => Promise<void>
  /** Called if the metadata cannot be followed any more, so that the broker must stop. */
  onFailure?: (error: Error) => void
  /** Called when the start begins to wait for other nodes. `reason` says what it waits for now. */
  onJoining?: (reason: () => string) => void
  /** Returns whether a log directory accepts no new replicas (`cordoned.log.dirs`). */
  isCordoned?: (directory: LogDirectory) => boolean
  /** The names of the topics whose partitions all brokers need. */
  everywhereTopics?: readonly string[]
  /** Returns the numbers of replicas to which topics grow. */
  wantedFactors?: (metadata: MetadataImage, hasFiveVoters: boolean) => WantedFactors
  /** Returns the value of `loggerhead.metadata.voters`. */
  chosenVoters?: () => readonly string[]
  /** The names of internal topics. */
  reservedTopics?: ReadonlySet<string>
  /**
   * Returns the settings of a topic, given the topic's own overrides. Called again when the overrides change.
   */
  settingsOf: (topic: string, overrides: ReadonlyMap<string, string>) => PartitionConfig
}
