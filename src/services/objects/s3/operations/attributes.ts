/**
 * Reads the attributes of an object from the headers of a request, and writes those of a response.
 *
 * Invariant: every stored value is valid in a response. Otherwise an object could be written but never read.
 */
import { isHeaderName } from '../../../../base/http/http.ts'
import type { ReadConditions, WriteConditions } from '../../state/conditions.ts'
import { s3Error } from '../../state/errors.ts'
import type { ObjectAttributes, ObjectChecksum, S3Tags } from '../../state/model.ts'
import type { FoundObject } from '../../state/objects.ts'
import { CHECKSUMS } from '../payload/checksums.ts'
import type { XmlFields, XmlNode } from '../xml.ts'

type Headers = ReadonlyMap<string, string>

export const STANDARD_HEADERS = [
  'cache-control',
  'content-disposition',
  'content-encoding',
  'content-language',
  'content-type',
  'expires',
]
const METADATA = 'x-amz-meta-'
const METADATA_BYTES_MAX = 2 << 10
const HEADERS_BYTES_MAX = 8 << 10
const TAGS_MAX = 10

/** `headers` may also be the fields of a form, by their names in lower case. */
export function objectAttributesOf(headers: Headers): ObjectAttributes {
  const stored: Record<string, string> = {}
  let [metadataBytes, bytes] = [0, 0]
  for (const [name, sent] of headers) {
    const isMetadata = name.startsWith(METADATA)
    if (!isMetadata && !STANDARD_HEADERS.includes(name)) continue
    if (!isHeaderName(name))
      throw s3Error('InvalidArgument', `${JSON.stringify(name)} is not a valid header name.`)
    const value = headerValueOf(name === 'content-encoding' ? withoutAwsChunked(sent) : sent)
    if (value !== '' || isMetadata) stored[name] = value
    if (isMetadata) metadataBytes += name.length - METADATA.length + value.length
    bytes += name.length + value.length
  }
  if (metadataBytes > METADATA_BYTES_MAX || bytes > HEADERS_BYTES_MAX) throw s3Error('MetadataTooLarge')
  const tagging = headers.get('x-amz-tagging')
  return { headers: stored, tags: tagging ? requireTags([...new URLSearchParams(tagging)]) : undefined }
}

function withoutAwsChunked(encodings: string): string {
  return encodings
    .split(',')
    .filter(one => one.trim().toLowerCase() !== 'aws-chunked')
    .join(',')
}

/**
 * Returns a text as the value of a header. The bytes of a header come back as they are. A query or a form can
 * also have other characters, and these come back as at Amazon (RFC 2047).
 */
export function headerValueOf(text: string): string {
  if (/[^\t -~\x80-\xff]/.test(text)) return `=?UTF-8?B?${Buffer.from(text).toString('base64')}?=`
  // `trim` would also remove A0, with which a character of UTF-8 may end.
  return text.replace(/^[\t ]+|(?<![\t ])[\t ]+$/g, '')
}

/** Returns the `Tag` elements of an element. */
export function tagsIn(parent: XmlNode, countMax?: number): S3Tags {
  const tags = parent.all('Tag').map(tag => [tag.require('Key').text, tag.require('Value').text] as const)
  return requireTags(tags, countMax)
}

export function tagFields(tags: S3Tags = []): XmlFields {
  return { Tag: tags.map(([Key, Value]) => ({ Key, Value })) }
}

function requireTags(tags: S3Tags, countMax = TAGS_MAX): S3Tags {
  if (tags.length > countMax) throw s3Error('InvalidTag', `At most ${countMax} tags are allowed.`)
  if (tags.some(([key, value]) => key === '' || key.length > 128 || value.length > 256))
    throw s3Error('InvalidTag', 'A tag requires a key of 1 to 128 characters, and a value of at most 256.')
  if (new Map(tags).size < tags.length) throw s3Error('InvalidTag', 'Two tags have the same key.')
  return tags.toSorted(([a], [b]) => (a < b ? -1 : 1))
}

export function writeConditionsOf(headers: Headers): WriteConditions | undefined {
  const [ifMatch, ifNoneMatch] = [headers.get('if-match'), headers.get('if-none-match')]
  return ifMatch === undefined && ifNoneMatch === undefined ? undefined : { ifMatch, ifNoneMatch }
}

/** A date that is not valid is no condition (RFC 9110 §13.1.3). */
export function readConditionsOf(headers: Headers, prefix = ''): ReadConditions {
  const timeOf = (name: string) => {
    const ms = Date.parse(headers.get(prefix + name) ?? '')
    return Number.isNaN(ms) ? undefined : ms
  }
  return {
    ifMatch: headers.get(`${prefix}if-match`),
    ifNoneMatch: headers.get(`${prefix}if-none-match`),
    ifModifiedSinceMs: timeOf('if-modified-since'),
    ifUnmodifiedSinceMs: timeOf('if-unmodified-since'),
  }
}

/** Returns the headers that name a version, and say when it expires. */
export function versionHeaders({ versionId, expiry }: Partial<FoundObject>): Record<string, string> {
  const headers: Record<string, string> = versionId ? { 'x-amz-version-id': versionId } : {}
  if (!expiry) return headers
  const [date, id] = [new Date(expiry.atMs).toUTCString(), encodeURIComponent(expiry.ruleId)]
  return { ...headers, 'x-amz-expiration': `expiry-date="${date}", rule-id="${id}"` }
}

export function checksumHeaders(checksum: ObjectChecksum | undefined): Record<string, string> {
  if (!checksum) return {}
  return { [CHECKSUMS[checksum.algorithm].header]: checksum.value, 'x-amz-checksum-type': checksum.type }
}

export function checksumFields(checksum: ObjectChecksum | undefined): XmlFields {
  return checksum ? { [CHECKSUMS[checksum.algorithm].element]: checksum.value } : {}
}
