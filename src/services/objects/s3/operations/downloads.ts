/**
 * Reads objects: GetObject, HeadObject and GetObjectAttributes.
 *
 * Invariants:
 * - The headers and the bytes of a response come from one view of the bucket, which is always closed.
 * - The first bytes are read before the status is sent. If a later read fails, the connection is reset.
 */
import type { HttpResponse } from '../../../../base/http/http.ts'
import { isModified } from '../../state/conditions.ts'
import { s3Error } from '../../state/errors.ts'
import type { BucketLogReader } from '../../state/machine.ts'
import { CHUNK_BYTES, type ObjectChecksum, type ObjectContent } from '../../state/model.ts'
import { readContent, readContentParts, readExtents } from '../../store/blob-reader.ts'
import type { S3Call, S3Operation } from '../operation.ts'
import { integerOf } from '../request.ts'
import { xmlResponse } from '../xml.ts'
import {
  checksumFields,
  checksumHeaders,
  headerValueOf,
  readConditionsOf,
  STANDARD_HEADERS,
  versionHeaders,
} from './attributes.ts'
import { objectAddressOf, onVersion, transferOwnerOf, withReader } from './calls.ts'
import { partNumberOf, partPageOf } from './multipart.ts'

/** With more downloads, none reads ahead. Each then holds one chunk, and waits for no client but its own. */
const FEW_DOWNLOADS = 32
/**
 * Linux reports room only when a third of a socket's buffer is free. With 4 MiB, a client that steadily reads
 * 10 kB/s seems to stall for more than two minutes.
 */
const STALL_MS = 300_000
/** With HTTP/2, no limit of connections bounds the chunks that downloads hold. */
const DOWNLOADS_MAX = 1_000
const OBJECT_ATTRIBUTES = ['ETag', 'Checksum', 'ObjectParts', 'StorageClass', 'ObjectSize']

const parameters = ['versionId', 'partNumber', ...STANDARD_HEADERS.map(name => `response-${name}`)]

export const downloadOperations: readonly S3Operation[] = [
  { name: 'GetObject', method: 'GET', target: 'object', parameters, right: 'READ', handle: download },
  {
    name: 'HeadObject',
    method: 'HEAD',
    target: 'object',
    parameters,
    right: 'READ',
    handle: async call => withReader(await call.bucket(), async reader => (await headOf(call, reader)).head),
  },
  onVersion('GetObjectAttributes', 'GET', 'attributes', async call =>
    withReader(await call.bucket(), reader => describeObject(call, reader)),
  ),
]

/** Some bytes of an object, from `start` up to, but without, `end`. */
interface Slice {
  readonly start: number
  readonly end: number
  /** The checksum of exactly these bytes, because SDKs compare them. */
  readonly checksum?: ObjectChecksum | undefined
}

async function download(call: S3Call): Promise<HttpResponse> {
  const { downloads, signal } = call
  const reader = await (await call.bucket()).open()
  let release: (() => void) | undefined
  const close = () => {
    release?.()
    reader.close()
  }
  let isStreamed = false
  try {
    const { head, content, start, end } = await headOf(call, reader)
    if (start === end) return head
    const firstEnd = Math.min(end, start + CHUNK_BYTES)
    if (firstEnd < end) {
      release = downloads.tryTake(transferOwnerOf(call), DOWNLOADS_MAX)
      if (!release) throw s3Error('SlowDown', 'This broker or this user has too many downloads.')
    }
    const first = await Array.fromAsync(readContent(reader, content, start, firstEnd))
    if (firstEnd === end) return { ...head, body: first.length === 1 ? first[0]! : Buffer.concat(first) }
    isStreamed = true
    return {
      ...head,
      stallMs: STALL_MS,
      async body(write) {
        try {
          while (first.length > 0) await write(first.shift()!)
          if (signal.aborted) return
          const mayReadAhead = () => downloads.used <= FEW_DOWNLOADS
          const rest = { start: firstEnd, end, pool: call.downloadBuffers, mayReadAhead }
          for await (const { bytes, memory } of readContentParts(reader, content, rest)) {
            await write(bytes, () => memory?.release())
            if (signal.aborted) return
          }
        } finally {
          close()
        }
      },
    }
  } finally {
    if (!isStreamed) close()
  }
}

