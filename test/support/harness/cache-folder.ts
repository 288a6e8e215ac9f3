/**
 * Keeps downloads and built programs in the user's cache folder, not in the repository.
 *
 * Invariants:
 * - A file or folder gets its final name only when it is complete, so no test uses an incomplete one.
 * - Tests of one process that need the same thing share the work. Of several processes, the first one wins.
 */
import { existsSync } from 'node:fs'
import { mkdir, rename, rm } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'

export const cacheFolder = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'loggerhead')

/** Creates a file or folder at the given path. */
type Create = (partial: string) => Promise<unknown>

const ensured = new Map<string, Promise<void>>()

/** Resolves when `path` exists. Calls `create` with a temporary path if it is missing. */
export function ensureCached(path: string, create: Create): Promise<void> {
  if (!ensured.has(path)) ensured.set(path, createMissing(path, create))
  return ensured.get(path)!
}

async function createMissing(path: string, create: Create): Promise<void> {
  if (existsSync(path)) return
  const partial = `${path}.${process.pid}`
  await mkdir(dirname(path), { recursive: true })
  try {
    await create(partial)
    await rename(partial, path).catch(error => {
      if (!existsSync(path)) throw error
    })
  } finally {
    await rm(partial, { recursive: true, force: true })
  }
}
