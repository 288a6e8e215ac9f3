import { expect, test } from 'vitest'
import {
  KEY_ID,
  KEYS,
  NOW_MS,
  OPEN,
  outcomeOf,
  SCOPE,
  SECRET,
  signedHeaders,
  TIMESTAMP,
} from '../../../../../test/support/fixtures/s3-examples.ts'
import { fingerprint } from '../../../../security/hashes.ts'
import { authenticateS3 } from './authenticate.ts'
import { signV4, stringToSignOf } from './signing.ts'

type Headers = Record<string, string>

const host = 'examplebucket.s3.amazonaws.com'
const EMPTY = { host, 'x-amz-content-sha256': fingerprint('sha256', '') }
const GET = signedHeaders('f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41', {
  ...EMPTY,
  range: 'bytes=0-9',
})
const PUT = signedHeaders('98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd', {
  host,
  date: 'Fri, 24 May 2013 00:00:00 GMT',
  'x-amz-content-sha256': fingerprint('sha256', 'Welcome to Amazon S3.'),
  'x-amz-storage-class': 'REDUCED_REDUNDANCY',
})
const LIFECYCLE = signedHeaders('fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543', EMPTY)
const LIST = signedHeaders('34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7', EMPTY)
const QUERY = `X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=${encodeURIComponent(`${KEY_ID}/${SCOPE}`)}&X-Amz-Date=${TIMESTAMP}&X-Amz-Expires=86400&X-Amz-SignedHeaders=host`
const URL_V4 = `GET /test.txt?${QUERY}&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404`
const URL_V2 = `GET /johnsmith/photos/puppy.jpg?AWSAccessKeyId=${KEY_ID}&Expires=1175139620&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D`
const HEADER_V2 = {
  date: 'Tue, 27 Mar 2007 19:36:42 +0000',
  authorization: `AWS ${KEY_ID}:bWq2s1WEIj+Ydj0vQ697zp+IXMU=`,
}
const V2_MS = Date.parse(HEADER_V2.date)
const MINUTE_MS = 60_000

function check(line: string, headers: Headers, nowMs = NOW_MS, keys = KEYS, hostBucket?: string) {
  const [method = '', rawPath = '', rawQuery] = line.split(/[ ?]/)
  const query = new Map(new URLSearchParams(rawQuery))
  return authenticateS3(
    { method, rawPath, query, headers: new Map(Object.entries(headers)), hostBucket },
    keys,
    nowMs,
  )
}

const sign = (canonical: string) =>
  signV4(SECRET, SCOPE, stringToSignOf(TIMESTAMP, SCOPE, Buffer.from(canonical)))
const changed = (from: string, to: string) => ({
  ...GET,
  authorization: GET.authorization!.replace(from, to),
})
const presigned = (more: string) =>
  `PUT /k?${QUERY}&${more}&X-Amz-Signature=${sign(`PUT\n/k\n${QUERY}&${more}\nhost:${host}\n\nhost\nUNSIGNED-PAYLOAD`)}`

