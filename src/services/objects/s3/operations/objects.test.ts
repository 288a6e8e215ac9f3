/** @module-tag system */
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { playS3, type S3Options, type SendS3 } from '../../../../../test/support/fixtures/s3-fixture.ts'
import { CHUNK_BYTES } from '../../state/model.ts'

const md5Of = (bytes: string | Buffer) => createHash('md5').update(bytes).digest('hex')
const crcOf = (bytes: string | Buffer) =>
  Buffer.from(crc32(bytes).toString(16).padStart(8, '0'), 'hex').toString('base64')
const VERSIONING = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
const DIGITS = '0123456789'
const ETAG = `"${md5Of(DIGITS)}"`

/** Sends requests in their order. Each expects the code of an error, or else a status and a body. */
async function expectAll(s3: SendS3, rows: [string, S3Options['headers'], string, body?: string][]) {
  for (const [line, headers = {}, expected, body = ''] of rows) {
    const { code, status, text } = await s3(line, { headers, body })
    expect(code ?? `${status} ${text}`.trim(), `${line} ${JSON.stringify(headers)} ${body}`).toMatch(
      RegExp(`^${expected}`),
    )
  }
}

test('an object is read by ranges and conditions, and is written and deleted only if its condition holds', () =>
  playS3(async s3 => {
    await s3('PUT /one')
    const own = {
      'content-type': 'text/plain',
      'x-amz-meta-a': 'Ã\xa0',
      'x-amz-checksum-crc32': crcOf(DIGITS),
    }
    const sent = { ...own, 'content-encoding': 'aws-chunked, gzip', 'x-amz-tagging': 'k=v' }
    await s3('PUT /one/k', { body: DIGITS, headers: sent })
    const mode = { 'x-amz-checksum-mode': 'ENABLED' }
    const { headers } = await s3('HEAD /one/k', { headers: mode })
    expect(headers).toMatchObject({
      ...own,
      etag: ETAG,
      'content-encoding': 'gzip',
      'x-amz-tagging-count': '1',
    })
    const ranged = await s3('GET /one/k', { headers: { ...mode, range: 'bytes=2-3' } })
    expect([ranged.headers['content-range'], ranged.headers['x-amz-checksum-crc32']]).toEqual([
      'bytes 2-3/10',
      undefined,
    ])
    await expectAll(s3, [
      ['GET /one/k', { range: 'bytes=7-99' }, '206 789$'],
      ['GET /one/k', { range: 'bytes=-2', 'if-range': ETAG }, '206 89$'],
      ['GET /one/k', { range: 'bytes=-2', 'if-range': '"old"' }, `200 ${DIGITS}`],
      ['GET /one/k', { range: 'bytes=0-1,4-5' }, `200 ${DIGITS}`],
      ['GET /one/k', { range: 'bytes=5-4' }, `200 ${DIGITS}`],
      ['GET /one/k', { range: 'bytes=10-' }, 'InvalidRange'],
      ['GET /one/k', { range: 'bytes=-0' }, 'InvalidRange'],
      ['GET /one/k?partNumber=2', {}, 'InvalidPartNumber'],
      ['GET /one/k', { 'if-modified-since': headers['last-modified']! }, '304$'],
      ['GET /one/k', { 'if-match': '"old"' }, 'PreconditionFailed'],
      ['GET /one/k?response-content-type=text/html', {}, 'InvalidRequest'],
      ['PUT /one/k', { 'if-none-match': '*' }, 'PreconditionFailed'],
      ['PUT /one/k', { 'x-amz-meta-a': 'x'.repeat(2_048) }, 'MetadataTooLarge'],
      ['PUT /one/k', { 'x-amz-tagging': 'k=1&k=2' }, 'InvalidTag'],
      ['PUT /one/k', { 'content-length': `${5 * 2 ** 30 + 1}` }, 'EntityTooLarge'],
      ['DELETE /one/k', { 'if-match': '"old"' }, 'PreconditionFailed'],
      ['DELETE /one/k?tagging', {}, '204'],
      ['GET /one/k?tagging', {}, '200 .*\n.*<TagSet></TagSet>'],
    ])
    const objects = ['<Key>k</Key><ETag>old</ETag>', '<Key>none</Key>', `<Key>k</Key><ETag>${ETAG}</ETag>`]
    const body = `<Delete><Quiet>true</Quiet>${objects.map(one => `<Object>${one}</Object>`).join('')}</Delete>`
    const { all } = await s3('POST /one?delete', { body })
    expect([all('Code'), all('Deleted'), (await s3('GET /one/k')).code]).toEqual([
      ['PreconditionFailed'],
      [],
      'NoSuchKey',
    ])
  }))

