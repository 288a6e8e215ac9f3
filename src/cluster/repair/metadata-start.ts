/** Opens this broker's replica of the metadata log at the start, and replays it. */
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { requireStandalone } from '../../storage/directory/data-folder.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { LogSettings } from '../../storage/log/log-settings.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { replicaCountOf } from '../../storage/log/replica-checkpoint.ts'
import { firstVoters } from '../membership/metadata-voters.ts'
import type { Quorum } from '../membership/quorum.ts'
import { checkHistory, hasLostMetadata } from '../metadata/metadata-folder.ts'
import { type ApplyMetadata, METADATA_LOG, MetadataLog } from '../metadata/metadata-log.ts'
import { Replica } from '../replica/replica.ts'
import { metadataReplicaId } from '../replica/replica-id.ts'
import { MetadataRepair, type MetadataRepairOptions } from './metadata-repair.ts'

export interface MetadataStartOptions
  extends Omit<MetadataRepairOptions, 'quorum' | 'onNewLog' | 'onFailure'> {
  directories: readonly LogDirectory[]
  metadataLog: LogSettings
  /** Undefined if this broker is alone. */
  quorum: Quorum | undefined
  replay: ApplyMetadata
  /** Called when a new replica has taken the place of one that was lost. */
  onReplaced: (replica: Replica) => void
  onFailure?: (error: Error) => void
}

export interface OpenMetadata {
  readonly log: MetadataLog
  /** The directory with the metadata log. */
  readonly holder: LogDirectory
  /** Undefined if this broker is alone. */
  readonly repair: MetadataRepair | undefined
  /**
   * The ids of all topics in the log. Undefined if this broker must get the metadata from the others before
   * it opens its partitions.
   */
  readonly knownTopics: ReadonlySet<string> | undefined
}

/** Throws if the log belongs to another kind of cluster, or if it is damaged and nobody else has it. */
export async function openMetadata(options: MetadataStartOptions): Promise<OpenMetadata> {
  const { holder, directories, quorum, clock, logger, replay, onFailure = () => {} } = options
  const first = await holder.openLog(METADATA_LOG, METADATA_TOPIC, options.metadataLog)
  if (!quorum) checkHistory(holder, first, directories, logger)
  const onNewLog = (next: PartitionLog) => {
    const replica = replicaOf(next, options, false)
    log.follow(replica)
    quorum!.rejoin(replica)
    options.onReplaced(replica)
  }
  const repair = quorum && new MetadataRepair({ ...options, quorum, onNewLog, onFailure })
  // With metadata that is older than its partitions, this node would open deleted topics again, and take
  // their folders from newer topics with the same names.
  const isLate = () => quorum !== undefined && hasLostMetadata(holder, directories)
  const followedTo = () => (isLate() ? -1 : Math.max(...directories.map(one => one.followedTo)))
  repair?.inspect(first, followedTo())
  const log = new MetadataLog(replicaOf(first, options, repair?.isLost ?? false), replay, clock)
  log.onFailure = onFailure
  const knownTopics = await (repair ? repair.load(log, followedTo()) : log.load())
  return { log, holder, repair, knownTopics: isLate() ? undefined : knownTopics }
}

function replicaOf(
  log: PartitionLog,
  { nodeId, holder, quorum }: MetadataStartOptions,
  isLost: boolean,
): Replica {
  // The metadata log accepts records even if the disk is full, so that topics can still be deleted.
  log.spareBytes = Infinity
  const hardState = holder.hardStateOf(log.identity)
  if (!quorum) {
    requireStandalone(holder.root, replicaCountOf(hardState))
    return Replica.alone(nodeId, holder, log)
  }
  const id = metadataReplicaId(nodeId, holder.rollback.voterId ?? holder.directoryId)
  const voters = firstVoters(id, hardState.voters.members, log.endOffset > 0 && !isLost)
  const replica = new Replica(id, voters, holder, log, quorum.replicas)
  replica.tellsCommits = true
  return replica
}
