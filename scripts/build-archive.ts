/**
 * Packs the ES modules and the console of a build into one file, from which the command loads them.
 * `src/base/node/build/build-archive.ts` describes the format. The file `archive-name` names the archive.
 */
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'

/** `libraries` has the version of each dependency. */
export function writeArchive(folder: string, libraries: Record<string, string>): void {
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map(path => path.replaceAll('\\', '/'))
    .filter(path => path.endsWith('.js') || path.startsWith('console/'))
    .sort()
  const contents = paths.map(path => readFileSync(join(folder, path)))
  const files: Record<string, number[]> = {}
  let position = 0
  for (const [index, bytes] of contents.entries()) {
    files[paths[index]!] = [position, bytes.length, crc32(bytes)]
    position += bytes.length
  }
  const index = Buffer.from(JSON.stringify({ libraries, files }))
  const length = Buffer.alloc(4)
  length.writeUInt32BE(index.length)
  const archive = Buffer.concat([length, index, ...contents])
  const name = `build-${createHash('sha256').update(archive).digest('hex').slice(0, 16)}.archive`
  writeFileSync(join(folder, name), archive)
  writeFileSync(join(folder, 'archive-name'), name)
}
