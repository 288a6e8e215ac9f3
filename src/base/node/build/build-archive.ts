/**
 * Reads the archive with a build's ES modules and its console. `scripts/build-archive.ts` writes it:
 *
 *     uint32   length of the index
 *     JSON     the index: { libraries: { NAME: VERSION }, files: { PATH: [POSITION, LENGTH, CRC32] } }
 *     bytes    the files; positions count from here
 *
 * Invariant: all reads use one descriptor, so they still work after the archive was deleted or renamed. Its
 * name has the hash of its content, so copying another build over this one does not overwrite it either.
 */
import { fstatSync } from 'node:fs'
import { readBlocking } from '../blocking-calls.ts'

interface ArchiveIndex {
  readonly libraries: Readonly<Record<string, string>>
  readonly files: Readonly<Record<string, readonly [position: number, length: number, crc: number]>>
}

const LENGTH_BYTES = 4

export class BuildArchive {
  readonly #descriptor: number
  readonly #modifiedMs: number
  readonly #index: ArchiveIndex
  readonly #filesPosition: number

  /** `modifiedMs` is the file's mtime when it was opened. Throws if the index cannot be read. */
  constructor(descriptor: number, modifiedMs: number) {
    this.#descriptor = descriptor
    this.#modifiedMs = modifiedMs
    const indexLength = this.#readAt(0, LENGTH_BYTES).readUInt32BE()
    this.#index = JSON.parse(this.#readAt(LENGTH_BYTES, indexLength).toString())
    this.#filesPosition = LENGTH_BYTES + indexLength
  }

  /** The version of each dependency, by its name. */
  get libraries(): ArchiveIndex['libraries'] {
    return this.#index.libraries
  }

  /** `path` is relative to `dist`, with slashes. */
  has(path: string): boolean {
    return Object.hasOwn(this.#index.files, path)
  }

  /** Returns a file that the archive has. Throws if its bytes have changed. */
  read(path: string): Buffer {
    const [position, length, crc] = this.#index.files[path]!
    const bytes = this.#readAt(this.#filesPosition + position, length)
    // Loading zlib would delay each start by 5 ms. A new mtime alone is no damage: `cp` may rewrite the same
    // bytes.
    const isTouched = fstatSync(this.#descriptor).mtimeMs !== this.#modifiedMs
    if (isTouched && process.getBuiltinModule('node:zlib').crc32(bytes) !== crc)
      throw new Error('the build archive is corrupt')
    return bytes
  }

  #readAt(position: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafeSlow(length)
    if (readBlocking(this.#descriptor, position, bytes) < length)
      throw new Error('the build archive is truncated')
    return bytes
  }
}
