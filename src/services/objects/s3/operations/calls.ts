/** The steps that the operations on objects and on parts share. */
import type { QuotaOwner } from '../../../../base/owner-quota.ts'
import type { NewBlob } from '../../state/blobs.ts'
import { s3Error } from '../../state/errors.ts'
import type { BucketLog, BucketLogReader } from '../../state/machine.ts'
import type { ObjectAddress } from '../../state/versions.ts'
import type { S3Call, S3Payload } from '../operation.ts'

/** Maximum size of an object or a part that comes in one request. */
const BLOB_BYTES_MAX = 5 * 2 ** 30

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
  async function* limited() {
    let bytes = 0
    for await (const part of payload) {
      bytes += part.length
      requireSize(bytes)
      yield part
    }
  }
  const bucket = await call.bucket()
  return call.blobWriter.write(
    transferOwnerOf(call),
    bucket,
    payload.size === undefined ? limited() : payload,
    ({ id, size, data }) => finish(bucket, { content: { id, size, ...payload.digests() }, data }),
  )
}

export function requireSize(bytes: number): void {
  if (bytes > BLOB_BYTES_MAX)
    throw s3Error('EntityTooLarge', undefined, { MaxSizeAllowed: `${BLOB_BYTES_MAX}` })
}

/**
 * Returns whose share an upload or a download takes. Where keys are needed, the public counts as one user.
 */
export function transferOwnerOf({ host, principal }: S3Call): QuotaOwner {
  return host.auth.accessKeys.areNeeded() ? principal.user : undefined
}
