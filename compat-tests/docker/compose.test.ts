/**
 * Tests the image with Docker Compose, in every generation that this machine has: `docker compose`, and the
 * older `docker-compose`. Our files docker/compose.yaml and docker/compose.cluster.yaml are tested, that
 * of the example shop, and Compose files that were written for Kafka's images.
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseEnv } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { freePort, launch, run, until } from '../../test/support/harness/process.ts'
import { kcatOrThrow, kcatProduce, kcatRead } from '../kcat/client.ts'
import { describeDocker, docker, image } from './container.ts'
import { repository } from './engine.ts'

/** Returns the commands of all generations of Compose. Two names of the same program count once. */
async function findGenerations(): Promise<string[][]> {
  const found = new Map<string, string[]>()
  for (const command of [['docker', 'compose'], ['docker-compose']]) {
    const { code, stdout } = await run(command[0]!, [...command.slice(1), 'version']).catch(() => NOT_FOUND)
    if (code === 0 && !found.has(stdout)) found.set(stdout, command)
  }
  return [...found.values()]
}

const NOT_FOUND = { code: -1, stdout: '' }
const generations = await findGenerations()
if (generations.length === 0)
  console.error('SKIPPED docker compose: there is neither `docker compose` nor `docker-compose`')

type Compose = (...args: string[]) => Promise<string>

/** Calls `use` with a Compose project, and then removes the project's containers and volumes. */
async function withCompose(
  {
    command,
    project,
    file,
    env,
  }: { command: readonly string[]; project: string; file: string | string[]; env?: Record<string, string> },
  use: (compose: Compose) => Promise<void>,
): Promise<void> {
  const [program = '', ...words] = command
  const files = [file].flat().flatMap(path => ['-f', path])
  const compose: Compose = async (...args) => {
    const options = { env: { ...process.env, ...env }, timeoutMs: 100_000 }
    const finished = await run(program, [...words, '-p', project, ...files, ...args], options)
    expect(finished.code, finished.stderr).toBe(0)
    return finished.stdout
  }
  try {
    await use(compose)
  } finally {
    await compose('down', '--volumes', '--timeout', '5')
  }
}

/**
 * Returns a Compose file like the ones that many projects copy from each other. It does not set
 * KAFKA_LISTENERS. Its health check runs Kafka's tools, and its volume is mounted where Kafka's images store
 * their data.
 */
const copied = (port: number) => `version: '3'
services:
  broker:
    image: ${image}
    hostname: broker
    ports: ['127.0.0.1:${port}:${port}']
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker:29093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:${port}
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      CLUSTER_ID: B3lQc2gyQlNKRzh5TUpTRw==
    volumes: ['data:/var/lib/kafka/data']
    healthcheck:
      test: kafka-broker-api-versions --bootstrap-server broker:29092 && kafka-topics --bootstrap-server localhost:${port} --list
      interval: 1s
      timeout: 10s
      retries: 30
volumes:
  data:
`

/** Fetches the metrics of all brokers from where Prometheus would, and returns the status codes. */
async function metricsPages(network: string): Promise<unknown> {
  const config = await readFile(join(repository, 'docker/monitoring/prometheus.yaml'), 'utf8')
  const pages = Array.from(config.matchAll(/kafka-\d:\d+/g), ([target]) => `http://${target}/metrics`)
  const fetchAll = `Promise.all(${JSON.stringify(pages)}.map(page => fetch(page).then(({ status }) => status)))`
  const program = `${fetchAll}.then(codes => console.log(JSON.stringify(codes)))`
  return JSON.parse(await docker(['run', '--rm', '--network', network, image, 'node', '-e', program]))
}

