/**
 * @module-tag system
 *
 * One user fills a kind of stored state until the broker refuses. Another user must still find room.
 */

import { expect, test } from 'vitest'
import { growTopics } from '../../src/client/topics.ts'
import { ConfigResourceCode } from '../../src/cluster/metadata/metadata-image.ts'
import { errorName } from '../../src/protocol/errors.ts'
import { AlterClientQuotas } from '../../src/protocol/messages/alter-client-quotas.ts'
import { AlterConfigs } from '../../src/protocol/messages/alter-configs.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { ShareFetch } from '../../src/protocol/messages/share-fetch.ts'
import { ShareGroupHeartbeat } from '../../src/protocol/messages/share-group-heartbeat.ts'
import { fillers, prepareFillers } from '../support/clients/state-fillers.ts'
import { MemorySink } from '../support/fakes/memory-sink.ts'
import { type BusClient, BusFixture } from '../support/fixtures/bus-fixture.ts'
import { ConsoleFixture } from '../support/fixtures/console-fixture.ts'
import { basicLogin, type Users } from '../support/fixtures/console-users.ts'
import { RegistryFixture } from '../support/fixtures/registry-fixture.ts'

const RIGHTS = ['ALL TOPIC *', 'ALL GROUP *', 'ALL TRANSACTIONAL_ID *'] as const
const users: Users = { ann: RIGHTS, bob: RIGHTS }
const SMALL = { 'loggerhead.groups.memory.bytes': 1 << 20 }

/** Returns the outcome of ann's first refused item, and that of bob's item of the same size. */
async function fill<T>(success: T, add: (user: string, name: string) => Promise<T>): Promise<T[]> {
  let outcome = success
  for (let index = 0; outcome === success && index < 300; index++) outcome = await add('ann', `ann-${index}`)
  return [outcome, await add('bob', 'bob-000')]
}

async function clientOf({ cluster }: ConsoleFixture, user: string) {
  const client = await cluster.brokers.get(1)!.clientFor({ user, host: '10.0.0.7' }, { clientId: 'test' })
  await prepareFillers(client)
  await cluster.pause(1_000)
  return client
}

test.each([
  ['offsets', 10, 'GROUP_MAX_SIZE_REACHED', { 'loggerhead.groups.max': 10 }],
  ['offsets', 32_000, 'GROUP_MAX_SIZE_REACHED', SMALL],
  ['classic members', 4_000, 'GROUP_MAX_SIZE_REACHED', SMALL],
  ['consumers', 16_000, 'GROUP_MAX_SIZE_REACHED', SMALL],
  ['offsets in transactions', 8_000, 'COORDINATOR_NOT_AVAILABLE', SMALL],
  ['transactions', 32_000, 'COORDINATOR_NOT_AVAILABLE', { 'loggerhead.transaction.partitions.max': 3_000 }],
  ['settings of groups', 32_000, 'POLICY_VIOLATION', {}],
  [
    'share sessions',
    10,
    'SHARE_SESSION_LIMIT_REACHED',
    { 'group.share.max.share.sessions': 200, 'group.share.max.size': 10 },
  ],
] as const)(
  'a user who fills the broker with %s (%i characters) leaves room for another',
  (kind, length, error, settings) =>
    ConsoleFixture.play(
      async fixture => {
        const [ann, bob] = [await clientOf(fixture, 'ann'), await clientOf(fixture, 'bob')]
        const codes = await fill(0, (user, name) =>
          fillers[kind](user === 'ann' ? ann : bob, name.padEnd(length, 'x')),
        )
        expect(codes.map(errorName)).toEqual([error, 'NONE'])
      },
      { users, settings },
    ),
)

test('a user who fills the groups again after each restart still leaves room for another', () =>
  ConsoleFixture.play(
    async fixture => {
      for (let round = 0; round < 4; round++) {
        const [ann, bob] = [await clientOf(fixture, 'ann'), await clientOf(fixture, 'bob')]
        const codes = await fill(0, (user, name) => fillers.offsets(user === 'ann' ? ann : bob, name + round))
        expect(codes.map(errorName)).toEqual(['GROUP_MAX_SIZE_REACHED', 'NONE'])
        await fixture.cluster.brokers.get(1)!.close()
        await fixture.cluster.start(1)
      }
    },
    { users, settings: { 'loggerhead.groups.max': 80, 'offsets.topic.num.partitions': 1 } },
  ))

