/**
 * Multipart uploads. The broker that gets a completion checks the parts and computes the ETag and the
 * checksum. So the leader's command stays short.
 */
import type { HttpResponse } from '../../../../base/http/http.ts'
import { createHash } from '../../../../security/hashes.ts'
import { isS3Error, s3Error } from '../../state/errors.ts'
import type { BucketLogReader } from '../../state/machine.ts'
import type { MultipartUpload, ObjectChecksum, UploadedPart } from '../../state/model.ts'
import type { FoundObject } from '../../state/objects.ts'
import { PARTS_MAX, type UploadAddress } from '../../state/uploads.ts'
import type { S3Call, S3Operation } from '../operation.ts'
import { algorithmOf, CHECKSUMS, combineChecksums } from '../payload/checksums.ts'
import { integerOf } from '../request.ts'
import { malformedXml, readXml, type XmlNode, xmlResponse } from '../xml.ts'
import {
  checksumFields,
  checksumHeaders,
  objectAttributesOf,
  versionHeaders,
  writeConditionsOf,
} from './attributes.ts'
import { OWNER } from './buckets.ts'
import { storePayload, withReader } from './calls.ts'

const PART_BYTES_MIN = 5 << 20
const PAGE_MAX = 1_000
const CHECKSUM_ELEMENTS = Object.values(CHECKSUMS).map(({ element }) => element)

const ofUpload = { target: 'object', subresources: ['uploadId'], right: 'WRITE' } as const

export const multipartOperations: readonly S3Operation[] = [
  { name: 'CreateMultipartUpload', method: 'POST', ...ofUpload, subresources: ['uploads'], handle: create },
  { name: 'UploadPart', method: 'PUT', ...ofUpload, parameters: ['partNumber'], handle: uploadPart },
  {
    name: 'ListParts',
    method: 'GET',
    ...ofUpload,
    parameters: ['max-parts', 'part-number-marker'],
    handle: listParts,
  },
  { name: 'CompleteMultipartUpload', method: 'POST', ...ofUpload, handle: complete },
  {
    name: 'AbortMultipartUpload',
    method: 'DELETE',
    ...ofUpload,
    async handle(call) {
      await (await call.bucket()).write('abortUpload', uploadOf(call))
      call.audit()
      return { status: 204 }
    },
  },
]

export function uploadOf({ key, query }: S3Call): UploadAddress {
  return { key, uploadId: query.get('uploadId')! }
}

export function partNumberOf({ query }: S3Call): number {
  const number = integerOf(query, 'partNumber') ?? 0
  if (number >= 1 && number <= PARTS_MAX) return number
  throw s3Error('InvalidArgument', `partNumber must be 1 to ${PARTS_MAX}.`, { ArgumentName: 'partNumber' })
}

/** Returns the number of parts that a client gets in one response. */
export function partPageOf(values: ReadonlyMap<string, string>, name: string): number {
  return Math.min(PAGE_MAX, integerOf(values, name) ?? PAGE_MAX)
}

async function create(call: S3Call): Promise<HttpResponse> {
  const { key, headers, host } = call
  const checksum = plannedChecksumOf(headers)
  // The time comes first, because a listing shows the uploads of a key in the order of their ids.
  const uploadId =
    Math.floor(host.clock.wall()).toString(16).padStart(12, '0') + host.random.bytes(10).toString('hex')
  const upload = { key, uploadId, initiator: call.principal.user, checksum, ...objectAttributesOf(headers) }
  await (await call.bucket()).write('createUpload', upload)
  return xmlResponse(
    'InitiateMultipartUploadResult',
    { Bucket: call.bucketName, Key: key, UploadId: uploadId },
    checksum && { 'x-amz-checksum-algorithm': checksum.algorithm, 'x-amz-checksum-type': checksum.type },
  )
}

