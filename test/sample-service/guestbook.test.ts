/**
 * @module-tag system
 */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { createAcls } from '../../src/client/admin/acls.ts'
import { alterQuotas } from '../../src/client/admin/quotas.ts'
import { OffsetSpec, requireOffsets } from '../../src/client/offsets.ts'
import { PartitionFetcher } from '../../src/client/partition-fetcher.ts'
import { ConfigResourceCode } from '../../src/cluster/metadata/metadata-image.ts'
import { DescribeConfigs } from '../../src/protocol/messages/describe-configs.ts'
import { AclOperation, AclPermission, PatternType, ResourceType } from '../../src/security/acl.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { guestbook } from './definition.ts'

const NODES = [1, 2, 3]
const PORT = 8400

/** Plays a story with three brokers that have the guestbook. Broker 2 leads its topic. */
const play = (story: (cluster: SimulatedCluster) => Promise<void>, settings = (_host: string) => ({})) =>
  SimulatedCluster.playWith(
    [guestbook],
    async cluster => {
      await cluster.createTopic('guestbook', [[2, 1, 3]])
      await story(cluster)
    },
    nodeId => ({
      'loggerhead.guestbook.listeners': `http://broker-${nodeId}:${PORT}`,
      ...settings(`broker-${nodeId}`),
    }),
  )

const basic = (user: string) => ({ authorization: `Basic ${btoa(`${user}:${user}-secret`)}` })

async function countOf(cluster: SimulatedCluster, nodeId: number, headers = {}): Promise<unknown> {
  return JSON.parse(String((await cluster.portOf(nodeId, PORT).fetch('GET /count', '', headers)).body))
}

async function entriesOf({ client }: SimulatedCluster, endOffset: number): Promise<string[]> {
  const entries: string[] = []
  await client.requireTopic('guestbook')
  const reader = new PartitionFetcher(
    client,
    [{ topic: 'guestbook', partition: 0, offset: 0, endOffset }],
    {},
  )
  for await (const { records } of reader.batches())
    entries.push(...records.map(({ key, value }) => `${key}: ${value}`))
  return entries
}

test('every broker takes entries, and knows at once how many all of them have taken', () =>
  play(async cluster => {
    for (const nodeId of NODES) {
      const response = await cluster.portOf(nodeId, PORT).fetch('POST /entries', `through ${nodeId}`)
      expect(response.status).toBe(204)
      expect(await countOf(cluster, (nodeId % 3) + 1)).toEqual({ user: 'ANONYMOUS', count: nodeId })
    }
    expect(await entriesOf(cluster, 3)).toEqual(NODES.map(nodeId => `ANONYMOUS: through ${nodeId}`))
    expect(await cluster.brokers.get(3)!.metrics()).toContain('loggerhead_guestbook_entries_total 1\n')
  }))

test('a broker without a replica of the counts calls their leader, and the next one after a failover', () => {
  const settings = (nodeId: number): object => ({
    'loggerhead.guestbook.listeners': `http://broker-${nodeId}:${PORT}`,
  })
  return SimulatedCluster.playOn({ brokers: 4, services: [guestbook], settings }, async cluster => {
    await cluster.createTopic('guestbook', [[2, 1, 3]])
    expect(await countOf(cluster, 1)).toMatchObject({ count: 0 })
    await cluster.pause(1_000)
    const [outsider] = [...cluster.brokers].find(
      ([, { context }]) => !context.cluster.partitions.find('__guestbook_counts', 0),
    )!
    expect((await cluster.portOf(outsider, PORT).fetch('POST /entries', 'one')).status).toBe(204)
    cluster.hosts.get(cluster.leadersOf('__guestbook_counts', outsider)[0]!)!.cutPower()
    expect(await countOf(cluster, outsider)).toMatchObject({ count: 1 })
  })
})

test('the counts survive the loss of their leader, and a restart of all brokers', () =>
  play(async cluster => {
    await cluster.portOf(1, PORT).fetch('POST /entries', 'one')
    const leader = cluster.leadersOf('__guestbook_counts', 1)[0]!
    const [one, other] = NODES.filter(nodeId => nodeId !== leader) as [number, number]
    cluster.hosts.get(leader)!.cutPower()
    await cluster.pause(5_000)
    expect((await cluster.portOf(one, PORT).fetch('POST /entries', 'two')).status).toBe(204)
    await Promise.all([one, other].map(nodeId => cluster.brokers.get(nodeId)!.close()))
    await Promise.all(NODES.map(nodeId => cluster.start(nodeId)))
    expect(await countOf(cluster, leader)).toMatchObject({ count: 2 })
  }))

