/**
 * Installs the package in a folder, starts brokers from it, and then replaces its files as an upgrade would.
 *
 * @module-tag system
 */
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, onTestFinished, test } from 'vitest'
import packageJson from '../../package.json' with { type: 'json' }
import { writeArchive } from '../../scripts/build-archive.ts'
import { currentBuild } from '../../scripts/current-build.ts'
import { runCommand } from '../support/clients/command-line.ts'
import { createBroker } from '../support/harness/broker.ts'
import { freePort, freePorts, launch, run, until } from '../support/harness/process.ts'
import { root } from '../support/harness/source-files.ts'

const { version, dependencies } = packageJson
const build = dirname(currentBuild())
const remove = (path: string) => fs.rmSync(path, { recursive: true, force: true, maxRetries: 5 })

function newFolder(): string {
  const folder = fs.mkdtempSync(join(tmpdir(), 'loggerhead replaced #'))
  onTestFinished(() => remove(folder))
  return folder
}

/** Installs the current build. `edit` turns it into another one. Most libraries are only links. */
function install(folder: string, edit?: (code: string) => string): string {
  const copy = (from: string, to: string) => fs.cpSync(from, join(folder, to), { recursive: true })
  copy(build, '.')
  copy(join(root, 'bin'), 'bin')
  copy(join(root, 'node_modules/@node-rs'), 'node_modules/@node-rs')
  for (const name of Object.keys(dependencies).filter(name => !name.startsWith('@node-rs/'))) {
    fs.mkdirSync(dirname(join(folder, 'node_modules', name)), { recursive: true })
    fs.symlinkSync(join(root, 'node_modules', name), join(folder, 'node_modules', name), 'junction')
  }
  if (!edit) return folder
  const dist = join(folder, 'dist')
  remove(archiveIn(folder))
  for (const path of fs.globSync('{parts/*,*worker}.js', { cwd: dist }).map(name => join(dist, name)))
    fs.writeFileSync(path, edit(fs.readFileSync(path, 'utf8')))
  writeArchive(dist, dependencies)
  return folder
}

const archiveIn = (folder: string) =>
  join(folder, 'dist', fs.readFileSync(join(folder, 'dist/archive-name'), 'utf8'))

/** Each module of this build ends the process that loads it. */
const fatal = () => 'process.kill(process.pid, "SIGKILL")'

async function startFrom(sources: string) {
  const [http, kv, schemas] = await Promise.all([freePort(), freePort(), freePort()])
  const settings = {
    'loggerhead.http.port': String(http),
    'loggerhead.kv.listeners': `http://127.0.0.1:${kv}`,
    'loggerhead.schemas.listeners': `http://127.0.0.1:${schemas}`,
    'offsets.topic.num.partitions': '1',
  }
  const broker = await createBroker('loggerhead', { sources, settings })
  onTestFinished(() => broker.remove())
  await broker.start()
  const get = (path: string) => fetch(`http://127.0.0.1:${http}${path}`)
  const cli = (line: string, input?: string) =>
    runCommand([...line.split(' '), '-b', broker.bootstrap], { input })
  await cli('topic create orders')
  return {
    broker,
    cli,
    get,
    text: async (path: string) => (await get(path)).text(),
    log: () => fs.readFileSync(broker.logFile, 'utf8'),
    putKey: () => runCommand(['kv', 'put', 'a', 'b', '--endpoints', `127.0.0.1:${kv}`]),
    registerSchema: () =>
      fetch(`http://127.0.0.1:${schemas}/subjects/orders-value/versions`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ schemaType: 'JSON', schema: '{"type":"object"}' }),
      }),
  }
}

const threadsOf = (pid: number) =>
  fs.globSync(`/proc/${pid}/task/*/comm`).map(path => fs.readFileSync(path, 'utf8').trim())

/** The broker checks the CRC of a batch of this size with a native library. */
const LARGE = `${'x'.repeat(100_000)}\n`

