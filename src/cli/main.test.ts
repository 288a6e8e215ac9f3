/** @module-tag system */

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { afterAll, expect, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { LOGGERHEAD_VERSION } from '../base/version.ts'
import { closedPorts } from '../services/catalogue.ts'
import { bytes, openStore } from '../store.ts'

const folder = mkdtempSync(join(tmpdir(), 'loggerhead-cli-'))
/**
 * A symbolic link to the command, in a folder on the PATH. A global installation of the package creates such
 * a link too.
 */
const bin = join(folder, 'loggerhead')
symlinkSync(fileURLToPath(new URL('../../bin/loggerhead.js', import.meta.url)), bin)
afterAll(() => rmSync(folder, { recursive: true }))

function run(args: string[], env: Record<string, string> = {}) {
  const clean = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(KAFKA|LOGGERHEAD|npm)_/.test(name)),
  )
  const { status, stdout, stderr } = spawnSync(process.execPath, [bin, ...args], {
    encoding: 'utf8',
    env: { ...clean, PATH: `${folder}${delimiter}${process.env.PATH}`, ...env },
  })
  return { status, lines: stdout.trimEnd().split('\n'), errors: stderr.trimEnd().split('\n') }
}

const CLOSED_PORTS = Object.keys(closedPorts()).flatMap(name => ['--set', `${name}=`])

/** Returns the arguments that start a broker which only clients of Kafka can reach. */
function startIn(name: string): string[] {
  const ports = ['--port', '0', '--disable', 'http', ...CLOSED_PORTS]
  return ['start', ...ports, '--data', join(folder, name)]
}

/** Runs the command in a process where Node reports `version` as its own version. */
function runAsNode(version: string) {
  const script = `Object.defineProperty(process, 'version', { value: 'v${version}' })
    Object.defineProperty(process, 'versions', { value: { node: '${version}' } })
    process.argv = [process.execPath, ${JSON.stringify(bin)}, '--version']
    require(${JSON.stringify(bin)})`
  const { status, stdout, stderr } = spawnSync(process.execPath, ['-e', script], { encoding: 'utf8' })
  return { status, stdout, stderr }
}

test('prints the version', () => {
  const { status, lines } = run(['--version'])
  expect(status).toBe(0)
  expect(lines).toEqual([
    expect.stringMatching(/^loggerhead \d+\.\d+\.\d+(?:-rc\.\d+)? \(Node \d+\.\d+\.\d+\)$/),
  ])
})

test('reports in one line that Node is too old', () => {
  expect(runAsNode('26.14.9')).toEqual({
    status: 1,
    stdout: '',
    stderr: 'loggerhead requires Node 26.15 or newer; this is v26.14.9\n',
  })
  expect(runAsNode('18.0.0').status).toBe(1)
  expect(runAsNode('26.15.0').status).toBe(0)
})

test('shows help with examples, for the program and for one command', () => {
  for (const args of [[], ['--help'], ['help']]) {
    const { status, lines } = run(args)
    expect(status).toBe(0)
    const text = lines.join('\n')
    for (const verb of ['start', 'config', 'dump', 'backup', 'check', 'repair', 'import', 'decode', 'encode'])
      expect(text).toContain(`  ${verb} `)
    expect(text).toMatch(/^Run a broker:\n {2}start /m)
    expect(text, 'no command is outside the groups').not.toContain('Commands:')
    expect(text).toContain('Examples:')
  }
  expect(run(['start', '--help']).lines.join('\n')).toContain('--set advertised.listeners=')
})

test.each([
  [['konfig'], "unknown command 'konfig' (Did you mean config?); see loggerhead --help"],
  [
    ['config', '--sett', 'a=b'],
    "unknown option '--sett' (Did you mean --set?); see loggerhead config --help",
  ],
  [['dump'], "missing required argument 'file'; see loggerhead dump --help"],
  [['config', 'get'], "missing required argument 'type'; see loggerhead config get --help"],
  [['config', '--set', 'a'], '--set a: must be name=value, such as num.partitions=3'],
  [['config', '--config', '/nowhere'], '--config /nowhere cannot be read (ENOENT)'],
  [
    ['config', '--port', 'x'],
    'listeners (--port) contains PLAINTEXT://localhost:x: must be NAME://HOST:PORT, such as PLAINTEXT://localhost:9092',
  ],
  [
    ['start', '--set', 'num.partitions=0'],
    'num.partitions=0 (--set): must be a whole number from 1 to 2147483647',
  ],
  [
    ['start', '--set', 'loggerhead.s3.secret.key=a'],
    'loggerhead.s3.secret.key (--set) is not a setting, did you mean loggerhead.s3.secret.access.key?',
  ],
  [
    ['start', '--kafka-version', '3.10'],
    'loggerhead.kafka.version=3.10 (--kafka-version): must be an Apache Kafka release: 2.8, 3.0 to 3.9, or 4.0 to 4.4, or a patch release such as 3.6.1',
  ],
  [
    ['start', '--disable', 'etcd'],
    'etcd is not a service: choose from console, events, files, http, kv, s3, schemas, volumes',
  ],
])('refuses %o in one line and exits with 2', (args, line) => {
  expect(run(args)).toMatchObject({ status: 2, errors: [`loggerhead: ${line}`] })
})

