/**
 * Runs every command that the documentation tells readers to type. These are the commands in `sh` blocks of
 * README.md, CONTRIBUTING.md and docs/. The tests run them in the order of the pages. `elsewhere` lists the
 * commands that cannot run here, with the reason. `guides.test.ts` runs the first block of each guide.
 *
 * The commands run as written, except that ports and folders are replaced if they may be in use on this
 * machine. `npm install -g` installs packages into a temporary folder.
 *
 * @module-tag system
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { guides } from '../support/harness/guides.ts'
import { freePort } from '../support/harness/process.ts'
import { listFiles, root } from '../support/harness/source-files.ts'

const elsewhere: readonly (readonly [command: RegExp, reason: string])[] = [
  [/^docker /, 'needs a Docker engine: compat-tests/docker'],
  [/^(?:helm|kubectl) /, 'needs Kubernetes: compat-tests/helm'],
  [/kcat -b/, 'needs kcat: .ci/start-check'],
  [/kafka-[a-z-]+\.sh/, 'needs an Apache Kafka: compat-tests'],
  [/-b (?:old|new)-cluster:/, 'needs MirrorMaker 2 and Apache Kafka: compat-tests/mirror-maker'],
  [/^loggerhead import /, 'needs a folder of Apache Kafka: compat-tests/import'],
  [/^npm test$|^npm run (?:check|test:system)$/, 'a step of .ci/run'],
  [
    /^npm pack |^npm install .*\.tgz$/,
    'takes long; test/repository/package.test.ts installs the package this way',
  ],
  [/^p?npm (?:install|add) .* URL$/, 'takes long: test/repository/git-install.test.ts'],
  [/^npm run (?:bench|load|build)\b|benchmarks\/[a-z/-]+\.ts/, 'takes minutes'],
  [/^LOGGERHEAD_EFFORT=ci |^npm run compat -- --long /, 'the long form of a test'],
  [/^loggerhead demo$/, 'runs until Ctrl-C: src/cli/demo tests it'],
  [/^aws s3 |^rclone |^export (?:AWS|RCLONE)_/, 'needs clients of S3: compat-tests/s3'],
  [
    /^(?:modprobe|nbd-client|qemu-nbd|nbdcopy|mkfs\.ext4|u?mount) /,
    'needs a client of NBD or NFS: compat-tests/exports',
  ],
  [/^loggerhead (?:volume|files) /, 'needs volumes and file systems: the test below runs it'],
  [/^ssh /, 'needs another machine'],
  [/^git clone …/, 'has no public address yet'],
  [/guestbook|localhost:8400/, 'needs the code that its page adds: test/sample-service'],
  [
    /^etcdctl |^lease=|^loggerhead (?:etcd|kv (?:watch|restore)) |wait=/,
    'compat-tests/etcd has such commands',
  ],
  [/^loggerhead kv |localhost:2379/, 'needs a key-value store: the test below runs it'],
]

/** This page changes the topic `orders`, which other pages use. So it gets its own broker. */
const SCHEMAS = 'docs/guides/schemas.md'
/** This page needs three hosts. `compat-tests/production` runs its commands. */
const PRODUCTION = 'docs/guides/production.md'
/** These pages need the event bus, and get their own broker too. */
const EVENTS = ['docs/guides/events.md', 'docs/reference/rest-proxy.md']

const folder = mkdtempSync(join(tmpdir(), 'loggerhead-commands-'))
const project = join(folder, 'project')
const told = listFiles()
  .filter(
    path =>
      /^(?:README|CONTRIBUTING|docs\/.*)\.md$/.test(path) && ![SCHEMAS, PRODUCTION, ...EVENTS].includes(path),
  )
  .sort((a, b) => Number(b === 'README.md') - Number(a === 'README.md'))
  .flatMap(commandsIn)
const commands = [...new Set(told)]
const reasonFor = (command: string) => elsewhere.find(([pattern]) => pattern.test(command))?.[1]
const played = commands.filter(command => reasonFor(command) === undefined)

/**
 * The environment variables for the commands, as in a user's shell. Variables that `npm run` sets or that
 * configure a broker are removed. The first `node` in `PATH` is new enough for the broker.
 */
const env: NodeJS.ProcessEnv = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(?:npm|KAFKA|LOGGERHEAD)_/i.test(name)),
  ),
  PATH: [
    join(folder, 'bin'),
    dirname(process.execPath),
    ...process.env.PATH!.split(delimiter).filter(path => !path.includes('node_modules')),
  ].join(delimiter),
  XDG_CONFIG_HOME: folder,
  npm_config_prefix: folder,
  npm_config_update_notifier: 'false',
  KAFKA_LISTENERS: 'PLAINTEXT://localhost:0',
  LOGGERHEAD_HTTP_PORT: '0',
  LOGGERHEAD_KV_LISTENERS: 'http://localhost:0',
  LOGGERHEAD_SCHEMAS_LISTENERS: 'http://localhost:0',
}

