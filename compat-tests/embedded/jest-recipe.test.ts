/**
 * Tests the package in projects that use jest. The package is packed and installed like a published one. jest
 * has its own module loader and its own copies of the built-in classes. The loader and the copies can cause
 * problems that a test with a direct import of the sources would not find.
 */
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { run, runOrThrow } from '../../test/support/harness/process.ts'

const root = dirname(dirname(import.meta.dirname))
const folder = mkdtempSync(join(tmpdir(), 'loggerhead-jest-'))

const packages = [
  'jest@30.5.2',
  'ts-jest@29.4.15',
  'typescript@5.9.3',
  '@types/jest@30.0.0',
  '@types/node@24',
  'kafkajs@2.2.4',
]

/**
 * The jest settings of a project that `nest new` has generated. ts-jest checks the types of the tests unless
 * the compiler option `isolatedModules` is on. Recent versions of `nest new` turn this option on.
 */
const nestJest = {
  moduleFileExtensions: ['js', 'json', 'ts'],
  rootDir: 'src',
  testRegex: '.*\\.spec\\.ts$',
  transform: { '^.+\\.(t|j)s$': 'ts-jest' },
  testEnvironment: 'node',
}
const nestCompiler = {
  esModuleInterop: true,
  emitDecoratorMetadata: true,
  experimentalDecorators: true,
  target: 'ES2023',
  skipLibCheck: true,
  strictNullChecks: true,
}

interface JestReport {
  readonly numPassedTests: number
  readonly testResults: readonly { readonly status: string; readonly message: string }[]
}

interface Outcome {
  readonly passed: number
  readonly errors: readonly string[]
}

const TWO_PASSED: Outcome = { passed: 2, errors: [] }

/**
 * Source text of two tests. They use everything in the broker that depends on Node's own classes: files,
 * threads, sockets, native modules and system errors.
 */
const thoroughTests = `
test('keeps its data in memory', async () => {
  const [broker, other] = await Promise.all([createBroker({ schemaRegistry: true }), createBroker()])
  await other.close()
  await broker.produce('t', [{ value: 'x' }])
  expect(await broker.records('t')).toHaveLength(1)
  const samples = [
    ['AVRO', '{"type":"map","values":"int"}', [2, 2, 97, 10, 0]],
    ['JSON', '{"type":"object"}', Buffer.from('{"a":5}')],
    ['PROTOBUF', 'syntax = "proto3"; message M { int32 a = 1; }', [0, 8, 5]],
  ]
  await broker.createTopic('typed', { partitions: 3 })
  for (const [partition, [schemaType, schema, payload]] of samples.entries()) {
    const request = { method: 'POST', body: Buffer.from(JSON.stringify({ schemaType, schema })) }
    const response = await fetch(broker.schemaRegistryUrl + '/subjects/' + schemaType + '/versions', request)
    const { id } = await response.json()
    await broker.produce('typed', { partition, value: Buffer.of(0, 0, 0, 0, id, ...payload) })
  }
  const decoded = await broker.records('typed', { as: 'schema' })
  expect(decoded.map(({ value }) => value)).toStrictEqual([{ a: 5 }, { a: 5 }, { a: 5 }])
  await broker.close()
}, 30_000)
test('keeps its data in a folder', async () => {
  const dataDir = mkdtempSync(join(folder, 'data-'))
  const first = await createBroker({ dataDir, httpPort: 0 })
  for (const name of ['gzip', 'snappy', 'lz4', 'zstd']) {
    await first.createTopic(name, { config: { 'compression.type': name } })
    await first.produce(name, [{ key: 'k', value: name.repeat(1000) }])
  }
  await expect(createBroker({ dataDir })).rejects.toThrow(/is in use/)
  await expect(first.createTopic('gzip')).rejects.toBeInstanceOf(Error)
  await first.close()

  const second = await createBroker({ dataDir })
  for (const name of ['gzip', 'snappy', 'lz4', 'zstd']) {
    const record = { partition: 0, offset: 0, key: 'k', value: name.repeat(1000), headers: {} }
    expect(await second.records(name)).toStrictEqual([{ ...record, timestamp: expect.any(Number) }])
  }
  await second.close()
})`

beforeAll(async () => {
  await runOrThrow('npm', ['pack', '--pack-destination', folder, '--loglevel=error'], {
    cwd: root,
    timeoutMs: 240_000, // it builds the package, which takes a minute on slow cores
  })
  const tarball = readdirSync(folder).find(name => name.endsWith('.tgz'))!
  writeFileSync(join(folder, 'package.json'), '{ "private": true }')
  const flags = ['--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error']
  await runOrThrow('npm', ['install', ...flags, ...packages, join(folder, tarball)], {
    cwd: folder,
    timeoutMs: 110_000,
  })
}, 360_000)