const WRONG = 'SignatureDoesNotMatch'
test.each<[string, string | undefined, ...Parameters<typeof check>]>([
  ["Amazon's GET", 'ann', 'GET /test.txt', GET],
  ["Amazon's PUT", 'ann', 'PUT /test%24file.text', PUT],
  ["Amazon's subresource", 'ann', 'GET /?lifecycle', LIFECYCLE],
  ["Amazon's listing", 'ann', 'GET /?prefix=J&max-keys=2', LIST],
  ["Amazon's presigned URL, in its last second", 'ann', URL_V4, { host }, NOW_MS + 86_400_000],
  ["Amazon's URL of version 2", 'ann', URL_V2, {}, V2_MS],
  ["Amazon's header of version 2", 'ann', 'GET /photos/puppy.jpg', HEADER_V2, V2_MS, KEYS, 'johnsmith'],
  ['a path that is escaped in another way', 'ann', 'PUT /t%65st$file.text', PUT],
  ['no signature', undefined, 'GET /test.txt', { host }],
  ['another method', WRONG, 'DELETE /test.txt', GET],
  ['a path with dots', WRONG, 'GET /a/../test.txt', GET],
  ['another parameter', WRONG, 'GET /test.txt?tagging', GET],
  ['another header', WRONG, 'GET /test.txt', { ...GET, range: 'bytes=0-99' }],
  [
    'another kind of payload',
    WRONG,
    'GET /test.txt',
    { ...GET, 'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER' },
  ],
  ['a short signature', WRONG, 'GET /test.txt', changed('db41', '')],
  ['an unknown key', 'InvalidAccessKeyId', 'GET /test.txt', changed('AKIA', 'BKIA')],
  ['a key for another day', 'AuthorizationHeaderMalformed', 'GET /test.txt', changed('0524/', '0523/')],
  ['a key for another service', 'AuthorizationHeaderMalformed', 'GET /test.txt', changed('/s3/', '/sts/')],
  ['a host that is not signed', 'AuthorizationHeaderMalformed', 'GET /test.txt', changed('host;', '')],
  [
    'a header that is named twice',
    'AuthorizationHeaderMalformed',
    'GET /test.txt',
    changed('host;', 'host;host;'),
  ],
  ['a session token', 'InvalidToken', 'GET /test.txt', { ...GET, 'x-amz-security-token': 't' }],
  ['another scheme', 'InvalidArgument', 'GET /', { authorization: 'Bearer t' }],
  ['two signatures', 'InvalidArgument', URL_V4, GET],
  ['no valid date', 'AccessDenied', 'GET /test.txt', { ...GET, 'x-amz-date': '20139999T000000Z' }],
  ['a clock 15 minutes slow', 'ann', 'GET /test.txt', GET, NOW_MS + 15 * MINUTE_MS],
  ['a clock 16 minutes slow', 'RequestTimeTooSkewed', 'GET /test.txt', GET, NOW_MS + 16 * MINUTE_MS],
  ['a clock 16 minutes fast', 'RequestTimeTooSkewed', 'GET /test.txt', GET, NOW_MS - 16 * MINUTE_MS],
  ['an expired URL', 'AccessDenied', URL_V4, { host }, NOW_MS + 86_400_001],
  ['a URL from the future', 'AccessDenied', URL_V4, { host }, NOW_MS - 16 * MINUTE_MS],
  ['a URL with a longer life', WRONG, URL_V4.replace('86400', '604800'), { host }],
  [
    'a URL for more than a week',
    'AuthorizationQueryParametersError',
    URL_V4.replace('86400', '604801'),
    { host },
  ],
  ['a URL with a header that is not signed', 'AccessDenied', URL_V4, { host, 'x-amz-copy-source': 'b/k' }],
  ['a URL with a header in its query', WRONG, `${URL_V4}&x-amz-copy-source=b/k`, { host }],
  ['a URL with a line break in a header', 'InvalidArgument', presigned('x-amz-meta-a=b%0Ac'), { host }],
  ['version 2 with another header', WRONG, URL_V2, { 'x-amz-copy-source': 'b/k' }, V2_MS],
  ['version 2 with a header in its query', WRONG, `${URL_V2}&X-Amz-Copy-Source=b/k`, {}, V2_MS],
  ['version 2 with another subresource', WRONG, `${URL_V2}&versionId=1`, {}, V2_MS],
  ['an expired URL of version 2', 'AccessDenied', URL_V2, {}],
  ['an old header of version 2', 'RequestTimeTooSkewed', 'GET /johnsmith/photos/puppy.jpg', HEADER_V2],
  [
    'any key at any time on an open port',
    'ANONYMOUS',
    'PUT /x',
    { ...GET, 'x-amz-security-token': 't' },
    0,
    OPEN,
  ],
  ['an expired URL on an open port', 'AccessDenied', URL_V2, {}, NOW_MS, OPEN],
])('a request with %s yields %s', async (_, outcome, ...request) => {
  expect(await outcomeOf(() => check(...request)?.user)).toBe(outcome)
})

test.each([
  ['x-amz-meta-a', 'Ã\xa0 la', 'à la', 'ann'],
  ['x-amz-meta-a', 'à la', 'à la', 'ann'],
  ['x-amz-meta-a', 'b  \t c', 'b c', 'ann'],
  ['x-amz-meta-a', 'b, c', 'b, c', 'ann'],
  ['x-amz-meta-a', 'b, c', 'b,c', 'ann'],
  ['x-amz-copy-source', 'b/k, l', 'b/k,l', WRONG],
])('%s that arrives as %j and is signed as %j yields %s', async (name, sent, signed, outcome) => {
  const headers = { ...EMPTY, 'x-amz-date': TIMESTAMP, [name]: signed }
  const names = Object.keys(headers).sort() as (keyof typeof headers)[]
  const lines = names.map(one => `${one}:${headers[one]}\n`).join('')
  const signature = sign(`PUT\n/k\n\n${lines}\n${names.join(';')}\n${EMPTY['x-amz-content-sha256']}`)
  expect(
    await outcomeOf(() => check('PUT /k', signedHeaders(signature, { ...EMPTY, [name]: sent }))?.user),
  ).toBe(outcome)
})

test('the headers in a presigned URL count, but for the CRC32 of an empty body', () => {
  const url = (crc: string) =>
    presigned(
      `x-amz-checksum-crc32=${crc}%3D%3D&x-amz-meta-a=%C3%A9&x-amz-sdk-checksum-algorithm=CRC32&x-id=PutObject`,
    )
  const { headers, query } = check(url('AAAAAA'), { host })!
  expect(Object.fromEntries(headers)).toEqual({ host, 'x-amz-meta-a': 'Ã©' })
  expect([...query.keys()]).toEqual(['x-id'])
  expect(check(url('AAAAAQ'), { host })!.headers.get('x-amz-checksum-crc32')).toBe('AAAAAQ==')
})

test('a header that is not signed cannot replace the hash in a presigned URL', () => {
  const { headers } = check(presigned('x-amz-content-sha256=b'), { host, 'x-amz-content-sha256': 'd' })!
  expect(headers.get('x-amz-content-sha256')).toBe('b')
})
