import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  KEY_ID,
  KEYS,
  NOW_MS,
  outcomeOf,
  partsOf,
  SCOPE,
  SECRET,
  TIMESTAMP,
} from '../../../../../test/support/fixtures/s3-examples.ts'
import { playS3 } from '../../../../../test/support/fixtures/s3-fixture.ts'
import { seed } from '../../../../../test/support/harness/seeds.ts'
import { authenticateForm, checkPolicy } from '../auth/form-policy.ts'
import { signV2, signV4 } from '../auth/signing.ts'
import { withForm } from '../payload/form.ts'

type Fields = Record<string, string>

const TYPE = 'multipart/form-data; boundary="edge"'
const partOf = (name: string, value: string, more = '') =>
  `--edge\r\nContent-Disposition: form-data; ${more}name="${name}"\r\n\r\n${value}\r\n`
const formOf = (fields: Fields, file: string) =>
  Object.entries(fields)
    .map(([name, value]) => partOf(name, value))
    .join('') +
  `${partOf('file', file, 'filename="C:\\\\$&; name=é.txt"; ')}${partOf('submit', 'Go')}--edge--\r\n`
const policyOf = (conditions: unknown[], expiration = '2999-01-01T00:00:00Z') =>
  Buffer.from(JSON.stringify({ expiration, conditions })).toString('base64')

function parse(body: string, partBytes = 1_000) {
  return outcomeOf(() =>
    withForm(partsOf(body, partBytes), TYPE, async ({ fields, filename, file }) => {
      let text = ''
      for await (const part of file) text += part
      return [Object.fromEntries(fields), filename, text]
    }),
  )
}

test('a form has the same fields and file, wherever its parts end', async () => {
  const file = '\r\n--edg\r\n-'
  for (const partBytes of [1, 5, 1_000])
    expect(await parse(formOf({ Key: 'ü', acl: '' }, file), partBytes)).toEqual([
      { key: 'ü', acl: '' },
      '$&; name=é.txt',
      file,
    ])
})

test.each([
  ['an end inside its file', 'IncompleteBody', formOf({}, 'text').replace(/xt\r.*/s, '')],
  ['no file', 'InvalidArgument', `${partOf('key', 'k')}--edge--\r\n`],
  [
    'a field without a name',
    'MalformedPOSTRequest',
    '--edge\r\nContent-Disposition: form-data\r\n\r\nx\r\n--edge--',
  ],
  ['a long preamble', 'MaxPostPreDataLengthExceededError', `${'a'.repeat(21_000)}\r\n${formOf({}, '')}`],
  ['too much after its file', 'MalformedPOSTRequest', formOf({}, '') + 'a'.repeat(41_000)],
  ['a field twice', 'MalformedPOSTRequest', formOf({ key: 'a', KEY: 'b' }, '')],
  [
    'large fields',
    'MaxPostPreDataLengthExceededError',
    formOf({ a: 'a'.repeat(15_000), b: 'b'.repeat(6_000) }, ''),
  ],
])('a form with %s yields %s', async (_, code, body) => expect(await parse(body)).toBe(code))

test.each(['x', '-x', ' ', '--', '--x', '', 'x: y\r\nContent-Disposition: form-data; name="a"\r\n'])(
  'a file with a line of the boundary and %j is refused, not cut short',
  async rest => {
    for (const partBytes of [1, 5, 1_000])
      expect(await parse(formOf({}, `a\r\n--edge${rest}\r\nb`), partBytes)).toBe('MalformedPOSTRequest')
  },
)

test('a form that is cut off is refused until the boundary after its file is whole', async () => {
  const body = `${partOf('key', 'k')}${partOf('file', 'a')}--edge--`
  for (let length = 0; length < body.length; length++)
    expect(await parse(body.slice(0, length))).toBe('IncompleteBody')
})

test.each(['Content-Type: text/plain', ' Content-Disposition: form-data; name="acl"'])(
  'a field with the header %j is refused, not dropped',
  async header => {
    expect(await parse(`--edge\r\n${header}\r\n\r\nx\r\n${formOf({}, 'a')}`)).toBe('MalformedPOSTRequest')
  },
)

