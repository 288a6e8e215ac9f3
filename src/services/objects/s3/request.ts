/**
 * Takes a request apart: bucket, key, query and headers.
 *
 * Invariant: a key is the decoded path, byte for byte. It never passes through `URL`, which resolves dots.
 */
import type { HttpRequest } from '../../../base/http/http.ts'
import { s3Error } from '../state/errors.ts'

const KEY_BYTES_MAX = 1_024

export interface S3Request {
  readonly method: string
  /** Path and query as the client has sent and signed them. */
  readonly rawPath: string
  readonly query: ReadonlyMap<string, string>
  /** By their names in lower case. `host` is there with HTTP/2 too. */
  readonly headers: ReadonlyMap<string, string>
  /** The bucket, if `host` names it. */
  readonly hostBucket: string | undefined
  readonly bucketName: string
  readonly key: string
}

/** `domains` are the names of this broker, longest first. A name below one of them is that of a bucket. */
export function parseRequest(request: HttpRequest, domains: readonly string[]): S3Request {
  const { method, url, header } = request
  const [rawPath, rawQuery] = splitAt(url, '?')
  if (!rawPath.startsWith('/')) throw s3Error('InvalidURI')
  const headers = new Map<string, string>()
  for (const name of request.headerNames?.() ?? []) if (name[0] !== ':') headers.set(name, header(name) ?? '')
  const host = header(':authority') ?? header('host') ?? ''
  headers.set('host', host)
  const hostBucket = bucketIn(host, domains)
  const [bucket, rawKey] = hostBucket ? [hostBucket, rawPath.slice(1)] : splitAt(rawPath.slice(1), '/')
  const [bucketName, key] = [decodeUrlPart(bucket), requireObjectKey(decodeUrlPart(rawKey))]
  if (bucketName === '' && rawPath !== '/') throw s3Error('InvalidURI')
  return { method, rawPath, query: parseQuery(rawQuery), headers, hostBucket, bucketName, key }
}

/** Returns a key, unless it is too long. */
export function requireObjectKey(key: string): string {
  if (Buffer.byteLength(key) > KEY_BYTES_MAX) throw s3Error('KeyTooLongError')
  return key
}

/** Returns a parameter of the query that must be a whole number, if it is there. */
export function integerOf(query: ReadonlyMap<string, string>, name: string): number | undefined {
  const text = query.get(name)
  if (!text) return undefined
  if (/^\d{1,10}$/.test(text)) return Number(text)
  const details = { ArgumentName: name, ArgumentValue: text }
  throw s3Error('InvalidArgument', `${name} must be a non-negative whole number.`, details)
}

function bucketIn(host: string, domains: readonly string[]): string | undefined {
  const name = host.toLowerCase().replace(/\.?(?::\d*)?$/, '')
  const domain = domains.find(one => name === one || name.endsWith(`.${one}`))
  return (domain && name.slice(0, -domain.length - 1)) || undefined
}

function parseQuery(rawQuery: string): Map<string, string> {
  const query = new Map<string, string>()
  for (const pair of rawQuery.split('&')) {
    if (pair === '') continue
    const [name, value] = splitAt(pair.replaceAll('+', ' '), '=').map(decodeUrlPart) as [string, string]
    // A signature sorts the values, so it would not say which of them counts.
    if ((query.get(name) ?? value) !== value)
      throw s3Error('InvalidArgument', 'A parameter has two values.', { ArgumentName: name })
    query.set(name, value)
  }
  return query
}

export function decodeUrlPart(text: string): string {
  try {
    // Each byte that is not escaped arrives as a character of Latin-1.
    return decodeURIComponent(text.replace(/[\x80-\xff]/g, byte => `%${byte.charCodeAt(0).toString(16)}`))
  } catch {
    throw s3Error('InvalidURI')
  }
}

function splitAt(text: string, separator: string): [string, string] {
  const at = text.indexOf(separator)
  return at < 0 ? [text, ''] : [text.slice(0, at), text.slice(at + 1)]
}
