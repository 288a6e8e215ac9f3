/** Finds the topics in the folders of a stopped broker whose oldest segments would expire at its start. */
import { type Disk, fileSizeOf, ignoreDamage, readIfExists, withFile } from '../base/disk.ts'
import {
  ConfigResourceCode,
  type MetadataImage,
  type TopicImage,
} from '../cluster/metadata/metadata-image.ts'
import type { MetadataChange } from '../cluster/metadata/metadata-records.ts'
import { isTiered } from '../cluster/metadata/tier-table.ts'
import { isSystemTopic } from '../protocol/internal/topic-names.ts'
import { maxTimestampOf } from '../protocol/record-batch.ts'
import { EffectiveSettings } from '../settings/effective-settings.ts'
import type { Config } from '../settings/load.ts'
import { topicDefaultText, topicSettings } from '../settings/topic-settings.ts'
import { segmentBasesIn, segmentName } from '../storage/log/segment-names.ts'
import { SegmentBytes, walkSegment } from '../storage/log/segment-walk.ts'
import { TimeIndex } from '../storage/log/time-index.ts'
import type { RetentionConfigs } from '../tiering/format/retention-configs.ts'
import { EXPIRY_SETTINGS, type ExpiringTopic, findExpiring, type OldestPart } from './expired-records.ts'

export interface StoredTopics {
  readonly disk: Disk
  readonly nowMs: number
  /** The settings with which the broker will start. */
  readonly config: Config
  readonly metadata: MetadataImage
  /** Returns the folder of a partition, if it has one. */
  folderOf(topic: TopicImage, index: number): string | undefined
}

/** Most walks end at the first batch. */
const CHUNK_BYTES = 64 << 10

export async function findExpiringTopics(stored: StoredTopics): Promise<ExpiringTopic[]> {
  const { disk, nowMs, config, metadata, folderOf } = stored
  const settings = new EffectiveSettings(config, metadata)
  const defaults = EXPIRY_SETTINGS.map(key => [key, topicDefaultText(settings, topicSettings[key])] as const)
  const found: ExpiringTopic[] = []
  for (const topic of metadata.topics) {
    const own = metadata.configsOf(ConfigResourceCode.TOPIC, topic.name)
    // No retention applies to the copy of a tiered topic before `remote adopt`.
    if (isSystemTopic(topic.name) || isTiered(own)) continue
    const configs = Object.fromEntries([...defaults, ...own])
    const retentionMs = configs['cleanup.policy']!.includes('delete') ? Number(configs['retention.ms']) : -1
    const keptFromMs = retentionMs < 0 ? -Infinity : nowMs - retentionMs
    const parts: OldestPart[] = []
    for (const index of topic.partitions.keys()) {
      const folder = folderOf(topic, index)
      const part = folder !== undefined && (await readOldestSegment(disk, folder, keptFromMs))
      if (part) parts.push(part)
    }
    const expiring = findExpiring(topic.name, configs, parts, nowMs)
    if (expiring) found.push(expiring)
  }
  return found
}

/** Returns the metadata records that add settings to topics. */
export function topicConfigChanges(
  metadata: MetadataImage,
  added: ReadonlyMap<string, RetentionConfigs>,
): MetadataChange[] {
  const resourceType = ConfigResourceCode.TOPIC
  return Array.from(added, ([resourceName, configs]) => {
    const value = new Map([...metadata.configsOf(resourceType, resourceName), ...Object.entries(configs)])
    return { type: 'config', resourceType, resourceName, value }
  })
}

/** Returns undefined for a partition without records. Its time is exact only if it is before `keptFromMs`. */
async function readOldestSegment(disk: Disk, folder: string, keptFromMs: number) {
  const segments: { baseOffset: number; sizeBytes: number }[] = []
  for (const baseOffset of (await disk.exists(folder)) ? segmentBasesIn(await disk.list(folder)) : []) {
    const sizeBytes = await fileSizeOf(disk, `${folder}/${segmentName(baseOffset, '.log')}`)
    if (sizeBytes > 0) segments.push({ baseOffset, sizeBytes })
  }
  const [oldest, ...others] = segments
  if (!oldest) return undefined
  const { baseOffset } = oldest
  const indexed = await readIndexedTimestamp(disk, folder, baseOffset).catch(ignoreDamage)
  let largest = indexed ?? -1
  // Only the index of a closed segment is sure to have its largest timestamp.
  if (largest < keptFromMs && (largest < 0 || others.length === 0))
    await withFile(disk, `${folder}/${segmentName(baseOffset, '.log')}`, 'read', file =>
      walkSegment(new SegmentBytes(file), {
        ...oldest,
        offset: baseOffset,
        mayHaveGaps: true,
        chunkBytes: CHUNK_BYTES,
        visit({ buffer, at }) {
          largest = Math.max(largest, maxTimestampOf(buffer, at))
          return largest < keptFromMs ? undefined : 'the segment stays'
        },
      }),
    )
  return {
    // Without timestamps, the age counts from the start of the broker.
    retainedFromMs: largest < 0 ? Infinity : largest,
    remainingBytes: others.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
  }
}

async function readIndexedTimestamp(disk: Disk, folder: string, baseOffset: number) {
  const file = `${folder}/${segmentName(baseOffset, '.timeindex')}`
  const bytes = await readIfExists(disk, file)
  return bytes && TimeIndex.parse(bytes, { baseOffset, endOffset: Infinity, file }).lastTimestamp
}
