/**
 * Copies the objects of one partition to the prefix of its new topic, and checks them on the way.
 *
 *     pieces, indexes and pages, under their own names ─► a manifest of the next version ─► its mark
 *
 * Invariants:
 * - The source is only read.
 * - The mark comes last. A second run skips a partition that has one, and the objects that are there.
 */

import type { Clock } from '../../base/clock.ts'
import { crc32c } from '../../base/crc32c.ts'
import { CorruptionError } from '../../base/disk.ts'
import type { Random } from '../../base/random.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { forEachConcurrently, type Semaphore } from '../../base/semaphore.ts'
import { buildSkipBatch } from '../../cluster/partitions/offset-jump.ts'
import { stampBatch } from '../../protocol/record-batch.ts'
import { newestManifest } from '../../tiering/format/catalog.ts'
import {
  formatPage,
  type ManifestPage,
  type Piece,
  type RemoteManifest,
  spansOf,
} from '../../tiering/format/manifest.ts'
import { ManifestBuilder, type ManifestOrigin } from '../../tiering/format/manifest-builder.ts'
import { indexName, newObjectId, pageName, pieceName, versionOfId } from '../../tiering/format/names.ts'
import { checkedBlocks, PieceBuilder, parsePieceIndex } from '../../tiering/format/piece.ts'
import type { RemotePartition } from '../../tiering/format/remote-partition.ts'
import { type UndeleteResult, undelete } from '../../tiering/format/undelete.ts'
import { isObjectDamage } from './plan.ts'

export const PIECES_AT_ONCE = 4

export interface PartitionCopy {
  readonly from: RemotePartition
  readonly to: RemotePartition
  readonly manifestId: string
  readonly origin: ManifestOrigin
  readonly skipsDamage: boolean
  readonly undeletes: boolean
  /** Whether a newer manifest may take the place of one whose objects are gone. */
  readonly followsSource: boolean
  readonly world: { readonly clock: Clock; readonly random: Random }
  /** Limits the pieces that all copies have in memory. */
  readonly slots: Semaphore
  readonly onCopied: (bytes: number) => Promise<void>
}

export interface DamagedObject {
  readonly span: Piece | ManifestPage
  readonly error: Error
}

/** Returns the new manifest. It is undefined if there is damage, unless `skipsDamage`. */
export async function copyPartition(
  copy: PartitionCopy,
): Promise<{ manifest?: RemoteManifest; damages: DamagedObject[]; gaps?: UndeleteResult['gaps'] }> {
  const { from, to, world } = copy
  const finished = await newestManifest(to)
  if (finished) {
    for (const { bytes } of spansOf(finished)) await copy.onCopied(bytes)
    return { manifest: finished, damages: [] }
  }
  let base = await from
    .manifest(copy.manifestId)
    .catch(
      async error =>
        (isObjectDamage(error) && copy.followsSource && (await newestManifest(from))) ||
        Promise.reject(error),
    )
  const draftOn = (manifest?: RemoteManifest) =>
    new ManifestBuilder(to, manifest, newObjectId(versionOfId(base.id) + 1, world.random), () =>
      world.clock.wall(),
    )
  const undeleted = copy.undeletes
    ? await undelete(from, base, { draft: draftOn(), turns: new SchedulingGroup(world.clock, 'background') })
    : undefined
  if (undeleted) base = { ...undeleted.manifest, id: base.id }
  const present = new Set((await Array.fromAsync(to.names())).flat())
  let damages = await copySpans(copy, base, present)
  // A source that is still alive deletes the objects that its newer manifests no longer name.
  while (damages.length > 0 && copy.followsSource) {
    const newest = await newestManifest(from).catch(error =>
      isObjectDamage(error) ? base : Promise.reject(error),
    )
    if (!newest || newest.id === base.id) break
    const before = new Set(damages.map(({ error }) => error.message))
    base = newest
    damages = await copySpans(copy, base, present)
    if (damages.every(({ error }) => before.has(error.message))) break
  }
  if (damages.length > 0 && !copy.skipsDamage) return { damages }
  const draft = draftOn({ ...base, dropped: [] })
  for (const { span } of damages) await draft.replace([await draft.put(gapOf(span, base), [])])
  const manifest = await draft.write(copy.origin)
  await to.putMark(manifest.id)
  return { manifest, damages, gaps: undeleted?.gaps ?? [] }
}

/** Copies the objects of a manifest whose names are not `present`, and adds their names. */
async function copySpans(
  copy: PartitionCopy,
  manifest: RemoteManifest,
  present: Set<string>,
): Promise<DamagedObject[]> {
  const { from, to, slots } = copy
  const damages: DamagedObject[] = []
  const noting = (span: Piece | ManifestPage) => (error: unknown) => {
    if (!isObjectDamage(error)) throw error
    damages.push({ span, error })
  }
  const copyPieces = (pieces: readonly Piece[]) =>
    forEachConcurrently(PIECES_AT_ONCE, pieces, async piece => {
      if (!present.has(indexName(piece)))
        await slots
          .run(() => copyPiece(from, to, piece))
          .then(() => present.add(indexName(piece)), noting(piece))
      await copy.onCopied(piece.bytes)
    })
  for (const page of manifest.pages) {
    const pieces = await from.page(page).catch(noting(page))
    if (!pieces) continue
    await copyPieces(pieces)
    if (!present.has(pageName(page))) await to.put(pageName(page), [formatPage(pieces)])
    present.add(pageName(page))
  }
  await copyPieces(manifest.pieces)
  return damages.sort((a, b) => a.span.startOffset - b.span.startOffset)
}

async function copyPiece(from: RemotePartition, to: RemotePartition, piece: Piece): Promise<void> {
  const [batches, index] = await Promise.all([
    from.piece(piece),
    from.store.get(from.prefix + indexName(piece)),
  ])
  if (crc32c(index, 0, index.length) !== piece.indexCrc)
    throw new CorruptionError(from.urlOf(indexName(piece)), 0, 'its checksum does not match')
  const url = from.urlOf(pieceName(piece))
  await to.put(pieceName(piece), [...checkedBlocks(batches, parsePieceIndex(index, url), url)])
  await to.put(indexName(piece), [index])
}

/** Returns a piece for the offsets of lost records. Its only batch leads consumers past them. */
function gapOf(
  { startOffset, endOffset, retainedFromMs }: Piece | ManifestPage,
  { epochs }: RemoteManifest,
): PieceBuilder {
  const batch = buildSkipBatch(1, retainedFromMs)
  stampBatch(batch, 0, endOffset - 1, epochs.findLast(one => one.startOffset < endOffset)?.epoch ?? 0)
  const gap = new PieceBuilder(startOffset)
  gap.add(batch)
  return gap
}