test.each([
  [20, 503, 1],
  [21, 204, 0],
])('at feature level %i, a command of level 21 gets status %i', (newest, status, count) => {
  const settings = (nodeId: number): object => ({
    'loggerhead.guestbook.listeners': `http://broker-${nodeId}:${PORT}`,
  })
  const levels = { oldest: 20, newest }
  return SimulatedCluster.playOn({ brokers: 3, services: [guestbook], settings, levels }, async cluster => {
    await cluster.createTopic('guestbook', [[2, 1, 3]])
    await cluster.portOf(1, PORT).fetch('POST /entries', 'one')
    const response = await cluster.portOf(2, PORT).fetch('DELETE /count')
    expect(response.status).toBe(status)
    expect(String(response.body).includes('loggerhead cluster upgrade')).toBe(status === 503)
    expect(await countOf(cluster, 3)).toMatchObject({ count })
  })
})

test('an entry is produced with the rights of its author, also on another broker', () =>
  play(
    async cluster => {
      const resource = {
        resourceType: ResourceType.TOPIC,
        resourceName: 'guestbook',
        patternType: PatternType.LITERAL,
      }
      const allow = { ...resource, host: '*', permission: AclPermission.ALLOW }
      await createAcls(cluster.client, [
        { ...allow, principal: 'User:alice', operation: AclOperation.WRITE },
        { ...allow, principal: 'User:bob', operation: AclOperation.READ },
      ])
      await cluster.pause(1_000)
      const post = async (headers = {}) =>
        (await cluster.portOf(1, PORT).fetch('POST /entries', 'hi', headers)).status
      expect([await post(), await post(basic('eve')), await post(basic('bob'))]).toEqual([401, 401, 403])
      expect(await post(basic('alice'))).toBe(204)
      expect(await entriesOf(cluster, 1)).toEqual(['alice: hi'])
      expect(await countOf(cluster, 3, basic('bob'))).toEqual({ user: 'bob', count: 0 })
    },
    host => ({
      listeners: `PLAINTEXT://${host}:9092,SASL_PLAINTEXT://${host}:9094,CONTROLLER://${host}:9093`,
      'loggerhead.users': 'alice:alice-secret,bob:bob-secret',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    }),
  ))

test('an author above the quota gets 503 on every broker, and the entry is not stored', () =>
  play(async cluster => {
    const quota = new Map([['producer_byte_rate', 10]])
    await alterQuotas(cluster.client, [{ type: 'user', name: 'ANONYMOUS' }], quota)
    await cluster.pause(500)
    const post = (nodeId: number) => cluster.portOf(nodeId, PORT).fetch('POST /entries', 'x'.repeat(1_000))
    expect((await post(1)).status).toBe(204)
    for (const { status, body } of await Promise.all(NODES.map(post))) {
      const refusal = { error: 'REQUEST_TIMED_OUT', message: 'node:2: no response to Produce in 10 s' }
      expect([status, JSON.parse(String(body))]).toEqual([503, refusal])
    }
    const place = { topic: 'guestbook', partition: 0 }
    await cluster.client.requireTopic(place.topic)
    expect(await requireOffsets(cluster.client, [place], OffsetSpec.END)).toEqual([1])
  }))

test('its setting takes effect, is described to clients, and is checked at the start', async () => {
  const name = 'loggerhead.guestbook.entry.max.bytes'
  await play(
    async cluster => {
      expect((await cluster.portOf(1, PORT).fetch('POST /entries', 'four')).status).toBe(413)
      const resources = [
        { resourceType: ConfigResourceCode.BROKER, resourceName: '1', configurationKeys: [name] },
      ]
      const { results } = await cluster.ask(1, DescribeConfigs, { resources, includeDocumentation: true })
      expect(results[0]!.configs).toMatchObject([{ value: '3', documentation: 'Maximum size of an entry.' }])
    },
    () => ({ [name]: 3 }),
  )
  await expect(
    play(
      async () => {},
      () => ({ [name]: 0 }),
    ),
  ).rejects.toThrow(`${name}=0 (createBroker): must be`)
})

test.each(['settings', 'definition', 'guestbook', 'topics', 'counts', 'contract'])(
  'the docs show %s.ts as it is',
  name => {
    const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8')
    const pages = read('../../docs/internals/services.md') + read('../../docs/internals/internal-topics.md')
    // The pages show the imports of a folder in `src/services`.
    const source = read(`${name}.ts`)
      .replaceAll('../../src/services/', '../')
      .replaceAll('../../src/', '../../')
    const linesOf = (text: string) => text.split('\n').filter(line => line.startsWith('import '))
    for (const line of linesOf(source)) expect(pages).toContain(line)
    expect(pages).toContain(source.split(/^import .*\n/m).at(-1))
  },
)
