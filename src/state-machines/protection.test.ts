/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { ConsoleFixture } from '../../test/support/fixtures/console-fixture.ts'
import { RegistryFixture } from '../../test/support/fixtures/registry-fixture.ts'
import { alterConfigs } from '../client/admin/configs.ts'
import { deleteTopics, growTopics, trimPartitions } from '../client/topics.ts'
import { ConfigResourceCode } from '../cluster/metadata/metadata-image.ts'
import { errorName } from '../protocol/errors.ts'
import { CreateTopics } from '../protocol/messages/create-topics.ts'
import { WriteTxnMarkers } from '../protocol/messages/write-txn-markers.ts'

const HARMFUL = new Map([
  ['cleanup.policy', 'delete'],
  ['retention.ms', '1'],
  ['retention.bytes', '0'],
  ['max.message.bytes', '1'],
  ['flush.messages', '1000'],
  ['confluent.value.schema.validation', 'true'],
])

const play = (story: (fixture: RegistryFixture) => Promise<void>) =>
  RegistryFixture.play(story, () => ({ 'log.retention.check.interval.ms': 1_000, 'num.partitions': 3 }), 1)

test('no stored setting of _schemas erases schemas or blocks new ones', () =>
  play(async fixture => {
    const { cluster } = fixture
    await fixture.register(1, 'orders', '"int"')
    const { admin } = cluster.brokers.get(1)!.context.cluster
    await admin.alterConfigs(ConfigResourceCode.TOPIC, '_schemas', () => HARMFUL, false)
    await cluster.client.requireTopic('_schemas')
    await trimPartitions(cluster.client, [{ topic: '_schemas', partition: 0, offset: 1 }])
    await cluster.pause(60_000)
    await cluster.brokers.get(1)!.close()
    await cluster.start(1)
    expect(await fixture.call(1, 'GET /subjects')).toEqual(['orders'])
    expect(await fixture.register(1, 'other', '"long"')).toMatchObject({ id: 2 })
  }))

test('a setting that _schemas would ignore is left out at its creation, and refused later', () =>
  play(async ({ cluster }) => {
    const configs = Array.from(new Map(HARMFUL).set('cleanup.policy', 'compact'), ([name, value]) => ({
      name,
      value,
    }))
    const topics = [{ name: '_schemas', numPartitions: 1, replicationFactor: 1, assignments: [], configs }]
    const created = await cluster.ask(1, CreateTopics, { topics, timeoutMs: 5_000, validateOnly: false })
    expect(errorName(created.topics[0]!.errorCode)).toBe('NONE')
    const stored = created.topics[0]!.configs!.map(({ name, value }) => [name, value])
    for (const setting of HARMFUL) expect(stored).not.toContainEqual(setting)
    const set = (name: string, value: string) =>
      alterConfigs(cluster.client, { type: 'topic', name: '_schemas' }, [{ operation: 'set', name, value }])
    for (const [name, value] of HARMFUL)
      expect(await set(name, value)).toMatchObject({
        error: 'INVALID_CONFIG',
        message: expect.stringContaining(name),
      })
    expect([await set('segment.ms', '60000'), await set('retention.ms', '-1')]).toEqual([
      undefined,
      undefined,
    ])
  }))

test('a client can create _schemas, but only in the shape that a registry needs, and cannot change that', () =>
  play(async fixture => {
    const { cluster } = fixture
    expect(errorName((await cluster.createTopic('_schemas', [[1], [1]])).errorCode)).toBe(
      'INVALID_PARTITIONS',
    )
    await cluster.client.requireTopic('_schemas', { allowCreate: true })
    const change = { operation: 'set', name: 'cleanup.policy', value: 'compact,delete' } as const
    const refusal = await alterConfigs(cluster.client, { type: 'topic', name: '_schemas' }, [change])
    const [growth] = await growTopics(cluster.client, new Map([['_schemas', 2]]))
    expect([refusal?.error, growth!.error?.error]).toEqual(['INVALID_CONFIG', 'INVALID_PARTITIONS'])
    expect(await fixture.register(1, 'orders', '"int"')).toMatchObject({ id: 1 })
  }))

test.each(['__consumer_offsets', '__transaction_state', '__share_group_state', '__kv'])(
  'the partitions of %s ignore settings that would lose or refuse records',
  name =>
    play(async fixture => {
      const { cluster, internalTopics } = fixture.cluster.brokers.get(1)!.context
      await internalTopics.require(internalTopics.find(name)!)
      const partition = cluster.partitions.require(name, 0)
      const { isCompacted } = partition.log.settings
      await cluster.admin.alterConfigs(ConfigResourceCode.TOPIC, name, () => HARMFUL, false)
      expect(partition.log.settings).toMatchObject({
        isCompacted,
        retentionMs: -1,
        retentionBytes: -1,
        syncEveryRecords: 1,
      })
      expect(partition.rules.batchBytesMax).toBeGreaterThan(1 << 20)
    }),
)

test("another machine can neither create the log of the key-value store nor write a transaction's marker to it", () =>
  play(async ({ cluster }) => {
    expect(errorName((await cluster.createTopic('__kv', [[1], [1]])).errorCode)).toBe(
      'INVALID_TOPIC_EXCEPTION',
    )
    const { internalTopics } = cluster.brokers.get(1)!.context
    await internalTopics.require(internalTopics.find('__kv')!)
    const topics = [{ name: '__kv', partitionIndexes: [0] }]
    const marker = { producerId: 7, producerEpoch: 0, transactionResult: true, coordinatorEpoch: 0, topics }
    const { markers } = await cluster.ask(1, WriteTxnMarkers, { markers: [marker] })
    expect(errorName(markers[0]!.topics[0]!.partitions[0]!.errorCode)).toBe('INVALID_TOPIC_EXCEPTION')
  }))

test("rights on all topics are not enough to delete the brokers' state, or to choose its replicas", () =>
  ConsoleFixture.play(
    async fixture => {
      const names = ['_schemas', '__consumer_offsets']
      const ann = await fixture.cluster.brokers
        .get(1)!
        .clientFor({ user: 'ann', host: '10.0.0.7' }, { clientId: 'test' })
      const topics = names.map(name => ({
        name,
        numPartitions: 1,
        replicationFactor: 1,
        assignments: [],
        configs: [],
      }))
      const created = await ann.ask(CreateTopics, { topics, timeoutMs: 1_000 })
      expect(created.topics.map(({ errorCode }) => errorName(errorCode))).toEqual([
        'NONE',
        'CLUSTER_AUTHORIZATION_FAILED',
      ])
      await fixture.createTopic('__consumer_offsets')
      const errors = async () =>
        (await deleteTopics(ann, names, { isConfirmed: true })).map(({ error }) => error?.error)
      expect(await errors()).toEqual(['TOPIC_AUTHORIZATION_FAILED', 'TOPIC_AUTHORIZATION_FAILED'])
      await fixture.grant({ ann: ['ALTER CLUSTER'] })
      expect(await errors()).toEqual([undefined, undefined])
    },
    { users: { ann: ['ALL TOPIC *'] } },
  ))