test.each([
  ['', ''],
  ['filename="a\\"b.txt"; ', 'a"b.txt'],
  ["filename*=UTF-8''%C3%A9.txt; ", 'é.txt'],
])('the file with the parameter %j is named %j', async (parameter, filename) => {
  const body = `${partOf('key', 'k', 'filename="key"; ')}${partOf('File', 'a', parameter)}--edge--`
  expect(await parse(body)).toEqual([{ key: 'k' }, filename, 'a'])
})

test('a large file does not count towards the limit for fields', async () => {
  const [fields, file] = [{ a: 'a'.repeat(20_000) }, '\r\n--edg'.repeat(30_000)]
  for (const partBytes of [999, 1e6])
    expect(await parse(formOf(fields, file), partBytes)).toEqual([fields, expect.any(String), file])
})

test('a file that resembles the boundary arrives unchanged', () => {
  const files = fc.string({ unit: fc.constantFrom('\r', '\n', '\r\n', '-', '\r\n--edg', 'x') })
  return fc.assert(
    fc.asyncProperty(files, fc.integer({ min: 1, max: 40 }), async (file, partBytes) => {
      expect(await parse(formOf({ a: file }, file), partBytes)).toEqual([
        { a: file },
        expect.any(String),
        file,
      ])
    }),
    { seed },
  )
})

test('a damaged form is read or refused with an error of S3, and never hangs', () => {
  const tokens = ['\r\n', '--edge', '--', ';', '=', '"', 'Content-Type: a/b; charset=', 'constructor']
  const unit = fc.constantFrom(...tokens, '--edge\r\nContent-Disposition: form-data', partOf('file', 'a'))
  return fc.assert(
    fc.asyncProperty(
      fc.string({ unit, size: 'medium' }),
      fc.integer({ min: 1, max: 200 }),
      async (body, partBytes) => {
        const outcome = await parse(body, partBytes)
        if (!Array.isArray(outcome))
          expect(outcome).toMatch(/^(MalformedPOSTRequest|InvalidArgument|IncompleteBody)$/)
      },
    ),
    { seed },
  )
})

const BUCKET = { bucket: 'b' }
test.each<[string, string | undefined, unknown[], Fields, string?]>([
  ['fields that fit', undefined, [BUCKET, ['StArTs-With', '$Key', 'a/']], { key: 'a/b', 'x-ignore-c': '' }],
  ['another prefix', 'AccessDenied', [BUCKET, ['starts-with', '$key', 'a/']], { key: 'b/a/' }],
  ['another bucket', 'AccessDenied', [{ bucket: 'c' }], {}],
  ['no condition for the bucket', 'AccessDenied', [], {}],
  ['no condition for a field', 'AccessDenied', [BUCKET], { 'x-amz-meta-a': 'b' }],
  ['a missing field', 'AccessDenied', [BUCKET, ['eq', '$acl', 'private']], {}],
  [
    'a second type',
    'AccessDenied',
    [BUCKET, ['starts-with', '$Content-Type', 'image/']],
    { 'content-type': 'image/png,text/html' },
  ],
  ['its time in the past', 'AccessDenied', [BUCKET], {}, '2013-05-23T23:59:59.000Z'],
  ['no valid time', 'InvalidPolicyDocument', [BUCKET], {}, '2999-99-01T00:00:00Z'],
  ['an unknown condition', 'InvalidPolicyDocument', [BUCKET, ['ends-with', '$key', 'a']], {}],
  ['half a range', 'InvalidPolicyDocument', [BUCKET, ['content-length-range', 0]], {}],
])('a policy with %s yields %s', async (_, code, conditions, fields, expiration) => {
  const all = new Map(Object.entries({ ...BUCKET, ...fields, policy: policyOf(conditions, expiration) }))
  expect(await outcomeOf(() => void checkPolicy(all, NOW_MS))).toBe(code)
})

