/**
 * Carries out the procedure "Secure a running cluster" of docs/guides/operations.md with real
 * processes, while clients write and read all the time: three brokers without any protection get TLS, logins
 * and access rules. It takes half a minute, so it runs only in the long form.
 */
import { readFileSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import kafkajs, { type KafkaConfig } from 'kafkajs'
import { expect, test } from 'vitest'
import { localCertificatesIn, renewLocalCertificates } from '../../src/base/node/local-authority.ts'
import {
  freePort,
  type Launched,
  lastLines,
  launch,
  runOrThrow,
  until,
} from '../../test/support/harness/process.ts'
import { startKafkajs } from './producers.ts'

const program = fileURLToPath(new URL('../../bin/loggerhead.js', import.meta.url))
const nodeIds = [1, 2, 3] as const
const [ADMIN, SERVICE] = ['admin', 'orders-service'] as const

interface Ports {
  readonly plain: number
  readonly secure: number
  readonly peers: number
}

/** A cluster whose brokers get new settings one after another. */
class RollingCluster {
  readonly folder: string
  readonly #ports: readonly Ports[]
  readonly #running = new Map<number, Launched>()

  private constructor(folder: string, ports: readonly Ports[]) {
    this.folder = folder
    this.#ports = ports
  }

  static async create(): Promise<RollingCluster> {
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-securing-'))
    const ports = nodeIds.map(async () => {
      const [plain, secure, peers] = [await freePort(), await freePort(), await freePort()]
      return { plain, secure, peers }
    })
    return new RollingCluster(folder, await Promise.all(ports))
  }

  bootstrap(listener: 'plain' | 'secure'): string {
    return this.#ports.map(ports => `localhost:${ports[listener]}`).join()
  }

  /** Starts all brokers at once. */
  async start(settings: string): Promise<void> {
    for (const nodeId of nodeIds) await this.#launch(nodeId, settings)
  }

  /** Restarts one broker after another. The next one follows when `whenHealthy` resolves. */
  async restart(settings: string, whenHealthy: () => Promise<unknown>): Promise<void> {
    for (const nodeId of nodeIds) {
      const node = this.#running.get(nodeId)!
      node.kill('SIGTERM')
      expect(await node.ended).toBe(0)
      await this.#launch(nodeId, settings)
      await whenHealthy()
    }
  }

  async remove(): Promise<void> {
    for (const node of this.#running.values()) node.kill('SIGKILL')
    await Promise.all([...this.#running.values()].map(({ ended }) => ended))
    await rm(this.folder, { recursive: true, force: true })
  }

  async #launch(nodeId: number, given: string): Promise<void> {
    const voters = this.#ports.map(({ peers }, index) => `${index + 1}@localhost:${peers}`).join()
    const own = {
      'node.id': String(nodeId),
      'process.roles': 'broker,controller',
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': voters,
      'default.replication.factor': '3',
      'min.insync.replicas': '2',
      'log.dirs': join(this.folder, String(nodeId)),
      'loggerhead.http.enable': 'false',
      'loggerhead.kv.listeners': '',
      'loggerhead.schemas.listeners': '',
    }
    const file = join(this.folder, `${nodeId}.properties`)
    const lines = Object.entries(own).map(([name, value]) => `${name}=${value}\n`)
    const { plain, secure, peers } = this.#ports[nodeId - 1]!
    const places = given
      .replaceAll(':9092', `localhost:${plain}`)
      .replaceAll(':9093', `localhost:${peers}`)
      .replaceAll(':9094', `localhost:${secure}`)
      .replaceAll('/etc/loggerhead/broker.pem', localCertificatesIn(this.folder).server)
      .replaceAll('/etc/loggerhead/authority.pem', localCertificatesIn(this.folder).authority)
    await writeFile(file, lines.join('') + places)
    const log = join(this.folder, `${nodeId}.log`)
    const node = launch(process.execPath, [program, 'start', '--config', file], log)
    this.#running.set(nodeId, node)
    node.ended.then(code => code > 0 && console.error(`node ${nodeId} ended: ${lastLines(log)}`))
  }
}

/** Reads a topic as a member of a group, and notes all values. */
async function startReading(
  bootstrap: string,
  topic: string,
  values: Set<string>,
  options: Partial<KafkaConfig> = {},
) {
  const brokers = bootstrap.split(',')
  const client = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, ...options })
  const consumer = client.consumer({ groupId: 'billing', sessionTimeout: 10_000 })
  const crashes: string[] = []
  // After most errors, such as a broker that is away for long, the consumer goes on by itself.
  consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) => {
    if (!restart) crashes.push(String(error))
  })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void values.add(String(message.value)) })
  return { crashes, stop: () => consumer.disconnect() }
}

