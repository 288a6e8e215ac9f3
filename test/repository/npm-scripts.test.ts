/** Checks that the npm scripts can run in sh and in cmd.exe, and tests the launcher that they begin with. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import packageJson from '../../package.json' with { type: 'json' }
import lock from '../../package-lock.json' with { type: 'json' }
import { installLocked } from '../../scripts/install-locked.mjs'
import { root } from '../support/harness/source-files.ts'

const commands = Object.values(packageJson.scripts).flatMap(script => script.split(' && '))

test('every npm script begins with `node scripts/`, and has no syntax of only one shell', () => {
  expect(commands.filter(command => !/^node scripts\/[\w-]+\.mjs( [\w@./-]+)*$/.test(command))).toEqual([])
})

test('every file that an npm script names exists', () => {
  const paths = commands.flatMap(command => command.split(' ')).filter(word => word.includes('/'))
  expect(paths.filter(path => !existsSync(join(root, path)))).toEqual([])
})

test('only the package `node` has an install script, because the set-up overrides `ignore-scripts`', () => {
  const scripted = Object.entries(lock.packages).filter(([, entry]) => 'hasInstallScript' in entry)
  expect(scripted.map(([path]) => path)).toEqual(['node_modules/node'])
})

test('the set-up leaves the dependencies of another checkout alone, if `node_modules` links to them', () => {
  const folder = mkdtempSync(join(tmpdir(), 'loggerhead-setup-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  mkdirSync(join(folder, 'theirs', 'library'), { recursive: true })
  symlinkSync(join(folder, 'theirs'), join(folder, 'node_modules'), 'junction')
  writeFileSync(join(folder, 'package.json'), '{}')
  writeFileSync(join(folder, 'package-lock.json'), '{ "lockfileVersion": 3, "packages": {} }')
  expect(installLocked(folder, 'installing')).toBe(true)
  expect(readdirSync(join(folder, 'theirs'))).toEqual(['library'])
})

describe.each([
  ['that can replace its process', []],
  ['without `execve`', ['--import', 'data:text/javascript,delete process.execve']],
])('the launcher, on a Node %s,', { tags: 'system' }, (_, flags) => {
  const launch = (script: string, ...args: string[]) =>
    spawn(process.execPath, [...flags, 'scripts/run.mjs', '--eval', script, ...args], { cwd: root })
  const withSignals = test.skipIf(process.platform === 'win32')

  test("passes the arguments and the input to the repository's Node, and returns its exit code", async () => {
    const child = launch(
      `console.log(JSON.stringify([process.versions.node, process.argv[1], fs.readFileSync(0, 'utf8')]))
      process.exitCode = 75`,
      'two "words"',
    )
    child.stdin.end('typed')
    const [[output], [code]] = await Promise.all([once(child.stdout, 'data'), once(child, 'exit')])
    expect(JSON.parse(output)).toEqual([packageJson.devDependencies.node, 'two "words"', 'typed'])
    expect(code).toBe(75)
  })

  withSignals('lets the program handle a signal, and waits for it', async () => {
    const child = launch(
      `process.on('SIGTERM', () => process.exit(3)); process.stdin.resume(); console.log()`,
    )
    await once(child.stdout, 'data')
    child.kill('SIGTERM')
    expect(await once(child, 'exit')).toEqual([3, null])
  })

  withSignals('ends by the signal that has ended the program', async () => {
    expect(await once(launch(`process.kill(process.pid, 'SIGINT')`), 'exit')).toEqual([null, 'SIGINT'])
  })
})