test.each([
  ['a:b', undefined],
  ['k"}],"\\u0063onditions":[{"bucket":"b"},{"key":"a:b', 'InvalidPolicyDocument'],
  ['k","key":"a:b', 'InvalidPolicyDocument'],
  ['a:b"}],"other":[{"a":"', 'InvalidPolicyDocument'],
])('a policy whose signer has not escaped the key %s yields %s', async (key, code) => {
  const text = `{"expiration":"2999-01-01T00:00:00Z","conditions":[{"bucket":"b"},{"key":"${key}"}]}`
  const all = new Map(Object.entries({ ...BUCKET, key: 'a:b', policy: btoa(text) }))
  expect(await outcomeOf(() => void checkPolicy(all, NOW_MS))).toBe(code)
})

const V4 = {
  'x-amz-algorithm': 'AWS4-HMAC-SHA256',
  'x-amz-credential': `${KEY_ID}/${SCOPE}`,
  'x-amz-date': TIMESTAMP,
}

test('the signature of a form covers its policy', async () => {
  const signer = (fields: Fields) => outcomeOf(() => authenticateForm(new Map(Object.entries(fields)), KEYS))
  const v2 = { awsaccesskeyid: KEY_ID, signature: signV2(SECRET, Buffer.from('p')) }
  for (const fields of [v2, { ...V4, 'x-amz-signature': signV4(SECRET, SCOPE, 'p') }]) {
    expect(await signer({ ...fields, policy: 'p' })).toBe('ann')
    expect(await signer({ ...fields, policy: 'q' })).toBe('SignatureDoesNotMatch')
    expect(await signer(fields)).toBe('InvalidArgument')
  }
  expect(await signer({ ...V4, policy: 'p' })).toBe('InvalidArgument')
})

test('PostObject stores the file of a signed form, and nothing of another', () =>
  playS3(
    async s3 => {
      const expires = `AWSAccessKeyId=${KEY_ID}&Expires=9999999999`
      const signed = (method: string, path: string) => {
        const signature = signV2(SECRET, Buffer.from(`${method}\n\n\n9999999999\n${path}`))
        return s3(`${method} ${path}?${expires}&Signature=${encodeURIComponent(signature)}`)
      }
      const post = (fields: Fields, file: string) =>
        s3('POST /photos', { headers: { 'content-type': TYPE }, body: formOf(fields, file) })
      const upload = (more: Fields, file = 'abc') => {
        const fields = { ...V4, key: 'up/$'.concat('{filename}'), ...more }
        const named = Object.keys(fields).map(name => ['starts-with', `$${name}`, ''])
        const policy = policyOf([{ bucket: 'photos' }, ['content-length-range', 2, '3'], ...named])
        return post({ ...fields, policy, 'x-amz-signature': signV4(SECRET, SCOPE, policy) }, file)
      }
      const path = `/photos/up/${encodeURIComponent('$&; name=é.txt')}`
      await signed('PUT', '/photos')
      expect((await post({ key: 'k' }, 'abc')).code).toBe('AccessDenied')
      expect((await upload({}, 'a')).code).toBe('EntityTooSmall')
      expect((await upload({}, 'abcd')).code).toBe('EntityTooLarge')
      expect((await upload({ acl: 'public-read' })).code).toBe('AccessControlListNotSupported')
      expect((await upload({ 'x-amz-checksum-crc32': 'AAAAAA==' })).code).toBe('BadDigest')
      expect((await signed('GET', '/photos')).all('Key')).toEqual([])

      expect((await upload({ 'Content-Type': 'image/png' })).status).toBe(204)
      expect(await signed('GET', path)).toMatchObject({
        text: 'abc',
        headers: { 'content-type': 'image/png' },
      })
      expect((await upload({ key: 'k', success_action_status: '201' })).all('Key')).toEqual(['k'])
      const { status, headers } = await upload({ key: 'k', success_action_redirect: 'http://site/?a=b' })
      expect([status, headers.location]).toEqual([
        303,
        'http://site/?a=b&bucket=photos&key=k&etag=%22900150983cd24fb0d6963f7d28e17f72%22',
      ])
    },
    { settings: { 'loggerhead.s3.access.key.id': KEY_ID, 'loggerhead.s3.secret.access.key': SECRET } },
  ))
