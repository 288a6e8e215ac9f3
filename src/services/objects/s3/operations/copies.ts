/**
 * Copies objects and parts. A copy within a bucket shares the bytes of its source, and is one command. Any
 * other streams from one view of the source, so a change of the source meanwhile does not reach it.
 */
import { waitAtMost } from '../../../../base/clock.ts'
import type { HttpResponse, WritePart } from '../../../../base/http/http.ts'
import { isModified, preconditionFailed } from '../../state/conditions.ts'
import { s3Error } from '../../state/errors.ts'
import type { BucketLogReader } from '../../state/machine.ts'
import type { ChecksumAlgorithm, ObjectAttributes, ObjectContent } from '../../state/model.ts'
import type { FoundObject } from '../../state/objects.ts'
import { readContent } from '../../store/blob-reader.ts'
import { requireBucket } from '../../store/buckets.ts'
import { errorResponse, toS3Error } from '../error-response.ts'
import type { S3Call, S3Operation, S3Payload } from '../operation.ts'
import { algorithmOf, digesting } from '../payload/checksums.ts'
import { decodeUrlPart, requireObjectKey } from '../request.ts'
import { xmlResponse } from '../xml.ts'
import {
  checksumFields,
  objectAttributesOf,
  readConditionsOf,
  versionHeaders,
  writeConditionsOf,
} from './attributes.ts'
import { requireSize, storePayload, withReader } from './calls.ts'
import { partNumberOf, uploadOf } from './multipart.ts'

/** Longest time for which the client of a copy hears nothing. SDKs give up after a minute. */
const SILENCE_MS = 20_000

const ofCopy = { method: 'PUT', target: 'object', header: 'x-amz-copy-source', right: 'WRITE' } as const

export const copyOperations: readonly S3Operation[] = [
  { name: 'CopyObject', ...ofCopy, handle: call => keepingAlive(call, copyObject(call)) },
  {
    name: 'UploadPartCopy',
    ...ofCopy,
    subresources: ['uploadId'],
    parameters: ['partNumber'],
    handle: call => keepingAlive(call, copyPart(call)),
  },
]

type Source = Awaited<ReturnType<typeof sourceOf>>

/** Returns the source of a copy, if the caller may read it. */
async function sourceOf(call: S3Call) {
  const [, path, query] = /^\/?([^?]*)(?:\?versionId=(.+))?$/.exec(call.headers.get(ofCopy.header)!) ?? []
  // Some clients escape the slashes too.
  const [, bucketName, key] = /^\/?([^/]+)\/(.+)$/s.exec(decodeUrlPart(path ?? '')) ?? []
  if (!bucketName || !key)
    throw s3Error('InvalidArgument', 'x-amz-copy-source must be BUCKET/KEY, URL-encoded.')
  // A public prefix shows only current versions.
  await call.authorize('READ', bucketName, query === undefined ? key : undefined)
  const conditions = readConditionsOf(call.headers, 'x-amz-copy-source-')
  return { bucketName, key: requireObjectKey(key), versionId: query, conditions }
}

async function copyObject(call: S3Call): Promise<HttpResponse> {
  const { key, headers, cause } = call
  if (headers.has('x-amz-copy-source-range'))
    throw s3Error('InvalidArgument', 'Only UploadPartCopy accepts a range.')
  const [source, bucket, given] = [await sourceOf(call), await call.bucket(), objectAttributesOf(headers)]
  const replaced: Partial<ObjectAttributes> = {
    ...(replaces(call, 'x-amz-metadata-directive') && { headers: given.headers }),
    ...(replaces(call, 'x-amz-tagging-directive') && { tags: given.tags ?? [] }),
  }
  // A public prefix opens the bytes and headers of an object, but not its tags.
  const hidden = call.hasRight('READ', source.bucketName) ? {} : { tags: [] }
  const write = { key, conditions: writeConditionsOf(headers), cause, ...hidden, ...replaced }
  const algorithm = headers.get('x-amz-checksum-algorithm')
  if (source.bucketName === call.bucketName && !algorithm) {
    const isChange = replaced.headers || replaced.tags || headers.has('x-amz-storage-class')
    if (source.key === key && source.versionId === undefined && !isChange)
      throw s3Error('InvalidRequest', 'A copy of an object to itself must replace its metadata or its tags.')
    const copy = await bucket.write('copyObject', { ...write, source })
    return copied(copy, copy.sourceVersionId)
  }
  return withSource(call, source, async (reader, { version, versionId }) => {
    const { content, headers, tags } = version
    const payload = payloadOf(
      call,
      reader,
      content,
      algorithm ? algorithmOf(algorithm) : content.checksum?.algorithm,
    )
    const copy = await storePayload(call, payload, (_, blob) =>
      bucket.write('putObject', { headers, tags, ...write, via: 'Copy', ...blob }),
    )
    return copied(copy, versionId)
  })
}

