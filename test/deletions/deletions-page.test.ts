import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { root } from '../support/harness/source-files.ts'

const read = (path: string) => readFileSync(join(root, path), 'utf8')

/** Each line has the first cell of a row of the page, a test file, and words from the name of its test. */
const tested = read('test/deletions/testdata/deletion-tests.tsv')
  .trimEnd()
  .split('\n')
  .map(line => line.split('\t'))

test('each deletion in docs/reference/deletions.md has a test that exists', () => {
  const tables = read('docs/reference/deletions.md')
    .split('\n\n')
    .filter(block => block.startsWith('| What is deleted'))
  const deletions = tables.flatMap(table => table.split('\n').slice(2)).map(row => row.split('|')[1]!.trim())
  expect(tables).toHaveLength(3)
  expect(tested.map(([deletion]) => deletion)).toEqual(deletions)
  const untested = tested.filter(
    ([, path, name]) => !name || !path?.endsWith('.test.ts') || !read(path).includes(name),
  )
  expect(untested).toEqual([])
})
