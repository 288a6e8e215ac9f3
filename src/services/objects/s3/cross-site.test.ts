import { expect, test } from 'vitest'
import { playS3 } from '../../../../test/support/fixtures/s3-fixture.ts'

const STATEMENT = {
  Effect: 'Allow',
  Principal: '*',
  Action: 's3:GetObject',
  Resource: 'arn:aws:s3:::site/pub/*',
}
const policyOf = (changes = {}) => JSON.stringify({ Statement: [{ ...STATEMENT, ...changes }] })

test('a policy makes a prefix readable for everybody, and nothing else', () =>
  playS3(async s3 => {
    for (const line of ['PUT /site', 'PUT /site/pub/a', 'PUT /site/private']) await s3(line)
    const stranger = async (line: string) => (await s3(line, { from: '10.0.0.9' })).status
    for (const changes of [
      { Effect: 'Deny' },
      { Condition: {} },
      { Principal: { AWS: 'ann' } },
      { Action: ['s3:GetObject', 's3:PutObject'] },
      { Resource: 'arn:aws:s3:::site/*.png' },
    ])
      expect((await s3('PUT /site?policy', { body: policyOf(changes) })).code).toBe('NotImplemented')
    for (const body of ['{', '{}', policyOf({ Resource: 'arn:aws:s3:::other/*' })])
      expect((await s3('PUT /site?policy', { body })).code).toBe('MalformedPolicy')
    expect(await stranger('GET /site/pub/a')).toBe(403)

    await s3('PUT /site?policy', { body: policyOf({ Principal: { AWS: ['*'] } }) })
    expect((await s3('GET /site?policy')).text).toBe(policyOf({ Principal: { AWS: ['*'] } }))
    expect((await s3('GET /site?policyStatus')).all('IsPublic')).toEqual(['true'])
    expect([await stranger('GET /site/pub/a'), await stranger('HEAD /site/pub/b')]).toEqual([200, 404])
    for (const path of [
      '',
      'site',
      'none/a',
      'site/private',
      'site/pub/a?tagging',
      'site/pub/a?versionId=null',
    ])
      expect(await stranger(`GET /${path}`), path).toBe(403)
    expect([await stranger('PUT /site/pub/a'), await stranger('DELETE /site?policy')]).toEqual([403, 403])
    await s3('DELETE /site?policy')
    expect(await stranger('GET /site/pub/a')).toBe(403)
  }))

const CORS = `<CORSConfiguration><CORSRule><AllowedOrigin>https://*.example.com</AllowedOrigin>\
<AllowedMethod>PUT</AllowedMethod><AllowedHeader>X-Amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader>\
<MaxAgeSeconds>5</MaxAgeSeconds></CORSRule></CORSConfiguration>`

test('a page can use an open port only as CORS rules and policies allow', () =>
  playS3(
    async s3 => {
      for (const line of ['PUT /site', 'PUT /site/pub/a', 'PUT /site/a', 'PUT /other', 'PUT /other/a'])
        await s3(line)
      await s3('PUT /site?policy', { body: policyOf() })
      expect((await s3('PUT /site?cors', { body: CORS.replace('PUT', 'PATCH') })).code).toBe('InvalidRequest')
      await s3('PUT /site?cors', { body: CORS })
      expect((await s3('GET /site?cors')).all('CORSRule')).toEqual(
        /<CORSRule>(.*)<\/CORSRule>/.exec(CORS)!.slice(1),
      )
      const app = { origin: 'https://app.example.com' }
      const asking = {
        ...app,
        'access-control-request-method': 'PUT',
        'access-control-request-headers': 'x-amz-date',
      }
      const image = { 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'image' }
      const presigned = 'GET /site/a?AWSAccessKeyId=a&Signature=b&Expires=9999999999'
      const cases: [string, Record<string, string>, number][] = [
        ['OPTIONS /site/a', asking, 200],
        ['OPTIONS /site/a', { ...asking, 'access-control-request-headers': 'x-amz-date, range' }, 403],
        ['OPTIONS /none/a', asking, 403],
        ['OPTIONS /site/a', {}, 400],
        ['PUT /site/a', app, 200],
        ['PUT /site/a', { origin: 'https://example.com.evil.org' }, 403],
        ['PUT /site/a', { origin: 'null' }, 403],
        ['PUT /site/a', { ...app, 'x-amz-copy-source': 'other/a' }, 403],
        ['PUT /site?cors', app, 403],
        ['PUT /other/a', app, 403],
        ['POST /other', app, 403],
        ['POST /other?delete', app, 403],
        ['GET /site/a', app, 403],
        ['GET /', app, 403],
        ['GET /site/a', image, 403],
        ['GET /site/pub/a', image, 200],
        [presigned, image, 403],
        [presigned, { ...image, referer: 'http://localhost:3000/' }, 200],
        [presigned, { ...image, referer: 'http://127.0.0.1.evil.org/' }, 403],
        [presigned, { ...image, 'sec-fetch-site': 'same-site' }, 200],
        [presigned, { ...image, 'sec-fetch-dest': 'document' }, 200],
        ['GET /a', { ':authority': 'site.s3.example.com' }, 200],
        ['GET /site/a', { ':authority': 'evil.org' }, 403],
        ['GET /a', { ':authority': 'site.broker-1' }, 403],
      ]
      for (const [line, headers, status] of cases)
        expect((await s3(line, { headers })).status, `${line} ${JSON.stringify(headers)}`).toBe(status)

      const allowed = { 'access-control-allow-origin': app.origin, 'access-control-expose-headers': 'ETag' }
      expect((await s3('OPTIONS /site/a', { headers: asking })).headers).toMatchObject({
        ...allowed,
        'access-control-allow-headers': 'x-amz-date',
        'access-control-max-age': '5',
      })
      expect((await s3('PUT /site/a?retention', { headers: app })).headers).toMatchObject({
        ...allowed,
        ':status': '501',
      })
      expect((await s3('GET /site/pub/a', { headers: image })).headers['cross-origin-resource-policy']).toBe(
        'cross-origin',
      )
      expect(
        (
          await s3(
            'GET /site/a?response-content-type=text/html&AWSAccessKeyId=a&Signature=b&Expires=9999999999',
          )
        ).headers,
      ).toMatchObject({
        'content-type': 'text/html',
        'content-security-policy': 'sandbox allow-downloads',
        'cross-origin-resource-policy': 'same-origin',
      })
    },
    { settings: { 'loggerhead.http.allowed.hosts': 's3.example.com' } },
  ))
