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
  npm_config_logs_dir: at('logs'),
}
const npm = (...args: string[]) => runOrThrow('npm', args, { cwd: folder, env })

function install() {
  const script = `const { installLocked } = await import(process.argv[1])
    process.exitCode = installLocked(process.cwd(), 'installing') ? 0 : 1`
  const module = pathToFileURL(join(root, 'scripts/install-locked.ts')).href
  return run(process.execPath, ['--input-type=module', '--eval', script, module], { cwd: folder, env })
}

const PACKAGES = ['node_modules/tool', 'node_modules/addon']
const missing = () => PACKAGES.filter(path => !fs.existsSync(at(path)))

const runsOfCi = () =>
  fs
    .readdirSync(at('logs'))
    .filter(name => fs.readFileSync(at(`logs/${name}`), 'utf8').includes('title npm ci')).length

async function expectReinstallation(): Promise<void> {
  expect(await install()).toMatchObject({ code: 0, stderr: 'installing\n' })
  expect(missing()).toEqual([])
}

describe.skipIf(process.platform === 'win32')('the installation of dependencies', () => {
  beforeAll(async () => {
    const packages = { tool: { scripts: { preinstall: 'exit 1' } }, addon: {} }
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
    }
    fs.writeFileSync(at('package.json'), JSON.stringify(manifest))
    await npm('install', '--package-lock-only')
  })

  afterAll(() => fs.rmSync(folder, { recursive: true, force: true }))

  test('is complete whatever the settings of npm, and runs once for two starts at the same moment', async () => {
    expect(await Promise.all([install(), install()])).toMatchObject([{ code: 0 }, { code: 0 }])
    expect(missing()).toEqual([])
    expect(runsOfCi()).toBe(1)
    expect(await install()).toMatchObject({ code: 0, stderr: '' })
  })

  test('is repeated after the user has pruned it', async () => {
    await npm('prune')
    expect(missing()).toEqual(PACKAGES)
    await expectReinstallation()
  })

  test('is repeated if the lock file changes, and again after npm has failed', async () => {
    const lock = fs.readFileSync(at('package-lock.json'), 'utf8')
    fs.writeFileSync(at('package-lock.json'), 'broken')
    expect(await install()).toMatchObject({ code: 1, stderr: expect.stringContaining('npm has failed') })
    fs.writeFileSync(at('package-lock.json'), `${lock}\n`)
    await expectReinstallation()
  })
})