afterAll(() => rmSync(folder, { recursive: true, force: true }))

describe.each([
  ['plain jest', []],
  ['jest with --experimental-vm-modules', ['--experimental-vm-modules']],
])('%s', (_, nodeFlags) => {
  test.each([
    ['nodenext', { module: 'nodenext', isolatedModules: true }],
    ['node16', { module: 'node16' }],
    ['commonjs, as in older projects', { module: 'commonjs', moduleResolution: 'node10' }],
  ])(
    'runs the test file of the documentation in a NestJS project with %s modules',
    async (_, compilerOptions) => {
      const project = newProject({ jest: nestJest })
      mkdirSync(join(project, 'src'))
      cpSync(join(import.meta.dirname, 'jest-orders.ts'), join(project, 'src', 'orders.spec.ts'))
      writeFileSync(
        join(project, 'tsconfig.json'),
        JSON.stringify({ compilerOptions: { ...nestCompiler, ...compilerOptions } }),
      )
      expect(await jest(project, nodeFlags)).toEqual(TWO_PASSED)
    },
  )

  test('runs a complete broker loaded by require', async () => {
    const project = newProject({})
    const head = `
      const { mkdtempSync } = require('node:fs')
      const { join } = require('node:path')
      const { createBroker } = require('loggerhead')
      const folder = ${JSON.stringify(project)}`
    writeFileSync(join(project, 'broker.test.js'), head + thoroughTests)
    expect(await jest(project, nodeFlags)).toEqual(TWO_PASSED)
  })
})

test('jest with --experimental-vm-modules runs a complete broker loaded by import', async () => {
  const project = newProject({ type: 'module' })
  const head = `
    import { mkdtempSync } from 'node:fs'
    import { join } from 'node:path'
    import { createBroker } from 'loggerhead'
    const folder = ${JSON.stringify(project)}`
  writeFileSync(join(project, 'broker.test.js'), head + thoroughTests)
  expect(await jest(project, ['--experimental-vm-modules'])).toEqual(TWO_PASSED)
})

/**
 * Source text of two tests, which call `disturb` before the first import and after a start. A cluster needs
 * timers for its elections, and loads the key-value store on demand.
 */
const disturbedTests = `
test('a cluster starts and answers', async () => {
  disturb()
  const cluster = await require('loggerhead').createCluster({ topics: ['t'] })
  disturb()
  await cluster.produce('t', { value: 'x' })
  await cluster.kv.put('k', 'v')
  const [{ timestamp }] = await cluster.records('t')
  if (timestamp < 1e12) throw new Error('the broker has the fake time')
  await cluster.close()
}, 30_000)
test('the key-value store ends a call with gRPC', async () => {
  disturb()
  const broker = await require('loggerhead').createBroker({ kv: true })
  disturb()
  const session = require('node:http2').connect(broker.kvUrl)
  const path = '/etcdserverpb.Maintenance/Status'
  const call = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
  await new Promise(resolve => call.on('trailers', resolve).end(Buffer.alloc(5)).resume())
  session.on('error', () => {})
  await broker.close()
}, 30_000)
test('a store opens its folder', async () => {
  const { openStore } = require('loggerhead/store')
  disturb()
  const store = await openStore(__filename + '.store')
  await store.put('k', 'v')
  if ((await store.get('k')) !== 'v') throw new Error('the value is missing')
  await store.close()
}, 30_000)`

