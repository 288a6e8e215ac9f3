/** The descriptions and steps that several operations share. */
import type { QuotaOwner } from '../../../../base/owner-quota.ts'
import type { NewBlob } from '../../state/blobs.ts'
import { s3Error } from '../../state/errors.ts'
import type { BucketLog, BucketLogReader } from '../../state/machine.ts'
import type { ObjectAddress } from '../../state/versions.ts'
import type { S3Call, S3Operation, S3Payload } from '../operation.ts'

/** Maximum size of an object or a part that comes in one request. */
const BLOB_BYTES_MAX = 5 * 2 ** 30

type Handler = S3Operation['handle']
type Method = 'GET' | 'PUT' | 'DELETE'

/** Describes an operation on a part of a bucket's configuration, such as `?cors`. */
export function onSetting(name: string, method: Method, subresource: string, handle: Handler): S3Operation {
  const right = method === 'GET' ? 'DESCRIBE_CONFIGS' : 'ALTER_CONFIGS'
  return { name, method, target: 'bucket', subresources: [subresource], right, handle }
}

/** Describes an operation on a subresource of an object's version, such as `?tagging`. */
export function onVersion(name: string, method: Method, subresource: string, handle: Handler): S3Operation {
  const right = method === 'GET' ? 'READ' : 'WRITE'
  const subresources = [subresource]
  return { name, method, target: 'object', subresources, parameters: ['versionId'], right, handle }
}

export function objectAddressOf({ key, query }: Pick<S3Call, 'key' | 'query'>): ObjectAddress {
  return { key, versionId: query.get('versionId') }
}

/** Runs some reads on one view of a bucket. */
export async function withReader<Result>(
  bucket: BucketLog,
  work: (reader: BucketLogReader) => Promise<Result>,
) {
  const reader = await bucket.open()
  try {
    return await work(reader)
  } finally {
    reader.close()
  }
}

/** Stores a payload in the bucket of a call. `finish` must write the command that takes it into use. */
export async function storePayload<Result>(
  call: S3Call,
  payload: S3Payload,
  finish: (bucket: BucketLog, blob: NewBlob) => Promise<Result>,
): Promise<Result> {
  requireSize(payload.size ?? 0)
  const bucket = await call.bucket()
  return call.blobWriter.write(
    transferOwnerOf(call),
    bucket,
    payload.size === undefined ? withinSize(payload) : payload,
    ({ id, size, data }) => finish(bucket, { content: { id, size, ...payload.digests() }, data }),
  )
}

/** Yields the parts of a stream, and throws if it is too long or too short. */
export async function* withinSize(parts: AsyncIterable<Buffer>, bytesMin = 0, bytesMax = BLOB_BYTES_MAX) {
  let bytes = 0
  for await (const part of parts) {
    bytes += part.length
    requireSize(bytes, bytesMax)
    yield part
  }
  if (bytes < bytesMin) throw s3Error('EntityTooSmall', undefined, { MinSizeAllowed: `${bytesMin}` })
}

export function requireSize(bytes: number, bytesMax = BLOB_BYTES_MAX): void {
  if (bytes > bytesMax) throw s3Error('EntityTooLarge', undefined, { MaxSizeAllowed: `${bytesMax}` })
}

/**
 * Returns whose share an upload or a download takes. Where keys are needed, the public counts as one user.
 */
export function transferOwnerOf({ host, principal }: S3Call): QuotaOwner {
  return host.auth.accessKeys.areNeeded() ? principal.user : undefined
}
