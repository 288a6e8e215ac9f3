/**
 * Builds the texts that a client may have signed for a request.
 *
 * Clients spell a path or a header in different ways, so a request may have several texts. The usual one
 * comes first, and the others cost nothing unless its signature is wrong.
 *
 * Invariant: all texts of a request mean the same bucket, key and parameters.
 */
import type { S3Request } from '../request.ts'

export type SignedRequest = Pick<S3Request, 'method' | 'rawPath' | 'query' | 'headers' | 'hostBucket'>

/** The headers that clients repeat. They sign the values joined by `,`, and Node joins them by `, `. */
const REPEATABLE = /^(x-amz-(?:meta-[^:]*|(?:optional-)?object-attributes):)(.*)$/gm

/** The parameters that version 2 signs. */
const V2_PARAMETERS = new Set(
  `accelerate acl analytics cors delete inventory lifecycle location logging metrics notification object-lock
  partNumber policy replication requestPayment restore select select-type tagging torrent uploadId uploads
  versionId versioning versions website response-cache-control response-content-disposition
  response-content-encoding response-content-language response-content-type response-expires`.split(/\s+/),
)

/** Yields the canonical requests of version 4. `names` are those of the signed headers. */
export function* canonicalRequestsV4(request: SignedRequest, names: readonly string[], payloadHash: string) {
  const { method, rawPath, query, headers } = request
  const parameters = [...query]
    .filter(([name]) => name !== 'X-Amz-Signature')
    .map(([name, value]) => [encode(name), encode(value)] as const)
    .sort(byName)
    .map(pair => pair.join('='))
  // Not `\s`, which matches the byte 0xA0 inside a character of UTF-8.
  const lines = names.map(name => `${name}:${(headers.get(name) ?? '').replace(/[\t ]+/g, ' ')}\n`)
  const rest = `${names.join(';')}\n${payloadHash}`
  for (const path of pathsOf(rawPath))
    for (const spelled of spellingsOf(lines.join('')))
      yield Buffer.from([method, path, parameters.join('&'), spelled, rest].join('\n'), 'latin1')
}

/** Yields the strings to sign of version 2. `time` is the date, or the expiry of a presigned URL. */
export function* stringsToSignV2(
  { method, rawPath, query, headers, hostBucket }: SignedRequest,
  time: string,
) {
  const own = [...headers].filter(([name]) => name.startsWith('x-amz-')).sort(byName)
  const lines = [
    headers.get('content-md5'),
    headers.get('content-type'),
    time,
    ...own.map(one => one.join(':')),
  ]
  const parameters = [...query]
    .filter(([name]) => V2_PARAMETERS.has(name))
    .sort(byName)
    .map(([name, value]) => (value ? `${name}=${utf8BytesOf(value)}` : name))
  const path = hostBucket ? `/${hostBucket}${rawPath}` : rawPath
  // boto3 signs the path of a bucket with a slash that it does not send.
  for (const signed of /^\/[^/]+$/.test(path) ? [path, `${path}/`] : [path]) {
    const resource = parameters.length > 0 ? `${signed}?${parameters.join('&')}` : signed
    for (const spelled of spellingsOf(lines.join('\n')))
      yield Buffer.from(`${method}\n${spelled}\n${resource}`, 'latin1')
  }
}

/** Returns one character for each byte of a text's UTF-8, as the value of a header has. */
export function utf8BytesOf(text: string): string {
  return Buffer.from(text).toString('latin1')
}

/** Browsers and proxies change which characters of a path are escaped. */
function* pathsOf(rawPath: string): Generator<string> {
  yield rawPath
  const bytes = rawPath.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)))
  const path = bytes.replace(/[^\w./~-]/g, escaped)
  if (path !== rawPath) yield path
}

function* spellingsOf(lines: string): Generator<string> {
  yield lines
  const joined = lines.replace(REPEATABLE, (_, name, value) => name + value.replaceAll(', ', ','))
  if (joined !== lines) yield joined
  // Python and JavaScript send a header in Latin-1, and sign it in UTF-8.
  if (/[\x80-\xff]/.test(lines)) yield utf8BytesOf(lines)
}

function encode(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, escaped)
}

function escaped(byte: string): string {
  return `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`
}

function byName([a]: readonly [string, string], [b]: readonly [string, string]): number {
  return a < b ? -1 : 1
}