describeDocker('our Compose files', () => {
  // The older generation refuses a file with a `name`.
  const command = generations.find(([program]) => program === 'docker') ?? []
  const withOurFile = test.skipIf(command.length === 0)

  withOurFile(
    'one broker can be reached from this machine and from other containers of the project',
    async () => {
      const [port, httpPort, kvPort] = [await freePort(), await freePort(), await freePort()]
      const schemasPort = await freePort()
      const project = `loggerhead-compat-${process.pid}`
      const file = ['compose.yaml', 'compose.kv.yaml'].map(name => join(repository, 'docker', name))
      const env = {
        LOGGERHEAD_IMAGE: image,
        LOGGERHEAD_PORT: String(port),
        LOGGERHEAD_HTTP_PORT: String(httpPort),
        LOGGERHEAD_KV_PORT: String(kvPort),
        LOGGERHEAD_SCHEMAS_PORT: String(schemasPort),
      }
      const key = `http://localhost:${kvPort}/kv/v1/keys/greeting`
      await withCompose({ command, project, file, env }, async compose => {
        await compose('up', '-d', '--no-build')
        const bootstrap = `localhost:${port}`
        const isReady = () => fetch(`http://localhost:${httpPort}/health/ready`).then(({ ok }) => ok)
        await until('a broker that is ready', () => isReady().catch(() => false))
        await kcatProduce(bootstrap, 'composed', ['first'])
        expect((await fetch(key, { method: 'PUT', body: 'hello' })).status).toBe(201)
        const network = ['--network', `${project}_default`]
        const consume = ['consume', 'composed', '-b', 'loggerhead:19092', '--exit', '-f', '%v\n']
        expect(await docker(['run', '--rm', ...network, image, ...consume])).toBe('first\n')
        const get = ['kv', '--endpoints', 'loggerhead:2379', 'get', 'greeting', '--print-value-only']
        expect(await docker(['run', '--rm', ...network, image, ...get])).toBe('hello\n')
        const level = ['schema', 'config', 'FULL', '--schema-registry-url', 'http://loggerhead:8081']
        await docker(['run', '--rm', ...network, image, ...level])
        expect(await (await fetch(`http://localhost:${schemasPort}/config`)).text()).toContain('FULL')
        await compose('restart')
        await until('a broker that is ready again', () => isReady().catch(() => false))
        expect(await kcatRead(bootstrap, 'composed')).toMatchObject([{ payload: 'first' }])
      })
    },
  )

  withOurFile(
    'three brokers form a cluster, which still has all records when one of them is stopped',
    async () => {
      const ports = [await freePort(), await freePort(), await freePort()]
      const project = `loggerhead-cluster-${process.pid}`
      const file = join(repository, 'docker/compose.cluster.yaml')
      const env = {
        LOGGERHEAD_IMAGE: image,
        ...Object.fromEntries(ports.map((port, index) => [`LOGGERHEAD_PORT_${index + 1}`, String(port)])),
        LOGGERHEAD_SCHEMAS_PORT: String(await freePort()),
        LOGGERHEAD_HTTP_PORT: String(await freePort()),
      }
      await withCompose({ command, project, file, env }, async compose => {
        await compose('up', '-d', '--no-build')
        const brokers = async () =>
          (await kcatOrThrow(`localhost:${ports[0]}`, ['-L'])).match(/broker \d at /g)
        await until('three brokers', async () => (await brokers().catch(() => null))?.length === 3)
        await kcatProduce(`localhost:${ports[0]}`, 'composed', ['first'])
        expect(await metricsPages(`${project}_default`)).toEqual([200, 200, 200])
        expect(await (await fetch(`http://localhost:${env.LOGGERHEAD_HTTP_PORT}`)).text()).toContain(
          '<title>',
        )
        await compose('stop', '--timeout', '5', 'kafka-1')
        const read = () => kcatRead(`localhost:${ports[2]}`, 'composed')
        await until('another leader', () =>
          read().then(
            ({ length }) => length === 1,
            () => false,
          ),
        )
        expect(await read()).toMatchObject([{ payload: 'first' }])
      })
    },
  )
})

describeDocker.each(generations.map(command => ({ name: command.join(' '), command })))(
  '$name',
  ({ command }) => {
    test('a file for Kafka’s images works: the broker is healthy, and its volume keeps the data', async () => {
      const port = await freePort()
      const project = `loggerhead-copied-${process.pid}`
      const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compose-'))
      const file = join(folder, 'compose.yaml')
      await writeFile(file, copied(port))
      const bootstrap = `localhost:${port}`
      await withCompose({ command, project, file }, async compose => {
        const healthy = async () => {
          const id = (await compose('ps', '-q', 'broker')).trim()
          const status = await docker(['inspect', '--format', '{{.State.Health.Status}}', id])
          return status.trim() === 'healthy'
        }
        await compose('up', '-d')
        await until('a healthy broker', healthy)
        await kcatProduce(bootstrap, 'composed', ['first'])
        const consume = ['consume', 'composed', '-b', 'broker:29092', '--exit', '-f', '%v\n']
        const network = ['--network', `${project}_default`]
        expect(await docker(['run', '--rm', ...network, image, ...consume])).toBe('first\n')
        // Without --volumes, `down` keeps the volume, so the next container has the same data.
        await compose('down', '--timeout', '5')
        await compose('up', '-d')
        await until('a healthy broker again', healthy)
        expect(await kcatRead(bootstrap, 'composed')).toMatchObject([{ payload: 'first' }])
        expect(await kcatOrThrow(bootstrap, ['-L'])).toContain(`broker 1 at localhost:${port}`)
      })
      await rm(folder, { recursive: true })
    })
  },
)

