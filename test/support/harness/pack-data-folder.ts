/**
 * Packs a broker's data folder into one small file: `node test/support/harness/pack-data-folder.ts FOLDER
 * FILE`. The broker must have stopped. `test/integration/data-folders.test.ts` unpacks the file, and says
 * which records must be in the folder.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { gzipSync } from 'node:zlib'

const [folder, output] = process.argv.slice(2)
if (!folder || !output) throw new Error('usage: node test/support/harness/pack-data-folder.ts FOLDER FILE')
const files: Record<string, { size: number; bytes: string } | null> = {}
for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
  const path = join(entry.parentPath, entry.name)
  const name = relative(folder, path)
  if (entry.isDirectory()) {
    if (readdirSync(path).length === 0) files[name] = null
  } else if (!/^\.(?:lock|process)/.test(entry.name)) {
    const bytes = readFileSync(path)
    let end = bytes.length
    while (end > 0 && bytes[end - 1] === 0) end--
    files[name] = { size: bytes.length, bytes: bytes.toString('base64', 0, end) }
  }
}
writeFileSync(output, gzipSync(JSON.stringify(files), { level: 9 }))