function plannedChecksumOf(headers: S3Call['headers']): MultipartUpload['checksum'] {
  const [name, asked] = [headers.get('x-amz-checksum-algorithm'), headers.get('x-amz-checksum-type')]
  if (!name && asked)
    throw s3Error('InvalidRequest', 'x-amz-checksum-type requires x-amz-checksum-algorithm.')
  if (!name) return undefined
  const algorithm = algorithmOf(name)
  const type = asked ?? (algorithm === 'CRC64NVME' ? 'FULL_OBJECT' : 'COMPOSITE')
  if (
    type === 'FULL_OBJECT' ? algorithm.startsWith('CRC') : type === 'COMPOSITE' && algorithm !== 'CRC64NVME'
  )
    return { algorithm, type: type as ObjectChecksum['type'] }
  throw s3Error('InvalidRequest', `A multipart checksum with ${algorithm} cannot have the type ${type}.`)
}

async function uploadPart(call: S3Call): Promise<HttpResponse> {
  const [address, partNumber] = [uploadOf(call), partNumberOf(call)]
  const algorithm = (await (await call.bucket()).read('headUpload', address)).checksum?.algorithm
  const payload = call.payload(algorithm)
  if (algorithm && payload.algorithm !== algorithm)
    throw s3Error(
      'InvalidRequest',
      `The upload has the checksum ${algorithm}, but the part has ${payload.algorithm}.`,
    )
  const { etag, checksum } = await storePayload(call, payload, (bucket, blob) =>
    bucket.write('putPart', { ...address, partNumber, ...blob }),
  )
  const { 'x-amz-checksum-type': _, ...headers } = checksumHeaders(checksum)
  return { status: 200, headers: { etag: `"${etag}"`, ...headers } }
}

async function listParts(call: S3Call): Promise<HttpResponse> {
  const address = uploadOf(call)
  const [after, max] = [integerOf(call.query, 'part-number-marker') ?? 0, partPageOf(call.query, 'max-parts')]
  return withReader(await call.bucket(), async reader => {
    const { initiator, checksum } = await reader.read('headUpload', address)
    const { parts, isTruncated } = await reader.read(
      'listParts',
      { uploadId: address.uploadId, after, max },
      call.signal,
    )
    return xmlResponse('ListPartsResult', {
      Bucket: call.bucketName,
      Key: address.key,
      UploadId: address.uploadId,
      Initiator: { ID: initiator, DisplayName: initiator },
      Owner: OWNER,
      StorageClass: 'STANDARD',
      ChecksumAlgorithm: checksum?.algorithm,
      ChecksumType: checksum?.type,
      PartNumberMarker: after,
      NextPartNumberMarker: parts.at(-1)?.partNumber ?? after,
      MaxParts: max,
      IsTruncated: isTruncated,
      Part: parts.map(part => ({
        PartNumber: part.partNumber,
        LastModified: new Date(part.modifiedMs),
        ETag: `"${part.etag}"`,
        Size: part.size,
        ...checksumFields(part.checksum),
      })),
    })
  })
}

/** A part as a completion names it. `node` may have its checksum. */
interface Listed extends Pick<UploadedPart, 'partNumber' | 'etag'> {
  readonly node: XmlNode
}

async function complete(call: S3Call): Promise<HttpResponse> {
  const { bucketName, key, headers, cause } = call
  const [address, bucket] = [uploadOf(call), await call.bucket()]
  const listed = listedIn(await readXml(call, 'CompleteMultipartUpload', 4 << 20))
  const md5 = createHash('md5').update(Buffer.from(listed.map(part => part.etag).join(''), 'hex'))
  const etag = `${md5.digest('hex')}-${listed.length}`
  const found = await withReader(bucket, async (reader): Promise<FoundObject> => {
    const earlier = await reader.read('findCompletion', address)
    if (earlier) return earlier
    const upload = await reader.read('headUpload', address)
    const parts = await requireParts(call, reader, listed)
    const checksum = await checksumOf(call, upload, parts)
    const [blobIds, conditions] = [parts.map(({ id }) => id), writeConditionsOf(headers)]
    const completion = { ...address, etag, checksum, blobIds, conditions, cause }
    return bucket.write('completeUpload', completion).catch(error => {
      // A late retry has replaced a part since it was read, probably by the same bytes. SDKs repeat a 503.
      throw isS3Error(error, 'InvalidPart')
        ? s3Error('ServiceUnavailable', 'A part was changed concurrently.')
        : error
    })
  })
  const { content } = found.version
  // Another request has completed the upload with other parts.
  if (content.etag !== etag) throw s3Error('NoSuchUpload', undefined, { UploadId: address.uploadId })
  const fields = { Location: `/${bucketName}/${encodeURIComponent(key)}`, Bucket: bucketName, Key: key }
  return xmlResponse(
    'CompleteMultipartUploadResult',
    {
      ...fields,
      ETag: `"${etag}"`,
      ...checksumFields(content.checksum),
      ChecksumType: content.checksum?.type,
    },
    versionHeaders(found),
  )
}

