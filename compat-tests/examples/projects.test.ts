/**
 * Runs the tests of each project in `examples/projects/` with `npm run example`, and checks the projects'
 * types. They are here and not in `test/docs/examples.test.ts`, because they install several test runners.
 */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { expect, test } from 'vitest'
import { run } from '../../test/support/harness/process.ts'
import { root } from '../../test/support/harness/source-files.ts'
import { confluentMissing } from '../confluent/client.ts'

/** The line with which the runner of each project says that all tests have passed. */
const summaries: Record<string, RegExp> = {
  confluent: /pass 2\n/,
  jest: /Tests: +2 passed, 2 total/,
  mocha: /2 passing/,
  nestjs: /Tests +2 passed \(2\)/,
  playwright: /3 passed/,
  shop: /Tests +6 passed \(6\)/,
  vitest: /Tests +2 passed \(2\)/,
}

const chromium = process.env
  .PATH!.split(delimiter)
  .map(folder => join(folder, 'chromium'))
  .find(path => existsSync(path))
const missing: Record<string, string | undefined> = {
  confluent: confluentMissing,
  playwright: chromium ? undefined : 'chromium is missing',
}

const timeoutMs = 300_000
/** A runner must not take itself for a worker of the vitest that runs this suite. */
const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST'))
const options = { cwd: root, env: { ...Object.fromEntries(inherited), CHROMIUM_PATH: chromium }, timeoutMs }

test('every project has an expected summary, and a line in the index', () => {
  const projects = globSync('*/package.json', { cwd: join(root, 'examples/projects') }).map(dirname)
  expect(projects.sort()).toEqual(Object.keys(summaries))
  const index = readFileSync(join(root, 'examples/README.md'), 'utf8')
  expect(projects.filter(name => !index.includes(`| [${name}](projects/${name}) |`))).toEqual([])
})

for (const [name, summary] of Object.entries(summaries)) {
  if (missing[name]) console.log(`SKIPPED the example ${name}: NOT TESTED HERE: ${missing[name]}`)
  test.skipIf(missing[name])(
    `the tests of ${name} pass, and end by themselves`,
    { timeout: timeoutMs },
    async () => {
      const { code, stdout, stderr } = await run(process.execPath, ['scripts/example.ts', name], options)
      const output = stripVTControlCharacters(stdout + stderr)
      expect(code, output).toBe(0)
      expect(output).toMatch(summary)
    },
  )
}

// This test comes last, because the others install the packages whose types it needs.
test('the projects in TypeScript have no type errors', async () => {
  const args = ['node_modules/typescript/bin/tsc', '-p', 'examples/projects']
  expect(await run(process.execPath, args, options)).toMatchObject({ code: 0, stdout: '' })
})