test('a copy takes or replaces what its source has, within a bucket and between two', () =>
  playS3(async s3 => {
    for (const line of ['PUT /one', 'PUT /two']) await s3(line)
    await s3('PUT /one?versioning', { body: VERSIONING })
    const put = await s3('PUT /one/%C3%A4%3F', {
      body: DIGITS,
      headers: { 'x-amz-meta-a': '1', 'x-amz-tagging': 'k=v' },
    })
    await s3('DELETE /one/%C3%A4%3F')
    const from = { 'x-amz-copy-source': `one/%C3%A4%3F?versionId=${put.headers['x-amz-version-id']}` }
    for (const target of ['/one/c', '/two/c']) {
      const copy = async (headers: object) => {
        await s3(`PUT ${target}`, { headers: { ...from, 'x-amz-meta-a': '2', ...headers } })
        const got = await s3(`GET ${target}`)
        return [got.text, got.headers['x-amz-meta-a'], got.headers['x-amz-tagging-count']]
      }
      expect(await copy({ 'x-amz-metadata-directive': 'REPLACE' })).toEqual([DIGITS, '2', '1'])
      expect(await copy({ 'x-amz-tagging-directive': 'REPLACE' })).toEqual([DIGITS, '1', undefined])
      await expectAll(s3, [
        [`PUT ${target}`, { ...from, 'x-amz-copy-source-if-none-match': ETAG }, 'PreconditionFailed'],
        [`PUT ${target}`, { ...from, 'if-none-match': '*' }, 'PreconditionFailed'],
        [`PUT ${target}`, { 'x-amz-copy-source': '/one/%C3%A4%3F' }, 'NoSuchKey'],
        [`PUT ${target}`, { 'x-amz-copy-source': target }, 'InvalidRequest'],
      ])
      const headers = { 'x-amz-copy-source': target, 'x-amz-checksum-algorithm': 'CRC32' }
      expect((await s3(`PUT ${target}`, { headers })).all('ChecksumCRC32')).toEqual([crcOf(DIGITS)])
    }
  }))

