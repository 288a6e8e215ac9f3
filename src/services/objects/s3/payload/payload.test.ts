import { expect, test } from 'vitest'
import {
  KEYS,
  NOW_MS,
  OPEN,
  outcomeOf,
  partsOf,
  signedHeaders,
} from '../../../../../test/support/fixtures/s3-examples.ts'
import type { SchedulingGroup } from '../../../../base/scheduling/scheduling-group.ts'
import { fingerprint } from '../../../../security/hashes.ts'
import type { ChecksumAlgorithm } from '../../state/model.ts'
import { authenticateS3 } from '../auth/authenticate.ts'
import type { S3Payload } from '../operation.ts'
import { CHECKSUMS, combineChecksums, digesting } from './checksums.ts'
import { openPayload, readPayload } from './payload.ts'

type Headers = Record<string, string>

const budget = { pause: () => undefined, yield: async () => {} } as SchedulingGroup
const DATA = 'a'.repeat(66_560)
const COMMON = {
  host: 's3.amazonaws.com',
  'content-encoding': 'aws-chunked',
  'x-amz-decoded-content-length': '66560',
  'x-amz-storage-class': 'REDUCED_REDUNDANCY',
}
const chunksOf = (...signatures: string[]) =>
  [65_536, 1_024, 0]
    .map((size, at) => `${size.toString(16)};chunk-signature=${signatures[at]}\r\n${'a'.repeat(size)}`)
    .join('\r\n')

/** The two examples in Amazon's documentation. */
const SIGNED = signedHeaders('4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9', {
  ...COMMON,
  'content-length': '66824',
  'x-amz-content-sha256': 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD',
})
const SIGNED_BODY = `${chunksOf(
  'ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648',
  '0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497',
  'b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9',
)}\r\n`
const TRAILED = signedHeaders('106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e', {
  ...COMMON,
  'x-amz-content-sha256': 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER',
  'x-amz-trailer': 'x-amz-checksum-crc32c',
})
const TRAILED_BODY = `${chunksOf(
  'b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2',
  '1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7',
  '2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992',
)}x-amz-checksum-crc32c:sOO8/Q==\r\nx-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n\r\n`

/** The catalogue of CRCs has its check values for this text. */
const DIGITS = '123456789'
const UNSIGNED = {
  'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
  'x-amz-decoded-content-length': '9',
  'x-amz-trailer': 'x-amz-checksum-crc32',
}
const UNSIGNED_BODY = '4\r\n1234\r\n5\r\n56789\r\n0\r\nx-amz-checksum-crc32:y/Q5Jg==\r\n\r\n'
const base64 = (hex: string) => Buffer.from(hex, 'hex').toString('base64')

function open(body: AsyncIterable<Buffer>, sent: Headers, keys = KEYS): S3Payload {
  const headers = new Map(Object.entries(sent))
  const request = { method: 'PUT', rawPath: '/examplebucket/chunkObject.txt', hostBucket: undefined }
  return openPayload(body, headers, authenticateS3({ ...request, query: new Map(), headers }, keys, NOW_MS), {
    budget,
  })
}

async function read(payload: S3Payload) {
  let text = ''
  for await (const part of payload) text += part
  return { text, ...payload.digests() }
}

test.each<[string, Headers, string, string, string?]>([
  ['signed chunks', SIGNED, SIGNED_BODY, DATA],
  ['signed chunks and a trailer', TRAILED, TRAILED_BODY, DATA, 'sOO8/Q=='],
  ["a trailer of MinIO's clients", TRAILED, TRAILED_BODY.replace('==\r', '==\n\r'), DATA, 'sOO8/Q=='],
  ['unsigned chunks', UNSIGNED, UNSIGNED_BODY, DIGITS, 'y/Q5Jg=='],
  ['a SHA-256', { 'x-amz-content-sha256': fingerprint('sha256', DIGITS) }, DIGITS, DIGITS],
  ['an MD5', { 'content-md5': base64(fingerprint('md5', DIGITS)) }, DIGITS, DIGITS],
  ['only an algorithm', { 'x-amz-sdk-checksum-algorithm': 'crc32' }, DIGITS, DIGITS, 'y/Q5Jg=='],
])('a body with %s is decoded, wherever its parts end', async (_, headers, body, text, value) => {
  for (const partBytes of body.length > 100 ? [997, 65_625, 1e6] : [1, 2, 3, 100]) {
    const { checksum, ...found } = await read(open(partsOf(body, partBytes), headers))
    expect([found, checksum?.value]).toEqual([{ text, etag: fingerprint('md5', text) }, value])
  }
})

