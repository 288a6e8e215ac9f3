import { expect, test } from 'vitest'
import { linesOf, pairLines } from '../../ui/pages/schemas/lines.ts'

/** Writes each row as its left and its right letter, and equal lines in capitals. */
function rowsOf(left: string, right: string): string {
  const rows = pairLines([...left], [...right]).map(pair => {
    const row = (left[pair.left!] ?? '-') + (right[pair.right!] ?? '-')
    return pair.isSame ? row.toUpperCase() : row
  })
  return rows.join(' ')
}

test('two versions of a schema share as many lines as possible, and changed lines share a row', () => {
  expect(rowsOf('abcdef', 'axcefg')).toBe('AA bx CC d- EE FF -g')
  expect(rowsOf('aa', 'aaa')).toBe('AA AA -a')
  expect(rowsOf('abc', 'bca')).toBe('a- BB CC -a')
  expect(rowsOf('', 'a')).toBe('-a')
})

test('schemas that differ in thousands of lines lose none of them', () => {
  const lines = (word: string) => ['{', ...Array.from({ length: 3_000 }, (_, index) => word + index), '}']
  const pairs = pairLines(lines('old'), lines('new'))
  expect(pairs.map(({ right }) => right)).toEqual([...lines('').keys()])
  expect(pairs.filter(({ isSame }) => isSame)).toHaveLength(2)
})

test('a short field is one line, and keeps its digits', () => {
  const schema = `{"fields":[{"name":"id","default":9223372036854775807},{"doc":"${'x'.repeat(70)}"}]}`
  expect(linesOf({ schema, schemaType: 'AVRO' }).slice(0, 4)).toEqual([
    '{',
    '  "fields": [',
    '    {"name": "id", "default": 9223372036854775807},',
    '    {',
  ])
})
