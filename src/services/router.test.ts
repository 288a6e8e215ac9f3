import { expect, test } from 'vitest'
import type { HttpRequest } from '../base/http.ts'
import { router } from './router.ts'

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
