/**
 * Reads the marks of a partition. They are all that two clusters with the same topic ids, such as a broker
 * and a clone of its disk, can know of each other.
 *
 * A mark is put only after a controller has accepted its manifest. So a mark that is at least as new as a
 * cluster's own, and is not its own, proves that there is another cluster: a rival.
 */
import { isObjectMissing, PAGE_OBJECTS } from '../../base/objects/object-store.ts'
import { HOLD_NAME, idOfMark, idOfPurgeNotice, MARKS_PREFIX, manifestName, versionOfName } from './names.ts'
import type { RemotePartition } from './remote-partition.ts'

export interface ManifestMarks {
  /** The ids of the marked manifests, newest first. */
  readonly ids: readonly string[]
  /** The ids of the manifests whose purge is announced. */
  readonly purged: readonly string[]
  /** Whether a cluster has asked that nothing be deleted. */
  readonly isHeld: boolean
}

/** Enough for a cluster whose own mark is the newest. */
const FIRST_PAGE_OBJECTS = 8

/** Lists the marks from a version on. */
export async function listMarks({ store, prefix }: RemotePartition, fromVersion = 0): Promise<ManifestMarks> {
  const names: string[] = []
  const isWanted = (name: string) => (versionOfName(name) ?? Infinity) >= fromVersion
  for (let limit = FIRST_PAGE_OBJECTS, after: string | undefined; ; limit = PAGE_OBJECTS) {
    const page = await store.list(prefix + MARKS_PREFIX, limit, after)
    const wanted = page.map(({ name }) => name.slice(prefix.length)).filter(isWanted)
    names.push(...wanted)
    if (wanted.length < limit) break
    after = page.at(-1)!.name
  }
  return {
    ids: names.flatMap(name => idOfMark(name) ?? []),
    purged: names.flatMap(name => idOfPurgeNotice(name) ?? []),
    isHeld: names.includes(HOLD_NAME),
  }
}

/** Asks the store, and not the cache, whether it has a manifest. */
function hasManifest(archive: RemotePartition, id: string): Promise<boolean> {
  return archive.store.get(archive.prefix + manifestName(id)).then(
    () => true,
    error => (isObjectMissing(error) ? false : Promise.reject(error)),
  )
}

/**
 * Returns whether the marks may have arrived after their purge: it takes all marked manifests, and the
 * objects that the newest one has added. A store that has lost all of these looks the same.
 */
export async function hasOnlyLateMarks(archive: RemotePartition): Promise<boolean> {
  const { ids } = await listMarks(archive)
  const manifests = new Set(ids.map(manifestName))
  for await (const names of archive.names())
    if (names.some(name => manifests.has(name) || name.includes(`.${ids[0]}`))) return false
  return true
}

/** What a cluster knows of its own writes to a partition. */
export interface OwnHistory {
  /** The last manifest that its controller has accepted, or '' if there is none, or it was purged. */
  readonly manifest: string
  /** Marks below this version are no rivals. */
  readonly fromVersion: number
}

/** Lists the marks that matter to a cluster. `rival` is the newest one of another cluster. */
export async function findForeignMark(
  archive: RemotePartition,
  own: OwnHistory,
): Promise<ManifestMarks & { rival: string | undefined }> {
  const marks = await listMarks(archive, own.fromVersion)
  for (const id of marks.ids) {
    // A mark may arrive after its purge. Its manifest is gone then.
    if (id !== own.manifest && (own.manifest !== '' || (await hasManifest(archive, id))))
      return { ...marks, rival: id }
  }
  return { ...marks, rival: undefined }
}
