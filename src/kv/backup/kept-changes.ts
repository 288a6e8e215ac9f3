/**
 * Reads all changes that the store still needs, in the order of the keys: the latest version of each key, and
 * everything since the compacted revision. The engine may already have some changes of the next revision.
 */
import { historyRange, keyOfLatest, latestKey, latestRange, parseHistoryKey } from '../mvcc/keys.ts'
import { ALL_KEYS } from '../mvcc/spans.ts'
import { chunksOf, decodeVersion, type EngineReader, type Revisions } from '../mvcc/view.ts'
import { deletedVersion } from '../mvcc/write-set.ts'
import type { StoredChange } from './etcd-entries.ts'

export async function* keptChanges(
  engine: EngineReader,
  { revision, compactedRevision }: Pick<Revisions, 'revision' | 'compactedRevision'>,
): AsyncIterable<readonly StoredChange[]> {
  for await (const entries of chunksOf(engine, latestRange(ALL_KEYS)))
    yield entries
      .map(({ key, value }) => changeOf(keyOfLatest(key), value))
      .filter(one => one.modRevision <= revision)
  /** The last key of which a version was found that is not newer than the compacted revision. */
  let last: Buffer | undefined
  for await (const entries of chunksOf(engine, historyRange(ALL_KEYS))) {
    const changes: StoredChange[] = []
    for (const { key: engineKey, value } of entries) {
      const { key, ...place } = parseHistoryKey(engineKey)
      if (place.modRevision > revision) continue
      const isDeletion = value.length === 0
      // A watch may begin at the compacted revision, so all of its changes are needed.
      if (place.modRevision === compactedRevision) last = key
      if (place.modRevision < compactedRevision) {
        // The newest of these versions can still be read. Older ones are about to be removed.
        if (last?.equals(key)) continue
        last = key
        if (isDeletion || (await hasCompacted(engine, key, compactedRevision))) continue
      }
      changes.push(
        isDeletion
          ? { ...place, isDeletion, kv: deletedVersion(key, place.modRevision) }
          : changeOf(key, value),
      )
    }
    yield changes
  }
}

function changeOf(key: Buffer, stored: Buffer): StoredChange {
  const kv = decodeVersion(key, stored)
  return { modRevision: kv.modRevision, change: kv.change, kv, isDeletion: false }
}

/** Returns whether the latest version of a key is not newer than the compacted revision. */
async function hasCompacted(engine: EngineReader, key: Buffer, compactedRevision: number): Promise<boolean> {
  const stored = await engine.get(latestKey(key))
  return stored !== undefined && decodeVersion(key, stored).modRevision <= compactedRevision
}
