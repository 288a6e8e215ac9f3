import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { root } from '../support/harness/source-files.ts'

test('dashboards and alerts use only metrics that exist', () => {
  const folder = join(root, 'docker/monitoring')
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(path => path.includes('.'))
  const text = files.map(path => readFileSync(join(folder, path), 'utf8')).join('\n')
  const used = new Set(text.match(/\b(?:kafka|loggerhead|nodejs|process)_\w+/g))
  expect(used.size).toBeGreaterThan(40)
  const page = readFileSync(join(root, 'docs/reference/metrics.md'), 'utf8')
  const known = new Set(Array.from(page.matchAll(/^\| `(\w+)` \|/gm), ([, name]) => name))
  expect(
    [...used].filter(
      name => !known.has(name.replace(/_bucket$/, '')) && !known.has(name.replace(/_count$/, '')),
    ),
  ).toEqual([])
})
