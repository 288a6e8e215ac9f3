/**
 * Finds the chunks that have a partition's batches from an offset on, and reads batches from them. Nothing
 * here asks the store: where the caches lack an object, the caller learns how to load it.
 *
 *     piece   │ block block block │ block block │ block │      a chunk has the blocks that begin in the
 *               chunk               chunk         chunk        same 4 MiB, so no batch spans two chunks
 *
 * Invariant: a block is compared with its checksum each time it is read. The upload has checked its batches,
 * and this checksum also covers their offsets and epochs, which their own do not.
 */

import { crc32c } from '../../base/crc32c.ts'
import type { ReadBounds } from '../../cluster/partitions/remote-reader.ts'
import { addBatches, type LogSlice } from '../../storage/log/log-reader.ts'
import type { AbortedTransaction } from '../../storage/log/producers/aborted-transactions.ts'
import { isPage, type ManifestSpan, type Piece, type RemoteManifest, spansOf } from './manifest.ts'
import { indexName, manifestName, pageName, pieceName } from './names.ts'
import { confineAborted, type PieceIndex } from './piece.ts'
import type { PieceCache, PieceChunk } from './piece-cache.ts'
import type { RemotePartition } from './remote-partition.ts'

/** The offsets of a partition that are read from the bucket. */
export interface RemoteHistory {
  readonly archive: RemotePartition
  /** The id of the manifest. */
  readonly manifest: string
  readonly endOffset: number
}

/** The blocks of a chunk from `first` to before `end`. */
export interface BlockRange {
  readonly chunk: PieceChunk
  readonly piece: Piece
  readonly index: PieceIndex
  readonly first: number
  readonly end: number
  /** The end of the last batch. */
  readonly endOffset: number
  readonly bytes: number
}

/** A manifest, a page or an index that is not in memory. It stands for `bytes` of batches. */
export interface MetadataMiss {
  readonly name: string
  readonly bytes: number
  load(): Promise<unknown>
}

export interface RemoteSlice extends LogSlice {
  /** The aborted transactions that overlap the batches. */
  aborted: AbortedTransaction[]
}

/** A read takes a block that may not fit, if it exceeds the room by no more than this. */
const OVERSHOOT_BYTES = 128 << 10

export function manifestOf({ archive, manifest: id }: RemoteHistory): RemoteManifest | MetadataMiss {
  const name = manifestName(id)
  return archive.peek<RemoteManifest>(name) ?? { name, bytes: Infinity, load: () => archive.manifest(id) }
}

/** Yields the places from the first batch at or after an offset on. Skips what compaction has emptied. */
export function* blockRangesFrom(
  history: RemoteHistory,
  offset: number,
  cache: PieceCache,
): Generator<BlockRange | MetadataMiss> {
  const { archive } = history
  const manifest = manifestOf(history)
  if ('load' in manifest) return yield manifest
  const isWanted = (span: ManifestSpan) =>
    span.endOffset > offset && span.startOffset < history.endOffset && span.bytes > 0
  for (const span of spansOf(manifest).filter(isWanted)) {
    const pieces = isPage(span) ? archive.peek<readonly Piece[]>(pageName(span)) : [span]
    if (!pieces && isPage(span))
      yield { name: pageName(span), bytes: span.bytes, load: () => archive.page(span) }
    for (const piece of pieces?.filter(isWanted) ?? []) {
      const index = archive.peek<PieceIndex>(indexName(piece))
      if (index) yield* placesIn(archive, piece, index, offset, cache.chunkBytesOf(archive.store))
      else yield { name: indexName(piece), bytes: piece.bytes, load: () => archive.index(piece) }
    }
  }
}

function* placesIn(
  archive: RemotePartition,
  piece: Piece,
  index: PieceIndex,
  offset: number,
  chunkBytes: number,
) {
  const { blocks } = index
  const [store, name] = [archive.store, archive.prefix + pieceName(piece)]
  const numberOf = (slot: number) => Math.floor(blocks[slot]!.position / chunkBytes)
  let first = blocks.findIndex(({ endOffset }) => endOffset > offset)
  for (let end = first; first >= 0 && first < blocks.length; first = end) {
    let start = first
    while (start > 0 && numberOf(start - 1) === numberOf(first)) start--
    while (end < blocks.length && numberOf(end) === numberOf(first)) end++
    const [position, endPosition] = [blocks[start]!.position, blocks[end]?.position ?? piece.bytes]
    const chunk = { store, name, position, length: endPosition - position }
    const bytes = endPosition - blocks[first]!.position
    yield {
      chunk,
      piece,
      index,
      first,
      end,
      endOffset: blocks[end - 1]!.endOffset,
      bytes,
    } satisfies BlockRange
  }
}

/**
 * Adds the batches of a place to a slice, as far as they fit. It ends before a damaged block. If that is the
 * first one, the cache drops the chunk.
 */
export async function readBlockRange(
  cache: PieceCache,
  place: BlockRange,
  slice: RemoteSlice,
  bounds: ReadBounds,
) {
  const { bytesMax, limit, needsOne } = bounds
  const { nextOffset: from, bytes: bytesBefore } = slice
  const room = bytesMax - bytesBefore
  const fits = (end: number) =>
    lengthOf(place, end - 1) < room && lengthOf(place, end) <= room + OVERSHOOT_BYTES
  if (bytesBefore > 0 && !fits(place.first + 1)) return
  let end = place.first + 1
  while (end < place.end && fits(end + 1)) end++
  const { position } = place.index.blocks[place.first]!
  const { buffer, ref } = await cache.read(place.chunk, { position, length: lengthOf(place, end) })
  const intactBytes = intactBytesOf(place, buffer, end)
  if (intactBytes === 0) cache.drop(place.chunk)
  const partsBefore = slice.parts.length
  addBatches(slice, buffer.subarray(0, intactBytes), from, bytesMax, limit, needsOne)
  if (slice.bytes === bytesBefore) return ref.release()
  slice.refs.push(ref)
  if (slice.nextOffset >= place.endOffset) cache.markRead(place.chunk)
  if (!bounds.listsAborted) return
  // An earlier place may have listed a transaction that began there. It has not if its piece was cleaned.
  const listed = new Set(slice.aborted.map(({ lastOffset }) => lastOffset))
  const added = place.index.aborted.filter(
    one => one.lastOffset >= from && one.firstOffset < slice.nextOffset && !listed.has(one.lastOffset),
  )
  for (const one of bytesBefore === 0 ? added : confineAborted(added, from, slice.parts.slice(partsBefore)))
    slice.aborted.push(one)
}

/** Returns whether the first block of a place is intact in the bytes of its chunk. */
export function isFirstBlockIntact(place: BlockRange, chunk: Buffer): boolean {
  const at = place.index.blocks[place.first]!.position - place.chunk.position
  return intactBytesOf(place, chunk.subarray(at), place.first + 1) > 0
}

/** Returns the bytes of the blocks up to `end`, or up to the first one that is damaged. */
function intactBytesOf(place: BlockRange, blocks: Buffer, end: number): number {
  let bytes = 0
  for (let slot = place.first; slot < end; slot++) {
    const next = lengthOf(place, slot + 1)
    if (next > blocks.length || crc32c(blocks, bytes, next) !== place.index.blocks[slot]!.crc) break
    bytes = next
  }
  return bytes
}

/** Returns the bytes from the first block of a place to before the block `end`. */
function lengthOf({ piece, index: { blocks }, first }: BlockRange, end: number): number {
  return (blocks[end]?.position ?? piece.bytes) - blocks[first]!.position
}