/** Returns the settings of the procedure, as the page tells them to its readers. */
async function settingsOnPage(): Promise<readonly string[]> {
  const page = await readFile(new URL('../../docs/guides/operations.md', import.meta.url), 'utf8')
  const [, section = ''] = page.split('## Secure a running cluster\n')
  const [steps = ''] = section.split('\n## ')
  return [...steps.matchAll(/```properties\n([^`]+)```/g)].map(([, text = '']) =>
    text.replaceAll(/^ +/gm, ''),
  )
}

const BEFORE = `listeners=PLAINTEXT://:9092,CONTROLLER://:9093
loggerhead.cluster.secret=a long random text
`
/** Settings that the last step removes. */
const BETWEEN = /^(?:loggerhead\.cluster\.tls\.optional|allow\.everyone\.if\.no\.acl\.found)=.*\n/gm

test('a cluster gets TLS, logins and access rules while clients write and read', {
  timeout: 600_000,
}, async () => {
  const cluster = await RollingCluster.create()
  const [plain, secure] = [cluster.bootstrap('plain'), cluster.bootstrap('secure')]
  const { authority } = localCertificatesIn(cluster.folder)
  const command = (options: readonly string[], args: readonly string[], input?: string) =>
    runOrThrow(process.execPath, [program, ...args, ...options], {
      timeoutMs: 120_000,
      env: { ...process.env, LOGGERHEAD_PASSWORD: passwordOf(ADMIN) },
      ...(input !== undefined && { input }),
    })
  const asBefore = ['-b', plain]
  const asAdmin = ['-b', secure, '--tls-ca', authority, '--user', ADMIN]
  const whenHealthy = (options: readonly string[]) => () =>
    command(options, ['cluster', 'health', '-e', '--timeout', '60'])
  const loginOf = (username: string): Partial<KafkaConfig> => ({
    ssl: { ca: readFileSync(authority, 'utf8') },
    sasl: { mechanism: 'scram-sha-256', username, password: passwordOf(username) },
  })
  try {
    await renewLocalCertificates(cluster.folder, [], Date.now())
    const [first = '', last = ''] = await settingsOnPage()
    await cluster.start(BEFORE)
    await whenHealthy(asBefore)()
    await command(asBefore, ['topic', 'create', 'orders', '-p', '3'])
    const read = new Set<string>()
    const oldReader = await startReading(plain, 'orders', read)
    const oldWriter = await startKafkajs(plain, 'orders', { clientId: 'old' })

    await cluster.restart(BEFORE + first, whenHealthy(asBefore))
    for (const user of [ADMIN, SERVICE])
      await command(asBefore, ['user', 'create', user], `${passwordOf(user)}\n`)

    const newWriter = await startKafkajs(secure, 'orders', { clientId: 'new', ...loginOf(SERVICE) })
    const newReader = await startReading(secure, 'orders', read, loginOf(SERVICE))
    const written = [await oldWriter.stop()]
    await oldReader.stop()
    const create = ['acl', 'create', '--allow-principal', SERVICE, '--operation']
    await command(asAdmin, [...create, 'read,write', '--topic', 'orders'])
    await command(asAdmin, [...create, 'read', '--group', 'billing'])

    await cluster.restart(first.replaceAll(BETWEEN, '') + last, whenHealthy(asAdmin))
    written.push(await newWriter.stop())
    const acknowledged = written.flatMap(one => one.acknowledged)
    await until('the last records', () => acknowledged.every(value => read.has(value)))
    await newReader.stop()
    expect(written.map(({ errors }) => errors)).toEqual([[], []])
    expect([oldReader.crashes, newReader.crashes]).toEqual([[], []])
    expect(Math.min(...written.map(one => one.acknowledged.length))).toBeGreaterThan(20)

    await expect(command(asBefore, ['topic', 'list', '--timeout', '1'])).rejects.toThrow(/exit 1/)
    const stranger = ['-b', secure, '--tls-ca', authority, '--user', SERVICE]
    await expect(
      runOrThrow(process.execPath, [program, 'topic', 'create', 'others', ...stranger], {
        env: { ...process.env, LOGGERHEAD_PASSWORD: passwordOf(SERVICE) },
      }),
    ).rejects.toThrow(/AUTHORIZATION_FAILED/)
  } finally {
    await cluster.remove()
  }
})

function passwordOf(user: string): string {
  return `the password of ${user}`
}
