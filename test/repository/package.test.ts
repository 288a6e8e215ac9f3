/**
 * Tests the package as users get it: packed, installed into an empty folder, and run.
 *
 * @module-tag system
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { build } from 'rolldown'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import examples from '../../examples/package.json' with { type: 'json' }
import packageJson from '../../package.json' with { type: 'json' }
import { entryPoints } from '../../scripts/entry-points.ts'
import { programOf } from '../../src/base/node/threads/programs.ts'
import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { RawClient } from '../support/clients/raw-client.ts'
import { certificatePath } from '../support/fixtures/certificates.ts'
import { createTopic, fetchAll, produce } from '../support/fixtures/live-broker.ts'
import { docstringExamples } from '../support/harness/docstring-examples.ts'
import { findDeadLinks } from '../support/harness/markdown-links.ts'
import { listFiles, SourceFile } from '../support/harness/source-files.ts'

const root = join(import.meta.dirname, '..', '..')
const folder = mkdtempSync(join(tmpdir(), 'loggerhead-package-'))
const installed = join(folder, 'app')
const bin = join(installed, 'node_modules', 'loggerhead', 'bin', 'loggerhead.js')
const { env } = process
let broker: ChildProcess | undefined

/** `npm pack` also builds the package. `npm install` takes the dependencies from npm's cache if possible. */
beforeAll(() => {
  execFileSync('npm', ['pack', '--pack-destination', folder, '--loglevel=error'], {
    cwd: root,
    stdio: 'pipe',
  })
  mkdirSync(installed)
  writeFileSync(join(installed, 'package.json'), '{ "private": true, "type": "module" }')
  const tarball = readdirSync(folder).find(name => name.endsWith('.tgz'))!
  const flags = ['--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error']
  const clients = Object.entries(examples.dependencies).map(([name, version]) => `${name}@${version}`)
  const packages = [join(folder, tarball), ...clients]
  execFileSync('npm', ['install', ...flags, ...packages], { cwd: installed, stdio: 'pipe' })
  symlinkSync(join(root, 'node_modules', 'vitest'), join(installed, 'node_modules', 'vitest'))
}, 360_000)

afterAll(() => {
  broker?.kill('SIGKILL')
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
})

test('contains only the program and its documentation', () => {
  expect(readdirSync(join(installed, 'node_modules', 'loggerhead')).sort()).toEqual([
    'ARCHITECTURE.md',
    'CHANGELOG.md',
    'CONTRIBUTING.md',
    'LICENSE',
    'README.md',
    'SECURITY.md',
    'bin',
    'dist',
    'docs',
    'examples',
    'node_modules',
    'package.json',
    'systemd',
  ])
  const shipped = globSync('examples/**', { cwd: join(installed, 'node_modules', 'loggerhead') })
  expect(shipped.filter(path => /node_modules|package-lock/.test(path))).toEqual([])
  const files = readdirSync(join(installed, 'node_modules', 'loggerhead', 'dist'), {
    recursive: true,
  }) as string[]
  expect(files.filter(name => /\.(test|contract|fuzz)\.|testdata/.test(name))).toEqual([])
  expect(files).toContain(join('cli', 'main.js'))
  expect(files).toContain('index.d.ts')
  expect(readdirSync(join(installed, 'node_modules/loggerhead/docs/reference'))).toContain(
    'apply.schema.json',
  )
})

test('has the target of every link in its pages', () => {
  const cwd = join(installed, 'node_modules', 'loggerhead')
  const pages = globSync('**/*.md', { cwd, exclude: ['node_modules/**'] })
  expect(pages).toContain(join('docs', 'troubleshooting.md'))
  expect(findDeadLinks(cwd, pages)).toEqual([])
})

