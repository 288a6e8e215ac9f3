/**
 * Installs the package from a git URL, in each way that the README names, and uses it outside the clone.
 *
 * @module-tag system
 */
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { installLocked } from '../../scripts/install-locked.ts'
import { run, runOrThrow } from '../support/harness/process.ts'
import { root } from '../support/harness/source-files.ts'

const TIMEOUT_MS = 600_000
const folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'loggerhead-git-')))
const repository = join(folder, 'repository')
const url = `git+${pathToFileURL(repository)}`
// `npm run` passes on its own settings, which a user's shell does not have.
const inherited = /^(npm_(package|lifecycle)_|npm_(command|execpath|config_local_prefix)$|LOGGERHEAD_)/
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !inherited.test(name))),
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
}

/** The working tree is committed to a new repository, so that the test sees changes before their commit. */
beforeAll(async () => {
  await runOrThrow('git', ['init', '--quiet', repository])
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.com', '-c', 'commit.gpgsign=false']
  const git = ['--git-dir', join(repository, '.git'), '--work-tree', root, ...identity]
  await runOrThrow('git', [...git, 'add', '--all'], { cwd: root, timeoutMs: TIMEOUT_MS })
  await runOrThrow('git', [...git, 'commit', '--quiet', '--message', 'all'], { cwd: root })
}, TIMEOUT_MS)

afterAll(() => fs.rmSync(folder, { recursive: true, force: true, maxRetries: 5 }), TIMEOUT_MS)

/** Runs an installer in a new project, and returns that. */
async function install(program: string, args: string[]): Promise<string> {
  const cwd = fs.mkdtempSync(join(folder, 'project-'))
  fs.writeFileSync(join(cwd, 'package.json'), '{ "private": true, "type": "module" }')
  await runOrThrow(program, args, { cwd, env, timeoutMs: TIMEOUT_MS })
  return cwd
}

async function expectWorkingCommand(command: string, cwd: string): Promise<void> {
  const loggerhead = (args: string, input?: string) =>
    runOrThrow(command, args.split(' '), { cwd, env, input })
  const ports = ['kv', 'schemas']
    .map(name => `--set=loggerhead.${name}.listeners=http://localhost:0`)
    .join(' ')
  onTestFinished(async () => void (await run(command, ['stop'], { cwd, env })))
  await loggerhead(`start --detach --port 0 --http-port 0 ${ports}`)
  const [address] = /127\.0\.0\.1:\d+/.exec(await loggerhead('status'))!
  await loggerhead(`topic create greetings --brokers ${address}`)
  await loggerhead(`produce greetings --brokers ${address}`, 'hello\n')
  expect(await loggerhead(`consume greetings --exit --brokers ${address}`)).toBe('hello\n')
}

async function expectWorkingImport(cwd: string): Promise<void> {
  const script = `
    import { createBroker } from 'loggerhead'
    await using broker = await createBroker()
    await broker.produce('greetings', [{ value: 'hello' }])
    console.log((await broker.records('greetings'))[0].value)`
  const args = ['--input-type=module', '--eval', script]
  expect(await runOrThrow(process.execPath, args, { cwd, env })).toBe('hello\n')
  expect(fs.existsSync(join(cwd, 'node_modules/loggerhead/dist/index.d.ts'))).toBe(true)
}

test('npm installs it into a project', { timeout: TIMEOUT_MS }, async () => {
  const project = await install('npm', ['install', url])
  await expectWorkingCommand(join(project, 'node_modules/.bin/loggerhead'), project)
  await expectWorkingImport(project)
})

test('npm installs it globally', { timeout: TIMEOUT_MS }, async () => {
  const prefix = join(folder, 'global')
  const project = await install('npm', ['install', '--global', '--prefix', prefix, url])
  await expectWorkingCommand(join(prefix, 'bin/loggerhead'), project)
})

test('pnpm installs it into a project', { timeout: TIMEOUT_MS }, async () => {
  const tools = join(root, 'test/package-tools')
  expect(installLocked(tools, 'installing pnpm (once)')).toBe(true)
  const pnpm = join(tools, 'node_modules/.bin/pnpm')
  const project = await install(pnpm, ['add', `--allow-build=loggerhead@${url}`, url])
  await expectWorkingCommand(join(project, 'node_modules/.bin/loggerhead'), project)
  await expectWorkingImport(project)
})
