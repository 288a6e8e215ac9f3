import { expect, test } from 'vitest'
import { pathOf, queryOf } from './http.ts'

test('a query begins at the first question mark, and may contain another', () => {
  expect(pathOf('/x?q=c?d')).toBe('/x')
  expect([...queryOf('/x?q=c?d')]).toEqual([['q', 'c?d']])
})
