/**
 * Runs the package and the command in Bun and Deno. They imitate Node's modules, but not its internals, so
 * the broker takes its fallback paths there. The clients of the command run in Node.
 */
import { once } from 'node:events'
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Etcd3 } from 'etcd3'
import { Kafka, type KafkaConfig } from 'kafkajs'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { currentBuild } from '../../scripts/current-build.ts'
import { installLocked } from '../../scripts/install-locked.ts'
import { certificatePath, certificateText } from '../../test/support/fixtures/certificates.ts'
import { isServing } from '../../test/support/harness/broker.ts'
import { freePort, freePorts, launch, run, runOrThrow, until } from '../../test/support/harness/process.ts'

const here = import.meta.dirname
const command = join(here, '..', '..', 'bin', 'loggerhead.js')
const dist = currentBuild()

const runtimes = [
  { name: 'Bun', binary: '@oven/*/bin/bun', flags: [] },
  { name: 'Deno', binary: '@deno/*/deno', flags: ['run', '--allow-all', '--no-lock'] },
]

const pathOf = (binary: string) => globSync(join(here, 'node_modules', binary)).sort()[0]!

beforeAll(() => {
  expect(installLocked(here, 'compat-tests: installing Bun and Deno (once)')).toBe(true)
})

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'loggerhead-runtime-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

const clientOf = (port: number, config: Partial<KafkaConfig> = {}) =>
  new Kafka({ brokers: [`localhost:${port}`], logLevel: 0, ...config })

async function send(kafka: Kafka, value: string): Promise<void> {
  const producer = kafka.producer()
  onTestFinished(() => producer.disconnect())
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value }] })
}

async function receive(kafka: Kafka): Promise<string> {
  const consumer = kafka.consumer({ groupId: 'shop', maxWaitTimeInMs: 50 })
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  const { promise, resolve } = Promise.withResolvers<string>()
  await consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) })
  return promise.finally(() => consumer.disconnect())
}

