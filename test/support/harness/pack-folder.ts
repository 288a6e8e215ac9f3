/** Packs a folder into one small file, which `unpack-folder.ts` unpacks. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { gzipSync } from 'node:zlib'
import type { PackedFolder } from './unpack-folder.ts'

/**
 * Packs the named entries of a folder. It is synchronous, so a broker in this process writes nothing
 * meanwhile, and the result is what `kill -9` would leave.
 */
export function packFolder(folder: string, entries: readonly string[], output: string): void {
  const files: PackedFolder = {}
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    const name = relative(folder, path)
    if (!entries.includes(name.split('/')[0]!)) continue
    if (entry.isDirectory()) {
      if (readdirSync(path).length === 0) files[name] = null
    } else if (!/^\.(?:lock|process)/.test(entry.name)) {
      const bytes = readFileSync(path)
      const end = bytes.findLastIndex(byte => byte !== 0) + 1
      files[name] = { size: bytes.length, bytes: bytes.toString('base64', 0, end) }
    }
  }
  mkdirSync(dirname(output), { recursive: true })
  writeFileSync(output, gzipSync(JSON.stringify(files), { level: 9 }))
}
