import { expect, test } from 'vitest'
import type { HttpRequest } from '../../../base/http/http.ts'
import type { CommandError } from '../../../blob-log/blob-log.ts'
import { OPERATIONS } from './operations/index.ts'
import { parseRequest } from './request.ts'
import { routerOf } from './routing.ts'

const route = routerOf(OPERATIONS)

function parse(line: string, headers: Record<string, string> = {}) {
  const [method, url] = line.split(' ')
  const request = {
    method,
    url,
    header: (name: string) => headers[name],
    headerNames: () => Object.keys(headers),
  }
  return parseRequest(request as unknown as HttpRequest, ['s3.localhost', 'localhost'])
}

test.each([
  ['/b/a//b', 'localhost:9000', 'b', 'a//b'],
  ['/b//a', '127.0.0.1', 'b', '/a'],
  ['/b/a/../c/.', '[::1]:9000', 'b', 'a/../c/.'],
  ['/b/a+b%20\\%2F%25%C3%A9\xc3\xa9?x-id=1', 'other.example', 'b', 'a+b \\/%éé'],
  ['/b/', 's3.localhost', 'b', ''],
  ['//a/b', 'My.Photos.localhost.:9000', 'my.photos', '/a/b'],
  ['/', 'b.s3.localhost', 'b', ''],
])('the path %s on %s names the bucket %j and the key %j', (path, host, bucketName, key) => {
  expect(parse(`GET ${path}`, { host })).toMatchObject({ bucketName, key })
})

test.each<[string, string, Record<string, string>?]>([
  ['GET /b/%ff', 'InvalidURI'],
  ['GET /b/%', 'InvalidURI'],
  ['GET /b?prefix=%ED%A0%80', 'InvalidURI'],
  ['GET //k', 'InvalidURI'],
  ['GET /b?prefix=a&prefix=b', 'InvalidArgument'],
  [`GET /b/${'%C3%A9'.repeat(512)}`, 'GetObject'],
  [`GET /b/${'%C3%A9'.repeat(512)}a`, 'KeyTooLongError'],
  ['PUT /b/k?x-id=PutObject', 'PutObject'],
  ['PUT /b/k?retention', 'NotImplemented'],
  ['PUT /b/k?partNumber=1', 'NotImplemented'],
  ['PUT /b/k?x-amz-acl=public-read', 'NotImplemented'],
  ['PUT /b/k?tagging&acl', 'NotImplemented'],
  ['DELETE /b?website', 'NotImplemented'],
  ['GET /b/k?torrent', 'NotImplemented'],
  ['GET /b/k?v=2', 'GetObject'],
  ['POST /b/k?select&select-type=2', 'NotImplemented'],
  ['PATCH /b/k', 'MethodNotAllowed'],
  ['PUT /b/k', 'CopyObject', { 'x-amz-copy-source': 'b/a' }],
  ['PUT /b/k', 'PutObject', { 'x-amz-acl': 'private', 'x-amz-storage-class': 'STANDARD' }],
  ['PUT /b/k', 'AccessControlListNotSupported', { 'x-amz-acl': 'public-read' }],
  ['PUT /b/k', 'AccessControlListNotSupported', { 'x-amz-grant-read': 'id=1' }],
  ['PUT /b/k', 'NotImplemented', { 'x-amz-storage-class': 'GLACIER' }],
  ['PUT /b/k', 'NotImplemented', { 'x-amz-server-side-encryption': 'AES256' }],
  ['GET /b/k', 'NotImplemented', { 'x-amz-server-side-encryption-customer-key': 'k' }],
  ['PUT /b/k', 'NotImplemented', { 'x-amz-object-lock-mode': 'COMPLIANCE' }],
  ['PUT /b/k', 'NotImplemented', { 'x-amz-write-offset-bytes': '0' }],
  ['PUT /b', 'NotImplemented', { 'x-amz-bucket-object-lock-enabled': 'true' }],
  ['PUT /b', 'CreateBucket', { 'x-amz-bucket-object-lock-enabled': 'False' }],
])('request %# is routed or refused as it should be', (line, outcome, headers) => {
  const routed = () => {
    try {
      return route(parse(line, headers)).name
    } catch (error) {
      return (error as CommandError).code
    }
  }
  expect(routed(), line).toBe(outcome)
})

test('no operation of the table hides another one', () => {
  for (const { name, method, target, subresources = [], header } of OPERATIONS) {
    const path = { service: '/', bucket: '/b', object: '/b/k' }[target]
    expect(
      route(parse(`${method} ${path}?${subresources.join('&')}`, header ? { [header]: 'x' } : {})).name,
    ).toBe(name)
  }
})
