/**
 * Reads the committed records of one topic from backups, as a consumer with `read_committed` would after a
 * restore of the whole cluster.
 *
 * So the records of aborted and open transactions are left out, but not those that follow an open one. A
 * transaction counts as committed once its coordinator has decided that, even if its marker is missing.
 */
import { withOverlay } from '../../base/overlay-disk.ts'
import { type FetchedRecord, readFetched } from '../../client/fetched-records.ts'
import { ConfigResourceCode, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { MOUNT_SOURCE } from '../../cluster/metadata/tier-table.ts'
import type { TransactionState } from '../../coordinator/transactions/transaction.ts'
import {
  readTransactionalId,
  readTransactionState,
} from '../../coordinator/transactions/transaction-record.ts'
import { TRANSACTION_TOPIC } from '../../protocol/internal/topic-names.ts'
import { BatchAttribute } from '../../protocol/record-batch.ts'
import { isLiveCopy } from '../../storage/directory/copied-directory.ts'
import { DataFolderError } from '../../storage/directory/data-folder.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { findAborted } from '../../storage/log/aborted-index.ts'
import { KEEP_EVERYTHING } from '../../storage/log/log-settings.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { replicaKey } from '../backup-manifest.ts'
import { findSource, type RestorePlan } from './restore-plan.ts'
import { returnToPoint } from './restore-point.ts'
import { type BackupPlace, readDirectories } from './stored-backup.ts'

const READ_BYTES = 1 << 20

export interface BackupPartition {
  readonly index: number
  /** The size of its log. */
  readonly bytes: number
  /** Says which records of the partition the backups lack. Undefined if they have all. */
  readonly gap: string | undefined
  /** Yields the records in parts of bounded size. Each call begins at the start. */
  records(): AsyncGenerator<readonly FetchedRecord[]>
}

/** Opens the partitions of a topic for `read`. No file is changed. */
export async function readTopic<Result>(
  place: BackupPlace,
  plan: RestorePlan,
  topic: TopicImage,
  read: (partitions: readonly BackupPartition[]) => Promise<Result>,
): Promise<Result> {
  const folders = plan.backups.flatMap(({ folders }) => folders)
  for (const { root, identity } of folders)
    if (await isLiveCopy(place.disk, root, identity))
      throw new DataFolderError(
        `${root} was copied while its broker was running: run loggerhead repair ${root} first.`,
      )
  return readAtPoint(place, plan, async directories => {
    const logs: (PartitionLog | undefined)[] = []
    for (const index of topic.partitions.keys()) logs.push(await openLog(plan, directories, topic, index))
    const hasOpen = logs.some(log => log?.producers.inTransaction().length)
    const committing = hasOpen ? await findCommitting(plan, directories) : []
    return read(
      logs.map((log, index) => {
        const isCommitting = (producerId: number) =>
          committing.some(
            ({ producerId: id, previousProducerId, partitions }) =>
              [id, previousProducerId].includes(producerId) && partitions.get(topic.name)?.has(index),
          )
        const isOpen = ({ attributes, producerId, offset }: FetchedRecord) =>
          (attributes & BatchAttribute.TRANSACTIONAL) !== 0 &&
          log!.producers.isOpenAt(producerId, offset) &&
          !isCommitting(producerId)
        return {
          index,
          bytes: log?.sizeBytes ?? 0,
          gap: gapOf(plan, topic, index, log),
          async *records() {
            if (log && !log.damage)
              for await (const part of recordsOf(log)) yield part.filter(one => !isOpen(one))
          },
        }
      }),
    )
  })
}

function readAtPoint<Result>(
  place: BackupPlace,
  { backups, point }: RestorePlan,
  read: (directories: readonly LogDirectory[]) => Promise<Result>,
): Promise<Result> {
  return withOverlay(place.disk, async disk => {
    for (const { nodeId, folders } of backups.slice(1))
      for (const { root } of folders) if (point) await returnToPoint(disk, root, nodeId, point)
    const all = backups.flatMap(({ folders }) => folders)
    return readDirectories({ ...place, disk }, all, read)
  })
}

/** Returns whether the transactions of a topic may be torn, because its backups have no common point. */
export function isSkewed({ primary, backups, skew }: RestorePlan, topic: TopicImage): boolean {
  const transactions = primary.metadata.findTopic(TRANSACTION_TOPIC)
  if (!skew || !transactions) return false
  const sources = [topic, transactions].flatMap(one =>
    one.partitions.flatMap((_, index) => findSource(backups, one, index)?.backup ?? []),
  )
  return new Set(sources).size > 1
}

/** Opens the best copy of a partition. Returns undefined if no backup has any files of it. */
async function openLog(
  { backups }: RestorePlan,
  directories: readonly LogDirectory[],
  topic: TopicImage,
  index: number,
): Promise<PartitionLog | undefined> {
  const stored = findSource(backups, topic, index)?.backup.replicas.get(replicaKey(topic.topicId, index))
  if (!stored) return undefined
  const { root, topicId, partition, incarnation } = stored
  const directory = directories.find(one => one.root === root)!
  const log = await directory.openLog({ topicId, partition, incarnation }, topic.name, KEEP_EVERYTHING)
  // A replica with others waits for its leader to say this. After a restore, it is the leader.
  if (!log.damage) log.commitTo(log.durableEnd)
  return log
}

function gapOf(plan: RestorePlan, topic: TopicImage, index: number, log: PartitionLog | undefined) {
  const name = `${topic.name}-${index}`
  if (plan.missing.includes(name)) return `no backup contains ${name}. Specify the other brokers' backups too`
  if (plan.unfilled.includes(name))
    return `${name} may be missing records, because the broker was still replicating it from other brokers`
  if (log?.damage) return `${name} would be restored without records: ${log.damage.message}`
  const { metadata } = plan.primary
  if (metadata.configsOf(ConfigResourceCode.TOPIC, topic.name).has(MOUNT_SOURCE))
    return `${name} is a mount whose records are in a bucket: mount it again with loggerhead remote mount`
  const { manifest, startOffset, endOffset } = metadata.tiers.find(topic.topicId, index)
  const firstLocal = Math.min(log?.startOffset ?? Infinity, endOffset)
  if (manifest === '' || startOffset >= firstLocal) return undefined
  return (
    `offsets ${startOffset} to ${firstLocal - 1} of ${name} are only in the bucket. loggerhead remote ` +
    `restore --topic ${topic.name} restores them from there`
  )
}

/** Yields all records of a log, except those of aborted transactions. */
async function* recordsOf(log: PartitionLog): AsyncGenerator<FetchedRecord[]> {
  for (let offset = log.startOffset; offset < log.durableEnd;) {
    const { parts, refs, nextOffset } = await log.read(offset, READ_BYTES, log.durableEnd, true)
    const bytes = Buffer.concat(parts)
    for (const ref of refs) ref.release()
    let reached = offset
    for await (const part of readFetched(bytes, offset, await findAborted(log, offset, nextOffset))) {
      yield part.records
      reached = part.nextOffset
    }
    // `readFetched` stops before a batch that it cannot read, and throws when it is asked for that one.
    if (reached === offset && nextOffset === offset) return
    offset = reached > offset ? reached : nextOffset
  }
}

/** Returns the transactions that are committed, but may lack markers. */
async function findCommitting(
  plan: RestorePlan,
  directories: readonly LogDirectory[],
): Promise<TransactionState[]> {
  const topic = plan.primary.metadata.findTopic(TRANSACTION_TOPIC)
  if (!topic) return []
  const committing = new Map<string | undefined, TransactionState>()
  for (const index of topic.partitions.keys()) {
    const log = await openLog(plan, directories, topic, index)
    if (log?.damage) throw log.damage
    for await (const part of log ? recordsOf(log) : [])
      for (const { key, value } of part) {
        const id = key === null ? undefined : readTransactionalId(key)
        const state = id === undefined || value === null ? undefined : readTransactionState(value)
        if (state?.status === 'PrepareCommit') committing.set(id, state)
        else committing.delete(id)
      }
  }
  return [...committing.values()]
}
