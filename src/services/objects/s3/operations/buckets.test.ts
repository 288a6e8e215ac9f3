import { expect, test } from 'vitest'
import { playS3, type SendS3 } from '../../../../../test/support/fixtures/s3-fixture.ts'

const VERSIONING = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'

test('a bucket is created, listed, configured and deleted', () =>
  playS3(async s3 => {
    const outcome = async (line: string, body = '') => {
      const { code, status } = await s3(line, { body })
      return code ?? status
    }
    for (const name of ['ab', 'Abc', 'a_c', 'a..c', 'a.-c', 'abc-', '10.0.0.1', 'a'.repeat(64)])
      expect(await outcome(`PUT /${name}`), name).toBe('InvalidBucketName')
    const region =
      '<CreateBucketConfiguration><LocationConstraint>eu</LocationConstraint></CreateBucketConfiguration>'
    const tags = '<Tagging><TagSet><Tag><Key>k</Key><Value> v</Value></Tag></TagSet></Tagging>'
    const steps: [line: string, outcome: string | number, body?: string][] = [
      ['HEAD /one', 404],
      ['GET /one?encryption', 'NoSuchBucket'],
      ['PUT /one', 'NotImplemented', region.replaceAll('LocationConstraint', 'Bucket')],
      ['PUT /one', 200, region],
      ['PUT /one', 'BucketAlreadyOwnedByYou', region],
      ['PUT /one', 200],
      ['PUT /two', 200],
      ['HEAD /one', 200],
      ['GET /one?object-lock', 'ObjectLockConfigurationNotFoundError'],
      ['PUT /one?versioning', 'MalformedXML', VERSIONING.replace('Enabled', 'On')],
      ['PUT /one?versioning', 'NotImplemented', VERSIONING.replace('<S', '<MfaDelete>Enabled</MfaDelete><S')],
      ['PUT /one?tagging', 204, tags],
      ['PUT /two?tagging', 204, tags],
      ['DELETE /two?tagging', 204],
      ['GET /two?tagging', 'NoSuchTagSet'],
      ['GET /one/k?acl', 'NoSuchKey'],
      ['PUT /one/k', 200],
      ['DELETE /one', 'BucketNotEmpty'],
      ['DELETE /one/k', 204],
      ['PUT /one?versioning', 200, VERSIONING],
    ]
    for (const [line, expected, body] of steps) expect(await outcome(line, body), line).toBe(expected)
    expect((await s3('GET /one?tagging')).all('Value')).toEqual([' v'])
    expect(
      (await s3('GET /?versioning', { headers: { ':authority': 'one.localhost' } })).all('Status'),
    ).toEqual(['Enabled'])
    const acl = (await s3('GET /one?acl')).text
    expect(await outcome('PUT /one?acl', acl)).toBe(200)
    expect(await outcome('PUT /one?acl', acl.replace('FULL_CONTROL', 'READ'))).toBe(
      'AccessControlListNotSupported',
    )

    const first = await s3('GET /?max-buckets=1')
    const second = await s3(`GET /?max-buckets=1&continuation-token=${first.all('ContinuationToken')}`)
    expect([first.all('Name'), second.all('Name'), second.all('ContinuationToken')]).toEqual([
      ['one'],
      ['two'],
      [],
    ])
    expect((await s3('GET /?prefix=t')).all('Name')).toEqual(['two'])
    expect([await outcome('DELETE /one'), await outcome('GET /one'), await outcome('PUT /one')]).toEqual([
      204,
      'NoSuchBucket',
      200,
    ])
    expect((await s3('GET /one?versioning')).all('Status')).toEqual([])
  }))

/** Follows a listing to its end, one item at a time. `markers` maps its parameters to their elements. */
async function walk(s3: SendS3, line: string, markers: Record<string, string>): Promise<string[]> {
  const items: string[] = []
  for (let next = ''; ;) {
    const { all, text } = await s3(`${line}&encoding-type=url${next}`)
    const [prefix] = /(?<=<CommonPrefixes><Prefix>)[^<]*/.exec(text) ?? []
    items.push(
      decodeURIComponent(prefix ?? all('Key')[0]!) + (text.includes('<DeleteMarker>') ? ' (deleted)' : ''),
    )
    if (all('IsTruncated')[0] === 'false') return items
    next = Object.entries(markers)
      .map(([name, element]) => `&${name}=${all(element)}`)
      .join('')
  }
}

test('each listing can be followed page by page, in the order of UTF-8', () =>
  playS3(async s3 => {
    await s3('PUT /bucket')
    await s3('PUT /bucket?versioning', { body: VERSIONING })
    for (const key of ['😀', '\uff5e', 'a b+\x01', 'dir::1', 'dir::2', 'gone', '😀']) {
      await s3(`PUT /bucket/${encodeURIComponent(key)}`, { body: key })
      await s3(`POST /bucket/${encodeURIComponent(key)}?uploads`)
    }
    await s3('DELETE /bucket/gone')
    const [start, end] = [
      ['a b+\x01', 'dir::'],
      ['\uff5e', '😀'],
    ]
    const line = 'GET /bucket?delimiter=::&max-keys=1'
    expect(await walk(s3, line, { marker: 'NextMarker' })).toEqual([...start, ...end])
    expect(
      await walk(s3, `${line}&list-type=2&start-after=b`, { 'continuation-token': 'NextContinuationToken' }),
    ).toEqual(['dir::', ...end])
    const versions = { 'key-marker': 'NextKeyMarker', 'version-id-marker': 'NextVersionIdMarker' }
    expect(await walk(s3, `${line}&versions`, versions)).toEqual([
      ...start,
      'gone (deleted)',
      'gone',
      ...end,
      '😀',
    ])
    const uploads = { 'key-marker': 'NextKeyMarker', 'upload-id-marker': 'NextUploadIdMarker' }
    expect(await walk(s3, `${line.replace('keys', 'uploads')}&uploads`, uploads)).toEqual([
      ...start,
      'gone',
      ...end,
      '😀',
    ])

    const empty = await s3('GET /bucket?list-type=2&max-keys=0')
    expect([empty.all('KeyCount'), empty.all('IsTruncated')]).toEqual([['0'], ['false']])
    const owned = await s3('GET /bucket?list-type=2&prefix=a+b&fetch-owner=true')
    expect([owned.all('Key'), owned.all('Size'), owned.all('ID')]).toEqual([
      ['a b+&#x1;'],
      ['5'],
      ['loggerhead'],
    ])
    for (const query of [
      'max-keys=-1',
      'encoding-type=x',
      'list-type=2&continuation-token=x',
      'versions&version-id-marker=null',
    ])
      expect((await s3(`GET /bucket?${query}`)).code, query).toBe('InvalidArgument')
  }))
