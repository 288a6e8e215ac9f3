/**
 * Refuses an adoption with settings that would delete or leave out records of the bucket. A backup has the
 * settings of its own time, and after the adoption they apply to all that the original has uploaded.
 *
 * Invariants:
 * - It changes nothing, because the operator may have chosen the copy's values.
 * - A refusal is INVALID_CONFIG, and ends with the command that resolves it.
 * - That command deletes nothing that the copy would keep: the backup may be meant to undo a wrong setting.
 */

import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { RemoteManifest } from '../format/manifest.ts'
import { findForeignMark } from '../format/marks.ts'
import type { RemotePartition } from '../format/remote-partition.ts'
import {
  changesToKeep,
  KEEP_ALL,
  retentionConfigsOf,
  sharesPolicy,
  valuesByName,
} from '../format/retention-configs.ts'
import { ownHistory } from './own-history.ts'
import type { TieredCluster } from './tier-context.ts'

/** Throws if the partition would delete records that the writer of the manifest would have kept. */
export function requireRetention(
  { metadata }: TieredCluster,
  partition: Partition,
  manifest: RemoteManifest,
): void {
  const { topic, log, tier } = partition
  // Earlier versions stored only the topic's own settings, and only with an upload. A limit that the original
  // has removed may have given way to any default.
  if (manifest.retention.length === 0 && manifest.id === tier!.record.manifest) return
  const overrides = metadata.configsOf(ConfigResourceCode.TOPIC, topic)
  const removed = Object.fromEntries(Object.entries(KEEP_ALL).filter(([name]) => overrides.has(name)))
  const own = retentionConfigsOf(log.settings)
  const original = { ...own, ...removed, ...valuesByName([...manifest.configs, ...manifest.retention]) }
  const options = changesToKeep(own, sharesPolicy(own, original) ? original : { ...own, ...KEEP_ALL }).map(
    ({ name, value }) => `--set ${name}=${value.replaceAll(' ', '')}`,
  )
  if (options.length === 0) return
  throw new KafkaError(
    'INVALID_CONFIG',
    `this cluster would delete records that the original cluster kept. Run: loggerhead topic alter ${topic} ${options.join(' ')}`,
  )
}

/**
 * Returns the outcome of an adoption for a partition that is not tiered here: '' if no other cluster has
 * uploaded it, or how to get back uploads that were deleted. Throws if the bucket has live ones.
 */
export async function untieredOutcome(
  { metadata }: TieredCluster,
  partition: Partition,
  archive: RemotePartition,
): Promise<string> {
  const { topic, topicId, index } = partition
  const { rival, purged } = await findForeignMark(archive, ownHistory(metadata.tiers, topicId, index))
  if (!rival) return ''
  if (purged.includes(rival))
    return `left out: the original cluster uploaded records, and then deleted the topic or disabled its tiering; to recover them, run: loggerhead remote restore ${archive.store.url} --undelete --topic ${topicId} --as NAME`
  throw new KafkaError(
    'INVALID_CONFIG',
    `the bucket contains records of this topic, but it is not tiered on this cluster. Run: loggerhead topic alter ${topic} --set remote.storage.enable=true`,
  )
}