test.each([{ 'loggerhead.topics.max': 15 }, { 'loggerhead.partitions.max': 15 }])(
  'a user whose topics are created on first use leaves room for another, also for the next controller: %o',
  limit =>
    ConsoleFixture.play(
      async ({ cluster }) => {
        const { controllerId } = cluster.brokers.get(1)!.context.cluster
        const nodeId = cluster.nodes.find(id => id !== controllerId)!
        const use = async (user: string, name: string) => {
          const client = await cluster.brokers
            .get(nodeId)!
            .clientFor({ user, host: '10.0.0.7' }, { clientId: 'test' })
          const connection = await client.toBroker(nodeId)
          const ask = async () => {
            const request = { topics: [{ name }], allowAutoTopicCreation: true }
            return errorName((await connection.request(Metadata, request)).topics[0]!.errorCode)
          }
          const first = await ask()
          return first === 'UNKNOWN_TOPIC_OR_PARTITION' ? ask() : first
        }
        expect(await fill('NONE', use)).toEqual(['POLICY_VIOLATION', 'NONE'])
        await cluster.brokers.get(controllerId)!.close()
        await cluster.start(controllerId)
        await cluster.pause(5_000)
        expect([await use('ann', 'more'), await use('bob', 'more')]).toEqual(['POLICY_VIOLATION', 'NONE'])
      },
      { brokers: 3, users, settings: { ...limit, 'default.replication.factor': 3 } },
    ),
)

test('only a super user can fill a broker by adding partitions to a topic', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.createTopic('t')
      const grow = async (user: string, count: number) => {
        const client = await fixture.cluster.brokers
          .get(1)!
          .clientFor({ user, host: '10.0.0.7' }, { clientId: 'test' })
        return (await growTopics(client, new Map([['t', count]])))[0]!.error?.error
      }
      expect([await grow('ann', 8), await grow('ann', 10), await grow('admin', 10)]).toEqual([
        undefined,
        'POLICY_VIOLATION',
        undefined,
      ])
    },
    { users, settings: { 'loggerhead.partitions.max': 10 } },
  ))

test('a user whose share groups fill the broker with partitions leaves room for another', () =>
  ConsoleFixture.play(
    async fixture => {
      const [ann, bob] = [await clientOf(fixture, 'ann'), await clientOf(fixture, 'bob')]
      const codes = await fill(0, async (user, groupId) => {
        const client = user === 'ann' ? ann : bob
        const member = { groupId, memberId: 'a' }
        await client.ask(ShareGroupHeartbeat, { ...member, memberEpoch: 0, subscribedTopicNames: ['t'] })
        await fixture.cluster.pause(1_000)
        const topics = [
          {
            topicId: client.view.topicIdOf('t'),
            partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }],
          },
        ]
        const sizes = { maxWaitMs: 0, minBytes: 0, maxRecords: 1, batchSize: 1 }
        const request = { ...member, ...sizes, topics, shareSessionEpoch: 0, forgottenTopicsData: [] }
        return (await client.ask(ShareFetch, request)).responses[0]!.partitions[0]!.errorCode
      })
      expect(codes.map(errorName)).toEqual(['KAFKA_STORAGE_ERROR', 'NONE'])
    },
    { users, settings: { 'loggerhead.share.partitions.max': 10 } },
  ))

test.each([
  ['leases', 'POST /v3/lease/grant', () => ({ TTL: 600 })],
  ['leases', 'POST /v3/lock/lock', (name: string) => ({ name })],
  ['watchers', 'POST /v3/watch', (key: string) => ({ create_request: { key } })],
  ['watchers', 'POST /v3/election/observe', (name: string) => ({ name })],
  ['watchers', 'GET /kv/v1/keys/a?wait', () => undefined],
] as const)('a user who fills the store with %s through %s leaves room for another', (kind, line, bodyOf) =>
  ConsoleFixture.play(
    async ({ cluster }) => {
      const { store } = await (await cluster.brokers.get(1)!.context.store.node()).open()
      const count = () => (kind === 'leases' ? store.region.leases.count : store.watches.count)
      const add = async (user: string, name: string) => {
        const before = count()
        const exchange = await cluster.portOf(1).open(line, { authorization: basicLogin(user) })
        await exchange.write(Buffer.from(JSON.stringify(bodyOf(btoa(name))) ?? ''), true)
        await cluster.pause(500)
        return count() > before
      }
      expect(await fill(true, add)).toEqual([false, true])
    },
    { users, settings: { [`loggerhead.kv.${kind}.max`]: 10, 'allow.everyone.if.no.acl.found': true } },
  ),
)