/** Source text of a test for the log, a webhook, an upload form, a new certificate and the AWS SDK. */
const libraryTest = String.raw`
test('the libraries that load on first use work', async () => {
  const { createBroker } = require('loggerhead')
  const { createServer, request } = process.getBuiltinModule('node:http')
  const { once } = process.getBuiltinModule('node:events')
  const broker = await createBroker({ events: true, buckets: ['uploads'], topics: ['t'], logLevel: 'error' })
  disturb()
  const sink = createServer((_, response) => response.end())
  await once(sink.listen(0, '127.0.0.1'), 'listening')
  await broker.subscribe('s', { topics: ['t'], sink: 'http://127.0.0.1:' + sink.address().port })
  for (const value of 'ab') await Promise.all([once(sink, 'request'), broker.produce('t', { value })])

  const { endpoint, credentials } = broker.s3
  const part = name => ['--b', 'content-disposition: form-data; name=' + name, '', 'x']
  const form = [...part('key'), ...part('file'), '--b--'].join('\r\n')
  const headers = { 'content-type': 'multipart/form-data; boundary=b' }
  const [response] = await once(request(endpoint + '/uploads', { method: 'POST', headers }).end(form), 'response')
  expect(response.resume().statusCode).toBe(204)

  const config = {
    'remote.log.storage.system.enable': true,
    'loggerhead.remote.url': 's3://uploads/tier',
    'loggerhead.remote.endpoint': endpoint,
    'loggerhead.remote.access.key.id': credentials.accessKeyId,
    'loggerhead.remote.secret.access.key': credentials.secretAccessKey,
  }
  const tiered = await createBroker({ tls: true, config })
  await tiered.createTopic('t', { config: { 'remote.storage.enable': true } })
  await tiered.produce('t', { value: 'x' })
  for (let listing = ''; !listing.includes('<Key>tier/'); )
    listing = (await (await once(request(endpoint + '/uploads').end(), 'response'))[0].toArray()).join('')
  await tiered.close()
  await broker.close()
  sink.close()
}, 60_000)`

test('nothing that jest fakes, mocks or resets stops a broker', async () => {
  const project = newProject({ jest: { fakeTimers: { enableGlobally: true, now: 0 } } })
  const disturbances = {
    settings: 'const disturb = () => jest.runAllTimers()',
    legacy: 'jest.useRealTimers(); const disturb = () => jest.useFakeTimers({ legacyFakeTimers: true })',
    mocks: `jest.mock('fs'); jest.mock('net'); const disturb = () => jest.spyOn(Math, 'random').mockReturnValue(0)`,
    reset: `const disturb = () => jest.resetModules()
      test('errors keep their class', async () => {
        const broker = await require('loggerhead').createBroker()
        disturb()
        const other = await require('loggerhead').createBroker()
        const errors = await Promise.all([broker, other].map(one => one.createTopic('').catch(error => error)))
        await Promise.all([broker.close(), other.close()])
        expect(errors[0].constructor).toBe(errors[1].constructor)
      }, 30_000)`,
  }
  for (const [name, head] of Object.entries(disturbances))
    writeFileSync(join(project, `${name}.test.js`), head + disturbedTests + libraryTest)
  expect(await jest(project, [])).toEqual({ passed: 17, errors: [] })
})

// jest has installed the fake timers of sinon. Here they work on the real `process` and `node:timers`.
test.each([
  ['node:test', "require('node:test').mock.timers.enable()"],
  ['sinon', "require('@sinonjs/fake-timers').install({ toNotFake: ['nextTick'] })"],
])('the fake timers of %s do not stop a broker', async (_, fake) => {
  const head = `${fake}
    const disturb = () => {}
    const test = (name, run) => run().then(() => console.log('ok'))`
  const cwd = newProject({})
  writeFileSync(join(cwd, 'program.js'), head + disturbedTests)
  expect(await runOrThrow(process.execPath, ['program.js'], { cwd })).toBe('ok\nok\nok\n')
})

test('a start says what to change if the real process.nextTick is faked', async () => {
  const program = `const clock = require('@sinonjs/fake-timers').install()
    require('loggerhead').createBroker().catch(error => (clock.uninstall(), console.log(error.message)))`
  expect(await runOrThrow(process.execPath, ['--eval', program], { cwd: folder })).toContain('toNotFake')
})

/**
 * Creates a project in a subfolder of the folder where the packages are installed, so that it can import
 * them.
 */
function newProject(settings: object): string {
  const project = mkdtempSync(join(folder, 'project-'))
  writeFileSync(join(project, 'package.json'), JSON.stringify({ private: true, ...settings }))
  return project
}

/** Runs jest, and returns the number of tests that have passed, and the errors of the others. */
async function jest(project: string, nodeFlags: readonly string[]): Promise<Outcome> {
  const bin = join(folder, 'node_modules', 'jest', 'bin', 'jest.js')
  const { stdout, stderr } = await run(process.execPath, [...nodeFlags, bin, '--json'], { cwd: project })
  if (!stdout.startsWith('{')) return { passed: 0, errors: [stdout, stderr] }
  const { numPassedTests, testResults } = JSON.parse(stdout) as JestReport
  const errors = testResults.filter(({ status }) => status === 'failed').map(({ message }) => message)
  return { passed: numPassedTests, errors }
}
