import { expect, test } from 'vitest'
import { NEWEST_LEVEL } from '../../cluster/metadata/feature-level.ts'
import { ConfigResourceCode, MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { LOST_DIRECTORY } from '../../storage/directory/folder-identity.ts'
import { type FoundPartition, type ImportPlanInput, planImport } from './import-plan.ts'
import { KafkaMetadata } from './kafka-metadata.ts'

const NOW_MS = 1_800_000_000_000

function found(topic: string, index: number, topicId: string | undefined = `id-${topic}`): FoundPartition {
  return { topic, index, path: `/data/${topic}-${index}`, directoryId: 'dir', topicId }
}

function metadataOf(topics: Record<string, number>, configs: Record<string, [string, string][]> = {}) {
  const metadata = new KafkaMetadata()
  for (const [name, count] of Object.entries(topics)) {
    const partitions = new Map(Array.from({ length: count }, (_, index) => [index, [1]]))
    metadata.topics.set(`id-${name}`, { name, topicId: `id-${name}`, partitions })
  }
  for (const [resourceName, values] of Object.entries(configs)) {
    const resourceType = resourceName === '' ? ConfigResourceCode.BROKER : ConfigResourceCode.TOPIC
    metadata.image.replay({ type: 'config', resourceType, resourceName, value: new Map(values) })
  }
  return metadata
}

function plan(input: Partial<ImportPlanInput>) {
  const newTopicId = () => 'new-id'
  const rest = { metadata: undefined, found: [], nodeId: 1, hasServerProperties: false, nowMs: NOW_MS }
  const result = planImport({ ...rest, newTopicId, ...input })
  const configs = Object.fromEntries(
    result.changes.flatMap(change =>
      change.type === 'config' ? [[change.resourceName, Object.fromEntries(change.value ?? [])]] : [],
    ),
  )
  const metadata = new MetadataImage()
  metadata.replayAll(result.changes)
  const topics = Object.fromEntries(
    Array.from(metadata.topics, ({ name, partitions }) => [
      name,
      partitions.map(({ voters }) => voters[0]?.directoryId),
    ]),
  )
  return { ...result, configs, topics }
}

test('a partition that is missing from all folders keeps its number and is offline', () => {
  const metadata = metadataOf({ orders: 3, far: 1 })
  const { topics, missing, elsewhere } = plan({ metadata, found: [found('orders', 0), found('orders', 2)] })
  expect(topics).toEqual({ orders: ['dir', LOST_DIRECTORY, 'dir'] })
  expect({ missing, elsewhere }).toEqual({ missing: ['orders-1'], elsewhere: ['far'] })
})

test('a topic keeps its records when only server.properties could define its retention time', () => {
  const metadata = metadataOf(
    { plain: 1, hour: 1, compacted: 1 },
    { hour: [['retention.ms', '3600000']], compacted: [['cleanup.policy', 'compact']] },
  )
  const input = { metadata, found: ['plain', 'hour', 'compacted'].map(topic => found(topic, 0)) }
  const { configs, keeping } = plan(input)
  expect(keeping).toEqual(['plain'])
  expect(configs).toEqual({
    plain: { 'retention.ms': '-1' },
    hour: { 'retention.ms': '3600000' },
    compacted: { 'cleanup.policy': 'compact' },
  })
  expect(plan({ ...input, hasServerProperties: true }).configs).not.toHaveProperty('plain')
})

test('a topic that Kafka has tiered is reported, and is no longer tiered', () => {
  const settings = (value: string): [string, string][] => [['remote.storage.enable', value]]
  const metadata = metadataOf({ on: 1, off: 1 }, { on: settings('TRUE'), off: settings('false') })
  const { configs, untiered } = plan({ metadata, found: [found('on', 0), found('off', 0)] })
  expect(untiered).toEqual(['on'])
  expect(configs.on).toEqual({ 'retention.ms': '-1' })
})

test('a retention time set for all brokers applies to topics as well', () => {
  const metadata = metadataOf({ plain: 1 }, { '': [['log.retention.ms', '5000']] })
  const { configs, keeping } = plan({ metadata, found: [found('plain', 0)] })
  expect(keeping).toEqual([])
  expect(configs).toEqual({ '': { 'log.retention.ms': '5000' } })
})

test('without Kafka’s metadata, topics are derived from the folders and keep all records', () => {
  const { topics, configs, unlisted, missingIds, missing, emptied } = plan({
    found: [
      found('a', 1),
      found('a', 0),
      { ...found('old', 0), topicId: undefined },
      found('__consumer_offsets', 2),
    ],
  })
  expect(topics).toEqual({
    a: ['dir', 'dir'],
    old: ['dir'],
    __consumer_offsets: Array(3).fill('dir'),
  })
  const everything = { 'retention.ms': '-1', 'retention.bytes': '-1' }
  expect(configs).toEqual({
    a: everything,
    old: everything,
    __consumer_offsets: { 'cleanup.policy': 'compact' },
  })
  expect({ missing, emptied }).toEqual({
    missing: [],
    emptied: ['__consumer_offsets-0', '__consumer_offsets-1'],
  })
  expect(unlisted).toEqual(['a', 'old', '__consumer_offsets'])
  expect(missingIds).toEqual([{ path: '/data/old-0', topicId: 'new-id' }])
})

test('the folder of a deleted topic is not used for its successor', () => {
  const { topics, strays } = plan({
    metadata: metadataOf({ t: 2 }),
    found: [found('t', 0), found('t', 1, 'id-of-the-deleted-one')],
  })
  expect(topics).toEqual({ t: ['dir', LOST_DIRECTORY] })
  expect(strays).toEqual(['/data/t-1'])
})

test('producer ids differ from those that Kafka has assigned, and from those it will assign after a return', () => {
  const metadata = metadataOf({})
  metadata.image.replay({ type: 'producerIds', nextProducerId: 7_000 })
  const { changes } = plan({ metadata })
  expect(changes).toContainEqual({ type: 'producerIds', nextProducerId: NOW_MS * 1_000 })
})

test('passwords, access rules, delegation tokens and the newest feature level are part of the new metadata', () => {
  const imported = metadataOf({})
  const value = { salt: Buffer.of(1), storedKey: Buffer.of(2), serverKey: Buffer.of(3), iterations: 4096 }
  const acl = {
    ...{ resourceType: 2, resourceName: 't', patternType: 3, principal: 'User:ann', host: '*' },
    ...{ operation: 3, permission: 3 },
  }
  imported.image.replay({ type: 'scramCredential', user: 'ann', mechanism: 1, value })
  imported.image.replay({ type: 'acl', acl, isRemoved: false })
  const people = { owner: 'User:ann', requester: 'User:ann', renewers: [] }
  const token = { ...people, issuedAt: 1, expiresAt: 2, endsAt: 3 }
  imported.image.replay({ type: 'delegationToken', tokenId: 'one', value: token })
  const metadata = new MetadataImage()
  metadata.replayAll(plan({ metadata: imported }).changes)
  expect(metadata.credentials.credentialsOf('ann')?.get(1)).toEqual(value)
  expect(metadata.acls.all).toEqual([acl])
  expect(metadata.tokens.find('one')).toEqual(token)
  expect(metadata.featureLevel).toBe(NEWEST_LEVEL)
})

test('a topic is reported if another broker may have newer records of an imported partition', () => {
  const metadata = metadataOf({ shared: 1, split: 2 })
  metadata.topics.get('id-shared')!.partitions.set(0, [2, 1])
  metadata.topics.get('id-split')!.partitions.set(1, [2])
  expect(plan({ metadata, found: [found('shared', 0), found('split', 0)] }).replicated).toEqual(['shared'])
})
