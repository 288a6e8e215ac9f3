/** Writes files that contain secrets. */
import { open, rename, rm, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { ignoreForeign } from '../disk.ts'
import { requireLocalPath } from '../local-path.ts'
import { OWNER_ONLY, retryingOn } from './file-calls.ts'
import { NodeDisk } from './node-disk.ts'
import { windowsAccess } from './windows-access.ts'

const retrying = retryingOn(process.platform)

/**
 * Replaces a file atomically and durably. Only the owner can read the new file, even while it is written. If
 * the contents end with an error, nothing is replaced.
 */
export async function writePrivateFile(
  path: string,
  contents: string | AsyncIterable<Uint8Array>,
): Promise<void> {
  requireLocalPath(path)
  const aside = `${path}.tmp`
  // The mode has no effect on a file that exists already, and a link must not be followed.
  await retrying(() => rm(aside, { force: true }))
  try {
    const file = await open(aside, 'wx', OWNER_ONLY.file)
    try {
      await windowsAccess?.closeToOthers(aside, 'file')
      await writeFile(file, contents)
      await file.sync()
    } finally {
      await file.close()
    }
    await retrying(() => rename(aside, path))
  } catch (error) {
    await retrying(() => rm(aside, { force: true }))
    throw error
  }
  await new NodeDisk().syncDirectory(dirname(path)).catch(ignoreForeign)
}