function listedIn(request: XmlNode): Listed[] {
  const nodes = request.only('Part').children
  if (nodes.length === 0 || nodes.length > PARTS_MAX)
    throw malformedXml(`An upload must have 1 to ${PARTS_MAX} parts.`)
  let last = 0
  return nodes.map(node => {
    const partNumber = Number(
      node.only('PartNumber', 'ETag', ...CHECKSUM_ELEMENTS).require('PartNumber').text,
    )
    if (!Number.isInteger(partNumber) || partNumber < 1 || partNumber > PARTS_MAX)
      throw s3Error('InvalidPart')
    if (partNumber <= last) throw s3Error('InvalidPartOrder')
    last = partNumber
    return { partNumber, etag: node.require('ETag').text.replaceAll('"', ''), node }
  })
}

/** Returns the stored parts, if they are those that the client means, and can make an object. */
async function requireParts(
  call: S3Call,
  reader: BucketLogReader,
  listed: readonly Listed[],
): Promise<UploadedPart[]> {
  const parts: UploadedPart[] = []
  while (parts.length < listed.length) {
    await call.host.backgroundWork.pause()
    const numbers = listed.slice(parts.length, parts.length + PAGE_MAX).map(({ partNumber }) => partNumber)
    parts.push(...(await reader.read('findParts', { uploadId: uploadOf(call).uploadId, numbers })).parts)
  }
  for (const [i, { partNumber, etag, node }] of listed.entries()) {
    const own = checksumFields(parts[i]!.checksum)
    const isWrong = ({ name, text }: XmlNode) => name.startsWith('Checksum') && text && own[name] !== text
    if (parts[i]!.etag !== etag || node.children.some(isWrong))
      throw s3Error('InvalidPart', undefined, { PartNumber: `${partNumber}` })
  }
  const small = parts.slice(0, -1).find(({ size }) => size < PART_BYTES_MIN)
  if (small)
    throw s3Error('EntityTooSmall', 'Each part except the last must be at least 5 MiB.', {
      PartNumber: `${small.partNumber}`,
    })
  const size = parts.reduce((sum, part) => sum + part.size, 0)
  if (Number(call.headers.get('x-amz-mp-object-size') ?? size) !== size)
    throw s3Error(
      'InvalidRequest',
      `The parts total ${size} bytes, which does not match x-amz-mp-object-size.`,
    )
  return parts
}

/** Returns the checksum of the object, and compares it with the one in the headers of the completion. */
async function checksumOf(
  { headers, host }: S3Call,
  upload: MultipartUpload,
  parts: readonly UploadedPart[],
): Promise<ObjectChecksum | undefined> {
  const type = headers.get('x-amz-checksum-type')
  if (type && upload.checksum && type !== upload.checksum.type)
    throw s3Error('InvalidRequest', `The upload was created with the checksum type ${upload.checksum.type}.`)
  let checksum =
    upload.checksum &&
    (await combineChecksums(upload.checksum.algorithm, upload.checksum.type, parts, host.backgroundWork))
  for (const [name, value] of headers) {
    const [, claimed] = /^x-amz-checksum-(?!type$|algorithm$|mode$)(.*)/.exec(name) ?? []
    if (claimed === undefined) continue
    const algorithm = algorithmOf(claimed)
    // The parts of an upload without an algorithm may have brought checksums all the same.
    checksum ??= await combineChecksums(
      algorithm,
      type === 'COMPOSITE' || value.includes('-') ? 'COMPOSITE' : 'FULL_OBJECT',
      parts,
      host.backgroundWork,
    )
    if (checksum.algorithm !== algorithm || ![value, `${value}-${parts.length}`].includes(checksum.value))
      throw s3Error('BadDigest', `The ${algorithm} does not match the parts.`)
  }
  return checksum
}