interface Ready {
  text: string
  listeners: { port: number }[]
  http: { port: number }[]
}

const running = new Set<ChildProcess>()
/** The broker that the command `npm start` has started. Later commands connect to it. */
let broker: Ready

beforeAll(() => {
  mkdirSync(project)
  writeFileSync(join(project, 'server.properties'), 'num.partitions=2\n')
  writeFileSync(join(project, 'cluster.yaml'), 'topics: { declared: {} }\n')
})

afterAll(() => {
  for (const child of running) process.kill(-child.pid!, 'SIGKILL')
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
})

test.each(played)('%s', async command => {
  if (!/^npm start|\bloggerhead start/.test(command)) {
    expect(await run(command)).toMatchObject({ code: 0 })
    return
  }
  const { child, ready } = await start(command)
  expect(await run(hintIn(ready))).toMatchObject({ code: 0 })
  if (command === 'npm start') broker = ready
  else await stop(child)
})

test("the README's program for kafkajs writes its record", async () => {
  const [, program] = /^```js\n(.*?)^```/ms.exec(readFileSync(join(root, 'README.md'), 'utf8'))!
  const { child, ready } = await start('loggerhead start --port 0')
  const file = join(project, 'hello.mjs')
  writeFileSync(file, program!.replace(':9092', `:${ready.listeners[0]!.port}`))
  // The README runs it in the clone, where it finds kafkajs.
  const typed = `(cd '${root}' && node --input-type=module < '${file}') && loggerhead consume news --exit`
  expect(await run(typed, ready)).toEqual({ code: 0, output: expect.stringContaining('hello from kafkajs') })
  await stop(child)
})

// This test runs only on Linux. On some other systems, such as macOS, 127.0.0.2 is not a loopback address by
// default.
test.runIf(process.platform === 'linux')(
  'the hint names the address of a broker that localhost does not reach',
  async () => {
    const { child, ready } = await start('loggerhead start --host 127.0.0.2 --port 0')
    expect(await run(hintIn(ready))).toMatchObject({ code: 0 })
    await stop(child)
  },
)

test('the commands for the key-value store work one after another', async () => {
  const port = await freePort()
  const { child } = await start(
    `loggerhead start --port 0 --set loggerhead.kv.listeners=http://localhost:${port}`,
  )
  writeFileSync(join(project, 'migrate.sh'), '#!/bin/sh\n', { mode: 0o755 })
  const script = commands
    .filter(command => reasonFor(command)?.includes('needs a key-value store'))
    .filter(command => !command.startsWith('loggerhead start'))
  expect(script.length).toBeGreaterThan(5)
  const typed = script.join(' && ').replaceAll('localhost:2379', `localhost:${port}`)
  // The store starts with the first connection, which takes seconds on a busy machine.
  const variables = `ETCDCTL_ENDPOINTS=localhost:${port} ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s`
  const { output, code } = await run(`export ${variables} && ${typed}`)
  expect(code, output).toBe(0)
  await stop(child)
})