function replaces({ headers }: S3Call, name: string): boolean {
  const directive = headers.get(name)?.toUpperCase() ?? 'COPY'
  if (directive === 'COPY' || directive === 'REPLACE') return directive === 'REPLACE'
  throw s3Error('InvalidArgument', `${name} must be COPY or REPLACE.`, { ArgumentName: name })
}

function copied(copy: FoundObject, sourceVersionId: string | undefined): HttpResponse {
  const { content, modifiedMs } = copy.version
  const fields = { ...fieldsOf(content, modifiedMs), ChecksumType: content.checksum?.type }
  return xmlResponse('CopyObjectResult', fields, {
    ...versionHeaders(copy),
    ...sourceHeaders(sourceVersionId),
  })
}

async function copyPart(call: S3Call): Promise<HttpResponse> {
  const [address, partNumber, source] = [uploadOf(call), partNumberOf(call), await sourceOf(call)]
  const { checksum } = await (await call.bucket()).read('headUpload', address)
  return withSource(call, source, async (reader, { version: { content }, versionId }) => {
    const range = rangeOf(call.headers.get('x-amz-copy-source-range'), content.size)
    const payload = payloadOf(call, reader, content, checksum?.algorithm, range)
    const part = await storePayload(call, payload, (bucket, blob) =>
      bucket.write('putPart', { ...address, partNumber, ...blob }),
    )
    return xmlResponse('CopyPartResult', fieldsOf(part, part.modifiedMs), sourceHeaders(versionId))
  })
}

function rangeOf(header: string | undefined, size: number): [start: number, end: number] {
  if (header === undefined) return [0, size]
  const [, first = Number.NaN, last = Number.NaN] = /^bytes=(\d+)-(\d+)$/.exec(header)?.map(Number) ?? []
  if (!(first <= last)) throw s3Error('InvalidArgument', 'x-amz-copy-source-range must be bytes=FIRST-LAST.')
  if (last >= size) throw s3Error('InvalidRange', `The source has only ${size} bytes.`)
  return [first, last + 1]
}

async function withSource(
  { buckets }: S3Call,
  { bucketName, key, versionId, conditions }: Source,
  work: (reader: BucketLogReader, found: FoundObject) => Promise<HttpResponse>,
): Promise<HttpResponse> {
  return withReader(await requireBucket(buckets, bucketName), async reader => {
    const found = await reader.read('headObject', { key, versionId })
    if (!isModified(found.version, conditions)) throw preconditionFailed('x-amz-copy-source-If-None-Match')
    return work(reader, found)
  })
}

function payloadOf(
  { signal, host }: S3Call,
  reader: BucketLogReader,
  content: ObjectContent,
  algorithm: ChecksumAlgorithm | undefined,
  [start, end] = [0, content.size] as [number, number],
): S3Payload {
  requireSize(end - start)
  async function* whileWanted() {
    for await (const part of readContent(reader, content, start, end)) {
      if (signal.aborted) throw s3Error('RequestTimeout')
      yield part
    }
  }
  return digesting(whileWanted(), algorithm, host.backgroundWork)
}

function fieldsOf({ etag, checksum }: ObjectContent, modifiedMs: number) {
  return { LastModified: new Date(modifiedMs), ETag: `"${etag}"`, ...checksumFields(checksum) }
}

function sourceHeaders(versionId: string | undefined): Record<string, string> {
  return versionId ? { 'x-amz-copy-source-version-id': versionId } : {}
}

/** Answers a long copy as Amazon does: with status 200, then spaces, and then the result or the error. */
async function keepingAlive({ host, cause }: S3Call, copying: Promise<HttpResponse>): Promise<HttpResponse> {
  const wait = () => waitAtMost(host.clock, SILENCE_MS, copying, 'copy-keep-alive')
  const body = async (write: WritePart) => {
    const refuse = (error: unknown) => errorResponse(toS3Error(error, host.logger), cause.requestId ?? '')
    // Nothing may come before the declaration, which is the first line of every document.
    const declaration = (xmlResponse('Error', '').body as string).split('\n')[0]!
    let response: HttpResponse | undefined
    for (let text = declaration; !response; text = ' ') {
      await write(text)
      response = await wait().catch(refuse)
    }
    await write((response.body as string).slice(declaration.length))
  }
  return (await wait()) ?? { status: 200, headers: { 'content-type': 'application/xml' }, body }
}
