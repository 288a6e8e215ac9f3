/** Checks the npm scripts, which must run in sh and in cmd.exe, and what they install. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import packageJson from '../../package.json' with { type: 'json' }
import lock from '../../package-lock.json' with { type: 'json' }
import { installLocked } from '../../scripts/install-locked.ts'
import { root } from '../support/harness/source-files.ts'

const commands = Object.values(packageJson.scripts).flatMap(script => script.split(' && '))

test('no npm script has syntax of only one shell', () => {
  expect(commands.filter(command => !/^node( [\w@./-]+)+$/.test(command))).toEqual([])
})

test('every npm script works in a fresh clone', () => {
  const { start, prepare, ...others } = packageJson.scripts // these two install what they need themselves
  expect(Object.values(others).filter(script => !script.startsWith('node scripts/setup.ts'))).toEqual([])
})

test('every file that an npm script names exists', () => {
  const paths = commands.flatMap(command => command.split(' ')).filter(word => word.includes('/'))
  expect(paths.filter(path => !existsSync(join(root, path)))).toEqual([])
})

test('no package has an install script, which the set-up would not run', () => {
  expect(Object.entries(lock.packages).filter(([, entry]) => 'hasInstallScript' in entry)).toEqual([])
})

test('the checksums come from the fast release of their library; see docs/decisions/dependencies.md', () => {
  expect(packageJson.dependencies['@node-rs/crc32']).toBe('1.10.7')
  const locked = Object.entries(lock.packages).filter(([path]) => path.includes('@node-rs/crc32'))
  expect(new Set(locked.map(([, { version }]) => version))).toEqual(new Set(['1.10.7']))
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
