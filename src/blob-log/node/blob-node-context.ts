/** Defines the parts of a broker that its blob logs use. */

import type { BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import type { RetentionClock } from '../../base/retention-clock.ts'
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Config } from '../../settings/load.ts'
import type { InternalTopics } from '../../state-machines/internal-topics.ts'
import type { StateMachines } from '../../state-machines/state-machines.ts'
import type { DiskSpaceMonitor } from '../../storage/directory/disk-space-monitor.ts'
import type { LogCleaner } from '../../storage/directory/log-cleaner.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'

export interface BlobNodeContext {
  readonly config: Config
  readonly cluster: Cluster
  readonly internalTopics: InternalTopics
  readonly machines: StateMachines
  readonly directories: readonly LogDirectory[]
  readonly space: DiskSpaceMonitor
  readonly cleaner: Pick<LogCleaner, 'collectors' | 'wake'>
  readonly backgroundWork: SchedulingGroup
  readonly clock: Clock
  readonly tasks: BackgroundTasks
  readonly time: RetentionClock
  readonly random: Random
  readonly logger: Logger
}