test.each([
  ['decode HeartbeatResponse 0 001b', { errorCode: 27 }],
  ['encode HeartbeatResponse 0 {"errorCode":27}', { hex: '001b' }],
  ['completion fish', { shell: 'fish', script: expect.stringContaining('complete ') }],
  ['version', { version: LOGGERHEAD_VERSION, node: process.versions.node }],
  ['etcd --version', { version: expect.stringMatching(/^3\./) }],
])('prints one line of JSON for %s, also on a terminal', async (line, value) => {
  const { lines } = await runCommand([...line.split(' '), '--json'], { showsResults: true })
  expect(lines.map(one => JSON.parse(one))).toEqual([value])
})

test('etcd --json logs to standard output', async () => {
  const flags = ['--data-dir', join(folder, 'etcd'), '--listen-client-urls', 'http://127.0.0.1:0']
  const member = spawn(process.execPath, [bin, 'etcd', '--json', ...flags], {
    env: { ETCD_LOG_FORMAT: 'console' },
  })
  try {
    expect(JSON.parse(await readyLine(member)).text).toBe('ready to serve client requests')
  } finally {
    member.kill('SIGKILL')
  }
})

test('exits with 2 if a command lacks its verb', () => {
  expect(run(['volume']).status).toBe(2)
})

test('exits with 1 if a file is missing', () => {
  const path = join(folder, '00000000000000000000.log')
  expect(run(['dump', path])).toMatchObject({ status: 1, errors: [`loggerhead: ${path} does not exist`] })
})

test('prints the entries of an embedded store, unless a process writes to it', async () => {
  const path = join(folder, 'prices')
  const store = await openStore(path, { keys: bytes, values: bytes })
  await store.put(Buffer.from('pear'), Buffer.from('2 €'))
  await store.put(Buffer.from('apple'), Buffer.of(0, 255))
  const refused = run(['dump', path])
  expect(refused.status).toBe(1)
  expect(refused.errors.join()).toContain('in use by an embedded store')
  await store.close()
  expect(run(['dump', path])).toMatchObject({ status: 0, lines: ['"apple": 0x00ff', '"pear": "2 €"'] })
  expect((await runCommand(['dump', path, '--json'])).lines.map(line => JSON.parse(line))).toEqual([
    { kind: 'entry', file: path, key: 'apple', valueBase64: 'AP8=' },
    { kind: 'entry', file: path, key: 'pear', value: '2 €' },
  ])
})

