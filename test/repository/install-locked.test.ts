/**
 * Installs a tiny project with the real npm, under settings that would leave most of it out. Its packages are
 * local files. `.ci/start-check` does the same with this repository.
 *
 * @module-tag system
 */
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { run, runOrThrow } from '../support/harness/process.ts'
import { root } from '../support/harness/source-files.ts'

const folder = fs.mkdtempSync(join(tmpdir(), 'loggerhead install é '))
const at = (path: string) => join(folder, path)
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^npm_/i.test(name))),
  NODE_ENV: 'production',
  npm_config_ignore_scripts: 'true',
  npm_config_omit: 'dev\n\noptional',
  npm_config_offline: 'true',
  npm_config_update_notifier: 'false',
}
const npm = (...args: string[]) => runOrThrow('npm', args, { cwd: folder, env })

function install() {
  const script = `const { installLocked } = await import(process.argv[1])
    process.exitCode = installLocked(process.cwd(), 'installing') ? 0 : 1`
  const module = pathToFileURL(join(root, 'scripts/install-locked.mjs')).href
  return run(process.execPath, ['--input-type=module', '--eval', script, module], { cwd: folder, env })
}

/** The install script of `tool` makes its program, as that of `node` does, and counts its runs. */
const PROGRAM = 'node_modules/tool/program'
const runs = () => fs.readFileSync(at('runs'), 'utf8').length

async function expectReinstallation(): Promise<void> {
  const before = runs()
  expect(await install()).toMatchObject({ code: 0 })
  expect([runs() - before, fs.existsSync(at(PROGRAM))]).toEqual([1, true])
}

describe.skipIf(process.platform === 'win32')('the installation of dependencies', () => {
  beforeAll(async () => {
    const preinstall = 'test ! -e ../../fails && printf x >> ../../runs && touch program'
    const packages = { tool: { bin: 'program', scripts: { preinstall } }, addon: {} }
    for (const [name, fields] of Object.entries(packages)) {
      fs.mkdirSync(at(`${name}/package`), { recursive: true })
      fs.writeFileSync(
        at(`${name}/package/package.json`),
        JSON.stringify({ name, version: '1.0.0', ...fields }),
      )
      await runOrThrow('tar', ['-czf', `${name}.tgz`, '-C', name, 'package'], { cwd: folder })
    }
    const manifest = {
      devDependencies: { tool: 'file:tool.tgz' },
      optionalDependencies: { addon: 'file:addon.tgz' },
      allowScripts: { 'file:tool.tgz': true },
    }
    fs.writeFileSync(at('package.json'), JSON.stringify(manifest))
    await npm('install', '--package-lock-only')
  })

  afterAll(() => fs.rmSync(folder, { recursive: true, force: true }))

  test('is complete whatever the settings of npm, and runs once for two starts at the same moment', async () => {
    expect(await Promise.all([install(), install()])).toMatchObject([{ code: 0 }, { code: 0 }])
    expect([PROGRAM, 'node_modules/addon'].filter(path => !fs.existsSync(at(path)))).toEqual([])
    expect(runs()).toBe(1)
    expect(await install()).toMatchObject({ code: 0, stderr: '' })
  })

  test('is repeated after the user has pruned it', async () => {
    await npm('prune')
    await expectReinstallation()
  })

  test('is repeated if a program is missing, and again after npm has failed', async () => {
    fs.rmSync(at(PROGRAM))
    fs.writeFileSync(at('fails'), '')
    expect(await install()).toMatchObject({ code: 1, stderr: expect.stringContaining('npm has failed') })
    fs.rmSync(at('fails'))
    await expectReinstallation()
  })

  test('does not wait for an installer that was killed, even if its process id is in use again', async () => {
    fs.rmSync(at('node_modules'), { recursive: true })
    const leftOver = at(`.installing-${process.pid}`)
    fs.writeFileSync(leftOver, '')
    fs.utimesSync(leftOver, 0, 0)
    await expectReinstallation()
    expect(fs.readdirSync(folder).filter(name => name.startsWith('.installing-'))).toEqual([])
  })
})
