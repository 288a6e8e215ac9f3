/** Runs the example for embedded stores from docs/guides/store.md unchanged. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, expect, test } from 'vitest'
import { run } from '../../test/support/harness/process.ts'

const path = (name: string) => fileURLToPath(new URL(name, import.meta.url))
const cwd = mkdtempSync(join(tmpdir(), 'loggerhead-store-'))
afterAll(() => rmSync(cwd, { recursive: true, force: true }))

test('a program stores orders, and finds them again when it starts the next time', async () => {
  const expected = ["{ item: 'cup', total: 9 }", '2 cup', '1 tea', '3 1', ''].join('\n')
  const args = ['--import', path('./built-package.mjs'), path('./store-orders.ts')]
  for (let start = 0; start < 2; start++) {
    const { code, stdout, stderr } = await run(process.execPath, args, { cwd, timeoutMs: 30_000 })
    expect(stderr).toBe('')
    expect(stdout).toBe(expected)
    expect(code).toBe(0)
  }
})
