/** Defines the parts of a broker that tiered storage uses, and whose state its snapshots contain. */

import type { BackgroundTasks } from '../base/background-tasks.ts'
import type { Logger } from '../base/logger.ts'
import type { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import type { ShareOutputOf } from '../coordinator/share-coordinator.ts'
import type { ShareKey } from '../coordinator/share-state/share-state.ts'
import type { LazyKvNode } from '../kv/node/lazy-kv-node.ts'
import type { SettingsAgreement } from '../settings/agreement.ts'
import type { Config } from '../settings/load.ts'
import type { SharedLogContext } from '../state-machines/partition-shared-log.ts'
import type { DiskSpaceMonitor } from '../storage/directory/disk-space-monitor.ts'
import type { LogDirectory } from '../storage/directory/log-directory.ts'
import type { PieceCacheOptions } from './format/piece-cache.ts'
import type { SnapshotParticipant } from './snapshot-participant.ts'

export interface TieringContext extends SharedLogContext {
  readonly config: Config
  readonly agreement: SettingsAgreement
  readonly directories: readonly LogDirectory[]
  readonly space: DiskSpaceMonitor
  readonly responses: PieceCacheOptions['memory']
  readonly backgroundWork: SchedulingGroup
  readonly logger: Logger
  readonly tasks: BackgroundTasks
  readonly store: LazyKvNode
  readonly subscriptions: SnapshotParticipant | undefined
  readonly shareGroups: { readonly states: ShareStateReader }
}

interface ShareStateReader {
  /** Reads the state of a share partition without fencing its leader. Undefined if it has none. */
  peek(key: ShareKey): Promise<ShareOutputOf<'read'> | undefined>
}
