/**
 * Finds the records that Apache Kafka would lack if it got the folders of one broker back.
 *
 * A stopped broker cannot know what the others have written since. So any other node counts, even if this
 * broker was in sync when it stopped.
 */
import { readMetadata } from '../../cluster/folder-inspection.ts'
import { OWN_LEVELS } from '../../cluster/metadata/feature-level.ts'
import { ConfigResourceCode, MetadataImage, nodesOf } from '../../cluster/metadata/metadata-image.ts'
import { METADATA_LOG } from '../../cluster/metadata/metadata-log.ts'
import { isTiered } from '../../cluster/metadata/tier-table.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { DataFolderError, type UsedFolder } from '../../storage/directory/data-folder.ts'
import { replicaCountOf } from '../../storage/log/replica-checkpoint.ts'
import { type BackupPlace, readDirectories } from '../restore/stored-backup.ts'

/** Throws a `DataFolderError` that lists what may be lost. Changes no file. */
export async function requireAllRecords(place: BackupPlace, folders: readonly UsedFolder[]): Promise<void> {
  if (folders.length === 0) return
  const { nodeId } = folders[0]!.identity
  const { metadata, shared } = await readDirectories(place, folders, async directories => {
    const holder = directories.find(one => one.holds(METADATA_LOG))
    const read = holder && (await readMetadata(holder, { nodeId, levels: OWN_LEVELS, toleratesDamage: true }))
    // The replicas know their voters even if the folder with the metadata was not named.
    const shared = directories.flatMap(one => [...one.replicas]).filter(one => replicaCountOf(one) > 1)
    return { metadata: read?.metadata ?? new MetadataImage(), shared }
  })
  const others = [...metadata.registrations.keys()].filter(id => id !== nodeId).sort((a, b) => a - b)
  // Nodes that were just removed may still be listed as replicas of the metadata log.
  const behind = shared.filter(({ topic }) => topic !== METADATA_TOPIC)
  const isInCluster = others.length > 0 || behind.length > 0
  const topics = [...metadata.topics]
  const absent = topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap((one, partition) => (nodesOf(one).includes(nodeId) ? [] : { topic, partition })),
  )
  const tiered = topics.filter(({ name }) => isTiered(metadata.configsOf(ConfigResourceCode.TOPIC, name)))
  const losses = [
    isInCluster && absent.length > 0 && `all records of ${partitionNames(absent)}`,
    behind.length > 0 && `the newest records of ${partitionNames(behind)}, if this broker has missed writes`,
    isInCluster && 'any topics and partitions that were created while this broker was down',
    tiered.length > 0 &&
      `the records of ${tiered.map(({ name }) => name).join(', ')} that are only in the object store`,
  ].filter(loss => loss !== false)
  if (losses.length === 0) return
  const cluster = `broker ${nodeId} is in a cluster${others.length > 0 ? ` with brokers ${others.join(', ')}` : ''}`
  const ids = others.join() || 'OTHERS'
  const shrinking =
    `To move all records to this broker, start the cluster, and run loggerhead cluster drain ${ids} ` +
    `--fewer-replicas and loggerhead cluster remove ${ids}.`
  throw new DataFolderError(
    [
      `nothing was changed, because ${isInCluster ? `${cluster}, and ` : ''}Kafka would lack:`,
      ...losses.map(loss => `  - ${loss}`),
      ...(isInCluster ? [shrinking] : []),
      ...(tiered.length > 0
        ? ['To keep those in the object store, copy them to a topic without tiering.']
        : []),
      'To give them up, add --force.',
    ].join('\n'),
  )
}

/** Returns one name for each topic, because internal topics have dozens of partitions. */
function partitionNames(partitions: readonly { topic: string; partition: number }[]): string {
  return Array.from(
    Map.groupBy(partitions, ({ topic }) => topic),
    ([topic, some]) =>
      some.length === 1 ? `${topic}-${some[0]!.partition}` : `${topic} (${some.length} partitions)`,
  )
    .sort()
    .join(', ')
}
