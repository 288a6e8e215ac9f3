/** Lists the objects, versions and uploads of a bucket. Each page shows the bucket at one moment. */
import type { HttpResponse } from '../../../../base/http/http.ts'
import { s3Error } from '../../state/errors.ts'
import type { ListingPage } from '../../state/listing.ts'
import { type VersionEntry, versionIdOf } from '../../state/model.ts'
import type { S3Call, S3Operation } from '../operation.ts'
import { integerOf } from '../request.ts'
import { xmlResponse } from '../xml.ts'
import { OWNER } from './buckets.ts'

const PAGE_MAX = 1_000
/** The first character of a continuation token. The rest is the name after which the next page begins. */
const TOKEN_FORMAT = '1'

export const listingOperations: readonly S3Operation[] = [
  listing('ListObjects', [], ['max-keys', 'marker'], listObjects),
  listing(
    'ListObjectsV2',
    ['list-type'],
    ['max-keys', 'continuation-token', 'start-after', 'fetch-owner'],
    listObjectsV2,
  ),
  listing('ListObjectVersions', ['versions'], ['max-keys', 'key-marker', 'version-id-marker'], listVersions),
  listing(
    'ListMultipartUploads',
    ['uploads'],
    ['max-uploads', 'key-marker', 'upload-id-marker'],
    listUploads,
  ),
]

function listing(
  name: string,
  subresources: string[],
  own: string[],
  handle: S3Operation['handle'],
): S3Operation {
  const parameters = ['prefix', 'delimiter', 'encoding-type', ...own]
  return { name, method: 'GET', target: 'bucket', subresources, parameters, right: 'DESCRIBE', handle }
}

/** Returns what all listings share: their input, the encoding of names, and some elements of the result. */
function commonOf({ query }: S3Call, maxName = 'max-keys') {
  const encoding = query.get('encoding-type') || undefined
  if (encoding !== undefined && encoding !== 'url')
    throw s3Error('InvalidArgument', 'encoding-type must be url.', { ArgumentName: 'encoding-type' })
  const encode = (name?: string) =>
    encoding && name ? encodeURIComponent(name).replaceAll('%2F', '/') : name
  const [prefix = '', delimiter] = [query.get('prefix'), query.get('delimiter') || undefined]
  const max = Math.min(PAGE_MAX, integerOf(query, maxName) ?? PAGE_MAX)
  const fieldsOf = ({ prefixes, last }: ListingPage<unknown>) => ({
    Prefix: encode(prefix),
    Delimiter: encode(delimiter),
    EncodingType: encoding,
    IsTruncated: last !== undefined,
    CommonPrefixes: prefixes.map(one => ({ Prefix: encode(one) })),
  })
  return { input: { prefix, delimiter, max }, encode, fieldsOf }
}

function versionFields({ modifiedMs, content }: Omit<VersionEntry, 'headers'>, showsOwner = true) {
  return {
    LastModified: new Date(modifiedMs),
    ETag: content && `"${content.etag}"`,
    ChecksumAlgorithm: content?.checksum?.algorithm,
    ChecksumType: content?.checksum?.type,
    Size: content?.size,
    StorageClass: content && 'STANDARD',
    Owner: showsOwner ? OWNER : undefined,
  }
}

async function listObjects(call: S3Call): Promise<HttpResponse> {
  const { input, encode, fieldsOf } = commonOf(call)
  const after = call.query.get('marker') ?? ''
  const page = await (await call.bucket()).read('listObjects', { ...input, after }, call.signal)
  return xmlResponse('ListBucketResult', {
    Name: call.bucketName,
    Marker: encode(after),
    NextMarker: input.delimiter && encode(page.last),
    MaxKeys: input.max,
    ...fieldsOf(page),
    Contents: page.items.map(item => ({ Key: encode(item.key), ...versionFields(item) })),
  })
}