test('an upload is completed only with the right parts, and only once', () =>
  playS3(async s3 => {
    await s3('PUT /one')
    await s3('PUT /one?versioning', { body: VERSIONING })
    await s3('PUT /one/digits', { body: DIGITS })
    const plan = { 'x-amz-checksum-algorithm': 'CRC32', 'x-amz-checksum-type': 'FULL_OBJECT' }
    const upload = `/one/k?uploadId=${(await s3('POST /one/k?uploads', { headers: plan })).all('UploadId')[0]}`
    const large = Buffer.alloc(20 * CHUNK_BYTES + 1, 'abcdefg')
    const whole = Buffer.concat([large, Buffer.from('234')])
    await s3(`PUT ${upload}&partNumber=2`, { body: large })
    await s3(`PUT ${upload}&partNumber=3`, { body: 'small' })
    const source = { 'x-amz-copy-source': 'one/digits', 'x-amz-copy-source-range': 'bytes=2-4' }
    await s3(`PUT ${upload}&partNumber=7`, { headers: source })
    expect((await s3(`GET ${upload}&part-number-marker=2&max-parts=1`)).all('Size')).toEqual(['5'])
    const etags: Record<number, string> = { 2: md5Of(large), 3: md5Of('small'), 7: md5Of('234') }
    const listOf = (...numbers: number[]) =>
      `<CompleteMultipartUpload>${numbers.map(n => `<Part><PartNumber>${n}</PartNumber><ETag>"${etags[n]}"</ETag></Part>`).join('')}</CompleteMultipartUpload>`
    const [line, body] = [`POST ${upload}`, listOf(2, 7)]
    await expectAll(s3, [
      [`PUT ${upload}&partNumber=1`, { ...source, 'x-amz-copy-source-range': 'bytes=2-10' }, 'InvalidRange'],
      [`PUT ${upload}&partNumber=1`, { 'x-amz-sdk-checksum-algorithm': 'SHA1' }, 'InvalidRequest'],
      [line, {}, 'InvalidPartOrder', listOf(7, 2)],
      [line, {}, 'InvalidPart$', listOf(2, 4)],
      [line, {}, 'InvalidPart$', body.replace(etags[7]!, etags[3]!)],
      [line, {}, 'InvalidPart$', body.replace('</Part>', '<ChecksumCRC32>AAAAAA==</ChecksumCRC32></Part>')],
      [line, {}, 'EntityTooSmall', listOf(3, 7)],
      [line, { 'x-amz-mp-object-size': '1' }, 'InvalidRequest', body],
      [line, { 'x-amz-checksum-crc32': crcOf(large) }, 'BadDigest', body],
      [line, { 'if-match': '*' }, 'NoSuchKey', body],
    ])
    const complete = () =>
      s3(line, { body, headers: { 'x-amz-checksum-crc32': crcOf(whole), 'if-none-match': '*' } })
    const [first, again] = [await complete(), await complete()]
    expect(first.all('ETag')).toEqual([`&quot;${md5Of(Buffer.from(etags[2]! + etags[7], 'hex'))}-2&quot;`])
    expect([again.text, again.headers['x-amz-version-id']]).toEqual([
      first.text,
      first.headers['x-amz-version-id'],
    ])
    expect(md5Of((await s3('GET /one/k')).body)).toBe(md5Of(whole))
    const part = await s3('GET /one/k?partNumber=2', { headers: { 'x-amz-checksum-mode': 'ENABLED' } })
    expect(part.headers).toMatchObject({ 'x-amz-mp-parts-count': '2', 'x-amz-checksum-crc32': crcOf('234') })
    await expectAll(s3, [
      ['GET /one/k', { range: 'bytes=-4' }, `206 ${whole.subarray(-4)}$`],
      [
        'GET /one/k?attributes',
        { 'x-amz-object-attributes': 'ObjectParts' },
        '200 .*\n.*>2</PartNumber><Size>3<',
      ],
      [line, {}, 'NoSuchUpload', listOf(2)],
      [`DELETE ${upload}`, {}, 'NoSuchUpload'],
    ])
  }))

