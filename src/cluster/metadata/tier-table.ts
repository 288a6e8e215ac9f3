/**
 * The part of the metadata that says what is in the bucket: one tier record for each partition that has
 * one, and the purges that are not finished.
 *
 *      startOffset        log.startOffset        endOffset       last stable offset
 *          ├── only in the bucket ─┼──── in both ────┼── only on the brokers ─┼── …
 *
 * `controller/tier-changes` decides how they change.
 */
import { deleteNested } from '../../base/collections/maps.ts'
import { Subscribers } from '../../base/subscribers.ts'
import type { MetadataRecordType } from '../../protocol/internal/cluster-metadata.ts'
import type { DecodedOf } from '../../protocol/schema.ts'

export type TierRecord = Readonly<DecodedOf<typeof MetadataRecordType.TIER.value>>
export type Purge = Readonly<DecodedOf<typeof MetadataRecordType.PURGE.value>>

export type TierChange =
  | { type: 'tier'; topicId: string; index: number; value: TierRecord | null }
  | { type: 'purge'; topicId: string; value: Purge | null }

/** The record of a partition that has none yet. */
export const NO_TIER: TierRecord = {
  version: 0,
  manifest: '',
  startOffset: 0,
  endOffset: 0,
  epoch: -1,
  bytes: 0,
  largestTimestamp: -1,
  retainedFromMs: -1,
  awaitsReplicas: false,
}

/** The setting of a mount: the URL of the topic whose records it shows. */
export const MOUNT_SOURCE = 'loggerhead.remote.source'
/** The setting of a topic until its restore is complete: the URL of the topic that is being copied. */
export const RESTORE_SOURCE = 'loggerhead.remote.restore.source'
/** Goes with `RESTORE_SOURCE`: the offset to which the partitions jump when that is removed. */
export const RESTORE_NEXT_OFFSET = 'loggerhead.remote.restore.next.offset'
/** The setting of all brokers that keeps a copy of a cluster from writing to the bucket. */
export const REMOTE_READ_ONLY = 'loggerhead.remote.read.only'

/** Returns whether a topic with these settings of its own has its history in the bucket. */
export function isTiered(configs: ReadonlyMap<string, string>): boolean {
  return configs.get('remote.storage.enable') === 'true'
}

export class TierTable {
  readonly #byTopic = new Map<string, Map<number, TierRecord>>()
  readonly #purges = new Map<string, Purge>()
  readonly onPurge = new Subscribers()

  /** The purges that are not finished, by topic id. */
  get purges(): ReadonlyMap<string, Purge> {
    return this.#purges
  }

  /** Returns whether any partition of the chosen topics has objects in the bucket. */
  hasManifests(isChosen: (topicId: string) => boolean): boolean {
    for (const [topicId, records] of this.#byTopic)
      for (const { manifest } of isChosen(topicId) ? records.values() : []) if (manifest !== '') return true
    return false
  }

  get isEmpty(): boolean {
    return this.#byTopic.size === 0 && this.#purges.size === 0
  }

  find(topicId: string, index: number): TierRecord {
    return this.#byTopic.get(topicId)?.get(index) ?? NO_TIER
  }

  /** Returns the id of a partition's last manifest, even if that is being purged, or else ''. */
  lastManifest(topicId: string, index: number): string {
    return this.find(topicId, index).manifest || (this.#purges.get(topicId)?.manifests?.[index] ?? '')
  }

  /** Returns the partitions of a topic that have a record. */
  indexesOf(topicId: string): number[] {
    return [...(this.#byTopic.get(topicId)?.keys() ?? [])]
  }

  replay(change: TierChange): void {
    const { topicId } = change
    if (change.type === 'tier') {
      if (change.value)
        this.#byTopic.getOrInsertComputed(topicId, () => new Map()).set(change.index, change.value)
      else deleteNested(this.#byTopic, topicId, change.index)
    } else if (change.value) {
      this.#purges.set(topicId, change.value)
      this.onPurge.notify()
    } else this.#purges.delete(topicId)
  }
}
