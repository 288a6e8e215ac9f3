/** Reads the topics from the metadata with which consumers join. */

import { fitsTopicName } from '../../../storage/log/segment-names.ts'
import { type ClassicMember, protocolMetadataOf } from './classic-member.ts'
import type { JoinInput } from './group-input.ts'

/**
 * Returns the topics that the members of a group of type `consumer` subscribe to, or null if the metadata of
 * a member cannot be read. Also returns null, without the work, if all metadata has more than `bytesMax`.
 *
 * The metadata consists of an int16 version and an array of topic names. Later versions have more fields
 * after the names.
 */
export function subscribedTopics(
  metadata: readonly Buffer[],
  bytesMax = Number.POSITIVE_INFINITY,
): ReadonlySet<string> | null {
  if (metadata.reduce((sum, { length }) => sum + length, 0) > bytesMax) return null
  const topics = new Set<string>()
  for (const bytes of metadata) if (!addTopics(bytes, topics)) return null
  return topics
}

/** Returns why a member rejoins. Its bytes alone cannot tell, because they also name what it owns. */
export function rejoinKindOf(member: ClassicMember, input: JoinInput, protocolName: string | null) {
  const [old, offered] = [member, input].map(one =>
    subscribedTopics([protocolMetadataOf(one, protocolName)], 64 << 10),
  )
  const isOther = old && offered && (old.size !== offered.size || !old.isSubsetOf(offered))
  return isOther ? 'subscription-changed' : 'rejoined'
}

function addTopics(bytes: Buffer, topics: Set<string>): boolean {
  if (bytes.length < 6) return false
  let position = 6
  for (let left = bytes.readInt32BE(2); left > 0; left--) {
    if (position + 2 > bytes.length) return false
    const end = position + 2 + bytes.readInt16BE(position)
    if (end < position + 2 || end > bytes.length) return false
    const name = bytes.toString('utf8', position + 2, end)
    if (fitsTopicName(name)) topics.add(name)
    position = end
  }
  return true
}
