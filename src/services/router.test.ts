import { expect, test } from 'vitest'
import type { HttpRequest } from '../base/http/http.ts'
import { jsonResponse, router } from './router.ts'

const handler = router({ 'GET /a': async () => ({ status: 200 }), 'PUT /a': async () => ({ status: 201 }) })

test.each([
  ['GET', '/a?b=c', 200],
  ['HEAD', '/a', 200],
  ['PUT', '/a', 201],
  ['POST', '/a', 405],
  ['GET', '/a/', 404],
  ['GET', '/b/../a', 404],
])('%s %s gets status %i', async (method, url, status) => {
  const response = await handler({ method, url } as HttpRequest)
  expect([response.status, response.headers?.allow]).toEqual([
    status,
    status === 405 ? 'GET, HEAD, PUT' : undefined,
  ])
})

test('a handler gets the decoded parameters and the query, and a broken parameter is refused', async () => {
  const users = router({
    'GET /users/me': async () => jsonResponse(200, ['me']),
    'GET /users/:name': async (_, { parameters, query }) =>
      jsonResponse(200, [parameters.name, query.get('q')]),
  })
  const get = (url: string) => users({ method: 'GET', url } as HttpRequest)
  expect((await get('/users/a%2Fb?q=c?d')).body).toBe('["a/b","c?d"]\n')
  expect((await get('/users/me')).body).toBe('["me"]\n')
  for (const url of ['/users/', '/users/a/b', '//']) expect((await get(url)).status).toBe(404)
  await expect(get('/users/%zz')).rejects.toMatchObject({ response: { status: 400 } })
})
