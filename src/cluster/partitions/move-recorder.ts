/**
 * Records in the metadata that a replica of this broker has moved to another log directory.
 *
 * In a cluster, the request is repeated until a controller confirms it, because a deposed controller's record
 * may still be committed. If the outcome stays unknown, the partition must not be used any more: only the
 * next start can tell which directory has it.
 */
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { Controller, TopicPartitionReplica } from '../controller/controller.ts'
import type { MetadataLog } from '../metadata/metadata-log.ts'
import type { Partition } from './partition.ts'
import { UnknownOutcomeError } from './replica-moves.ts'

export interface MoveRecorderOptions {
  nodeId: number
  controller: Controller
  log: () => MetadataLog
  /** Returns the log directory that has the metadata log. */
  metadataDirectory: () => LogDirectory
  /** Tells the controller of a cluster; see `ClusterOptions`. */
  reportAssignment: ((replica: TopicPartitionReplica, directoryId: string) => Promise<void>) | undefined
}

/** No controller was found, or the broker no longer has a voting replica. */
const NOT_RECORDED: readonly number[] = [ErrorCode.LEADER_NOT_AVAILABLE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]

export class MoveRecorder {
  readonly #options: MoveRecorderOptions

  constructor(options: MoveRecorderOptions) {
    this.#options = options
  }

  async record(partition: Partition, from: LogDirectory, to: LogDirectory): Promise<void> {
    const { nodeId, log } = this.#options
    const { topicId, index: partitionIndex } = partition
    const replica = { nodeId, topicId, partitionIndex }
    const { isServing, isReplicated } = log().replica
    if (isServing && !isReplicated) await this.#change(replica, from, to)
    else await this.#report(replica, to)
  }

  async #report(replica: TopicPartitionReplica, to: LogDirectory): Promise<void> {
    try {
      await this.#options.reportAssignment!(replica, to.directoryId)
    } catch (error) {
      if (NOT_RECORDED.includes(errorCodeOf(error))) throw error
      throw unknownMove(error)
    }
  }

  async #change(replica: TopicPartitionReplica, from: LogDirectory, to: LogDirectory): Promise<void> {
    const { controller, log, metadataDirectory } = this.#options
    let isDecided = false
    const decide = () => {
      if (metadataDirectory().isOffline)
        throw new KafkaError('KAFKA_STORAGE_ERROR', 'the log directory that holds the metadata is offline')
      const changes = controller.moveReplica(replica, to.directoryId, from.directoryId)
      isDecided = true
      return { changes, result: undefined }
    }
    try {
      await log().change(decide)
    } catch (error) {
      // If the disk was full, the metadata record has certainly been rolled back. After any other failure,
      // only the next start can tell whether the record was stored.
      if (!isDecided || !metadataDirectory().isOffline) throw error
      throw unknownMove(error)
    }
  }
}

function unknownMove(error: unknown): UnknownOutcomeError {
  return new UnknownOutcomeError(
    `it is unknown whether the move was recorded: ${String(error)}; restart the broker`,
  )
}