test('the offsets of a transaction give their memory back when it ends', () =>
  ConsoleFixture.play(async fixture => {
    const { memory } = fixture.cluster.brokers.get(1)!.context.groups
    const ann = await clientOf(fixture, 'ann')
    await fillers.offsets(ann, 'a')
    const before = memory.usedBytes
    await fillers['offsets in transactions'](ann, 'a')
    expect(memory.usedBytes).toBeGreaterThan(before)
    await fillers.transactions(ann, 'a') // a new producer with the same id aborts the transaction
    expect([memory.usedBytes, memory.quota.heldBy('ann')]).toEqual([before, before])
  }))

test('settings above the limit can shrink and be deleted, but cannot grow', () =>
  ConsoleFixture.play(async fixture => {
    const { metadata } = fixture.cluster.brokers.get(1)!.context.cluster
    const resourceType = ConfigResourceCode.GROUP
    const value = new Map([['streams.rack.aware.assignment.tags', 'x'.repeat(32_000)]])
    for (let index = 0; index < 1_000; index++)
      metadata.replay({ type: 'config', resourceType, resourceName: `g${index}`, value })
    const ann = await clientOf(fixture, 'ann')
    const deletion = { resources: [{ resourceType, resourceName: 'g1', configs: [] }], validateOnly: false }
    const codes = [
      await fillers['settings of groups'](ann, 'g0'),
      (await ann.ask(AlterConfigs, deletion)).responses[0]!.errorCode,
      await fillers['settings of groups'](ann, 'new'),
    ]
    expect(codes.map(errorName)).toEqual(['NONE', 'NONE', 'POLICY_VIOLATION'])
  }))

test('a quota for a client id of 32 kB is refused', () =>
  ConsoleFixture.play(async ({ cluster }) => {
    const entity = [{ entityType: 'client-id', entityName: 'x'.repeat(32_000) }]
    const ops = [{ key: 'producer_byte_rate', value: 1, remove: false }]
    const { entries } = await cluster.ask(1, AlterClientQuotas, {
      entries: [{ entity, ops }],
      validateOnly: false,
    })
    expect(errorName(entries[0]!.errorCode)).toBe('INVALID_REQUEST')
  }))

test.each([{ 'loggerhead.schemas.subjects.max': 10 }, { 'loggerhead.schemas.quota.bytes': 1 << 20 }])(
  'a user who fills the registry leaves room for another: %o',
  limit =>
    ConsoleFixture.play(
      async ({ cluster }) => {
        const registry = new RegistryFixture(cluster)
        const register = async (user: string, name: string) => {
          const schema = JSON.stringify({ type: 'record', name: 'A', doc: name.padEnd(50_000), fields: [] })
          return (await registry.register(1, name, schema, { authorization: basicLogin(user) })).error_code
        }
        expect(await fill(undefined, register)).toEqual([42205, undefined])
      },
      { users, settings: { ...limit, 'loggerhead.schemas.listeners': 'http://broker-1:8081' } },
    ),
)

const V2 = { 'content-type': 'application/vnd.kafka.v2+json' }
const busFillers: Record<
  string,
  (client: BusClient, name: string, sink: string) => ReturnType<BusClient['fetch']>
> = {
  'consumer instances': (client, name) => client.fetch('POST /consumers/g', { name }, V2),
  async assignments(client, name) {
    await client.fetch('POST /consumers/g', { name }, V2)
    const partitions = Array.from({ length: 900 }, (_, partition) => ({ topic: 't', partition }))
    return client.fetch(`POST /consumers/g/instances/${name}/assignments`, { partitions }, V2)
  },
  subscriptions: (client, name, sink) =>
    client.fetch(`PUT /events/v1/subscriptions/${name}`, { topics: ['t'], sink }),
}

test.each(Object.keys(busFillers))('a user who fills the event bus with %s leaves room for another', kind =>
  BusFixture.play(
    async fixture => {
      await fixture.console.createTopic('t')
      const sink = await MemorySink.listen(fixture.cluster.simulation.network, fixture.cluster.client.clock)
      const add = async (user: string, name: string) => {
        const { status, text } = await busFillers[kind]!(fixture.as(user), name, sink.url)
        return status < 300 ? 'stored' : text
      }
      expect(await fill('stored', add)).toEqual([expect.stringContaining('too many'), 'stored'])
    },
    {
      users,
      settings: { 'loggerhead.events.consumers.max': 11, 'loggerhead.events.push.subscriptions.max': 10 },
    },
  ),
)
