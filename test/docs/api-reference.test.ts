/**
 * Checks that the public API is documented, and that the reference shows all of it and nothing else.
 * `docs.test.ts` checks that the pages are current, and `package.test.ts` compiles the examples.
 */
import { expect, test } from 'vitest'
import { apiPages, entryPoints } from '../../scripts/api-reference/pages.ts'

const entries = entryPoints()
const exported = entries.flatMap(({ exports }) => exports)
const pages = new Map(apiPages())

function section(page: string, name: string): string {
  const sections = pages.get(`docs/reference/api/${page}`)!.split(/^## /m)
  return sections.find(text => text.startsWith(`${name}\n`))!
}

test.each(entries)('the reference has the values that $specifier really exports', async entry => {
  const module = await import(`../../src/${entry.specifier.split('/')[1] ?? 'index'}.ts`)
  const named = Object.keys(module).filter(name => name !== 'default')
  const values = entry.exports.filter(({ isTypeOnly }) => !isTypeOnly)
  expect(values.map(({ declaration }) => declaration.name).sort()).toEqual(named.sort())
})

test('every export has a docstring', () => {
  const bare = exported.filter(({ declaration }) => declaration.description === '')
  expect(bare.map(({ declaration }) => declaration.name)).toEqual([])
})

test('every function and class that a program can call has an @example', () => {
  const callable = exported.filter(one => !one.isTypeOnly && one.declaration.kind !== 'constant')
  const bare = callable.filter(({ declaration }) => declaration.examples.length === 0)
  expect(bare.map(({ declaration }) => declaration.name)).toEqual([])
})

test('a class shows the methods of a base that is not exported, and nothing that callers cannot use', () => {
  const store = section('store.md', 'Store')
  expect(store).toContain('- `get(key: K)')
  expect(store).not.toMatch(/constructor|requireOpen|#close|View/)
  expect(section('level.md', 'Level')).toContain('- `constructor(')
  expect(section('level.md', 'Level')).not.toContain('_open')
})

test('an overloaded function shows each overload, but not its implementation', () => {
  expect(section('store.md', 'openStore').match(/^function openStore/gm)).toHaveLength(4)
  expect(section('loggerhead.md', 'Contents').match(/`records[(<]/g)).toHaveLength(4)
})

test('a section links to the types that its signatures mention', () => {
  expect(section('loggerhead.md', 'NewRecord')).toContain('[Bytes](#bytes)')
  expect(section('loggerhead.md', 'Bytes')).toContain('type Bytes = string | Uint8Array')
})
