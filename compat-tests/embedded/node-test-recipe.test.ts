/** Runs the example for `node:test` from docs/guides/embedding.md unchanged. */
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { run } from '../../test/support/harness/process.ts'

const path = (name: string) => fileURLToPath(new URL(name, import.meta.url))

test('node:test runs with a broker that is reset between tests, and ends by itself', async () => {
  const args = [
    '--import',
    path('./built-package.mjs'),
    '--test',
    '--test-reporter=tap',
    path('./node-test.ts'),
  ]
  const { code, stdout } = await run(process.execPath, args, { timeoutMs: 30_000 })
  expect(stdout).toMatch(/^# pass 2$/m)
  expect(code).toBe(0)
})
