/**
 * Tells whether a group without a position in a partition may have lost it in a restore. Nothing
 * distinguishes such a group from a new one, so the broker can only warn. Pure.
 */
import { clockValue } from '../../base/counter-jump.ts'
import { ConfigResourceCode, type MetadataImage } from './metadata-image.ts'
import { RESTORE_NEXT_OFFSET } from './tier-table.ts'

/** By default, a group that stays away for longer loses its offsets anyway. */
const RECENT_MS = 7 * 86_400_000

export function isRecentlyRestored(
  metadata: MetadataImage,
  name: string,
  index: number,
  wallMs: number,
): boolean {
  const topic = metadata.findTopic(name)
  if (!topic?.partitions[index]) return false
  const sinceMs = wallMs - RECENT_MS
  // A term that has jumped is the time of the jump. It also speaks for topics that the backup lacked.
  const term = metadata.place?.term ?? 0
  return (
    term >= clockValue(sinceMs, 1) ||
    metadata.configsOf(ConfigResourceCode.TOPIC, name).has(RESTORE_NEXT_OFFSET) ||
    (metadata.gaps.changedAtMsOf(topic.topicId, index) ?? -Infinity) >= sinceMs
  )
}
