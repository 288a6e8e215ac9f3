/** Creates, finds and deletes buckets. It checks no rights. */
import type { BlobLogs } from '../../../blob-log/blob-log.ts'
import { ownerOf } from '../../../security/authorizer.ts'
import { s3Error } from '../state/errors.ts'
import type { BucketLog, BucketMachine } from '../state/machine.ts'

export type Buckets = BlobLogs<BucketMachine>

export async function requireBucket(buckets: Buckets, name: string): Promise<BucketLog> {
  const bucket = await buckets.find(name)
  if (!bucket) throw s3Error('NoSuchBucket', undefined, { BucketName: name })
  return bucket
}

/** Throws unless a name follows Amazon's rules, which let it be part of a host name. */
export function requireBucketName(name: string): void {
  if (!/^[a-z\d][a-z\d.-]{1,61}[a-z\d]$/.test(name) || /\.[.-]|-\.|^(?:\d+\.){3}\d+$/.test(name))
    throw s3Error('InvalidBucketName', undefined, { BucketName: name })
}

/** Returns false if the bucket exists already. The caller has checked the name. */
export async function createBucket(buckets: Buckets, name: string, owner: string): Promise<boolean> {
  const present = await buckets.find(name, true)
  if (present && !(await present.read('isClosed', {}))) return false
  await present?.delete()
  const bucket = await buckets.create(name, ownerOf(owner)).catch(async error => {
    if (!(await buckets.find(name, true))) throw error
  })
  await bucket?.write('initialize', { owner })
  return bucket !== undefined
}

/** Deletes an empty bucket. It is gone once it is closed, and its leader sees to the topic if this fails. */
export async function deleteBucket(bucket: BucketLog): Promise<void> {
  await bucket.write('close', {})
  await bucket.delete().catch(() => {})
}
