/**
 * Starts three nodes from variables in the shapes that compose files for other images have. The nodes use the
 * real network, because TLS in memory is pretended. Each has a disk in memory with its secrets.
 *
 * @module-tag system
 */
import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { loggedLines } from '../../test/support/fakes/logged-lines.ts'
import { certificatePath } from '../../test/support/fixtures/certificates.ts'
import { freePort } from '../../test/support/harness/process.ts'
import { makeDurableDirectory, parentOf, replaceFile } from '../base/disk.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { newCertificate } from '../base/node/authority.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import { loadConfigWithSecrets } from '../settings/secret-files.ts'
import { type Broker, startBroker } from './broker.ts'

const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule'
const store = (name: string) => readFileSync(certificatePath(name))

type Files = Record<string, string | Buffer>

/** A node that keeps its disk when it restarts. */
class Node {
  readonly log = loggedLines()
  readonly #disk = new MemoryDisk()
  readonly #env: NodeJS.ProcessEnv
  broker: Broker | undefined

  constructor(env: NodeJS.ProcessEnv) {
    this.#env = env
    onTestFinished(() => this.broker?.close())
  }

  async put(files: Files): Promise<void> {
    for (const [path, content] of Object.entries(files)) {
      await makeDurableDirectory(this.#disk, parentOf(path))
      await replaceFile(this.#disk, path, Buffer.from(content))
    }
  }

  async restart(changes: NodeJS.ProcessEnv = {}): Promise<void> {
    Object.assign(this.#env, changes)
    await this.broker?.close()
    const world = { ...nodeWorld(), disk: this.#disk }
    const after = world.clock.after.bind(world.clock)
    // The broker would look at its certificates only every ten seconds.
    world.clock.after = (ms, run, name) => after(name === 'certificates' ? 50 : ms, run, name)
    const config = await loadConfigWithSecrets({ env: this.#env }, this.#disk)
    this.broker = await startBroker({ ...world, config, logger: this.log.logger })
  }

  /** Replaces files, and waits until the broker logs an event about them. */
  async renew(files: Files, event: string): Promise<void> {
    this.log.lines.length = 0
    await this.put(files)
    await expect.poll(() => this.log.lines.join(), { timeout: 30_000 }).toContain(event)
  }
}

/** Starts three nodes. `cli` runs a command with the settings of a client. */
async function start(variables: NodeJS.ProcessEnv, files: Files) {
  const ports = await Promise.all([1, 2, 3].map(freePort))
  const nodes = ports.map(
    (port, nodeId) =>
      new Node({
        LOGGERHEAD_CONTAINER: 'true',
        LOGGERHEAD_OFFSETS_ENGINE: 'memory',
        KAFKA_LOG_DIRS: '/data',
        KAFKA_NODE_ID: String(nodeId),
        KAFKA_LISTENERS: `CLIENT://localhost:0,CONTROLLER://127.0.0.1:${port}`,
        KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
        KAFKA_CONTROLLER_QUORUM_VOTERS: ports.map((one, id) => `${id}@127.0.0.1:${one}`).join(),
        ...variables,
      }),
  )
  for (const node of nodes) await node.put(files)
  await Promise.all(nodes.map(node => node.restart()))
  // A broker has started before it is ready, and before the others have registered.
  const hasJoined = ({ broker }: Node) =>
    broker!.health().every(({ ok }) => ok) && broker!.context.cluster.metadata.brokers.size === 3
  await expect.poll(() => nodes.every(hasJoined), { timeout: 30_000 }).toBe(true)
  const address = `localhost:${nodes[0]!.broker!.listeners[0]!.port}`
  const cli = (line: string, settings: readonly string[] = []) =>
    runCommand([...line.split(' '), '-b', address, ...settings.flatMap(one => ['-X', one])])
  return { nodes, cli }
}

const CREATED = { code: 0, lines: [expect.anything(), expect.stringMatching(/OK$/)], notes: [] }
const trust = [
  `ssl.truststore.location=${certificatePath('authority.jks')}`,
  'ssl.truststore.password=secret',
]
const login = (user: string, password: string) => [
  'sasl.mechanism=PLAIN',
  `sasl.username=${user}`,
  `sasl.password=${password}`,
]

test('nodes with JKS files in /etc/kafka/secrets form a cluster, and ask clients for certificates', async () => {
  const { cli } = await start(
    {
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'CLIENT:SSL,CONTROLLER:SSL',
      KAFKA_SSL_KEYSTORE_FILENAME: 'keys.jks',
      KAFKA_SSL_KEYSTORE_CREDENTIALS: 'store-password',
      KAFKA_SSL_KEY_CREDENTIALS: 'key-password',
      KAFKA_SSL_TRUSTSTORE_FILENAME: 'trust.jks',
      KAFKA_SSL_TRUSTSTORE_CREDENTIALS: 'store-password',
      KAFKA_SSL_CLIENT_AUTH: 'required',
    },
    {
      '/etc/kafka/secrets/keys.jks': store('several.jks'),
      '/etc/kafka/secrets/trust.jks': store('authority.jks'),
      '/etc/kafka/secrets/store-password': 'secret\n',
      '/etc/kafka/secrets/key-password': 'server-key\n',
    },
  )
  const keyStore = (name: string) => [
    ...trust,
    `ssl.keystore.location=${certificatePath(name)}`,
    'ssl.keystore.password=secret',
  ]
  const alice = [...keyStore('several.jks'), 'ssl.key.password=alice-key']
  expect(await cli('topic create orders -r 3', alice)).toMatchObject(CREATED)
  expect(await cli('cluster health -e', alice)).toMatchObject({ code: 0 })
  const refused = await cli('topic list', keyStore('client-only.jks'))
  expect(refused.notes.join()).toContain("rejected this client's certificate")
})

test('nodes with CONTROLLER:SASL_PLAINTEXT form a cluster, and have the users of a JAAS file', async () => {
  const { cli } = await start(
    {
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      KAFKA_SASL_ENABLED_MECHANISMS: 'PLAIN',
      KAFKA_SASL_MECHANISM_CONTROLLER_PROTOCOL: 'PLAIN',
      KAFKA_OPTS: '-Djava.security.auth.login.config=/etc/kafka/jaas.conf',
      LOGGERHEAD_CLUSTER_SECRET: 'turtle',
    },
    {
      '/etc/kafka/jaas.conf': `KafkaServer {\n ${PLAIN} required\n // user_bob="his"\n user_alice="hers";\n};`,
    },
  )
  expect(await cli('topic create orders -r 3', login('alice', 'hers'))).toMatchObject(CREATED)
  expect((await cli('topic list', login('bob', 'his'))).code).not.toBe(0)
})

test("nodes with CONTROLLER:SASL_SSL and Bitnami's variables form a cluster", async () => {
  const { cli } = await start(
    {
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: 'CLIENT:SASL_SSL,CONTROLLER:SASL_SSL',
      KAFKA_CERTIFICATE_PASSWORD: 'secret',
      KAFKA_CLIENT_USERS: 'alice',
      KAFKA_CLIENT_PASSWORDS: 'hers',
      LOGGERHEAD_CLUSTER_SECRET: 'turtle',
    },
    {
      '/opt/bitnami/kafka/config/certs/kafka.keystore.jks': store('server.jks'),
      '/opt/bitnami/kafka/config/certs/kafka.truststore.jks': store('authority.jks'),
    },
  )
  expect(await cli('topic create orders -r 3', [...trust, ...login('alice', 'hers')])).toMatchObject(CREATED)
})

test('a node stays reachable after a bad renewal, and the authority changes in three steps', async () => {
  const [old, next] = [newCertificate([]), newCertificate([])]
  const { nodes, cli } = await start(
    {
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'CLIENT:PLAINTEXT,CONTROLLER:SSL',
      KAFKA_SSL_KEYSTORE_LOCATION: '/tls/own',
      KAFKA_SSL_TRUSTSTORE_LOCATION: '/tls/trust',
    },
    { '/tls/own': old.key + old.certificate, '/tls/trust': old.authority },
  )
  const renewed = { '/tls/own': next.key + next.certificate }
  // Only new links show whether the certificates fit.
  const expectNewLinks = async () => {
    await nodes[2]!.restart()
    expect(await cli('cluster health -e --timeout 30')).toMatchObject({ code: 0 })
  }
  await nodes[0]!.renew(renewed, 'certificates-refused')
  await expectNewLinks()
  await nodes[0]!.put({ '/tls/own': old.key + old.certificate })

  for (const files of [
    { '/tls/trust': old.authority + next.authority },
    renewed,
    { '/tls/trust': next.authority },
  ]) {
    await nodes[0]!.renew(files, 'certificates-changed')
    await expectNewLinks()
    for (const node of nodes.slice(1)) await node.renew(files, 'certificates-changed')
  }
})

test.each(['PLAINTEXT', 'SSL'])(
  'links change from %s to the source cluster, one node at a time',
  async protocol => {
    const own = newCertificate([])
    const { nodes } = await start(
      {
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: `CLIENT:PLAINTEXT,CONTROLLER:${protocol}`,
        LOGGERHEAD_CLUSTER_SECRET: 'turtle',
        ...(protocol === 'SSL' && {
          KAFKA_SSL_KEYSTORE_LOCATION: '/tls/own',
          KAFKA_SSL_TRUSTSTORE_LOCATION: '/tls/trust',
        }),
      },
      { '/tls/own': own.key + own.certificate, '/tls/trust': own.authority },
    )
    const changed = {
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'CLIENT:PLAINTEXT,CONTROLLER:SSL',
      KAFKA_LISTENER_NAME_CONTROLLER_LOGGERHEAD_CERTIFICATES_SOURCE: 'cluster',
    }
    const links = ({ broker }: Node) => broker!.context.certificates.byListener.get('CONTROLLER')!
    const hasAll = ({ broker }: Node) =>
      nodes.every((_, nodeId) => broker!.context.cluster.quorum!.isAlive(nodeId))
    for (const isOptional of ['true', 'false'])
      for (const node of nodes) {
        await node.restart({ ...changed, LOGGERHEAD_CLUSTER_TLS_OPTIONAL: isOptional })
        await expect.poll(() => nodes.every(hasAll), { timeout: 30_000 }).toBe(true)
      }
    for (const node of nodes) {
      expect(links(node).clientCertificates).toBe('none')
      expect(links(node).context().certificate).not.toContain(own.certificate)
    }
    const address = `localhost:${nodes[0]!.broker!.listeners[0]!.port}`
    expect(await runCommand(['topic', 'create', 'orders', '-r', '3', '-b', address])).toMatchObject(CREATED)
  },
)

test('each node checks a change of its TLS, also if it is not the controller', async () => {
  const { nodes, cli } = await start(
    {
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'CLIENT:SSL,CONTROLLER:PLAINTEXT',
      KAFKA_SSL_KEYSTORE_LOCATION: '/server.pem',
    },
    { '/server.pem': store('server.pem'), '/authority.pem': store('authority.pem') },
  )
  const set = (nodeId: number, text: string) =>
    cli(`config set broker ${nodeId} ${text}`, ['security.protocol=SSL', ...trust])
  const own = 'listener.name.client.ssl.'
  for (const nodeId of nodes.keys())
    for (const name of [`${own}client.auth`, 'ssl.client.auth'])
      expect(JSON.stringify(await set(nodeId, `${name}=required`))).toContain('requires the CAs')
  expect(await set(1, `${own}truststore.location=/authority.pem`)).toMatchObject({ code: 0 })
  expect(nodes.flatMap(({ log }) => log.lines).join()).not.toContain('setting-without-effect')
})