test('prints the settings in force and where each was set, without secrets', () => {
  const path = join(folder, 'server.properties')
  writeFileSync(
    path,
    '# mine\nnum.partitions=4\nsasl.oauthbearer.client.credentials.client.secret=open sesame\n',
  )
  const { status, lines, errors } = run(['config', '--config', path, '--port', '0', '--data', '/d'], {
    KAFKA_BROKER_RACK: 'r1',
  })
  const rows = lines.map(line => line.replace(/ +# /, ' # '))
  expect(status).toBe(0)
  expect(rows).toContain(`num.partitions=4 # ${path}:2`)
  expect(rows).toContain('broker.rack=r1 # KAFKA_BROKER_RACK')
  expect(rows).toContain('listeners=PLAINTEXT://localhost:0 # --port')
  expect(rows).toContain('log.dirs=/d # --data')
  expect(rows).toContain(`sasl.oauthbearer.client.credentials.client.secret=[hidden] # ${path}:3`)
  expect(rows).toHaveLength(5)
  expect(errors).toEqual([
    `loggerhead: settings that do not apply to Loggerhead: sasl.oauthbearer.client.credentials.client.secret (${path}:3)`,
  ])
})

test('reads several files of settings, and the last one wins', () => {
  const [first, second] = ['first.properties', 'second.properties'].map(name => join(folder, name))
  writeFileSync(first!, 'num.partitions=2\nbroker.rack=r1\n')
  writeFileSync(second!, 'num.partitions=3\n')
  const { lines } = run(['config', '--config', first!, '-c', second!])
  const rows = lines.map(line => line.replace(/ +# /, ' # '))
  expect(rows).toContain(`num.partitions=3 # ${second}:1`)
  expect(rows).toContain(`broker.rack=r1 # ${first}:2`)
})

test.skipIf(process.platform === 'win32').each([
  ['a client reads', 'topic list --command-config', 'NONSENSE'],
  ['a broker refuses', 'config --config', 'save it as a file'],
  ['apply refuses', 'apply', 'it is a pipe'],
])('%s a pipe, rather than take it for an empty file', (_, words, message) => {
  const line = `"$0" "$1" ${words} <(echo security.protocol=NONSENSE)`
  const { stderr } = spawnSync('bash', ['-c', line, process.execPath, bin], { encoding: 'utf8' })
  expect(stderr).toContain(message)
})

test('says so if all settings have their defaults, also without a terminal', () => {
  expect(run(['config'])).toMatchObject({
    status: 0,
    lines: [''],
    errors: ['loggerhead: all settings have their default values; use --all to show them'],
  })
})

test('prints a setting with its default only on request, and all as JSON', () => {
  const args = ['config', '--set', 'num.partitions=1', '--set', 'log.retention.bytes=1KiB', '--disable', 'kv']
  const rowsOf = (...more: string[]) => JSON.parse(run([...args, '--json', ...more]).lines[0]!)
  expect(rowsOf()).toEqual([
    { name: 'log.retention.bytes', value: '1024', source: '--set', sensitive: false },
    { name: 'loggerhead.kv.enable', value: 'false', source: '--disable', sensitive: false },
    { name: 'loggerhead.kv.listeners', value: '', source: '--disable', sensitive: false },
  ])
  const all = rowsOf('--all')
  expect(all).toContainEqual({
    name: 'delete.topic.enable',
    value: 'true',
    source: 'default',
    sensitive: false,
  })
  expect(all).not.toContainEqual(expect.objectContaining({ name: 'loggerhead.journal.bytes' }))
})

test('a typo that would stop a start does not keep anyone from stopping a broker', () => {
  const env = { LOGGERHEAD_S3_SECRET_KEY: 'a', LOGERHEAD_USERS: 'a:b' }
  expect(run(['stop', '--data', join(folder, 'stopped')], env).status).toBe(0)
})

test('prefers --set to other flags, whatever their order', () => {
  const { lines } = run(['config', '--set', 'log.dirs=/set', '--data', '/data'])
  expect(lines.find(line => line.startsWith('log.dirs='))).toContain('/set')
})

/** Returns the line that says that a broker is ready. A warning about a full disk may come first. */
async function readyLine({ stdout }: { stdout: Readable }): Promise<string> {
  let text = ''
  for (;;) {
    const [chunk] = (await once(stdout, 'data')) as [Buffer]
    text += chunk
    const line = text.split('\n').find(one => one.includes('"event":"ready"'))
    if (line !== undefined && text.endsWith('\n')) return line
  }
}

test('a broker continues when the reader of its log has closed the pipe', async () => {
  const args = startIn('unread')
  const broker = spawn(process.execPath, [bin, ...args])
  try {
    const [{ port }] = (JSON.parse(await readyLine(broker)) as { listeners: [{ port: number }] }).listeners
    broker.stdout.destroy()
    for (let round = 0; round < 2; round++) {
      const client = connect(port, '127.0.0.1')
      await once(client, 'connect')
      // This is no Kafka request, so the broker logs it and closes the connection.
      client.write('GET / HTTP/1.1\r\n\r\n')
      client.on('error', () => {})
      await once(client, 'close')
    }
    expect(broker.exitCode).toBeNull()
    broker.kill('SIGTERM')
    expect(await once(broker, 'exit')).toEqual([0, null])
  } finally {
    broker.kill('SIGKILL')
  }
})

test('SIGTERM ends a broker that is still starting', async () => {
  const args = startIn('starting')
  // The broker logs a warning about the unknown setting early in its start. The test waits for this line, so
  // that the signal arrives before the broker is ready.
  const broker = spawn(process.execPath, [bin, ...args, '--set', 'no.such.setting=1'])
  try {
    await once(broker.stdout, 'data')
    broker.kill('SIGTERM')
    const [code, signal] = await once(broker, 'exit')
    expect(signal).toBeNull()
    expect([0, 1], '0 if it was already running').toContain(code)
  } finally {
    broker.kill('SIGKILL')
  }
})

test('the ready line says where the key-value store is', async () => {
  const store = [...CLOSED_PORTS, '--set', 'loggerhead.kv.listeners=http://127.0.0.1:0']
  const args = ['start', '--port', '0', '--disable', 'http', '--data', join(folder, 'keys'), ...store]
  const broker = spawn(process.execPath, [bin, ...args])
  try {
    const { store, text } = JSON.parse(await readyLine(broker))
    expect(store).toEqual([{ host: '127.0.0.1', port: expect.any(Number) }])
    expect(text).toContain(`, keys and values on http://127.0.0.1:${store[0].port}, data in `)
  } finally {
    broker.kill('SIGKILL')
  }
})

test('the ready line has the texts of Apache Kafka for which other programs wait', async () => {
  const args = startIn('words')
  const broker = spawn(process.execPath, [bin, ...args])
  try {
    const line = await readyLine(broker)
    expect(line).toContain('Transitioning from RECOVERY to RUNNING')
    expect(line).toContain('Kafka Server started')
    expect(line).toMatch(/\[KafkaServer id=\d+\] started/)
  } finally {
    broker.kill('SIGKILL')
  }
})