describe.skipIf(process.platform === 'win32')('a running broker', () => {
  test.each([
    [
      'another build is installed in place of its own',
      (folder: string) => {
        remove(folder)
        install(folder, fatal)
      },
    ],
    [
      'another build is copied over its files',
      async (folder: string) => {
        const other = install(newFolder(), fatal)
        for (const path of ['dist', 'node_modules/@node-rs'])
          await run('cp', ['-R', `${join(other, path)}/.`, join(folder, path)])
      },
    ],
    ['its folder dist is deleted', (folder: string) => remove(join(folder, 'dist'))],
  ])('keeps all its features, and asks for a restart, if %s', async (_, replace) => {
    const folder = install(newFolder())
    const { broker, cli, get, text, log, putKey, registerSchema } = await startFrom(folder)
    for (let count = 0; count < 3; count++) await cli('produce orders', LARGE.repeat(8))
    const before = await text('/metrics')
    expect(before).toContain('\nloggerhead_restart_required 0\n')
    expect(before).toContain(`\nloggerhead_build_info{version="${version}"} 1\n`)

    await replace(folder)

    expect(await cli('produce orders', LARGE)).toMatchObject({ code: 0 })
    expect(await cli('consume orders --group readers --offset start --exit')).toMatchObject({ code: 0 })
    expect(await putKey()).toMatchObject({ code: 0, lines: ['OK'] })
    expect(await (await registerSchema()).json()).toMatchObject({ id: 1 })
    // Without its thread, the registry would work on the event loop.
    if (process.platform === 'linux') expect(threadsOf(broker.pid)).toContain('loggerhead-sche')
    const [script] = /assets\/main-[\w-]+\.js/.exec(await text('/'))!
    for (const path of [`/${script}`, '/api/v1/cluster']) expect((await get(path)).status, path).toBe(200)
    await until('the warning', () => log().includes('"event":"restart-required"'))
    expect(await text('/metrics')).toContain('\nloggerhead_restart_required 1\n')
    const health = await get('/health/ready')
    expect(health.status).toBe(200)
    expect(await health.text()).toContain(`still running version ${version} and must be restarted`)
    expect(await broker.stop()).toBe(0)
  })

  test.each([
    ['its libraries are deleted', (folder: string) => remove(join(folder, 'node_modules'))],
    [
      'its libraries are replaced by other versions',
      (folder: string) => {
        remove(join(folder, 'node_modules'))
        for (const name of Object.keys(dependencies)) {
          const library = join(folder, 'node_modules', name)
          fs.mkdirSync(library, { recursive: true })
          fs.writeFileSync(
            join(library, 'package.json'),
            '{ "version": "99.0.0", "exports": { ".": "./index.js", "./*": "./index.js" } }',
          )
          fs.writeFileSync(join(library, 'index.js'), fatal())
        }
      },
    ],
  ])('serves what it has loaded, and refuses the rest with an error, if %s', async (_, damage) => {
    const folder = install(newFolder())
    const { broker, cli, get, log, putKey, registerSchema } = await startFrom(folder)

    damage(folder)

    const remedy = /cannot load .*restart the broker/
    expect((await cli('produce orders --compression lz4', 'a\n')).notes[0]).toMatch(remedy)
    for (const path of ['/metrics', '/api/v1/cluster']) {
      const response = await get(path)
      expect([response.status, await response.text()]).toEqual([503, expect.stringMatching(remedy)])
    }
    expect((await registerSchema()).ok).toBe(false)
    expect(await putKey()).toMatchObject({ code: 0 })
    expect(await cli('produce orders', LARGE)).toMatchObject({ code: 0 })
    await until('the warning', () => log().includes('"event":"restart-required"'))
    expect(await broker.stop()).toBe(0)
  })

  test('goes on serving records if even the archive of its build is overwritten', async () => {
    const folder = install(newFolder())
    const { broker, cli, text, putKey } = await startFrom(folder)
    fs.writeFileSync(archiveIn(folder), Buffer.alloc(fs.statSync(archiveIn(folder)).size, `${fatal()}\n`))
    expect(await putKey()).toMatchObject({ code: 1 })
    expect(await text('/')).toMatch(/cannot load .*restart the broker/)
    expect(await cli('produce orders', LARGE)).toMatchObject({ code: 0 })
    expect(await broker.stop()).toBe(0)
  })

  test('of --nodes is started again with the build of its supervisor', async () => {
    const folder = install(newFolder())
    const data = newFolder()
    const port = await freePorts([0, 1, 100, 101])
    const logFile = join(data, 'log')
    const flags = [
      '--nodes',
      '2',
      '--port',
      String(port),
      '--http-port',
      '0',
      '--data',
      join(data, 'cluster'),
    ]
    const off = ['kv', 'schemas'].flatMap(name => ['--set', `loggerhead.${name}.listeners=`])
    const supervisor = launch(
      process.execPath,
      [join(folder, 'bin/loggerhead.js'), 'start', ...flags, ...off],
      logFile,
    )
    onTestFinished(async () => {
      supervisor.kill('SIGTERM')
      await supervisor.ended
    })
    const logged = (event: string) => fs.readFileSync(logFile, 'utf8').split(`"event":"${event}"`).length - 1
    await until('the cluster', () => logged('ready') > 0, 60_000)

    remove(folder)
    install(folder, fatal)
    await until('the warnings of both nodes', () => logged('restart-required') === 2)
    const { stdout } = await run('pgrep', ['-P', String(supervisor.pid)])
    process.kill(Number.parseInt(stdout, 10), 'SIGKILL')

    await until('the node', () => logged('node-ready') > 0, 60_000)
    await until('its warning', () => logged('restart-required') === 3)
    expect(logged('node-ended')).toBe(1)
  })
})

