/**
 * The keys of a bucket's records. The first byte is a letter.
 *
 *     s kind                    a part of the bucket's configuration, or the number of waiting events
 *     c name                    the current version, unless it is a delete marker
 *     v name 00 00 ~number      older versions and delete markers, newest first
 *     n name                    the number of the `null` version, while that is under `v`
 *     u name 00 00 upload       an upload in progress
 *     p upload part(2)          a part
 *     m upload                  the manifest of a completed upload: its parts in their order
 *     f upload                  the answer to its completion, for a client that repeats it
 *     w blob                    a blob that is being written
 *     d blob chunk(4)           data
 *     r id                      the number of references to a blob or an upload, if there are several
 *     g id                      garbage that still needs tombstones
 *     e sequence(8)             an event that is not delivered yet
 *
 * A name is UTF-8 with FF after each 00. So keys have the order of their names' bytes, whatever follows.
 * Ids have 16 bytes, and are never used again.
 */
import { hasLetter } from '../../../blob-log/records.ts'
import { escapeZeros, unescapeZeros } from '../../../storage/engine/key-escapes.ts'
import { encodeUint64, readUint64 } from '../../../storage/int64.ts'

export type BucketKeyPrefix = 's' | 'c' | 'v' | 'n' | 'u' | 'p' | 'm' | 'f' | 'w' | 'd' | 'r' | 'g' | 'e'

export const ID_BYTES = 16
const END_OF_NAME = Buffer.of(0, 0)
const NUMBER_MAX = Number.MAX_SAFE_INTEGER

/** Returns a letter and a name. The keys of all names that begin with this one begin with the result. */
export function nameKey(letter: BucketKeyPrefix, name: string): Buffer {
  return escapeZeros(Buffer.from(letter + name))
}

/** Returns the beginning of all keys of `v` or `u` with exactly this name. */
export function wholeNameKey(letter: BucketKeyPrefix, name: string): Buffer {
  return Buffer.concat([nameKey(letter, name), END_OF_NAME])
}

/** Returns the name in a key of `c`, `v` or `u`. */
export function objectNameOf(key: Buffer): string {
  const suffixBytes = hasLetter(key, 'c') ? 0 : END_OF_NAME.length + (hasLetter(key, 'v') ? 8 : ID_BYTES)
  return unescapeZeros(key.subarray(1, key.length - suffixBytes)).toString()
}

export function versionKey(name: string, number: number): Buffer {
  return Buffer.concat([wholeNameKey('v', name), encodeUint64(NUMBER_MAX - number)])
}

export function uploadKey(name: string, uploadId: string): Buffer {
  return Buffer.concat([wholeNameKey('u', name), Buffer.from(uploadId, 'hex')])
}

/** Returns a letter and an id, with room for `suffixBytes` more. */
export function idKey(letter: BucketKeyPrefix, id: string, suffixBytes = 0): Buffer {
  const key = Buffer.allocUnsafe(1 + ID_BYTES + suffixBytes).fill(0)
  key[0] = letter.charCodeAt(0)
  key.write(id, 1, ID_BYTES, 'hex')
  return key
}

/** Returns the id with which a key ends. */
export function idOfKey(key: Buffer): string {
  return key.toString('hex', key.length - ID_BYTES)
}

export function isId(text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text)
}

export function partKey(uploadId: string, partNumber: number): Buffer {
  const key = idKey('p', uploadId, 2)
  key.writeUInt16BE(partNumber, 1 + ID_BYTES)
  return key
}

export function chunkKey(blobId: string, chunk: number): Buffer {
  const key = idKey('d', blobId, 4)
  key.writeUInt32BE(chunk, 1 + ID_BYTES)
  return key
}

export function bucketEventKey(sequence: number): Buffer {
  return Buffer.concat([Buffer.from('e'), encodeUint64(sequence)])
}

export function sequenceOf(key: Buffer): number {
  return readUint64(key, 1)
}
