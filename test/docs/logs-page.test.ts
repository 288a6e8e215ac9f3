import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { listFiles, root, SourceFile } from '../support/harness/source-files.ts'

/** Coordinators log through `withEvent`, which adds the event. */
const EVENT = /\b(?:event: |withEvent\(logger, )'([^']*)'/g
/** The events of a port begin with its name. The page has them as `NAME-open`. */
const PORT_EVENT = /\bevent: `\$\{name\}(-[^`]*)`/g

const page = readFileSync(join(root, 'docs/reference/logs.md'), 'utf8')
const rows = [...page.matchAll(/^\| `([\w-]+)` \| ([a-z, ]+) \|/gm)]
const listed = rows.map(([, event]) => event!)

const used = new Map<string, string[]>()
for (const path of listFiles('src').filter(path => path.endsWith('.ts'))) {
  const { text, isTest } = new SourceFile(path)
  if (isTest) continue
  const note = (event: string) => used.set(event, [...(used.get(event) ?? []), path])
  for (const [, event] of text.matchAll(EVENT)) note(event!)
  for (const [, end] of text.matchAll(PORT_EVENT)) note(`NAME${end}`)
}

test('docs/reference/logs.md lists every event in the source, and no other', () => {
  expect(listed.toSorted()).toEqual([...used.keys()].toSorted())
})

test('an event has a name in kebab-case, one row, and existing levels', () => {
  for (const event of used.keys()) expect(event, used.get(event)!.join()).toMatch(/^([a-z]+|NAME)(-[a-z]+)*$/)
  expect(new Set(listed).size).toBe(listed.length)
  for (const [, , levels] of rows) {
    for (const level of levels!.trim().split(', '))
      expect(['debug', 'info', 'warn', 'error']).toContain(level)
  }
})