/** Has a start script with SCRAM users, a volume in /tmp, and an init container that waits for the broker. */
const scripted = (port: number) => `
services:
  broker:
    image: ${image}
    ports: ['127.0.0.1:${port}:9094']
    environment:
      KAFKA_CFG_LISTENERS: INSIDE://:9092,OUTSIDE://:9094
      KAFKA_CFG_ADVERTISED_LISTENERS: INSIDE://broker:9092,OUTSIDE://localhost:${port}
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:SASL_PLAINTEXT
      KAFKA_CFG_SASL_ENABLED_MECHANISMS: GSSAPI,SCRAM-SHA-512
      KAFKA_LOG_DIRS: /tmp/kraft-combined-logs
    volumes: ['data:/tmp/kraft-combined-logs']
    command:
      - sh
      - -ec
      - |
        kafka-storage.sh format -t id -c /etc/kafka/kafka.properties --add-scram 'SCRAM-SHA-512=[name=ann,password=a]'
        exec /opt/kafka/bin/kafka-server-start.sh /etc/kafka/kafka.properties --override num.partitions=2
  init:
    image: ${image}
    entrypoint: [/bin/sh, -ec]
    command:
      - |
        cub kafka-ready -b broker:9092 1 60
        echo > /dev/tcp/broker/9092
        /usr/bin/kafka-topics --bootstrap-server broker:9092 --create --topic seeded
        echo first | /opt/bitnami/kafka/bin/kafka-console-producer.sh --bootstrap-server broker:9092 --topic seeded
        kafka-topics --bootstrap-server broker:9092 --describe
volumes:
  data:
`

describeDocker('scripts for other images', () => {
  test.skipIf(generations.length === 0)('create users, start the broker, and fill a topic', async () => {
    const port = await freePort()
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compose-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const [project, file] = [`loggerhead-scripted-${process.pid}`, join(folder, 'compose.yaml')]
    await writeFile(file, scripted(port))
    await withCompose({ command: generations[0]!, project, file }, async compose => {
      await compose('up', '-d', 'broker')
      expect(await compose('run', '--rm', '-T', 'init')).toContain('PartitionCount: 2')
      const login = [
        'security.protocol=SASL_PLAINTEXT',
        'sasl.mechanism=SCRAM-SHA-512',
        'sasl.username=ann',
        'sasl.password=a',
      ]
      const read = ['-C', '-t', 'seeded', '-e', '-q', ...login.flatMap(one => ['-X', one])]
      expect(await kcatOrThrow(`localhost:${port}`, read)).toBe('first\n')
      expect(await compose('exec', '-T', 'broker', 'ls', '/tmp/kraft-combined-logs')).not.toContain(
        'first-users',
      )
    })
  })
})

/** Returns free ports for the shop's container, and the shop's own settings with these ports. */
async function shopEnv(folder: string): Promise<Record<string, string>> {
  const env: Record<string, string> = { LOGGERHEAD_IMAGE: image }
  let settings = await readFile(join(folder, 'compose.env'), 'utf8')
  const file = await readFile(join(folder, 'compose.yaml'), 'utf8')
  for (const [, name, usual] of file.matchAll(/- 127\.0\.0\.1:\$\{(\w+):-(\d+)\}/g)) {
    env[name!] = String(await freePort())
    settings = settings.replace(`:${usual}\n`, `:${env[name!]}\n`)
  }
  return { ...parseEnv(settings), ...env, PORT: String(await freePort()) }
}

describeDocker('the example shop', () => {
  const title = 'prints the lines of its README with one container, and goes on after a restart of it'
  test.skipIf(generations.length === 0)(title, { timeout: 300_000 }, async () => {
    const folder = join(repository, 'examples/projects/shop')
    const env = await shopEnv(folder)
    const scratch = await mkdtemp(join(tmpdir(), 'loggerhead-shop-'))
    onTestFinished(() => rm(scratch, { recursive: true }))
    const log = join(scratch, 'log')
    const printed = (line: string, timeout = 60_000) =>
      expect.poll(() => readFile(log, 'utf8'), { timeout }).toContain(line)
    const readme = await readFile(join(folder, 'README.md'), 'utf8')
    const [opened, ...lines] = /```txt\n(.*?)\n```/s.exec(readme)![1]!.split('\n')
    const body = /-d '(.*)'/.exec(readme)![1]!
    async function order(name: string) {
      const request = { method: 'POST', body: body.replace('ada', name) }
      expect((await fetch(`http://127.0.0.1:${env.PORT}/orders`, request)).status).toBe(202)
      for (const line of lines) await printed(line.replace('ada', name))
    }

    const [project, file] = [`loggerhead-shop-${process.pid}`, join(folder, 'compose.yaml')]
    await withCompose({ command: generations[0]!, project, file, env }, async compose => {
      const page = `http://localhost:${env.LOGGERHEAD_HTTP_PORT}`
      const isReady = () => fetch(`${page}/health/ready`).then(({ ok }) => ok)
      await compose('up', '-d', '--no-build')
      await until('a broker that is ready', () => isReady().catch(() => false))
      const options = { cwd: repository, env: { ...process.env, ...env } }
      const shop = launch(process.execPath, ['scripts/example.ts', 'shop', 'start'], log, options)
      onTestFinished(() => shop.kill('SIGKILL'))
      await printed(opened!.replace('3000', env.PORT!), 200_000) // The first run installs the clients.
      await order('ada')
      expect(await (await fetch(page)).text()).toContain('<title>')
      await compose('restart')
      await order('bob')
    })
  })
})