const WRONG = 'SignatureDoesNotMatch'
test.each<[string, string, Headers, string]>([
  ['a changed byte', WRONG, SIGNED, SIGNED_BODY.replace('aaaa', 'aaab')],
  ['a changed final chunk', WRONG, SIGNED, SIGNED_BODY.replace('=b6c6', '=b6c7')],
  ['a missing chunk', WRONG, SIGNED, SIGNED_BODY.replace(/400;.*\r\n.*\r\n/, '')],
  ['chunks without their signatures', WRONG, SIGNED, SIGNED_BODY.replace(/;.*/g, '')],
  ['a changed trailer', WRONG, TRAILED, TRAILED_BODY.replace('sOO8', 'sOO9')],
  ['a trailer without its signature', WRONG, TRAILED, TRAILED_BODY.replace(/x-amz-trailer-s.*/, '')],
  ['no final chunk', 'IncompleteBody', SIGNED, SIGNED_BODY.replace(/\r\n0;.*/s, '\r\n')],
  ['bytes after the end', 'MalformedTrailerError', SIGNED, `${SIGNED_BODY}more\r\n`],
  ['a wrong checksum in the trailer', 'BadDigest', UNSIGNED, UNSIGNED_BODY.replace('1234', '4321')],
  ['an empty checksum', 'MalformedTrailerError', UNSIGNED, UNSIGNED_BODY.replace('y/Q5Jg==', '')],
  ['another trailer', 'MalformedTrailerError', UNSIGNED, UNSIGNED_BODY.replace('crc32', 'crc32c')],
  ['a chunk that is too long', 'IncompleteBody', UNSIGNED, UNSIGNED_BODY.replace('1234', '12345')],
  ['too few bytes', 'IncompleteBody', { ...UNSIGNED, 'x-amz-decoded-content-length': '10' }, UNSIGNED_BODY],
  ['too many bytes', 'IncompleteBody', { ...UNSIGNED, 'x-amz-decoded-content-length': '8' }, UNSIGNED_BODY],
  ['a wrong SHA-256', 'XAmzContentSHA256Mismatch', { 'x-amz-content-sha256': '0'.repeat(64) }, DIGITS],
  ['a wrong MD5', 'BadDigest', { 'content-md5': base64('0'.repeat(32)) }, DIGITS],
])('a body with %s throws %s instead of ending', async (_, code, headers, body) => {
  expect(await outcomeOf(() => read(open(partsOf(body, 4_096), headers)))).toBe(code)
})

test('a body that is cut off anywhere throws', async () => {
  const complete = UNSIGNED_BODY.length - 2 // some clients leave out the last empty line
  for (let bytes = 0; bytes < complete; bytes++)
    await expect(read(open(partsOf(UNSIGNED_BODY.slice(0, bytes), 7), UNSIGNED))).rejects.toThrow()
})

test('an open port takes any signature of a chunk, but no wrong checksum', async () => {
  const outcome = (body: string) => outcomeOf(() => read(open(partsOf(body, 1e6), TRAILED, OPEN)))
  expect(await outcome(TRAILED_BODY.replace('=b474', '=0000'))).toMatchObject({ text: DATA })
  expect(await outcome(TRAILED_BODY.replace('aaaa', 'aaab'))).toBe('BadDigest')
})

test.each([
  ['line', '', 'IncompleteBody'],
  ['chunk', 'ffffffffffff\r\n', 'IncompleteBody'],
  ['trailer', '0\r\n', 'MalformedTrailerError'],
])('an endless %s is refused after its first part', async (_, start, code) => {
  let parts = 0
  let isClosed = false
  async function* endless() {
    try {
      for (yield Buffer.from(start); ++parts < 100;) yield Buffer.alloc(4_096, '1')
    } finally {
      isClosed = true
    }
  }
  expect([await outcomeOf(() => read(open(endless(), UNSIGNED))), parts, isClosed]).toEqual([code, 1, true])
})

