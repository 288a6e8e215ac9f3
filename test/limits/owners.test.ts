/**
 * @module-tag system
 *
 * One user fills a kind of stored state until the broker refuses. Another user must still find room.
 */

import { expect, test } from 'vitest'
import { ConfigResource } from '../../src/cluster/metadata/metadata.ts'
import { errorName } from '../../src/protocol/errors.ts'
import { AlterClientQuotas } from '../../src/protocol/messages/alter-client-quotas.ts'
import { AlterConfigs } from '../../src/protocol/messages/alter-configs.ts'
import { type BusClient, BusScene } from '../support/bus-scene.ts'
import { ConsoleScene } from '../support/console-scene.ts'
import { basicLogin, type Users } from '../support/console-users.ts'
import { MemorySink } from '../support/memory-sink.ts'
import { RegistryScene } from '../support/registry-scene.ts'
import { fillers, prepareFillers } from '../support/state-fillers.ts'

const RIGHTS = ['ALL TOPIC *', 'ALL GROUP *', 'ALL TRANSACTIONAL_ID *'] as const
const users: Users = { ann: RIGHTS, bob: RIGHTS }
const SMALL = { 'loggerhead.groups.memory.bytes': 1 << 20 }

/** Returns the outcome of ann's first refused item, and that of bob's item of the same size. */
async function fill<T>(success: T, add: (user: string, name: string) => Promise<T>): Promise<T[]> {
  let outcome = success
  for (let index = 0; outcome === success && index < 300; index++) outcome = await add('ann', `ann-${index}`)
  return [outcome, await add('bob', 'bob-000')]
}

async function clientOf({ cluster }: ConsoleScene, user: string) {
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
    ConsoleScene.play(
      async scene => {
        const [ann, bob] = [await clientOf(scene, 'ann'), await clientOf(scene, 'bob')]
        const codes = await fill(0, (user, name) =>
          fillers[kind](user === 'ann' ? ann : bob, name.padEnd(length, 'x')),
        )
        expect(codes.map(errorName)).toEqual([error, 'NONE'])
      },
      { users, settings },
    ),
)

test('the offsets of a transaction give their memory back when it ends', () =>
  ConsoleScene.play(async scene => {
    const { memory } = scene.cluster.brokers.get(1)!.context.groups
    const ann = await clientOf(scene, 'ann')
    await fillers.offsets(ann, 'a')
    const before = memory.usedBytes
    await fillers['offsets in transactions'](ann, 'a')
    expect(memory.usedBytes).toBeGreaterThan(before)
    await fillers.transactions(ann, 'a') // a new producer with the same id aborts the transaction
    expect([memory.usedBytes, memory.quota.heldBy('ann')]).toEqual([before, before])
  }))

test('settings above the limit can shrink and be deleted, but cannot grow', () =>
  ConsoleScene.play(async scene => {
    const { metadata } = scene.cluster.brokers.get(1)!.context.cluster
    const resourceType = ConfigResource.GROUP
    const value = new Map([['streams.rack.aware.assignment.tags', 'x'.repeat(32_000)]])
    for (let index = 0; index < 1_000; index++)
      metadata.replay({ type: 'config', resourceType, resourceName: `g${index}`, value })
    const ann = await clientOf(scene, 'ann')
    const deletion = { resources: [{ resourceType, resourceName: 'g1', configs: [] }], validateOnly: false }
    const codes = [
      await fillers['settings of groups'](ann, 'g0'),
      (await ann.ask(AlterConfigs, deletion)).responses[0]!.errorCode,
      await fillers['settings of groups'](ann, 'new'),
    ]
    expect(codes.map(errorName)).toEqual(['NONE', 'NONE', 'POLICY_VIOLATION'])
  }))

test('a quota for a client id of 32 kB is refused', () =>
  ConsoleScene.play(async ({ cluster }) => {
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
    ConsoleScene.play(
      async ({ cluster }) => {
        const registry = new RegistryScene(cluster)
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
  BusScene.play(
    async scene => {
      await scene.console.createTopic('t')
      const sink = await MemorySink.listen(scene.cluster.simulation.network, scene.cluster.client.clock)
      const add = async (user: string, name: string) => {
        const { status, text } = await busFillers[kind]!(scene.as(user), name, sink.url)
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