test('has a bill of materials and the licences for all code that it has copied from other packages', () => {
  const dist = join(installed, 'node_modules', 'loggerhead', 'dist')
  const read = (name: string) => readFileSync(join(dist, name), 'utf8')
  const copiedInto = (files: RegExp) =>
    readdirSync(dist, { recursive: true, encoding: 'utf8' })
      .filter(name => files.test(name))
      .flatMap(name => read(name).match(/(?<=^\/\/ .*node_modules\/)(?:@[^/]+\/)?[^/]+/gm) ?? [])
  // Node itself runs only the installed libraries, which `npm audit` sees.
  expect(copiedInto(/\.js$/)).toEqual([])
  // The console is minified, so its files do not name their sources.
  const names = [...new Set([...copiedInto(/\.cjs$/), 'preact', 'uplot'])].sort()
  const components = names.map(name => {
    const { version, license } = JSON.parse(
      readFileSync(join(root, 'node_modules', name, 'package.json'), 'utf8'),
    )
    expect(read('THIRD-PARTY-LICENSES.txt')).toContain(`== ${name} ${version} `)
    const purl = `pkg:npm/${name.split('/').map(encodeURIComponent).join('/')}@${version}`
    return { type: 'library', name, version, purl, licenses: [{ expression: license }] }
  })
  expect(JSON.parse(read('bundled.cdx.json'))).toMatchObject({
    bomFormat: 'CycloneDX',
    metadata: { component: { name: 'loggerhead', version: packageJson.version } },
    components,
  })
})

/** Returns the text of each declaration file of the package. */
function declarations(): string[] {
  const dist = join(installed, 'node_modules', 'loggerhead', 'dist')
  const names = readdirSync(dist, { recursive: true, encoding: 'utf8' }).filter(name =>
    /\.d\.c?ts$/.test(name),
  )
  return names.map(name => readFileSync(join(dist, name), 'utf8'))
}

test('declares the public types with their docstrings, and not the internals of the broker', () => {
  const text = declarations().join('')
  expect(text).toContain('Starts a broker in this process')
  expect(text).not.toMatch(/class (?:PartitionLog|KafkaClient|KvStore)\b/)
  expect(text.length).toBeLessThan(200_000)
})

test('has every page that its messages and its docstrings name', () => {
  const sources = listFiles('src').filter(path => path.endsWith('.ts'))
  const code = sources.map(path => new SourceFile(path)).flatMap(file => (file.isTest ? [] : file.code))
  const named = [...code, ...declarations()].flatMap(text => text.match(/[\w/-]+\.md\b/g) ?? [])
  expect(named).toContain('docs/guides/operations.md')
  expect(named.filter(page => !existsSync(join(installed, 'node_modules', 'loggerhead', page)))).toEqual([])
})

test.each(['import', 'require'] as const)('every entry point loads (%s)', load => {
  const specifiers = entryPoints.filter(one => one.hasCommonjs).map(one => one.specifier)
  const script = `for (const name of ${JSON.stringify(specifiers)}) ${load}(name)`
  const flags = ['--no-experimental-require-module', '--eval', script]
  expect(spawnSync(process.execPath, flags, { cwd: installed, encoding: 'utf8' })).toMatchObject({
    status: 0,
    stderr: '',
  })
})

test.each(['import', 'require'])('throws instances of the error classes that it exports (%s)', load => {
  const script = `Promise.resolve(${load}('loggerhead')).then(async ({ createBroker, KafkaError, KvError }) => {
    await using broker = await createBroker({ topics: ['t'] })
    console.log(await broker.createTopic('t').catch(error => error instanceof KafkaError))
    console.log(await broker.kv.get('k', { revision: 1_000 }).catch(error => error instanceof KvError))
  })`
  const flags = ['--no-experimental-require-module', '--eval', script]
  const options = { cwd: installed, env: { ...env, FORCE_COLOR: '0' }, encoding: 'utf8' } as const
  expect(execFileSync(process.execPath, flags, options)).toBe('true\ntrue\n')
})

test('runs by the name of the package', () => {
  const version = execFileSync('npx', ['--no-install', 'loggerhead', '--version'], {
    cwd: installed,
    env,
    encoding: 'utf8',
  })
  expect(version).toMatch(/^loggerhead \d+\.\d+\.\d+(?:-rc\.\d+)? /)
})

const ANY_PORTS = ['kv', 'schemas'].map(name => `--set=loggerhead.${name}.listeners=http://localhost:0`)