/** Returns a response without its body, and the bytes that belong into that. */
async function headOf(call: S3Call, reader: BucketLogReader) {
  const overrides = overridesOf(call)
  const found = await reader.read('headObject', objectAddressOf(call))
  const { content, modifiedMs, tags, headers: stored } = found.version
  const validators = { etag: `"${content.etag}"`, 'last-modified': new Date(modifiedMs).toUTCString() }
  const headers: Record<string, string> = { ...validators, ...versionHeaders(found) }
  const own: Record<string, string> = { 'content-type': 'binary/octet-stream', ...stored, ...overrides }
  if (!isModified(found.version, readConditionsOf(call.headers))) {
    for (const name of ['cache-control', 'expires']) if (own[name]) headers[name] = own[name]
    return { head: { status: 304, headers }, content, start: 0, end: 0 }
  }
  const [range, ifRange] = [call.headers.get('range'), call.headers.get('if-range')]
  let slice: Slice | undefined
  if (call.query.has('partNumber')) {
    if (range) throw s3Error('InvalidRequest', 'A request cannot have both Range and partNumber.')
    slice = await partOf(reader, content, partNumberOf(call))
    if (content.partCount) headers['x-amz-mp-parts-count'] = `${content.partCount}`
  } else if (range && (!ifRange || Object.values(validators).includes(ifRange)))
    slice = rangeOf(range, content.size)
  const { start, end, checksum } = slice ?? { start: 0, end: content.size, checksum: content.checksum }
  const isPartial = slice && start < end
  if (isPartial) headers['content-range'] = `bytes ${start}-${end - 1}/${content.size}`
  if (tags?.length && call.hasRight('READ', call.bucketName))
    headers['x-amz-tagging-count'] = `${tags.length}`
  if (call.headers.get('x-amz-checksum-mode') === 'ENABLED') Object.assign(headers, checksumHeaders(checksum))
  Object.assign(headers, own, { 'accept-ranges': 'bytes', 'content-length': `${end - start}` })
  return { head: { status: isPartial ? 206 : 200, headers }, content, start, end }
}

function overridesOf({ query, isSigned }: S3Call): Record<string, string> {
  const overrides: Record<string, string> = {}
  for (const name of STANDARD_HEADERS) {
    const value = query.get(`response-${name}`)
    if (!value) continue
    // Otherwise anybody could make a link that shows a public file as a web page.
    if (!isSigned) throw s3Error('InvalidRequest', `Only a signed request may set response-${name}.`)
    overrides[name] = headerValueOf(Buffer.from(value).toString('latin1'))
  }
  return overrides
}

/** Returns undefined for several ranges, and for a malformed one. Amazon then sends the whole object too. */
function rangeOf(header: string, size: number): Slice | undefined {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/.exec(header) ?? []
  if ((!first && !last) || (first && last && Number(last) < Number(first))) return undefined
  const start = first ? Number(first) : Math.max(0, size - Number(last))
  if (start < size) return { start, end: first && last ? Math.min(size, Number(last) + 1) : size }
  const details = { RangeRequested: header, ActualObjectSize: `${size}`, 'content-range': `bytes */${size}` }
  throw s3Error('InvalidRange', undefined, details)
}

/** The parts of an object count from 1 without gaps, whatever numbers they had in their upload. */
async function partOf(reader: BucketLogReader, content: ObjectContent, number: number): Promise<Slice> {
  const extent = [...(await readExtents(reader, content))][number - 1]
  if (!extent) throw s3Error('InvalidPartNumber', undefined, { PartNumberRequested: `${number}` })
  const slice = { start: extent.start, end: extent.start + extent.size, checksum: content.checksum }
  if (!content.partCount || !content.checksum) return slice
  const {
    parts: [part],
  } = await reader.read('findParts', { uploadId: content.id, numbers: [extent.partNumber] })
  return { ...slice, checksum: part!.checksum && { ...part!.checksum, type: content.checksum.type } }
}

async function describeObject(call: S3Call, reader: BucketLogReader): Promise<HttpResponse> {
  const names = (call.headers.get('x-amz-object-attributes') ?? '').split(',').map(name => name.trim())
  if (!names.every(name => OBJECT_ATTRIBUTES.includes(name)))
    throw s3Error(
      'InvalidArgument',
      `x-amz-object-attributes must list one or more of ${OBJECT_ATTRIBUTES.join(', ')}.`,
    )
  const { version, versionId } = await reader.read('headObject', objectAddressOf(call))
  const { etag, size, checksum, partCount } = version.content
  const headers = {
    'last-modified': new Date(version.modifiedMs).toUTCString(),
    ...versionHeaders({ versionId }),
  }
  if (!isModified(version, readConditionsOf(call.headers))) return { status: 304, headers }
  const all = {
    ETag: etag,
    // Here alone, Amazon leaves out the number of parts.
    Checksum: checksum && {
      ...checksumFields({ ...checksum, value: checksum.value.split('-')[0]! }),
      ChecksumType: checksum.type,
    },
    ObjectParts:
      partCount && names.includes('ObjectParts') ? await partsOf(call, reader, version.content) : undefined,
    StorageClass: 'STANDARD',
    ObjectSize: size,
  }
  const chosen = Object.entries(all).filter(([name]) => names.includes(name))
  return xmlResponse('GetObjectAttributesResponse', Object.fromEntries(chosen), headers)
}

async function partsOf({ headers }: S3Call, reader: BucketLogReader, content: ObjectContent) {
  const after = integerOf(headers, 'x-amz-part-number-marker') ?? 0
  const max = partPageOf(headers, 'x-amz-max-parts')
  const page = [...(await readExtents(reader, content))].slice(after, after + max)
  const numbers = page.map(({ partNumber }) => partNumber)
  const { parts } = await reader.read('findParts', { uploadId: content.id, numbers })
  return {
    PartsCount: content.partCount,
    PartNumberMarker: after,
    NextPartNumberMarker: after + page.length,
    MaxParts: max,
    IsTruncated: after + page.length < content.partCount!,
    Part: parts.map((part, i) => ({
      PartNumber: after + i + 1,
      Size: part.size,
      ...checksumFields(part.checksum),
    })),
  }
}
