import { expect, test } from 'vitest'
import { coalesced } from './coalesced.ts'

test('calls during a run share the next one, even if the first fails', async () => {
  let runs = 0
  const call = coalesced(async () => {
    if (++runs === 1) throw new Error('first')
    return runs
  })
  const first = call().catch(String)
  await Promise.resolve()
  expect(await Promise.all([first, call(), call()])).toEqual(['Error: first', 2, 2])
  expect(await call()).toBe(3)
})
