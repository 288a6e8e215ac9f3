/** Finds the files of a store, and removes them from the page cache. */
import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'

export function filesIn(folder: string, { recursive = true } = {}): string[] {
  return readdirSync(folder, { recursive, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
}

/**
 * Writes files to the disk, and removes them from the page cache. Node has no call for this, but `dd` has.
 */
export function evict(paths: readonly string[]): void {
  for (const path of paths)
    execFileSync('dd', [`of=${path}`, 'oflag=nocache', 'conv=notrunc,fdatasync', 'count=0', 'status=none'])
}
