/** Compares the table of what a reset does with the broker's own lists, the reference, and a real broker. */
import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../src/base/logger.ts'
import { MemoryDisk } from '../src/base/memory-disk.ts'
import { nodeWorld } from '../src/base/node/node-world.ts'
import { BROKER_TOPICS } from '../src/broker/internal-topics/broker-topics.ts'
import { freePorts } from '../src/cli/local-cluster/free-ports.ts'
import { parseAddress } from '../src/client/address.ts'
import { KafkaClient } from '../src/client/kafka-client.ts'
import { ConfigResource } from '../src/cluster/metadata/metadata.ts'
import { startEmbeddedBroker } from '../src/embedded/embedded-broker.ts'
import { KEPT, STATE_KINDS } from '../src/embedded/reset/kinds.ts'
import { MetadataRecordType } from '../src/protocol/internal/cluster-metadata.ts'
import { SaslAuthenticate } from '../src/protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../src/protocol/messages/sasl-handshake.ts'
import { SERVICES } from '../src/services/index.ts'
import { guestbook } from './sample-service/definition.ts'
import { RawClient } from './support/raw-client.ts'
import { PROBES, type Scene } from './support/state-probes.ts'

const wordFor = (step: unknown) => (step === KEPT ? 'kept' : 'reset')

test('every type of metadata, internal topic and service belongs to a kind of state', () => {
  const sources = [
    ...Object.keys(MetadataRecordType).map(name => `record ${name}`),
    ...Object.keys(ConfigResource).map(name => `settings ${name}`),
    ...BROKER_TOPICS.filter(({ create }) => create).map(({ name }) => `topic ${name}`),
    ...SERVICES.map(({ name }) => `service ${name}`),
  ]
  const listed = Object.values(PROBES).flatMap(({ sources = [] }) => sources)
  expect(new Set(listed)).toEqual(new Set(sources))
})

test('the reference has the table', () => {
  const page = readFileSync(new URL('../docs/reference/embedding.md', import.meta.url), 'utf8')
  expect(page.match(/^\| .+ \| (kept|reset) \| (kept|reset) \|$/gm)).toEqual(
    STATE_KINDS.map(kind => `| ${kind.name} | ${wordFor(kind.full)} | ${wordFor(kind.keepingClients)} |`),
  )
})

test.each([false, true])(
  'a reset does to each kind what the table says (keepClients: %s)',
  async keepClients => {
    const scene = await openScene()
    const looks = new Map<string, () => Promise<boolean> | boolean>()
    for (const [name, { create }] of Object.entries(PROBES)) looks.set(name, await create(scene))
    const look = async () => {
      const found: Record<string, string> = {}
      for (const [name, isThere] of looks) found[name] = (await isThere()) ? 'kept' : 'reset'
      return found
    }
    expect(await look()).toEqual(Object.fromEntries(STATE_KINDS.map(({ name }) => [name, 'kept'])))
    await scene.broker.reset({ keepClients })
    const column = STATE_KINDS.map(kind => [
      kind.name,
      wordFor(keepClients ? kind.keepingClients : kind.full),
    ])
    expect(await look()).toEqual(Object.fromEntries(column))
  },
)

async function openScene(): Promise<Scene> {
  const world = nodeWorld()
  const serviceAddress = `http://127.0.0.1:${(await freePorts(world.network, 1))[0]}`
  const broker = await startEmbeddedBroker(
    {
      host: '127.0.0.1',
      kvPort: 0,
      schemaRegistry: true,
      events: true,
      console: true,
      buckets: ['uploads', 'doomed'],
      users: { admin: 'secret' },
      topics: ['orders', 'payments', 'doomed', 'guestbook'],
      config: {
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:admin',
        'delegation.token.secret.key': 'secret',
        'offsets.topic.num.partitions': 2,
        'transaction.state.log.num.partitions': 1,
        'share.coordinator.state.topic.num.partitions': 1,
      },
      extraConfig: {
        'loggerhead.volumes.listeners': 'nbd://127.0.0.1:0',
        'loggerhead.files.listeners': 'nfs://127.0.0.1:0',
        'loggerhead.guestbook.listeners': serviceAddress,
      },
    },
    { ...world, disk: new MemoryDisk(), logger: silentLogger, services: [...SERVICES, guestbook] },
  )
  const login = { mechanism: 'SCRAM-SHA-256', user: 'admin', password: 'secret' } as const
  const admin = new KafkaClient({ bootstrap: [parseAddress(broker.address)!], world, login })
  const client = await RawClient.connect(broker.port)
  onTestFinished(async () => {
    await Promise.all([admin.close(), client.close()])
    await broker.close()
  })
  await client.request(SaslHandshake, 1, { mechanism: 'PLAIN' })
  await client.request(SaslAuthenticate, 2, { authBytes: Buffer.from('\0admin\0secret') })
  const headers = { authorization: `Basic ${btoa('admin:secret')}` }
  return { broker, admin, client, headers, serviceAddress }
}
