import { expect, test } from 'vitest'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import { api } from '../../protocol/schema.ts'
import { handler } from './handler.ts'

test('a handler keeps the frame exactly when its request has records', () => {
  const parts = { versions: [3, 9] as const, handle: () => null }
  expect(handler(Produce, parts).keepsFrame).toBe(true)
  // Only the response of Fetch has records, not the request.
  expect(handler(Fetch, parts).keepsFrame).toBe(false)
})

test('the build fails if the table of rights lacks an API', () => {
  const unknown = api(999, 'Unknown', { versions: [0, 0], request: {}, response: {} })
  // @ts-expect-error: without this line, the check of the types reports the next one
  expect(() => handler(unknown, { versions: [0, 0], handle: () => null })).toThrow('lacks Unknown')
})