test('a lifecycle comes back as it was sent, and its leader deletes what has expired', () =>
  playS3(async (s3, { cluster }) => {
    const rulesOf = (rule: string) => `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`
    const filter = '<Filter><And><Prefix>a</Prefix><Tag><Key>k</Key><Value>v</Value></Tag></And></Filter>'
    const rule = `<ID>old</ID>${filter}<Status>Enabled</Status><Expiration><Date>1970-01-01T00:00:00.000Z</Date></Expiration>`
    const line = 'PUT /one?lifecycle'
    await expectAll(s3, [
      ['PUT /one', {}, '200'],
      ['GET /one?lifecycle', {}, 'NoSuchLifecycleConfiguration'],
      [line, {}, 'NotImplemented', rulesOf(`${rule}<Transition><Days>1</Days></Transition>`)],
      [line, {}, 'InvalidArgument', rulesOf(rule.replace('T00', 'T01'))],
      [line, {}, 'InvalidArgument', rulesOf(`${rule}</Rule><Rule>${rule}`)],
      [line, {}, 'MalformedXML', rulesOf(rule.replace(/<\/?And>/g, ''))],
      [line, {}, 'MalformedXML', rulesOf(rule.replace(filter, '<Filter>a</Filter>'))],
      [line, {}, 'MalformedXML', rulesOf(rule.replace(/<\/?Prefix>/g, ''))],
      [line, {}, 'MalformedXML', rulesOf(rule.replace('>a<', '><Value>a</Value><'))],
      [line, {}, '200', rulesOf(rule)],
    ])
    expect((await s3('GET /one?lifecycle')).all('Rule')).toEqual([rule])
    await s3('PUT /one/a1')
    const { headers } = await s3('PUT /one/a2', { headers: { 'x-amz-tagging': 'k=v' } })
    expect(headers['x-amz-expiration']).toBe('expiry-date="Thu, 01 Jan 1970 00:00:00 GMT", rule-id="old"')
    await cluster.pause(2_000)
    expect((await s3('GET /one')).all('Key')).toEqual(['a1'])
  }))

test('a deletion with a condition adds no delete marker where there is no object', () =>
  playS3(async s3 => {
    await s3('PUT /one')
    await s3('PUT /one?versioning', { body: VERSIONING })
    await expectAll(s3, [
      ['DELETE /one/k', { 'if-match': ETAG }, '204'],
      ['PUT /one/k', {}, '200', DIGITS],
      ['DELETE /one/k', { 'if-match': ETAG }, '204'],
      ['DELETE /one/k', { 'if-match': ETAG }, 'PreconditionFailed'],
      ['DELETE /one/k', { 'if-match': '*' }, '204'],
    ])
    expect((await s3('GET /one?versions')).all('DeleteMarker')).toHaveLength(1)
  }))

test('a listing of versions goes on after a null version that its client has deleted', () =>
  playS3(async s3 => {
    for (const line of ['PUT /one', 'PUT /one/k', 'PUT /one/l']) await s3(line)
    await s3('PUT /one?versioning', { body: VERSIONING })
    await s3('PUT /one/k')
    const [marker] = (await s3('GET /one?versions&max-keys=2')).all('NextVersionIdMarker')
    await s3('DELETE /one/k?versionId=null')
    expect((await s3(`GET /one?versions&key-marker=k&version-id-marker=${marker}`)).all('Key')).toEqual(['l'])
  }))

test('a completion can be repeated if a late retry of a part overtakes it', () =>
  playS3(async s3 => {
    await s3('PUT /one')
    const path = `/one/k?uploadId=${(await s3('POST /one/k?uploads')).all('UploadId')[0]}`
    const part = `<Part><PartNumber>1</PartNumber><ETag>${ETAG}</ETag></Part>`
    const upload = () => s3(`PUT ${path}&partNumber=1`, { body: DIGITS })
    const complete = () =>
      s3(`POST ${path}`, { body: `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>` })
    await upload()
    const [, overtaken] = await Promise.all([upload(), complete()])
    expect([overtaken.code, (await complete()).status]).toEqual(['ServiceUnavailable', 200])
    expect((await s3('GET /one/k')).text).toBe(DIGITS)
  }))

test('a page ends early if its names are full of characters that XML escapes', () =>
  playS3(async s3 => {
    await s3('PUT /one')
    for (let index = 10; index < 62; index++) await s3(`PUT /one/${index}${'%22'.repeat(1_000)}`)
    const { text } = await s3('GET /one?list-type=2')
    expect(text).toContain('<KeyCount>50<')
    const [, token] = /<NextContinuationToken>(.+?)</.exec(text)!
    expect((await s3(`GET /one?list-type=2&continuation-token=${token}`)).text).toContain('<KeyCount>2<')
  }))