async function listObjectsV2(call: S3Call): Promise<HttpResponse> {
  const { query } = call
  if (query.get('list-type') !== '2') throw s3Error('InvalidArgument', 'list-type must be 2.')
  const { input, encode, fieldsOf } = commonOf(call)
  const [token, startAfter] = [query.get('continuation-token'), query.get('start-after')]
  const after = token ? Buffer.from(token.slice(1), 'base64url').toString() : startAfter
  if (token && token !== tokenOf(after!))
    throw s3Error('InvalidArgument', 'The continuation token is not valid.')
  const page = await (await call.bucket()).read('listObjects', { ...input, after }, call.signal)
  const showsOwner = query.get('fetch-owner')?.toLowerCase() === 'true'
  return xmlResponse('ListBucketResult', {
    Name: call.bucketName,
    StartAfter: encode(startAfter),
    ContinuationToken: token,
    NextContinuationToken: page.last && tokenOf(page.last),
    KeyCount: page.items.length + page.prefixes.length,
    MaxKeys: input.max,
    ...fieldsOf(page),
    Contents: page.items.map(item => ({ Key: encode(item.key), ...versionFields(item, showsOwner) })),
  })
}

function tokenOf(name: string): string {
  return TOKEN_FORMAT + Buffer.from(name).toString('base64url')
}

async function listVersions(call: S3Call): Promise<HttpResponse> {
  const { input, encode, fieldsOf } = commonOf(call)
  const [after = '', afterId] = [
    call.query.get('key-marker'),
    call.query.get('version-id-marker') || undefined,
  ]
  if (afterId && !after) throw s3Error('InvalidArgument', 'version-id-marker requires key-marker.')
  const page = await (await call.bucket()).read('listVersions', { ...input, after, afterId }, call.signal)
  const last = lastItemOf(page)
  return xmlResponse('ListVersionsResult', {
    Name: call.bucketName,
    KeyMarker: encode(after),
    VersionIdMarker: afterId ?? '',
    NextKeyMarker: encode(page.last),
    // `null` would not say where to go on, once the client has deleted that version.
    NextVersionIdMarker: last && versionIdOf(last.isLatest ? last : { ...last, hasId: true }),
    MaxKeys: input.max,
    ...fieldsOf(page),
    '': page.items.map(item => ({
      [item.content ? 'Version' : 'DeleteMarker']: {
        Key: encode(item.key),
        VersionId: versionIdOf(item),
        IsLatest: item.isLatest,
        ...versionFields(item),
      },
    })),
  })
}

async function listUploads(call: S3Call): Promise<HttpResponse> {
  const { input, encode, fieldsOf } = commonOf(call, 'max-uploads')
  const [after = '', afterId = ''] = [call.query.get('key-marker'), call.query.get('upload-id-marker')]
  const page = await (await call.bucket()).read('listUploads', { ...input, after, afterId }, call.signal)
  return xmlResponse('ListMultipartUploadsResult', {
    Bucket: call.bucketName,
    KeyMarker: encode(after),
    UploadIdMarker: afterId,
    NextKeyMarker: encode(page.last),
    NextUploadIdMarker: lastItemOf(page)?.uploadId,
    MaxUploads: input.max,
    ...fieldsOf(page),
    Upload: page.items.map(({ key, uploadId, initiator, initiatedMs, checksum }) => ({
      Key: encode(key),
      UploadId: uploadId,
      Initiator: { ID: initiator, DisplayName: initiator },
      Owner: OWNER,
      StorageClass: 'STANDARD',
      Initiated: new Date(initiatedMs),
      ChecksumAlgorithm: checksum?.algorithm,
      ChecksumType: checksum?.type,
    })),
  })
}

/** Returns the item with which a page ends, unless it ends with a prefix or is the last page. */
function lastItemOf<Item extends { key: string }>({ items, last }: ListingPage<Item>): Item | undefined {
  return items.at(-1)?.key === last ? items.at(-1) : undefined
}
