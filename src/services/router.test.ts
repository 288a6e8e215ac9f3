import { expect, test } from 'vitest'
import { routeFinder } from './router.ts'

const finder = routeFinder({
  'GET /a': 'get',
  'PUT /a': 'put',
  'GET /users/me': 'me',
  'GET /users/:name': 'user',
})
const find = (method: string, path: string) => finder(method, path.split('/'))

test.each([
  ['GET', '/a', { handler: 'get' }],
  ['HEAD', '/a', { handler: 'get' }],
  ['PUT', '/a', { handler: 'put' }],
  ['POST', '/a', { methods: ['GET', 'HEAD', 'PUT'] }],
  ['GET', '/users/me', { handler: 'me' }],
  ['GET', '/users/a%2Fb', { handler: 'user', parameters: { name: 'a/b' } }],
])('%s %s finds %j', (method, path, found) => {
  expect(find(method, path)).toMatchObject(found)
})

test.each(['/a/', '/b/../a', '/users/', '/users/a/b', '//'])('%s has no route', path => {
  expect(find('GET', path)).toEqual({ methods: [] })
})

test('a parameter that cannot be decoded is refused', async () => {
  await expect(async () => find('GET', '/users/%zz')).rejects.toMatchObject({ response: { status: 400 } })
})
