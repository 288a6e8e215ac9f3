/**
 * Finds the records of a volume that contradict each other, for `loggerhead check`. A lost block looks like
 * one that was never written, so only the check of the log can find that.
 */
import { letterRange, parseJsonValue } from '../../blob-log/records.ts'
import type { KeyValueEngine } from '../../storage/engine.ts'
import { VOLUME_BLOCK_BYTES, VOLUME_HEADER, type VolumeHeader } from './state/header.ts'
import type { VolumeSnapshot } from './state/snapshots.ts'
import { blockKey } from './state/versions.ts'

/** In the index, the value of a data record is its size. */
export async function* checkVolume(index: KeyValueEngine): AsyncGenerator<string> {
  const { size, generation, snapshots } = parseJsonValue<VolumeHeader>((await index.get(VOLUME_HEADER))!)
  const unnamed = new Set(snapshots)
  for await (const { value } of index.scan(letterRange('s'))) {
    const snapshot = parseJsonValue<VolumeSnapshot>(value)
    if (!unnamed.delete(snapshot.generation)) yield `the header lacks the snapshot ${snapshot.name}`
  }
  for (const one of unnamed) yield `the snapshot of generation ${one} has no name`
  for await (const { key, value } of index.scan(letterRange('d'))) {
    const [block, bytes] = [key.readUIntBE(1, 5), value.readUInt32BE()]
    if (bytes !== 0 && bytes !== VOLUME_BLOCK_BYTES) yield `block ${block} has ${bytes} bytes`
    if (block * VOLUME_BLOCK_BYTES >= size) yield `block ${block} is beyond the end`
    if (key.compare(blockKey(block, generation)) < 0) yield `block ${block} is newer than the header`
  }
}
