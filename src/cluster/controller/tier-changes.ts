/**
 * Decides how tier records, purges and gaps change. Pure.
 *
 * Invariants:
 * - A new version is accepted only on top of the present one. Of two leaders that upload, one wins.
 * - The start of a partition only grows, except in an adoption. It moves without a new version, and so
 *   without the store.
 * - Versions go on counting when tiering is switched off. So a late purge cannot hit a later upload.
 */

import { type OffsetGap, withGap, withoutOffsets } from '../../protocol/offset-gaps.ts'
import type { GapsChange } from '../metadata/gap-table.ts'
import { ConfigResourceCode, type MetadataImage, type TopicImage } from '../metadata/metadata-image.ts'
import type { MetadataChange } from '../metadata/metadata-records.ts'
import {
  isTiered,
  NO_TIER,
  RESTORE_SOURCE,
  type TierChange,
  type TierRecord,
} from '../metadata/tier-table.ts'

/** A leader's wish. If `record` has the version `baseVersion`, only its start counts. */
export interface TierProposal {
  readonly topicId: string
  readonly index: number
  readonly baseVersion: number
  readonly record: TierRecord
  /** From 0 on, the record is that of a restore, and new producers must get at least this id. */
  readonly nextProducerId?: number
  /** Set by an adoption that finds the history of which the metadata had lost the record. */
  readonly lowersStart?: boolean
  /** Whether another cluster has uploaded the records after the present end. They may fill a gap. */
  readonly isAdoption?: boolean
  /**
   * Gaps that a leader has found under `baseVersion`. They are all that a partition without tiering proposes.
   */
  readonly gaps?: readonly OffsetGap[]
  /** Whether the brokers of all replicas know that the partition is tiered. */
  readonly confirmsReplicas?: boolean
}

/** Returns the changes for the proposals that are accepted. A leader reads its record to see who has won. */
export function acceptProposals(
  metadata: MetadataImage,
  proposals: readonly TierProposal[],
): MetadataChange[] {
  const changes = new Map<string, TierChange & { type: 'tier' }>()
  let producerId = metadata.nextProducerId
  for (const proposal of proposals) {
    const { topicId, index, baseVersion, record, lowersStart, nextProducerId = -1 } = proposal
    const topic = metadata.findTopicById(topicId)
    if (!topic?.partitions[index] || !hasTiering(metadata, topic)) continue
    // Once the restore was ended, the partition may have records that this one would hide.
    if (nextProducerId >= 0 && !metadata.configsOf(ConfigResourceCode.TOPIC, topic.name).has(RESTORE_SOURCE))
      continue
    producerId = Math.max(producerId, nextProducerId)
    const key = `${topicId} ${index}`
    const present = changes.get(key)?.value ?? metadata.tiers.find(topicId, index)
    if (proposal.confirmsReplicas && baseVersion === present.version)
      changes.set(key, { type: 'tier', topicId, index, value: { ...present, awaitsReplicas: false } })
    const isNewVersion = record.version > baseVersion
    if (isNewVersion ? baseVersion !== present.version : record.startOffset <= present.startOffset) continue
    const startOffset = Math.max(lowersStart ? 0 : present.startOffset, record.startOffset)
    const value = {
      ...(isNewVersion ? record : present),
      startOffset,
      awaitsReplicas: present.awaitsReplicas,
    }
    changes.set(key, { type: 'tier', topicId, index, value })
  }
  if (producerId === metadata.nextProducerId) return [...changes.values()]
  return [...changes.values(), { type: 'producerIds', nextProducerId: producerId }]
}

/** Returns the changes of gaps. Adoptions come last, so that no gap of the same call covers their records. */
export function acceptGaps(
  metadata: MetadataImage,
  proposals: readonly TierProposal[],
  wallMs: number,
): GapsChange[] {
  const changes = new Map<string, GapsChange>()
  const ordered = [...proposals.filter(one => one.gaps?.length), ...proposals.filter(one => one.isAdoption)]
  for (const { topicId, index, baseVersion, record, isAdoption, gaps = [] } of ordered) {
    const { version, endOffset } = metadata.tiers.find(topicId, index)
    if (!metadata.findTopicById(topicId)?.partitions[index] || baseVersion !== version) continue
    const key = `${topicId} ${index}`
    const present = changes.get(key)?.value?.gaps ?? metadata.gaps.of(topicId, index)
    if (isAdoption && present.length === 0) continue
    const next = isAdoption
      ? withoutOffsets(present, endOffset, record.endOffset)
      : gaps.reduce(withGap, present)
    changes.set(key, { type: 'gaps', topicId, index, value: { gaps: next, changedAtMs: wallMs } })
  }
  return [...changes.values()]
}

/** Returns the changes that go with new settings of a topic. Switching tiering off gives up its history. */
export function tierChangesForSettings(
  metadata: MetadataImage,
  topic: TopicImage,
  configs: ReadonlyMap<string, string>,
): TierChange[] {
  if (isTiered(configs) === hasTiering(metadata, topic)) return []
  const { topicId } = topic
  if (isTiered(configs))
    return topic.partitions.map((_, index) => {
      const value = { ...metadata.tiers.find(topicId, index), awaitsReplicas: true }
      return { type: 'tier', topicId, index, value }
    })
  const cleared = topic.partitions.map((_, index) => {
    const { version, startOffset } = metadata.tiers.find(topicId, index)
    return { type: 'tier' as const, topicId, index, value: { ...NO_TIER, version: version + 1, startOffset } }
  })
  const versions = cleared.map(({ value }) => value.version)
  return [...cleared, purgeOf(metadata, topic, versions)]
}

/** Returns the changes that go with the deletion of a topic. */
export function tierChangesForDeletion(metadata: MetadataImage, topic: TopicImage): TierChange[] {
  const { topicId } = topic
  const indexes = metadata.tiers.indexesOf(topicId)
  if (indexes.length === 0 && !hasTiering(metadata, topic)) return []
  return [
    ...indexes.map(index => ({ type: 'tier' as const, topicId, index, value: null })),
    purgeOf(metadata, topic, null),
  ]
}

/** It replaces an earlier purge of the topic, whose objects then wait anew. */
function purgeOf(metadata: MetadataImage, topic: TopicImage, versions: number[] | null): TierChange {
  const { topicId, name, partitions } = topic
  const { tiers } = metadata
  // A restore marks its manifests before the controller hears of them.
  const isUnknown =
    metadata.configsOf(ConfigResourceCode.TOPIC, name).has(RESTORE_SOURCE) ||
    tiers.purges.get(topicId)?.manifests === null
  const manifests = isUnknown ? null : partitions.map((_, index) => tiers.lastManifest(topicId, index))
  return { type: 'purge', topicId, value: { name, versions, manifests, waitedMs: 0 } }
}

function hasTiering(metadata: MetadataImage, { name }: TopicImage): boolean {
  return isTiered(metadata.configsOf(ConfigResourceCode.TOPIC, name))
}
