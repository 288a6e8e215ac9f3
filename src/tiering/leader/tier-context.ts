/** The parts and the settings that all work on the bucket shares. */

import type { BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { ObjectStore } from '../../base/objects/object-store.ts'
import type { Random } from '../../base/random.ts'
import type { RetentionClock } from '../../base/retention-clock.ts'
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import type { GapRecorder } from '../../cluster/partitions/gap-recorder.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { TierRecords } from '../../cluster/partitions/tier-records.ts'
import type { UploadQuota } from './upload-quota.ts'

/** The broker's settings for tiering. Times are in milliseconds. */
export interface TieringSettings {
  /** Time between two looks at each partition. */
  readonly taskIntervalMs: number
  /** Longest time for which a record waits until its piece is full. */
  readonly uploadIntervalMs: number
  readonly pieceBytes: number
  /** Time for which an object stays after it is no longer needed, so that its deletion can be undone. */
  readonly deleteDelayMs: number
  readonly isCleanerEnabled: boolean
  /** Returns the memory that the keys of a cleaning may take. */
  readonly keyBytesMax: () => number
}

/** The members of `Cluster` that tiering uses. */
export interface TieredCluster {
  readonly clusterId: string
  readonly isController: boolean
  readonly metadata: MetadataImage
  readonly partitions: Iterable<Partition>
  readonly tierRecords: TierRecords
  readonly gapRecorder: GapRecorder
}

export interface TierContext {
  readonly cluster: TieredCluster
  readonly store: ObjectStore
  readonly quota: UploadQuota
  /** Opens the store from which a topic is mounted. */
  readonly openSource: (url: string) => ObjectStore
  readonly settings: TieringSettings
  readonly clock: Clock
  readonly tasks: BackgroundTasks
  readonly time: RetentionClock
  readonly turns: SchedulingGroup
  readonly random: Random
  readonly logger: Logger
}
