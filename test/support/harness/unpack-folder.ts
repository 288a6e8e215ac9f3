/** Unpacks folders that `pack-folder.ts` has packed. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { temporaryFolder } from '../fixtures/live-broker.ts'

/** The size of each file, and its content without the zeros at its end. Null for an empty folder. */
export type PackedFolder = Record<string, { size: number; bytes: string } | null>

/** Returns a new folder with the files. `convert` can change a file before it is written. */
export async function unpackFolder(
  packed: string,
  convert: (path: string, bytes: Buffer) => Buffer = (_, bytes) => bytes,
): Promise<string> {
  const folder = await temporaryFolder()
  const files: PackedFolder = JSON.parse(gunzipSync(readFileSync(packed)).toString())
  for (const [path, file] of Object.entries(files)) {
    mkdirSync(join(folder, file ? dirname(path) : path), { recursive: true })
    if (!file) continue
    const bytes = Buffer.alloc(file.size)
    bytes.write(file.bytes, 'base64')
    writeFileSync(join(folder, path), convert(path, bytes))
  }
  return folder
}
