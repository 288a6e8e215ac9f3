/** The checksums of S3: their names, how they are computed, and how those of parts become one. */

import type { IHasher } from 'hash-wasm'
import { crc32c } from '../../../../base/crc32c.ts'
import type { SchedulingGroup } from '../../../../base/scheduling/scheduling-group.ts'
import { createHash } from '../../../../security/hashes.ts'
import { s3Error } from '../../state/errors.ts'
import type { ChecksumAlgorithm, ChecksumType, ObjectChecksum } from '../../state/model.ts'
import type { S3Payload } from '../operation.ts'
import { combineCrcs } from './crc-combine.ts'

/** For each algorithm, its header, its element in XML, and the size of its value. */
export const CHECKSUMS = {
  CRC32: { header: 'x-amz-checksum-crc32', element: 'ChecksumCRC32', bytes: 4 },
  CRC32C: { header: 'x-amz-checksum-crc32c', element: 'ChecksumCRC32C', bytes: 4 },
  CRC64NVME: { header: 'x-amz-checksum-crc64nvme', element: 'ChecksumCRC64NVME', bytes: 8 },
  SHA1: { header: 'x-amz-checksum-sha1', element: 'ChecksumSHA1', bytes: 20 },
  SHA256: { header: 'x-amz-checksum-sha256', element: 'ChecksumSHA256', bytes: 32 },
} as const satisfies Record<ChecksumAlgorithm, object>

export type DigestName = ChecksumAlgorithm | 'MD5'
export type Digests = ReadonlyMap<DigestName, Buffer>

interface Hasher {
  update(bytes: Buffer): unknown
  digest(): Buffer
}

/** All hashes together take less than a millisecond for this many bytes. */
const PIECE_BYTES_MAX = 64 << 10

/** Returns the algorithm with a name in any case. Throws for one that we do not have. */
export function algorithmOf(name: string): ChecksumAlgorithm {
  const algorithm = name.toUpperCase()
  if (Object.hasOwn(CHECKSUMS, algorithm)) return algorithm as ChecksumAlgorithm
  const known = Object.keys(CHECKSUMS).join(', ')
  throw s3Error(
    'InvalidRequest',
    `The checksum ${JSON.stringify(name)} is not supported. Use one of ${known}.`,
  )
}

/** Returns a stream that has nothing to check as an `S3Payload`, such as the source of a copy. */
export function digesting(
  source: AsyncIterable<Buffer>,
  algorithm: ChecksumAlgorithm | undefined,
  budget: SchedulingGroup,
): S3Payload {
  return hashing(source, { size: undefined, algorithm, hashes: ['MD5'], budget })
}

interface Hashing extends Pick<S3Payload, 'size' | 'algorithm'> {
  /** The hashes to compute beside `algorithm`. `S3Payload.digests` needs MD5. */
  readonly hashes: readonly DigestName[]
  readonly budget: SchedulingGroup
  /** Called at the end of the stream. It throws if a hash is wrong. */
  readonly check?: (digests: Digests) => void
}

/** Returns a stream that hashes its bytes while they pass, and throws unless it has the announced size. */
export function hashing(source: AsyncIterable<Buffer>, options: Hashing): S3Payload {
  const { size, algorithm, hashes, budget, check } = options
  let digests: Digests | undefined
  async function* read(): AsyncGenerator<Buffer> {
    const hashers = new Map<DigestName, Hasher>()
    for (const name of new Set(algorithm ? [...hashes, algorithm] : hashes))
      hashers.set(name, name === 'CRC64NVME' ? await crc64Hasher() : hasherOf(name))
    let bytes = 0
    for await (const part of source) {
      bytes += part.length
      if (bytes > (size ?? bytes))
        throw s3Error('IncompleteBody', 'The body is longer than its declared length.')
      for (let position = 0; position < part.length; position += PIECE_BYTES_MAX) {
        const piece = part.subarray(position, position + PIECE_BYTES_MAX)
        for (const hasher of hashers.values()) hasher.update(piece)
        yield piece
        await budget.pause()
      }
    }
    if (bytes < (size ?? 0)) throw s3Error('IncompleteBody')
    const computed = new Map([...hashers].map(([name, hasher]) => [name, hasher.digest()]))
    check?.(computed)
    digests = computed
  }
  return {
    size,
    algorithm,
    [Symbol.asyncIterator]: read,
    digests() {
      if (!digests) throw new Error('a payload has no digests before its end')
      const value = algorithm && digests.get(algorithm)!.toString('base64')
      const etag = digests.get('MD5')!.toString('hex')
      return { etag, checksum: algorithm && { algorithm, type: 'FULL_OBJECT', value: value! } }
    },
  }
}

/** Returns the checksum of an object from those of its parts. SHA is only COMPOSITE, CRC64NVME never. */
export async function combineChecksums(
  algorithm: ChecksumAlgorithm,
  type: ChecksumType,
  parts: readonly { readonly size: number; readonly checksum?: ObjectChecksum | undefined }[],
  budget: SchedulingGroup,
): Promise<ObjectChecksum> {
  const values = parts.map(({ size, checksum }) => {
    if (checksum?.algorithm !== algorithm) throw s3Error('InvalidPart', `A part has no ${algorithm}.`)
    return { size, value: checksum.value }
  })
  if (type === 'FULL_OBJECT' && algorithm !== 'SHA1' && algorithm !== 'SHA256')
    return { algorithm, type, value: (await combineCrcs(algorithm, values, budget)).toString('base64') }
  if (type === 'FULL_OBJECT' || algorithm === 'CRC64NVME')
    throw s3Error('InvalidRequest', `A multipart checksum with ${algorithm} cannot have the type ${type}.`)
  const hasher = hasherOf(algorithm)
  const all = Buffer.alloc(values.length * CHECKSUMS[algorithm].bytes)
  let position = 0
  for (const { value } of values) position += all.write(value, position, 'base64')
  hasher.update(all)
  return { algorithm, type, value: `${hasher.digest().toString('base64')}-${parts.length}` }
}

function hasherOf(name: Exclude<DigestName, 'CRC64NVME'>): Hasher {
  if (name !== 'CRC32' && name !== 'CRC32C') return createHash(name)
  let crc = 0
  return {
    update(bytes) {
      if (name === 'CRC32C') crc = crc32c(bytes, 0, bytes.length, crc)
      else crc = process.getBuiltinModule('node:zlib').crc32(bytes, crc)
    },
    digest: () => Buffer.from(crc.toString(16).padStart(8, '0'), 'hex'),
  }
}

/** One instance of WebAssembly serves all streams, because each would reserve its own memory. */
let crc64: Promise<IHasher> | undefined

async function crc64Hasher(): Promise<Hasher> {
  crc64 ??= import('hash-wasm').then(library => library.createCRC64('9a6c9329ac4bc9b5'))
  const shared = await crc64
  let state = shared.init().save()
  return {
    update: bytes => (state = shared.load(state).update(bytes).save()),
    digest: () => Buffer.from(shared.load(state).digest('hex'), 'hex'),
  }
}