test('the commands for schemas work one after another, and only those fail that the guide calls refused', async () => {
  const { child, ready } = await start(
    'loggerhead start --port 0 --set super.users=User:ANONYMOUS --set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  )
  const page = readFileSync(join(root, SCHEMAS), 'utf8')
  const script = commandsIn(SCHEMAS)
  expect(script.length).toBeGreaterThan(5)
  for (const command of script) {
    const { code, output } = await run(command, ready)
    const isRefused = page.split('\n').some(line => line.startsWith(command) && line.includes('# refused'))
    expect(code, `${command}\n${output}`).toBe(isRefused ? 1 : 0)
    // curl exits with 0 after an error of the registry.
    expect(output, command).not.toContain('error_code')
  }
  await stop(child)
})

test('the commands for the event bus work one after another', async () => {
  const sink = createServer((_, response) => response.end()).listen(0, '127.0.0.1')
  onTestFinished(() => void sink.close())
  const { child, ready } = await start(
    'loggerhead start --dev --port 0 --set loggerhead.events.listeners=http://127.0.0.1:0',
  )
  const bus = /events on (http:[\d./:]+)/.exec(ready.text)![1]!
  const script = EVENTS.flatMap(commandsIn).filter(command => !command.startsWith('loggerhead start'))
  const variables = [`export LOGGERHEAD_EVENTS_URL=${bus}`, ...script.filter(line => /^\w+=/.test(line))]
  await run('loggerhead topic create dlq.billing', ready)
  let receipt = ''
  for (const command of script.filter(line => line !== '' && !variables.includes(line))) {
    const typed = command
      .replace('localhost:8082', bus)
      .replace('localhost:3000', `127.0.0.1:${(sink.address() as AddressInfo).port}`)
      .replace('THE RECEIPT IN THE RESPONSE', receipt)
      .replace(/^curl -N (.*)/, 'curl -N --max-time 1 $1 | grep order.paid')
      .replace(/^curl /, 'curl --fail-with-body ')
    const { code, output } = await run([...variables, typed].join('; '), ready)
    expect(code, `${command}\n${output}`).toBe(0)
    receipt = /"receipt":"(.*?)"/.exec(output)?.[1] ?? ''
  }
  await stop(child)
})

test('the commands for volumes and file systems work one after another', async () => {
  const { child, ready } = await start(
    'loggerhead start --port 0 --set loggerhead.volumes.listeners=nbd://localhost:0 --set loggerhead.files.listeners=nfs://localhost:0',
  )
  const script = commands.filter(command => reasonFor(command)?.includes('needs volumes'))
  expect(script.length).toBeGreaterThan(5)
  const first = ['loggerhead volume create db --size 1G', 'loggerhead files create uploads']
  const typed = ['export LOGGERHEAD_HTTP_URL=http://localhost:9644', ...first, ...script].join(' && ')
  const { output, code } = await run(typed, ready)
  expect(code, output).toBe(0)
  await stop(child)
})

test('every exception belongs to a command in the documentation', () => {
  const unused = elsewhere.filter(([pattern]) => !commands.some(command => pattern.test(command)))
  expect(unused).toEqual([])
})

test('every npm script in the documentation exists', () => {
  const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const pages = listFiles().filter(path => path.endsWith('.md') && path !== 'CHANGELOG.md')
  const named = pages.flatMap(path => [
    ...readFileSync(join(root, path), 'utf8').matchAll(/npm run ([a-z][\w-]*)/g),
  ])
  expect(named.length).toBeGreaterThan(10)
  expect(named.map(([, name]) => name!).filter(name => !Object.hasOwn(scripts, name))).toEqual([])
})

/**
 * Returns the commands of a page. If a line ends with a backslash or a pipe, its command continues on the
 * next line.
 */
function commandsIn(path: string): string[] {
  const text = readFileSync(join(root, path), 'utf8')
  const blocks = [...text.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block]) => block!)
  return blocks
    .filter(block => !guides.some(({ program }) => program === block))
    .flatMap(block =>
      block
        .replaceAll(/\s+# .*$/gm, '')
        .replaceAll(/\\\n\s*|(?<=\|)\n\s*/g, ' ')
        .trim()
        .split('\n'),
    )
}

/**
 * Starts a command. Commands with `npm` or `npx` run in the repository. All other commands run in the folder
 * of a new project.
 */
function shell(command: string, target: Ready | undefined = broker): ChildProcess {
  const [listener, http] = [target?.listeners[0], target?.http[0]]
  const registry = /schemas on http:\/\/([\d.:]+)/.exec(target?.text ?? '')?.[1]
  const typed = command
    .replace('localhost:9092', `localhost:${listener?.port}`)
    .replace('localhost:9644', `localhost:${http?.port}`)
    .replace('localhost:8081', `${registry}`)
    .replace('localhost:9000', 'localhost:0')
    .replace('--port 19092', '--port 0')
    .replace('--nodes 3', '--nodes 3 --port 0')
    .replaceAll(/\/(?:var\/lib|backups)\//g, `${folder}/`)
  const child = spawn('sh', ['-c', typed], {
    cwd: /\bnp[mx] /.test(command) ? root : project,
    env: {
      ...env,
      KAFKA_LOG_DIRS: mkdtempSync(join(folder, 'data-')),
      ...(listener && { LOGGERHEAD_BROKERS: `localhost:${listener.port}` }),
      ...(registry && { LOGGERHEAD_SCHEMA_REGISTRY_URL: `http://${registry}` }),
    },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  })
  running.add(child)
  child.once('close', () => running.delete(child))
  return child
}

function run(command: string, target?: Ready): Promise<{ code: number | null; output: string }> {
  const child = shell(command, target)
  let output = ''
  for (const stream of [child.stdout!, child.stderr!]) stream.on('data', text => (output += text))
  return new Promise(resolve => child.once('close', code => resolve({ code, output })))
}

function hintIn({ text }: Ready): string {
  return /next: (.*)$/.exec(text)![1]!
}

/** Starts a broker, and resolves when the broker is ready. */
function start(command: string): Promise<{ child: ChildProcess; ready: Ready }> {
  const child = shell(command)
  let output = ''
  return new Promise((resolve, reject) => {
    const read = (text: Buffer) => {
      output += text
      const line = output.split('\n').find(one => one.includes('"event":"ready"') && one.endsWith('}'))
      if (line) resolve({ child, ready: JSON.parse(line) })
    }
    child.stdout!.on('data', read)
    child.stderr!.on('data', read)
    child.once('close', code => reject(new Error(`${command} ended with ${code}: ${output}`)))
  })
}

function stop(child: ChildProcess): Promise<unknown> {
  const ended = new Promise(resolve => child.once('close', resolve))
  process.kill(-child.pid!, 'SIGTERM')
  return ended
}