describe.each(runtimes)('in $name,', ({ binary, flags }) => {
  /** Runs `loggerhead start`, and resolves when it answers on a port. */
  async function start(folder: string, port: number, args: readonly string[]) {
    const all = [...flags, command, 'start', '--data', join(folder, 'data'), ...args]
    const log = join(folder, 'log')
    const broker = launch(pathOf(binary), all, log)
    onTestFinished(() => broker.kill('SIGKILL'))
    await until('the broker', () => !broker.isRunning || isServing('127.0.0.1', port))
    expect(broker.isRunning, readFileSync(log, 'utf8')).toBe(true)
    return broker
  }

  const set = (settings: Record<string, string | number>) =>
    Object.entries({
      'loggerhead.http.port': 0,
      'loggerhead.kv.listeners': '',
      'loggerhead.schemas.listeners': '',
      ...settings,
    }).flatMap(([name, value]) => ['--set', `${name}=${value}`])

  test('a program uses a folder, a cluster, a thread, schemas and a store, and ends by itself', async () => {
    const args = [...flags, join(here, 'program.ts'), dist, newFolder()]
    const stdout = await runOrThrow(pathOf(binary), args, { timeoutMs: 50_000 })
    expect(stdout).toBe('folder\ncluster\nthread\nschemas\nstore\n')
  })

  test('the command keeps a large record through a kill, and stops on SIGTERM', async () => {
    const [folder, port] = [newFolder(), await freePort()]
    const args = set({ listeners: `PLAINTEXT://127.0.0.1:${port}`, 'group.initial.rebalance.delay.ms': 0 })
    const value = 'tea'.repeat(300_000)
    const first = await start(folder, port, args)
    await send(clientOf(port), value)
    first.kill('SIGKILL')
    await first.ended
    const second = await start(folder, port, args)
    expect(await receive(clientOf(port))).toBe(value)
    const topics = await runOrThrow(pathOf(binary), [
      ...flags,
      command,
      'topic',
      'list',
      '-b',
      `localhost:${port}`,
    ])
    expect(topics).toContain('orders')
    second.kill('SIGTERM')
    expect(await second.ended).toBe(0)
  })

  test('the command serves gRPC, several requests of HTTP, and only trusted clients of TLS', async () => {
    const [port, tls, http, kv] = [await freePort(), await freePort(), await freePort(), await freePort()]
    const settings = {
      listeners: `PLAINTEXT://127.0.0.1:${port},SSL://localhost:${tls}`,
      'ssl.keystore.location': certificatePath('server.pem'),
      'ssl.truststore.location': certificatePath('authority.pem'),
      'ssl.client.auth': 'requested',
      'loggerhead.http.port': http,
      'loggerhead.kv.listeners': `http://127.0.0.1:${kv}`,
    }
    await start(newFolder(), port, set(settings))
    const as = (name: string) => {
      const pem = certificateText(`${name}.pem`)
      return { ssl: { ca: certificateText('authority.pem'), key: pem, cert: pem } }
    }
    await expect(send(clientOf(tls, { ...as('stranger'), retry: { retries: 0 } }), 'x')).rejects.toThrow()
    await send(clientOf(tls, as('alice')), 'tea'.repeat(300_000))

    const etcd = new Etcd3({ hosts: `127.0.0.1:${kv}` })
    onTestFinished(() => etcd.close())
    await etcd.put('drink').value('tea')
    expect(await etcd.get('drink').string()).toBe('tea')

    const socket = connect(http, '127.0.0.1').setEncoding('utf8')
    onTestFinished(() => void socket.destroy())
    for (let i = 0; i < 2; i++) {
      socket.write('HEAD /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n')
      expect((await once(socket, 'data'))[0]).toMatch(/^HTTP\/1\.1 200/)
    }
  })

  test('the command enforces the versions of TLS, and refuses ciphers that it would ignore', async () => {
    const [port, tls] = [await freePort(), await freePort()]
    const settings = {
      listeners: `PLAINTEXT://127.0.0.1:${port},SSL://localhost:${tls}`,
      'ssl.keystore.location': certificatePath('server.pem'),
      'ssl.enabled.protocols': 'TLSv1.3',
    }
    await start(newFolder(), port, set(settings))
    const upTo = (maxVersion: 'TLSv1.2' | 'TLSv1.3', retries = 5) =>
      clientOf(tls, { ssl: { ca: certificateText('authority.pem'), maxVersion }, retry: { retries } })
    await expect(send(upTo('TLSv1.2', 0), 'tea')).rejects.toThrow()
    await send(upTo('TLSv1.3'), 'tea')

    const ciphers = { listeners: 'SSL://localhost:0', 'ssl.cipher.suites': 'TLS_AES_256_GCM_SHA384' }
    const args = [...flags, command, 'start', '--data', newFolder(), ...set({ ...settings, ...ciphers })]
    expect((await run(pathOf(binary), args)).stderr).toContain('ssl.cipher.suites cannot be enforced')
  })

  test('the command runs three nodes, and stops them', async () => {
    const port = await freePorts([0, 1, 2, 10_000, 10_001, 10_002])
    const args = ['--nodes', '3', '--port', String(port), ...set({})]
    const cluster = await start(newFolder(), port, args)
    await send(clientOf(port), 'tea')
    cluster.kill('SIGTERM')
    expect(await cluster.ended).toBe(0)
    expect(await isServing('127.0.0.1', port)).toBe(false)
  })
})

test("a cluster in a thread elects its leaders under the fake timers of Bun's test runner", async () => {
  const cwd = newFolder()
  const text = `
    import { jest, test } from 'bun:test'
    import { createCluster } from ${JSON.stringify(join(dist, 'index.js'))}
    test('starts', async () => {
      jest.useFakeTimers()
      await using cluster = await createCluster({ topics: ['orders'], thread: true })
      await cluster.produce('orders', { value: 'tea' })
    }, 30_000)`
  writeFileSync(join(cwd, 'cluster.test.js'), text)
  const { stderr } = await run(pathOf(runtimes[0]!.binary), ['test'], { cwd, timeoutMs: 40_000 })
  expect(stderr).toContain('1 pass')
})
