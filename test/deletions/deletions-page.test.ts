import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { root } from '../support/harness/source-files.ts'

const read = (path: string) => readFileSync(join(root, path), 'utf8')

test('each path in docs/reference/deletions.md names a test that exists', () => {
  const tables = read('docs/reference/deletions.md')
    .split('\n\n')
    .filter(block => block.startsWith('| What is deleted'))
  const untested = tables
    .flatMap(table => table.split('\n').slice(2))
    .filter(row => {
      const [, name, path] = /\| \[([^\]]+)\]\(\.\.\/\.\.\/(\S+\.test\.ts)\) \|$/.exec(row) ?? []
      return !name || !read(path!).includes(name)
    })
  expect([tables.length, untested]).toEqual([3, []])
})
