/**
 * Deletes the objects of a partition that nobody needs: those that a manifest has dropped, and orphans. An
 * orphan is left by an attempt that has crashed, or that the controller has refused.
 *
 * The manifest must be accepted and marked, but need not be the newest. A later manifest adds only objects
 * with a later version. So an object that is not newer than this manifest, and that it does not name, is
 * never named again. This holds without a clock, and also on a deposed leader. An orphan still waits
 * for the delay, because it may belong to a history that was given up, or to another cluster.
 */
import { CorruptionError } from '../../base/disk.ts'
import { isObjectMissing } from '../../base/objects/object-store.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import type { DeleteDelay } from './delete-delay.ts'
import type { Dropped, Piece, RemoteManifest } from './manifest.ts'
import {
  indexName,
  manifestName,
  markName,
  pageName,
  pieceName,
  versionOfId,
  versionOfName,
} from './names.ts'
import type { RemotePartition } from './remote-partition.ts'

const CONCURRENT_DELETES = 8

/** Deletes a dropped object. A page goes after its pieces, so that a crash leaves none of them unnamed. */
export async function deleteDropped(archive: RemotePartition, dropped: Dropped): Promise<void> {
  const names = (await piecesOf(archive, dropped)).flatMap(namesOfPiece)
  await forEachConcurrently(CONCURRENT_DELETES, names, name => archive.delete(name))
  await archive.delete(dropped.name)
}

/** Yields the names of all objects that a manifest needs, or that it keeps for readers of earlier ones. */
export async function* objectNamesIn(
  archive: RemotePartition,
  manifest: RemoteManifest,
): AsyncGenerator<string[]> {
  yield [manifestName(manifest.id), markName(manifest.id), ...manifest.pieces.flatMap(namesOfPiece)]
  for (const page of manifest.pages)
    yield [pageName(page), ...(await archive.page(page)).flatMap(namesOfPiece)]
  for (const one of manifest.dropped)
    yield [one.name, ...(await piecesOf(archive, one)).flatMap(namesOfPiece)]
}

export async function allObjectNamesIn(
  archive: RemotePartition,
  manifest: RemoteManifest | undefined,
): Promise<Set<string>> {
  const named = new Set<string>()
  if (manifest)
    for await (const names of objectNamesIn(archive, manifest)) for (const name of names) named.add(name)
  return named
}

export interface SweepResult {
  /** Whether there are objects of later versions. If these are orphans, they need another version first. */
  readonly hasLater: boolean
  /** Whether orphans wait for their delay. */
  readonly hasWaiting: boolean
}

/** Lists all objects, and deletes the orphans that an earlier sweep has found at least one delay ago. */
export async function sweepOrphans(
  archive: RemotePartition,
  manifest: RemoteManifest | undefined,
  delay: DeleteDelay,
): Promise<SweepResult> {
  const named = await allObjectNamesIn(archive, manifest)
  const marked = versionOfId(manifest?.id ?? '')
  const waiting: { name: string }[] = []
  let hasLater = false
  for await (const names of archive.names()) {
    await forEachConcurrently(CONCURRENT_DELETES, names, async name => {
      const version = named.has(name) ? undefined : versionOfName(name)
      if (version === undefined) return
      if (version > marked) hasLater = true
      else if (delay.isOver(name)) await archive.delete(name)
      else waiting.push({ name })
    })
  }
  delay.track(waiting)
  return { hasLater, hasWaiting: waiting.length > 0 }
}

function namesOfPiece(piece: Piece): string[] {
  return [pieceName(piece), indexName(piece)]
}

async function piecesOf(archive: RemotePartition, { name, takesPieces }: Dropped): Promise<readonly Piece[]> {
  if (!takesPieces) return []
  return archive.pageNamed(name).catch(error => {
    if (isObjectMissing(error)) return [] // an earlier leader has deleted it
    if (error instanceof CorruptionError) return [] // its pieces become orphans
    throw error
  })
}
