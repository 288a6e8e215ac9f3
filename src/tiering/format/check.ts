/**
 * Checks the objects of a partition, from its newest mark down:
 *
 *     mark ─► manifest ─► pages ─► indexes ─► pieces ─► blocks ─► batches
 *
 * It only reads, and a broker may go on meanwhile. A missing object is damage only if a manifest that was
 * read afterwards still needs it. An object that no manifest names is no damage, because a sweep deletes it.
 */
import { CorruptionError } from '../../base/disk.ts'
import { isObjectMissing, listPages } from '../../base/objects/object-store.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import { batchBytesOf, lastOffsetOf } from '../../protocol/record-batch.ts'
import { findCorruption } from '../../protocol/record-batch-check.ts'
import { UnknownVersionError } from '../../storage/sealed-file.ts'
import { isUnreadable, newestManifest } from './catalog.ts'
import {
  isPage,
  type ManifestPage,
  type ManifestSpan,
  type Piece,
  type RemoteManifest,
  spansOf,
} from './manifest.ts'
import { hasOnlyLateMarks } from './marks.ts'
import { idOfPurgeNotice, indexName, pieceName, versionOfName } from './names.ts'
import { checkedBlocks } from './piece.ts'
import type { RemotePartition } from './remote-partition.ts'
import { objectNamesIn } from './sweep.ts'

/** Each holds a piece in memory. */
const CONCURRENT_PIECES = 4

export interface RemoteFinding {
  /** `unknown` is a format of a newer version. */
  readonly kind: 'damage' | 'unknown' | 'note'
  readonly reason: string
  /** The offsets that cannot be read. Missing if the finding concerns the whole partition. */
  readonly span?: Pick<ManifestSpan, 'startOffset' | 'endOffset'>
}

export interface RemoteCheckOptions {
  /** Whether to compare only the names and sizes of pieces, without downloading them. */
  readonly isQuick: boolean
  onBytes(bytes: number): void
}

/** Rejects if the store fails, because that says nothing about its objects. */
export async function checkRemotePartition(
  archive: RemotePartition,
  options: RemoteCheckOptions,
): Promise<RemoteFinding[]> {
  let manifest: RemoteManifest | undefined
  try {
    manifest = await newestManifest(archive)
  } catch (error) {
    const finding = findingOf(error)
    if (!(await hasOnlyLateMarks(archive))) return [finding]
    const hint = 'only its mark remains, which is harmless if the topic or its history was deleted'
    return [{ ...finding, reason: `${finding.reason}; ${hint}` }]
  }
  if (!manifest)
    return [{ kind: 'note', reason: 'it has no mark: its first upload or its purge has not finished' }]
  const sizes = new Map<string, number>()
  for await (const objects of listPages(archive.store, archive.prefix))
    for (const { name, bytes } of objects) sizes.set(name.slice(archive.prefix.length), bytes)

  const findings: RemoteFinding[] = []
  const visit = async (span: ManifestPage | Piece) => {
    try {
      if (isPage(span)) return await forEachConcurrently(CONCURRENT_PIECES, await archive.page(span), visit)
      const isListed = sizes.get(pieceName(span)) === span.bytes && sizes.has(indexName(span))
      if (!options.isQuick || !isListed) await checkPiece(archive, span)
    } catch (error) {
      const { startOffset, endOffset } = span
      if (!isObjectMissing(error) || (await isNeeded(archive, span)))
        findings.push({ ...findingOf(error), span: { startOffset, endOffset } })
    }
    options.onBytes(span.bytes)
  }
  for (const page of manifest.pages) await visit(page)
  await forEachConcurrently(CONCURRENT_PIECES, manifest.pieces, visit)
  findings.sort((a, b) => a.span!.startOffset - b.span!.startOffset)
  return [...findGap(manifest), ...findings, ...(await findOrphans(archive, manifest, sizes))]
}

/** Returns the batches of a piece, after checking each one. It needs no index. */
export async function readPieceBatches(archive: RemotePartition, piece: Piece): Promise<Buffer> {
  const bytes = await archive.piece(piece)
  const damage = (at: number, reason: string) =>
    new CorruptionError(archive.urlOf(pieceName(piece)), at, reason)
  for (let at = 0, next = piece.startOffset; at < bytes.length; at += batchBytesOf(bytes, at)) {
    const reason = findCorruption(bytes, at, bytes.length)
    if (reason) throw damage(at, reason)
    const last = lastOffsetOf(bytes, at)
    if (last < next || last >= piece.endOffset) throw damage(at, `offset ${last} does not belong here`)
    next = last + 1
  }
  return bytes
}

/** The checksum of a batch leaves out its offset and its epoch. That of a block has them. */
async function checkPiece(archive: RemotePartition, piece: Piece): Promise<void> {
  const bytes = await readPieceBatches(archive, piece)
  Array.from(checkedBlocks(bytes, await archive.index(piece), archive.urlOf(pieceName(piece))))
}

/** Returns whether the newest manifest names a page or a piece. */
async function isNeeded(archive: RemotePartition, span: ManifestPage | Piece): Promise<boolean> {
  const newest = await newestManifest(archive)
  if (!newest) return false
  const [found] = isPage(span)
    ? newest.pages.filter(({ endOffset }) => endOffset > span.startOffset)
    : [(await archive.piecesFrom(newest, span.startOffset).next()).value]
  return found?.id === span.id && found.startOffset === span.startOffset
}

/** Parsing finds the gaps between pieces. This one is before the first. */
function findGap(manifest: RemoteManifest): RemoteFinding[] {
  const span = {
    startOffset: manifest.startOffset,
    endOffset: (spansOf(manifest)[0] ?? manifest).startOffset,
  }
  const reason = `manifest ${manifest.id} has no piece for its start offset`
  return span.startOffset < span.endOffset ? [{ kind: 'damage', reason, span }] : []
}

async function findOrphans(archive: RemotePartition, manifest: RemoteManifest, sizes: Map<string, number>) {
  try {
    for await (const names of objectNamesIn(archive, manifest)) for (const name of names) sizes.delete(name)
  } catch (error) {
    if (isUnreadable(error)) return [] // nobody knows what that page names
    throw error
  }
  const count = [...sizes.keys()].filter(
    name => versionOfName(name) !== undefined && !idOfPurgeNotice(name),
  ).length
  const objects = count === 1 ? '1 object is' : `${count} objects are`
  const reason = `${objects} not listed in any manifest, which is normal during an upload or after a crash. The leader deletes such objects`
  return count > 0 ? [{ kind: 'note', reason } as const] : []
}

function findingOf(error: unknown): RemoteFinding {
  if (!isUnreadable(error)) throw error
  return { kind: error instanceof UnknownVersionError ? 'unknown' : 'damage', reason: error.message }
}