test.each<[Headers, string]>([
  [{ 'content-md5': '' }, 'InvalidDigest'],
  [{ 'x-amz-content-sha256': 'STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD' }, 'InvalidArgument'],
  [{ 'x-amz-checksum-xxhash64': 'AAAAAAAAAAA=' }, 'InvalidRequest'],
  [{ 'x-amz-checksum-crc32': 'bad' }, 'InvalidRequest'],
  [{ 'x-amz-checksum-crc32': 'AAAAAA==', 'x-amz-sdk-checksum-algorithm': 'SHA1' }, 'InvalidRequest'],
  [{ ...UNSIGNED, 'x-amz-checksum-crc32c': 'AAAAAA==' }, 'InvalidRequest'],
  [{ 'x-amz-trailer': 'x-amz-checksum-crc32' }, 'InvalidRequest'],
  [{ ...UNSIGNED, 'x-amz-decoded-content-length': '-1' }, 'InvalidArgument'],
])('%j is refused before the body is read', async (headers, code) => {
  expect(await outcomeOf(() => open(partsOf('', 1), headers))).toBe(code)
})

test('a whole body is checked too, but not against the checksum of a completed upload', async () => {
  const whole = (text: string, headers: Headers, options: object) => {
    const body = Object.assign(partsOf('', 1), { read: async () => Buffer.from(text) })
    const all = { budget, bytesMax: 9, ...options }
    return outcomeOf(() => readPayload(body, new Map(Object.entries(headers)), undefined, all).then(String))
  }
  expect(await whole(UNSIGNED_BODY, UNSIGNED, {})).toBe(DIGITS)
  expect(await whole(UNSIGNED_BODY, UNSIGNED, { bytesMax: 8 })).toBe('MaxMessageLengthExceeded')
  expect(await whole(DIGITS, { 'x-amz-checksum-crc32': 'AAAAAA==' }, {})).toBe('BadDigest')
  expect(await whole(DIGITS, { 'x-amz-checksum-crc32': 'AAAAAA==-2' }, { ignoresChecksum: true })).toBe(
    DIGITS,
  )
})

test.each<[ChecksumAlgorithm, string]>([
  ['CRC32', 'cbf43926'],
  ['CRC32C', 'e3069283'],
  ['CRC64NVME', 'ae8b14860a799888'],
  ['SHA1', 'f7c3bc1d808e04732adf679965ccc34ca7ae3441'],
  ['SHA256', fingerprint('sha256', DIGITS)],
])('%s has its published value, also beside another stream', async (algorithm, hex) => {
  const headers = { [CHECKSUMS[algorithm].header]: base64(hex) }
  const outcomes = [DIGITS, '987654321'].map(text => outcomeOf(() => read(open(partsOf(text, 2), headers))))
  const checksum = { algorithm, type: 'FULL_OBJECT', value: base64(hex) }
  expect(await Promise.all(outcomes)).toMatchObject([{ checksum }, 'BadDigest'])
})

async function partOf(text: string, algorithm: ChecksumAlgorithm) {
  return {
    size: text.length,
    checksum: (await read(digesting(partsOf(text, 1e6), algorithm, budget))).checksum,
  }
}

test.each(['CRC32', 'CRC32C', 'CRC64NVME'] as const)(
  'the %s of parts combine to that of the whole',
  async name => {
    const texts = [DIGITS, DATA, '', 'b'.repeat(300_255), 'c']
    const parts = await Promise.all(texts.map(text => partOf(text, name)))
    expect(await combineChecksums(name, 'FULL_OBJECT', parts, budget)).toEqual(
      (await partOf(texts.join(''), name)).checksum,
    )
  },
)

test('a composite checksum is that of the checksums of the parts, with their number', async () => {
  const parts = [await partOf('a', 'SHA256'), await partOf('b', 'SHA256')]
  const both = Buffer.from(fingerprint('sha256', 'a') + fingerprint('sha256', 'b'), 'hex')
  expect((await combineChecksums('SHA256', 'COMPOSITE', parts, budget)).value).toBe(
    `${base64(fingerprint('sha256', both))}-2`,
  )
  expect(await outcomeOf(() => combineChecksums('SHA256', 'FULL_OBJECT', parts, budget))).toBe(
    'InvalidRequest',
  )
  expect(await outcomeOf(() => combineChecksums('SHA1', 'COMPOSITE', parts, budget))).toBe('InvalidPart')
})
