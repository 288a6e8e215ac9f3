/** Compares the table of ports in SECURITY.md, which is written by hand, with the settings of the broker. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { allPorts, allSettings } from '../../src/services/catalogue.ts'

const page = readFileSync(new URL('../../SECURITY.md', import.meta.url), 'utf8')
const rows = Array.from(
  page.matchAll(/^\| (\d+) \|[^|]+\| `([^`]+)` \| ([^|]+) \| ([^|]+) \|/gm),
  ([, port, name, opening, binding]) => ({ port: port!, name: name!, opening: opening!, binding: binding! }),
)

test('SECURITY.md lists every setting that opens a port', () => {
  const opensPort = /^(?:listeners|controller\.listener\.names|loggerhead\.[\w.]+\.port)$/
  const own = [...allSettings().keys()].filter(name => opensPort.test(name))
  const all = [...own, ...allPorts().map(({ setting }) => setting)]
  expect(rows.map(({ name }) => name).sort()).toEqual(all.sort())
})

test.each(rows)('SECURITY.md has the default of $name', ({ port, name, opening, binding }) => {
  const { setting } = allSettings().get(name)!
  const address = setting.default || setting.devDefault?.plain
  if (!address) return expect(binding).toBe('your choice')
  expect(address).toMatch(new RegExp(`^(\\w+://localhost:)?${port}$`))
  if (!name.includes('.acme.'))
    expect([opening, binding]).toEqual([setting.default ? 'yes' : 'with `--dev`', '`localhost`'])
})
