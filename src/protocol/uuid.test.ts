import { expect, test } from 'vitest'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { isUuid, newUuid } from './uuid.ts'

test('new ids are version 4 uuids, and never begin with a dash', () => {
  const random = new SeededRandom(3)
  const ids = Array.from({ length: 1_000 }, () => newUuid(random))
  expect(ids.every(isUuid)).toBe(true)
  expect(ids.filter(id => id.startsWith('-'))).toEqual([])
  expect(new Set(ids.map(id => Buffer.from(id, 'base64url')[6]! >> 4))).toEqual(new Set([4]))
})