test.each([
  [
    'ES modules',
    'parts',
    (dist: string) => `await import(${JSON.stringify(pathToFileURL(join(dist, 'index.js')))})`,
  ],
  ['CommonJS', 'commonjs', (dist: string) => `require(${JSON.stringify(join(dist, 'commonjs/index.cjs'))})`],
])('a broker that is embedded with %s loads no part of another build', async (_, parts, load) => {
  const dist = join(install(newFolder()), 'dist')
  // Another build has the same parts, but other hashes.
  const script = `(async () => {
    const broker = await (${load(dist)}).createBroker({ topics: ['orders'], schemaRegistry: true })
    process.chdir(${JSON.stringify(join(dist, parts))})
    for (const name of fs.readdirSync('.')) {
      fs.rmSync(name)
      fs.writeFileSync(name.replace(/\\.[\\w-]+(?=\\.c?js$)/, '.other'), ${JSON.stringify(fatal())})
    }
    console.log((await fetch(broker.schemaRegistryUrl + '/subjects')).status)
    await broker.close()
  })()`
  expect(await run(process.execPath, ['--eval', script])).toMatchObject({ code: 0, stdout: '503\n' })
})

test('an application runs no thread of another build, although that has the same version', async () => {
  const [folder, checkout] = [install(newFolder()), newFolder()]
  for (const name of ['scripts', 'src', 'ui', 'package.json', 'package-lock.json', 'tsconfig.json'])
    fs.cpSync(join(root, name), join(checkout, name), { recursive: true })
  fs.symlinkSync(join(root, 'node_modules'), join(checkout, 'node_modules'), 'junction')
  fs.appendFileSync(join(checkout, 'src/schema-worker.ts'), `${fatal()}\n`)
  const [dist, other] = [join(folder, 'dist'), join(checkout, 'dist')]
  expect(await run(process.execPath, [join(checkout, 'scripts/bundle.ts'), other])).toMatchObject({
    code: 0,
  })
  const script = `(async () => {
    const { createBroker } = await import(${JSON.stringify(pathToFileURL(join(dist, 'index.js')))})
    const broker = await createBroker({ schemaRegistry: true })
    fs.cpSync(${JSON.stringify(other)}, ${JSON.stringify(dist)}, { recursive: true })
    const request = { method: 'POST', headers: { 'content-type': 'application/json' } }
    const body = JSON.stringify({ schema: '"int"' })
    console.log((await fetch(broker.schemaRegistryUrl + '/subjects/s/versions', { ...request, body })).status)
    await broker.close()
    await createBroker({ thread: true }).then(one => one.close(), error => console.log(error.cause.message))
  })()`
  expect(await run(process.execPath, ['--eval', script])).toMatchObject({
    code: 0,
    stdout: "200\nLoggerhead's files have been replaced: restart this process\n",
  })
})

test('the command refuses to start from an incomplete installation', async () => {
  const folder = install(newFolder())
  remove(archiveIn(folder))
  expect(
    await run(process.execPath, [join(folder, 'bin/loggerhead.js'), 'start'], { cwd: folder }),
  ).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/is incomplete: .*\nReinstall the package/),
  })
})

test('`cluster info` and the console show the version of each broker during an upgrade', async () => {
  const builds = [install(newFolder()), install(newFolder(), code => code.replace(`"${version}"`, '"7.0.0"'))]
  const [http, ...controllerPorts] = await Promise.all([freePort(), freePort(), freePort()])
  const brokers = await Promise.all(
    builds.map((sources, index) =>
      createBroker('loggerhead', {
        sources,
        member: { nodeId: index + 1, controllerPorts },
        settings: { 'loggerhead.http.port': index === 0 ? String(http) : '0' },
      }),
    ),
  )
  onTestFinished(async () => void (await Promise.all(brokers.map(broker => broker.remove()))))
  await Promise.all(brokers.map(broker => broker.start()))
  const info = async (...flags: string[]) =>
    (await runCommand(['cluster', 'info', '-b', brokers[0]!.bootstrap, ...flags])).lines.join('\n')

  await expect
    .poll(async () => JSON.parse(await info('--json')).brokers, { timeout: 30_000 })
    .toMatchObject([{ version }, { version: '7.0.0' }])
  const table = await info()
  expect(table).toContain(`MIXED VERSIONS  ${version}, 7.0.0\n`)
  expect(table).toMatch(/^ +2 .* 7\.0\.0 +up /m)
  expect(await (await fetch(`http://127.0.0.1:${http}/api/v1/cluster`)).json()).toMatchObject({
    brokers: [{ state: { version } }, { state: { version: '7.0.0' } }],
  })
})