test('starts a broker that stores and returns records, and exits with 0 when it is stopped', async () => {
  const data = join(folder, 'data')
  const ports = ['--port', '0', '--http-port', '0', ...ANY_PORTS]
  const ready = await start(['start', ...ports, '--data', data, '--json'])
  const client = await RawClient.connect(ready.listeners[0]!.port)
  expect((await client.request(ApiVersions, 0, {})).apiKeys.length).toBeGreaterThan(10)
  await createTopic(client, 'greetings')
  expect(await produce(client, 'greetings', ['hello', 'world'])).toMatchObject({
    errorCode: 0,
    baseOffset: 0,
  })
  expect(await fetchAll(client, 'greetings')).toEqual(['hello', 'world'])
  await client.close()
  const ended = new Promise(resolve => broker!.once('exit', (code, signal) => resolve({ code, signal })))
  broker!.kill('SIGTERM')
  expect(await ended).toEqual({ code: 0, signal: null })
  const segment = join(data, 'greetings-0', '00000000000000000000.log')
  const dump = execFileSync(process.execPath, [bin, 'dump', segment], { encoding: 'utf8' })
  expect(dump).toContain('records 2 ')
})

test('writes its compile cache while it runs, so that the start after a kill is fast too', async () => {
  const cache = join(folder, 'compile-cache')
  const args = [bin, 'start', '--dev', '--port', '0', '--http-port', '0', '--data', join(folder, 'cached')]
  const child = spawn(process.execPath, [...args, ...ANY_PORTS], {
    env: { ...process.env, NODE_COMPILE_CACHE: cache },
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const entries = () => readdirSync(cache, { recursive: true, withFileTypes: true })
  await expect.poll(() => entries().some(entry => entry.isFile()), { timeout: 20_000 }).toBe(true)
  expect(child.exitCode).toBeNull()
})

test.each(['memory', 'disk'])('can be embedded, with its data in %s', async place => {
  const dataDir = place === 'disk' ? join(folder, 'embedded') : undefined
  const script = `
    import { createBroker } from 'loggerhead'
    const broker = await createBroker(${JSON.stringify({ dataDir })})
    console.log(JSON.stringify({ event: 'ready', listeners: broker.listeners }))
    process.stdin.once('data', () => broker.close().then(() => process.stdin.destroy()))`
  const ready = await run(['--input-type=module', '--eval', script])
  const client = await RawClient.connect(ready.listeners[0]!.port)
  await createTopic(client, 'greetings')
  await produce(client, 'greetings', ['hello'])
  expect(await fetchAll(client, 'greetings')).toEqual(['hello'])
  await client.close()
  const ended = new Promise(resolve => broker!.once('exit', resolve))
  broker!.stdin!.write('stop')
  expect(await ended).toBe(0) // a closed broker does not keep the process alive
})

test('is loaded once, whether it is imported or required', () => {
  const script = `
    const required = require('loggerhead')
    import('loggerhead').then(imported => console.log(required.createBroker === imported.createBroker))`
  expect(execFileSync(process.execPath, ['-e', script], { cwd: installed, encoding: 'utf8' })).toBe('true\n')
})

test('is CommonJS for loaders that cannot require ES modules', () => {
  const script = `
    const { createBroker } = require('loggerhead')
    createBroker({ dataDir: ${JSON.stringify(join(folder, 'required'))}, httpPort: 0, logLevel: 'info' })
      .then(async broker => {
        await broker.produce('t', [{ value: 'kept' }])
        const [{ value }] = await broker.records('t')
        await broker.metrics()
        await broker.close()
        console.log(value, Object.keys(require.cache).some(path => path.endsWith('index.cjs')))
      })`
  const flags = ['--no-experimental-require-module', '-e', script]
  const output = execFileSync(process.execPath, flags, { cwd: installed, encoding: 'utf8' })
  expect(output).toContain('kept true\n')
})

test('no CommonJS file requires a library that has only ES modules', () => {
  const cwd = join(installed, 'node_modules', 'loggerhead', 'dist', 'commonjs')
  const script = `for (const name of fs.readdirSync('.')) if (name.endsWith('.cjs')) require('./' + name)`
  const flags = ['--no-experimental-require-module', '-e', script]
  expect(spawnSync(process.execPath, flags, { cwd, encoding: 'utf8' })).toMatchObject({
    status: 0,
    stderr: '',
  })
})

test('reads a PKCS12 store in loaders that cannot require ES modules', () => {
  const config = {
    listeners: 'SSL://127.0.0.1:0',
    'ssl.keystore.location': certificatePath('server.p12'),
    'ssl.keystore.password': 'secret',
  }
  const options = JSON.stringify({ dataDir: join(folder, 'pkcs12'), config })
  const script = `require('loggerhead').createBroker(${options}).then(broker => broker.close()).then(() => console.log('read'))`
  const flags = ['--no-experimental-require-module', '-e', script]
  expect(execFileSync(process.execPath, flags, { cwd: installed, encoding: 'utf8' })).toBe('read\n')
})

test('has embedded stores, however they are loaded', () => {
  const use = (place: string) => `
    const run = async ({ openStore, number }, { Level }) => {
      const store = await openStore(${JSON.stringify(join(folder, 'store'))} + '${place}', { values: number })
      await store.put('a', 1.5)
      const level = new Level(undefined, { valueEncoding: 'json' })
      await level.put('b', { c: 2 })
      console.log(await store.get('a'), JSON.stringify(await level.get('b')))
      await store.close()
      await level.close()
    }`
  const imported = `${use('import')}; await run(await import('loggerhead/store'), await import('loggerhead/level'))`
  const required = `${use('require')}; run(require('loggerhead/store'), require('loggerhead/level'))`
  const scripts = [
    ['--input-type=module', '-e', imported],
    ['-e', required],
    ['--no-experimental-require-module', '-e', required],
  ]
  for (const args of scripts)
    expect(execFileSync(process.execPath, args, { cwd: installed, encoding: 'utf8' })).toBe('1.5 {"c":2}\n')
})

test.each([
  ['import', '--input-type=module'],
  ['require', '--no-experimental-require-module'],
])('has a worker that does a job, and lets its process end when it is closed (%s)', (load, flag) => {
  const script = `
    Promise.all([${load}('loggerhead'), ${load}('loggerhead/queue')]).then(async ([{ createBroker }, queue]) => {
      const broker = await createBroker({ topics: ['t'] })
      await broker.produce('t', [{ value: 'done' }])
      const options = { brokers: [broker.address], group: 'g', topics: ['t'], from: 'start' }
      const onError = error => console.log(error instanceof queue.JobError)
      const worker = await queue.work({ ...options, onError }, job => {
        if (job.attempt === 1) throw new Error('again')
        worker.close().then(broker.close.bind(broker)).then(() => console.log(String(job.value)))
      })
    })`
  const options = { cwd: installed, encoding: 'utf8', timeout: 20_000 } as const
  expect(execFileSync(process.execPath, [flag, '-e', script], options)).toBe('true\ndone\n')
})

test.each([
  ['import', '--input-type=module'],
  ['require', '--no-experimental-require-module'],
])('parses schemas in a thread, which ends with the broker (%s)', (load, flag) => {
  const script = `
    process.on('worker', worker => worker.once('message', () => console.log('a thread has answered')))
    Promise.resolve(${load}('loggerhead')).then(async ({ createBroker }) => {
      const broker = await createBroker({ schemaRegistry: true })
      for (const [schemaType, schema] of [['AVRO', '"int"'], ['JSON', '{}'], ['PROTOBUF', 'message A {}']]) {
        const request = { method: 'POST', body: Buffer.from(JSON.stringify({ schemaType, schema })) }
        const response = await fetch(broker.schemaRegistryUrl + '/subjects/' + schemaType + '/versions', request)
        console.log((await response.json()).id + '')
      }
      await broker.close()
    })`
  const options = { cwd: installed, encoding: 'utf8', timeout: 20_000 } as const
  expect(execFileSync(process.execPath, [flag, '-e', script], options)).toBe(
    'a thread has answered\n1\n2\n3\n',
  )
})

test.each(['cjs', 'esm'] as const)("has a store that works in an application's bundle (%s)", async format => {
  const place = join(folder, `bundle-${format}`)
  const input = join(installed, `bundled-${format}.js`)
  // The program writes enough for a merge that would run in a thread, and waits until the files shrink.
  writeFileSync(
    input,
    `import { openStore } from 'loggerhead/store'
    openStore('store', { durable: false }).then(async store => {
      const value = 'x'.repeat(4_000)
      for (let round = 0; round < 5; round++)
        for (let key = 0; key < 2_000; key++) await store.put(String(key), value)
      while (store.stats().diskBytes > 30e6) await new Promise(resolve => setTimeout(resolve, 20))
      console.log((await store.get('7')).length)
      await store.close()
    })`,
  )
  const file = join(place, 'out', format === 'cjs' ? 'app.cjs' : 'app.mjs')
  // esbuild leaves `import.meta` empty in CommonJS.
  const define: Record<string, string> = format === 'cjs' ? { 'import.meta.url': 'undefined' } : {}
  await build({
    input,
    platform: 'node',
    transform: { define },
    output: { file, format, codeSplitting: false },
  })
  writeFileSync(join(place, 'worker.js'), `console.log("the application's own worker")`)
  expect(execFileSync(process.execPath, [file], { cwd: place, encoding: 'utf8', timeout: 30_000 })).toBe(
    '4000\n',
  )
})

test('compresses and decompresses with the libraries that it depends on', () => {
  const script = `
    import { createBroker } from 'loggerhead'
    await using broker = await createBroker()
    for (const name of ['gzip', 'snappy', 'lz4', 'zstd']) {
      await broker.createTopic(name, { config: { 'compression.type': name } })
      await broker.produce(name, [{ value: name.repeat(1_000) }])
      const [{ value }] = await broker.records(name)
      if (value !== name.repeat(1_000)) throw new Error(name)
    }
    console.log('all')`
  const flags = ['--input-type=module', '--eval', script]
  expect(execFileSync(process.execPath, flags, { cwd: installed, encoding: 'utf8' })).toContain('all')
})

/** Returns the code of some parts of the package, and of all that they import statically. */
function codeLoadedWith(...names: string[]): string {
  const parts = join(installed, 'node_modules', 'loggerhead', 'dist', 'parts')
  const isNamed = (file: string) =>
    names.includes(file) || names.includes(file.replace(/\.[\w-]+\.js$/, '.js'))
  const loaded = new Set(readdirSync(parts).filter(isNamed))
  expect(loaded.size).toBeGreaterThanOrEqual(new Set(names).size)
  let code = ''
  for (const name of loaded) {
    const text = readFileSync(join(parts, name), 'utf8')
    for (const [, imported] of text.matchAll(/^import .*"\.\/(.+)";$/gm)) loaded.add(imported!)
    code += text
  }
  return code
}

test('a start loads no file with a service, the Kafka client or an engine', () => {
  const code = codeLoadedWith('start.js', 'cluster-folder.js', 'broker.js')
  const classes = ['Dispatcher', 'KvHttpApi', 'KvStore', 'KafkaClient', 'LsmEngine']
  expect(classes.filter(name => code.includes(`var ${name} = class`))).toEqual(['Dispatcher'])
})

test.each([
  ['@aws-sdk/client-s3', 's3-object-store.js'],
  ['@peculiar/asn1-x509', 'local-tls.js'],
])('a start does not load %s', (library, user) => {
  const imports = (name: string) => codeLoadedWith(name).includes(`from "${library}"`)
  expect(['start.js', 'start-cluster.js', 'embedded.js', user].filter(imports)).toEqual([user])
})

test('the code that a start keeps in memory is ASCII, has no docstrings, and imports nothing from Node', () => {
  const lines = codeLoadedWith('start.js', 'broker.js').split('\n')
  expect(lines.filter(line => /\P{ASCII}|^\s*\/\*\*|^import .*"node:/u.test(line))).toEqual([])
})

test.each(['embedded.js', 'quorum-parts.js', 'broker-metrics.js', 'bus.js', 'objects.js'])(
  '%s loads no command, and not their parser',
  name => expect(codeLoadedWith(name).match(/^\/\/ src\/cli\/.*|from "commander"/gm)).toBeNull(),
)

test('an embedded broker loads the code for other nodes, metrics, HTTP and clients only on demand', () => {
  const code = codeLoadedWith('embedded.js')
  const names = ['Dispatcher', 'Quorum', 'Gossip', 'ReplicaStates', 'Http1Server', 'KafkaClient']
  expect(names.filter(name => code.includes(`var ${name} = class`))).toEqual(['Dispatcher'])
})

test("an embedded broker loads no file with etcd's API", () => {
  const hasEtcd = (name: string) => codeLoadedWith(name).includes('ETCD_VERSION')
  expect(['embedded.js', 'kv.js'].map(hasEtcd)).toEqual([false, true])
})

test.each([['start.js', 'cluster-folder.js', 'broker.js'], ['embedded.js'], ['consume.js', 'produce.js']])(
  '%s loads neither the schema registry, nor a format, nor their libraries',
  (...names) => {
    const code = codeLoadedWith(...names)
    const sources = Array.from(code.matchAll(/^\/\/ src\/(.+\.ts)$/gm), ([, path]) => path!)
    const light =
      /registry\/(?:contract|definition|settings|topics)|schemas\/(?:wire-format|registry-options)/
    expect(sources.length).toBeGreaterThan(10)
    expect(sources.filter(path => /(?:^|\/)(?:registry|schemas)\//.test(path) && !light.test(path))).toEqual(
      [],
    )
    expect(code).not.toMatch(/^import .*"(?:ajv|@bufbuild)/m)
  },
)

test('a program that calls a broker in another thread loads no broker itself', () => {
  expect(codeLoadedWith('caller.js')).not.toContain('var Dispatcher = class')
})

test('a worker of a queue loads the Kafka client, and no broker', () => {
  const entry = readFileSync(join(installed, 'node_modules', 'loggerhead', 'dist', 'queue.js'), 'utf8')
  const code = codeLoadedWith(...Array.from(entry.matchAll(/"\.\/parts\/(.+)"/g), ([, name]) => name!))
  const sources = Array.from(code.matchAll(/^\/\/ src\/(.+\.ts)$/gm), ([, path]) => path!)
  expect(sources).toContain('client/share/share-session-handler.ts')
  // SCRAM needs the hashes, and one file has all classes of errors.
  const others = sources.filter(path => !/^(base|protocol|client)\//.test(path))
  expect(others.sort()).toEqual(['kv/errors.ts', 'security/hashes.ts'])
  // The commands share these parts.
  expect(code).not.toContain('"croner"')
  expect((entry + code).includes('import(')).toBe(false)
})

test.each(['parts', 'commonjs'])(
  'dist/%s contains the worker program where the broker looks for it',
  async kind => {
    const parts = join(installed, 'node_modules', 'loggerhead', 'dist', kind)
    const disk = readdirSync(parts).find(name =>
      readFileSync(join(parts, name), 'utf8').includes('var TaskThread = class'),
    )
    const program = programOf('worker', pathToFileURL(join(parts, disk!)).href)!
    // The program serves only the build that it belongs to.
    const code = readdirSync(parts).map(name => readFileSync(join(parts, name), 'utf8'))
    const [, buildId] = /buildId\W+([0-9a-f]{16})"/.exec(code.join())!
    const thread = new Worker(program, {
      workerData: { syncs: new Int32Array(1), served: new Int32Array(1), buildId },
      execArgv: [],
    })
    const missing = { number: 7, bytes: 1, from: Buffer.of(1), end: Buffer.of(2) }
    thread.postMessage({ id: 1, name: 'merge tables', input: { folder, above: [missing], below: [] } })
    const [answer] = await once(thread, 'message')
    await thread.terminate()
    expect(answer).toMatchObject({ id: 1, error: { code: 'ENOENT' } })
  },
)

test.each([
  ['nodenext', 'embedded.mts'],
  ['nodenext', 'embedded.cts'],
  ['node16', 'embedded.cts'],
])('provides its types: module %s, %s', (module, name) => {
  const file = join(installed, name)
  writeFileSync(
    file,
    `import { type BrokerOptions, createBroker, createCluster, type EmbeddedCluster } from 'loggerhead'
    const options: BrokerOptions = { port: 0, logLevel: 'warn' }
    export async function main() {
    const broker = await createBroker(options)
    const port: number = broker.listeners[0]!.port
    // @ts-expect-error: a port is not a string
    const text: string = port
    const settings: BrokerOptions = { config: { 'num.partitions': 3, 'log.cleanup.policy': ['compact'] } }
    // @ts-expect-error: an unknown setting
    const unknown: BrokerOptions = { config: { 'num.partition': 3 } }
    broker.faults.error('Produce', 'NOT_LEADER_OR_FOLLOWER', { topic: 't', times: 2 }).remove()
    // @ts-expect-error: not an error of Kafka
    broker.faults.error('Produce', 'NOT_LEADER')
    const [record] = await broker.records<{ total: number }>('t', { as: 'json' })
    const total: number | undefined = record?.value.total
    const cluster: EmbeddedCluster = await createCluster({ nodes: 3, topics: ['t'] })
    await cluster.kill(cluster.leaderOf('t', 0) ?? 1)
    // @ts-expect-error: all brokers of a cluster are on this machine
    await createCluster({ host: 'elsewhere' })
    console.log(text, settings, unknown, total)
    }`,
  )
  expect(typeErrors(module, [file])).toBe('')
})

test('the programs of examples/ and the examples in docstrings have no type errors', () => {
  const programs = listFiles('examples').filter(path => /^examples\/[^/]+\.ts$/.test(path))
  const files = new Map([
    // Under its own name, vitest would find `orders.test.ts` in the tests below.
    ...programs.map(
      path => [basename(path).replace('.test', ''), readFileSync(join(root, path), 'utf8')] as const,
    ),
    ...docstringExamples(),
    // The types of kafkajs' registry client name this class of browsers.
    ['browser.d.ts', 'interface XMLHttpRequest {}'],
  ])
  for (const [name, code] of files) writeFileSync(join(installed, name), code)
  expect(typeErrors('nodenext', [...files.keys()])).toBe('')
})

/** Returns what the compiler prints for files of the application. */
function typeErrors(module: string, files: string[]): string {
  const tsc = join(root, 'node_modules', 'typescript', 'bin', 'tsc')
  const flags = ['--noEmit', '--strict', '--module', module, '--target', 'es2024', '--lib', 'esnext']
  const typeRoots = ['--types', 'node', '--typeRoots', join(root, 'node_modules', '@types')]
  const { status, stdout, stderr } = spawnSync(process.execPath, [tsc, ...flags, ...typeRoots, ...files], {
    cwd: installed,
    encoding: 'utf8',
  })
  return status === 0 ? '' : `status ${status}: ${stdout}${stderr}`
}

// With vitest's pool `vmThreads`, as with jest, the broker and Node's own modules have different copies of
// built-in classes such as `Error`.
test.each(['forks', 'vmThreads'])(
  'provides a broker and a cluster for tests of vitest, with the pool %s',
  pool => {
    writeFileSync(
      join(installed, 'broker.test.mjs'),
      `import { brokerTest, clusterTest } from 'loggerhead/vitest'
    import { expect } from 'vitest'
    const test = brokerTest({ dataDir: ${JSON.stringify(join(folder, `vitest-${pool}`))} })
    for (const name of ['first', 'second'])
      test(name, async ({ broker }) => {
        await broker.produce('t', [{ value: name }])
        expect(await broker.records('t')).toMatchObject([{ value: name }])
      })
    clusterTest({ topics: ['t'] })('third', async ({ cluster }) => {
      await cluster.produce('t', [{ value: 'kept' }])
      await cluster.kill(cluster.leaderOf('t', 0))
      expect(await cluster.records('t')).toMatchObject([{ value: 'kept' }])
    })`,
    )
    const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs')
    const report = join(folder, 'vitest.json')
    const flags = ['--root', installed, `--pool=${pool}`, '--reporter=json', `--outputFile=${report}`]
    execFileSync(process.execPath, [vitest, 'run', ...flags], { cwd: installed, stdio: 'pipe' })
    expect(JSON.parse(readFileSync(report, 'utf8'))).toMatchObject({ numPassedTests: 3, numFailedTests: 0 })
  },
)

interface Ready {
  listeners: { host: string; port: number }[]
}

function start(args: string[]): Promise<Ready> {
  return run([bin, ...args])
}

/** Runs Node with the given arguments, and resolves with the fields of the log line `ready`. */
function run(args: string[]): Promise<Ready> {
  broker = spawn(process.execPath, args, { cwd: installed, stdio: ['pipe', 'pipe', 'pipe'] })
  let output = ''
  return new Promise((resolve, reject) => {
    const read = (bytes: Buffer) => {
      output += bytes
      const ready = output.split('\n').find(line => line.includes('"event":"ready"'))
      if (ready) resolve(JSON.parse(ready))
    }
    broker!.stdout!.on('data', read)
    broker!.stderr!.on('data', read)
    broker!.once('exit', code => reject(new Error(`the broker ended with ${code}: ${output}`)))
  })
}
