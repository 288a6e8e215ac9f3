/** Recognizes the engine in a folder by the names of its files. */
import { CorruptionError, type Disk, hasCode } from '../../base/disk.ts'
import { TREE_FILE } from '../btree/page-file.ts'
import { MANIFEST_NAME } from '../lsm/manifest.ts'

type Kind = 'lsm' | 'btree'

/** Returns the kind of engine in a folder, or undefined if the folder has no engine. */
export async function findEngine(disk: Disk, folder: string): Promise<Kind | undefined> {
  if (await disk.exists(`${folder}/${TREE_FILE}`)) return 'btree'
  return (await disk.exists(`${folder}/${MANIFEST_NAME}`)) ? 'lsm' : undefined
}

/**
 * Looks for other files of an engine in a folder in which `findEngine` finds nothing. If there are any,
 * returns an error that says which file is missing. Both engines have the same log. So if only that is left,
 * the error names the files of both, unless one engine is `expected`.
 */
export async function findEngineLeftovers(
  disk: Disk,
  folder: string,
  expected?: Kind,
): Promise<CorruptionError | undefined> {
  const hasTables = await hasFile(disk, folder, /^\d{20}\.(table|values)$/)
  if (!hasTables && !(await hasFile(disk, `${folder}/wal`, /^\d{20}\.wal$/))) return undefined
  const kind = hasTables ? 'lsm' : expected
  if (kind)
    return new CorruptionError(`${folder}/${kind === 'lsm' ? MANIFEST_NAME : TREE_FILE}`, 0, 'it is missing')
  const reason = `it contains a store's log, but neither ${TREE_FILE} (a B+tree) nor ${MANIFEST_NAME} (an LSM tree)`
  return new CorruptionError(folder, 0, reason)
}

async function hasFile(disk: Disk, folder: string, name: RegExp): Promise<boolean> {
  const names = await disk.list(folder).catch(error => {
    if (hasCode(error, 'ENOENT') || hasCode(error, 'ENOTDIR')) return []
    throw error
  })
  return names.some(one => name.test(one))
}
