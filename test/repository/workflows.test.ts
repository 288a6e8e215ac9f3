/**
 * Lints the workflows for GitHub, because nothing else can run them here.
 *
 * @module-tag system
 */
import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { run } from '../support/harness/process.ts'
import { root } from '../support/harness/source-files.ts'

test.skipIf(spawnSync('actionlint', ['--version']).error)('actionlint accepts all workflows', async () => {
  const cwd = join(root, '.github/workflows')
  expect(await run('actionlint', readdirSync(cwd), { cwd })).toEqual({ code: 0, stdout: '', stderr: '' })
})
