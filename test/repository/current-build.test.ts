/**
 * Runs the `loggerhead` command in a copy of the checkout, and changes the sources between the runs.
 *
 * @module-tag system
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { run } from '../support/harness/process.ts'
import { root } from '../support/harness/source-files.ts'

const checkout = mkdtempSync(join(tmpdir(), 'loggerhead-checkout-'))
const bin = join(checkout, 'bin/loggerhead.js')
const main = join(checkout, 'src/cli/main.ts')

const builds = () => readdirSync(join(checkout, '.build'))
const version = () => run(process.execPath, [bin, '--version'])
/** Changes the sources, so that the command first prints `mark` and the kind of file that runs. */
const printFirst = (mark: string) =>
  writeFileSync(
    main,
    `${readFileSync(join(root, 'src/cli/main.ts'), 'utf8')}\nconsole.log('${mark}', import.meta.url.slice(-2))\n`,
  )

beforeAll(() => {
  for (const name of ['bin', 'scripts', 'src', 'ui', 'package.json', 'package-lock.json', 'tsconfig.json'])
    cpSync(join(root, name), join(checkout, name), { recursive: true })
  symlinkSync(join(root, 'node_modules'), join(checkout, 'node_modules'))
})

afterAll(() => rmSync(checkout, { recursive: true, force: true, maxRetries: 5 }))

test('commands that start at the same moment all run a build, and leave only one', async () => {
  printFirst('first')
  for (const result of await Promise.all([version(), version()]))
    expect(result).toEqual({ code: 0, stdout: expect.stringMatching(/^first js\nloggerhead /), stderr: '' })
  expect(builds()).toHaveLength(1)
})

test('a changed test needs no new build', async () => {
  await version()
  const before = builds()
  appendFileSync(join(checkout, 'src/cli/main.test.ts'), '\n')
  await version()
  expect(builds()).toEqual(before)
})

test('a build whose files have lost their contents is made again', async () => {
  await version()
  writeFileSync(join(checkout, '.build', builds()[0]!, 'dist/cli/main.js'), '')
  expect(await version()).toEqual({ code: 0, stdout: expect.stringMatching(/^first js\n/), stderr: '' })
})

test('a changed source is built, and the old build stays until the broker that runs it is gone', async () => {
  const ports = [
    '--port',
    '0',
    '--http-port',
    '0',
    '--set',
    'loggerhead.kv.listeners=',
    '--set',
    'loggerhead.schemas.listeners=',
  ]
  const broker = spawn(process.execPath, [bin, 'start', ...ports, '--data', join(checkout, 'data')])
  onTestFinished(() => void broker.kill('SIGKILL'))
  await once(broker.stdout, 'data')
  printFirst('second')
  expect((await version()).stdout).toMatch(/^second js\n/)
  expect(builds()).toHaveLength(2)

  broker.kill('SIGKILL')
  await once(broker, 'exit')
  printFirst('third')
  expect((await version()).stdout).toMatch(/^third js\n/)
  expect(builds()).toHaveLength(1)
})

test('if the build fails, the command says why and runs the sources, never an old build', async () => {
  printFirst('fourth')
  const broken = join(checkout, 'src/level.ts')
  writeFileSync(broken, 'export const = 1\n')
  onTestFinished(() => cpSync(join(root, 'src/level.ts'), broken))
  const { stdout, stderr } = await version()
  expect(stdout).toMatch(/^fourth ts\nloggerhead /)
  expect(stderr).toMatch(/the build failed, .*src\/level\.ts/s)
})
