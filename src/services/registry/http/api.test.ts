import { expect, test } from 'vitest'
import type { HttpRequest, WritePart } from '../../../base/http/http.ts'
import { registryApi } from './api.ts'

test('a long list is made only when the server has room for it', async () => {
  const list = Array(3).fill({ schema: 'x'.repeat(40_000) })
  const auth = { authenticate: async () => ({ user: 'ann', host: '' }) }
  const respond = registryApi(auth as never, { store: { read: async () => list } } as never, () => {})
  const { body } = await respond({ method: 'GET', url: '/schemas', header() {} } as unknown as HttpRequest)
  const written: unknown[] = []
  await (body as (write: WritePart) => Promise<void>)(async part => void written.push(part))
  expect(written).toHaveLength(1)
  expect((await Array.fromAsync(written[0] as AsyncIterable<string>)).join('')).toBe(JSON.stringify(list))
})
