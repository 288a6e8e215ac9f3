/** Creates, finds, lists and deletes buckets. Buckets have no regions, so a client may name any. */
import type { HttpResponse } from '../../../../base/http/http.ts'
import { isS3Error, s3Error } from '../../state/errors.ts'
import { createBucket, deleteBucket, requireBucketName } from '../../store/buckets.ts'
import { awaitEvents } from '../../store/relay.ts'
import { allows } from '../auth/rights.ts'
import type { S3Call, S3Operation } from '../operation.ts'
import { integerOf } from '../request.ts'
import { parseDocument, xmlResponse } from '../xml.ts'

const REGION = 'us-east-1'
const BUCKETS_MAX = 10_000
/** Number of buckets that a listing asks for their age at a time. */
const PARALLEL_READS = 50

/** The owner of all buckets and objects. Access rules decide, so no user owns anything. */
export const OWNER = { ID: 'loggerhead', DisplayName: 'loggerhead' }

export const bucketOperations: readonly S3Operation[] = [
  {
    name: 'ListBuckets',
    method: 'GET',
    target: 'service',
    parameters: ['prefix', 'max-buckets', 'continuation-token'],
    right: 'filtered',
    handle: listBuckets,
  },
  { name: 'CreateBucket', method: 'PUT', target: 'bucket', right: 'CREATE', handle: create },
  {
    name: 'HeadBucket',
    method: 'HEAD',
    target: 'bucket',
    right: 'DESCRIBE',
    async handle(call) {
      await requireOpenBucket(call)
      return { status: 200, headers: { 'x-amz-bucket-region': REGION } }
    },
  },
  {
    name: 'DeleteBucket',
    method: 'DELETE',
    target: 'bucket',
    right: 'DELETE',
    async handle(call) {
      const bucket = await call.bucket()
      await awaitEvents(bucket, call.host.clock)
      await deleteBucket(bucket)
      call.audit({ isWhole: true })
      return { status: 204 }
    },
  },
]

/** Throws NoSuchBucket also for a bucket that is deleted, but whose topic this broker still knows. */
export async function requireOpenBucket(call: S3Call): Promise<void> {
  await (await call.bucket()).read('configuration', { kinds: [] })
}

async function create(call: S3Call): Promise<HttpResponse> {
  const { bucketName, buckets, principal, host } = call
  requireBucketName(bucketName)
  const body = await call.readBody(4 << 10)
  if (body.length > 0)
    (await parseDocument(body, 'CreateBucketConfiguration', host.backgroundWork)).only('LocationConstraint')
  // Amazon lets a client repeat this only in us-east-1, which needs no body. Programs rely on both answers.
  if (!(await createBucket(buckets, bucketName, principal.user)) && body.length > 0)
    throw s3Error('BucketAlreadyOwnedByYou', undefined, { BucketName: bucketName })
  return { status: 200, headers: { location: `/${bucketName}` } }
}

async function listBuckets(call: S3Call): Promise<HttpResponse> {
  const { query, buckets, host, principal } = call
  if (!call.isSigned && !call.keys.isOpen) throw s3Error('AccessDenied')
  const [prefix, after = ''] = [query.get('prefix'), query.get('continuation-token')]
  const max = integerOf(query, 'max-buckets') ?? BUCKETS_MAX
  if (max < 1 || max > BUCKETS_MAX)
    throw s3Error('InvalidArgument', `max-buckets must be 1 to ${BUCKETS_MAX}.`)
  const all = (await buckets.list()).filter(
    ({ name }) =>
      name > after && name.startsWith(prefix ?? '') && allows(host, principal, 'DESCRIBE', name, true),
  )
  const page = all.slice(0, max)
  const listed = []
  for (let at = 0; at < page.length; at += PARALLEL_READS) {
    const reads = page.slice(at, at + PARALLEL_READS).map(async bucket => {
      try {
        const { created } = await bucket.read('configuration', { kinds: ['created'] })
        return { Name: bucket.name, CreationDate: new Date(created?.atMs ?? 0) }
      } catch (error) {
        // One bucket without a leader must not hide all others.
        return isS3Error(error, 'NoSuchBucket') ? undefined : { Name: bucket.name, CreationDate: new Date(0) }
      }
    })
    listed.push(...(await Promise.all(reads)))
  }
  return xmlResponse('ListAllMyBucketsResult', {
    Owner: OWNER,
    Buckets: { Bucket: listed },
    ContinuationToken: all.length > max ? page.at(-1)!.name : undefined,
    Prefix: prefix,
  })
}
