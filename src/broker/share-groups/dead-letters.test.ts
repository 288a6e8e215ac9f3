/**
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { AUTHORIZER, type Grant, grant } from '../../../test/support/fixtures/console-users.ts'
import { QueueFixture } from '../../../test/support/fixtures/queue-fixture.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { deleteUser, revokeUsers, setCredential } from '../../client/admin/users.ts'
import { trimPartitions } from '../../client/topics.ts'
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { Compression, compress } from '../../protocol/compression.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { buildBatch, withRecords } from '../../protocol/record.ts'
import { BATCH_HEADER_BYTES } from '../../protocol/record-batch.ts'
import { RecordCursor, STEP_HEADERS } from '../../protocol/record-cursor.ts'

const NAME = 'errors.deadletterqueue.topic.name'
const group = { [NAME]: 'dlq.jobs', 'errors.deadletterqueue.copy.record.enable': true }
const CONSENT = { 'errors.deadletterqueue.group.enable': true }

/** Returns the offsets of the records that have letters, after the time of a retry. */
async function lettersIn(fixture: QueueFixture, topic = 'dlq.jobs'): Promise<number[]> {
  await fixture.cluster.pause(6_000)
  const letters = await fixture.read(topic)
  return letters.map(({ headers }) =>
    Number(`${headers.find(({ key }) => `${key}`.endsWith('.offset'))!.value}`),
  )
}

async function rejectAll(fixture: QueueFixture, last: number): Promise<void> {
  const a = await fixture.worker('a')
  await a.fetch(last + 1)
  expect(await a.send('reject', 0, last)).toBe('NONE')
}

test('a letter on another broker has the record with its own headers, but not those of an earlier letter', () =>
  QueueFixture.play({ brokers: 4, group }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1, 2, 3]], CONSENT)
    const headers = [
      { key: 'trace', value: 'abc' },
      { key: '__dlq.errors.offset', value: '99' },
    ]
    await fixture.produce([{ key: 'k', value: 'v', headers }], 0, { compression: 'gzip' })
    await rejectAll(fixture, 0)
    await fixture.cluster.pause(1_000)
    const [letter] = await fixture.read('dlq.jobs')
    expect([
      `${letter!.key} ${letter!.value}`,
      ...letter!.headers.map(({ key, value }) => `${key}=${value}`),
    ]).toEqual([
      'k v',
      'trace=abc',
      '__dlq.errors.topic=jobs',
      '__dlq.errors.partition=0',
      '__dlq.errors.offset=0',
      '__dlq.errors.group=g',
      '__dlq.errors.delivery.count=1',
      '__dlq.errors.message=Offset rejected by client.',
      `__dlq.errors.topic.id=${fixture.topicId}`,
    ])
    expect(await fixture.offsets()).toEqual(['from 1, lag 0'])
  }))

test('keeps a record until its topic has the prefix, exists and consents, and says what is missing', () =>
  QueueFixture.play({ group: { ...group, [NAME]: 'secrets' } }, async fixture => {
    const remedy = async () => {
      await fixture.cluster.pause(70_000)
      return fixture.warnings.findLast(line => line.includes('dead letters'))
    }
    await fixture.createTopic('secrets', [[1]], CONSENT)
    await fixture.produce(1)
    await rejectAll(fixture, 0)
    expect(await remedy()).toContain('the name secrets must start with dlq.')
    await fixture.configure(group)
    expect(await remedy()).toContain('create the topic dlq.jobs')
    await fixture.createTopic('dlq.jobs', [[1]])
    expect(await remedy()).toContain('set errors.deadletterqueue.group.enable=true')
    expect([await lettersIn(fixture, 'secrets'), await fixture.offsets()]).toEqual([[], ['from 0, lag 1']])
    await fixture.configure(CONSENT, ConfigResourceCode.TOPIC, 'dlq.jobs')
    expect(await lettersIn(fixture)).toEqual([0])
  }))

test('writes a missing letter after a restart, also for a record that retention has deleted meanwhile', () =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.produce(2)
    await rejectAll(fixture, 1)
    await trimPartitions(fixture.cluster.client, [{ topic: 'jobs', partition: 0, offset: 1 }])
    fixture.cluster.hosts.get(1)!.cutPower()
    await fixture.cluster.start(1)
    await fixture.whenLed('jobs')
    await fixture.createTopic('dlq.jobs', [[1]], CONSENT)
    expect(await (await fixture.worker('b')).fetch()).toBe('')
    expect(await lettersIn(fixture)).toEqual([0, 1])
    expect((await fixture.read('dlq.jobs')).map(({ value }) => value?.toString())).toEqual([undefined, 'job'])
  }))

test('a letter that is too large waits, and does not keep the others back', () =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], { ...CONSENT, 'max.message.bytes': 1_000 })
    await fixture.produce([500, 2_000, 500, 500].map(bytes => ({ value: Buffer.alloc(bytes) })))
    await rejectAll(fixture, 3)
    expect(await lettersIn(fixture)).toEqual([0, 2, 3])
    const [, needed] = /offset 1 requires max.message.bytes=(\d+)/.exec(fixture.warnings.join())!
    await fixture.configure({ 'max.message.bytes': needed! }, ConfigResourceCode.TOPIC, 'dlq.jobs')
    expect(await lettersIn(fixture)).toEqual([0, 2, 3, 1])
  }))

test('writes letters only for the rejected records of batches, and creates the topic if it may', () =>
  QueueFixture.play(
    { group, settings: { 'errors.deadletterqueue.auto.create.topics.enable': true } },
    async fixture => {
      for (let i = 0; i < 4; i++) await fixture.produce(5)
      const a = await fixture.worker('a')
      await a.fetch()
      const types = [1, 3, 1, 3, 3, 3, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 0, 1, 3]
      const acknowledgementBatches = [{ firstOffset: 0, lastOffset: 19, acknowledgeTypes: types }]
      await a.fetch(0, 0, {
        topics: [{ topicId: fixture.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
      })
      expect([await lettersIn(fixture), await fixture.offsets()]).toEqual([
        [1, 3, 4, 5, 19],
        ['from 20, lag 0'],
      ])
      expect(fixture.cluster.partitionOn(1, 'dlq.jobs').log.settings.retentionMs).toBe(-1)
    },
  ))

test('gives up the waiting records when the group no longer has a dead-letter topic', () =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.produce(1)
    await rejectAll(fixture, 0)
    await fixture.configure({ [NAME]: '' })
    await fixture.cluster.pause(6_000)
    expect(await fixture.offsets()).toEqual(['from 1, lag 0'])
  }))

test('a letter without a key waits if its topic is compacted, and does not keep the others back', () =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], { ...CONSENT, 'cleanup.policy': 'compact' })
    await fixture.produce([{ value: 'job' }, { key: 'k', value: 'job' }])
    await rejectAll(fixture, 1)
    expect(await lettersIn(fixture)).toEqual([1])
    expect(fixture.warnings.join()).toContain('offset 0 requires a key, or cleanup.policy=delete in dlq.jobs')
  }))

test('stops trying when the state of its group is gone, also without a notice', () =>
  QueueFixture.play({ group }, async fixture => {
    const { states, queues } = fixture.leader.context.shareGroups
    await fixture.produce(1)
    await rejectAll(fixture, 0)
    await states.call('delete', { groupId: 'g', topicId: fixture.topicId, partition: 0 }, {})
    await fixture.createTopic('dlq.jobs', [[1]], CONSENT)
    expect([await lettersIn(fixture), queues.size]).toEqual([[], 0])
  }))

test('does not read a record again whose letter is still too large', () =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], { ...CONSENT, 'max.message.bytes': 1_000 })
    await fixture.produce([{ value: Buffer.alloc(2_000) }])
    await rejectAll(fixture, 0)
    await fixture.cluster.pause(1_000)
    const reads = vi.spyOn(fixture.leader.context.cluster.partitions.require('jobs', 0), 'tryRead')
    await fixture.cluster.pause(30_000)
    expect(reads).not.toHaveBeenCalled()
    await fixture.configure({ 'errors.deadletterqueue.copy.record.enable': false })
    expect(await lettersIn(fixture)).toEqual([0])
  }))

test('copies very many headers without decoding them', () =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], CONSENT)
    await fixture.produce([{ value: 'job', headers: Array(1_000).fill({ key: 'k', value: 'v' }) }])
    using decoding = vi.spyOn(RecordCursor.prototype, 'headers', 'get')
    await rejectAll(fixture, 0)
    await fixture.cluster.pause(1_000)
    expect(decoding).not.toHaveBeenCalled()
    expect((await fixture.read('dlq.jobs'))[0]!.headers).toHaveLength(1_007)
  }))

const SECURED = {
  ...AUTHORIZER,
  'super.users': 'User:ANONYMOUS',
  'errors.deadletterqueue.auto.create.topics.enable': true,
}

async function allowAnn({ cluster }: QueueFixture, ...rights: Grant[]): Promise<void> {
  await grant(cluster.client, { ann: rights })
  await cluster.pause(200)
}

async function configureAsAnn(fixture: QueueFixture, values: object) {
  await allowAnn(fixture, 'ALTER_CONFIGS GROUP g')
  const client = await fixture.leader.clientFor({ user: 'ann', host: '10.0.0.7' }, { clientId: 'test' })
  const changes = Object.entries(values).map(([name, value]) => ({
    operation: 'set' as const,
    name,
    value: `${value}`,
  }))
  return (await alterConfigs(client, { type: 'group', name: 'g' }, changes))?.error
}

test('a user cannot send letters to a topic without WRITE, nor add copies to the letters of another user', () =>
  QueueFixture.play({ settings: SECURED, group: { [NAME]: 'dlq.jobs' } }, async fixture => {
    expect(await configureAsAnn(fixture, { [NAME]: 'dlq.other-team' })).toBe('TOPIC_AUTHORIZATION_FAILED')
    expect(await configureAsAnn(fixture, group)).toBe('TOPIC_AUTHORIZATION_FAILED')
  }))

test('a user who names the topic must confirm the copies that another user has turned on', () =>
  QueueFixture.play({ settings: SECURED }, async fixture => {
    await fixture.configure({ 'errors.deadletterqueue.copy.record.enable': true })
    await allowAnn(fixture, 'WRITE TOPIC dlq.jobs')
    expect(await configureAsAnn(fixture, { [NAME]: 'dlq.jobs' })).toBe('INVALID_CONFIG')
    expect(await configureAsAnn(fixture, group)).toBeUndefined()
  }))

test('letters wait until their user may read the source and create the topic, whoever changes other settings', () =>
  QueueFixture.play({ brokers: 4, settings: SECURED }, async fixture => {
    const remedy = async () => {
      await fixture.cluster.pause(6_000)
      return fixture.warnings.findLast(line => line.includes('dead letters'))
    }
    await allowAnn(fixture, 'WRITE TOPIC dlq.jobs')
    expect(await configureAsAnn(fixture, group)).toBeUndefined()
    await fixture.configure({ 'share.delivery.count.limit': 3 })
    await fixture.produce(1)
    await rejectAll(fixture, 0)
    expect(await remedy()).toMatch('ann lacks READ permission on topic jobs')
    await allowAnn(fixture, 'READ TOPIC jobs')
    expect(await remedy()).toMatch('ann lacks CREATE permission on topic dlq.jobs')
    await allowAnn(fixture, 'CREATE TOPIC dlq.jobs')
    expect(await lettersIn(fixture)).toEqual([0])
  }))

test('the user of the letters outlasts a restart, until another user sets the same topic', () =>
  QueueFixture.play({ settings: SECURED }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], CONSENT)
    await allowAnn(fixture, 'WRITE TOPIC dlq.jobs')
    await configureAsAnn(fixture, group)
    await fixture.leader.close()
    await fixture.cluster.start(1)
    await fixture.whenLed('jobs')
    await fixture.produce(1)
    await rejectAll(fixture, 0)
    expect(await lettersIn(fixture)).toEqual([])
    await fixture.configure({ [NAME]: 'dlq.jobs' })
    expect(await lettersIn(fixture)).toEqual([0])
  }))

test('letters that were set up without a recorded user go on after a change of another setting', () =>
  QueueFixture.play({ settings: SECURED }, async fixture => {
    const { admin } = fixture.leader.context.cluster
    await admin.alterConfigs(
      ConfigResourceCode.GROUP,
      'g',
      present => new Map(present).set(NAME, 'dlq.jobs'),
      false,
    )
    expect(await configureAsAnn(fixture, { 'share.delivery.count.limit': 3 })).toBeUndefined()
    await fixture.produce(1)
    await rejectAll(fixture, 0)
    expect(await lettersIn(fixture)).toEqual([0])
  }))

test('letters stop when their user is deleted, even if a new user gets the name', () =>
  QueueFixture.play({ settings: SECURED }, async fixture => {
    const { client } = fixture.cluster
    const credential = {
      name: 'ann',
      mechanism: 1,
      iterations: 4_096,
      salt: Buffer.of(1),
      keys: Buffer.alloc(64),
    }
    await fixture.createTopic('dlq.jobs', [[1]], CONSENT)
    await setCredential(client, credential)
    await allowAnn(fixture, 'WRITE TOPIC dlq.jobs', 'READ TOPIC jobs')
    await configureAsAnn(fixture, group)
    await deleteUser(client, { name: 'ann', mechanisms: [1] })
    await setCredential(client, credential)
    await fixture.produce(1)
    await rejectAll(fixture, 0)
    expect(await lettersIn(fixture)).toEqual([])
    expect(fixture.warnings.join()).toContain(`ann was deleted or revoked: set ${NAME} again`)
    await fixture.configure(group)
    expect(await lettersIn(fixture)).toEqual([0])
    await configureAsAnn(fixture, group)
    expect(await lettersIn(fixture)).toEqual([0])
  }))

test('letters stop when a user whom the cluster does not store is revoked', () =>
  QueueFixture.play({ settings: SECURED }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], CONSENT)
    await allowAnn(fixture, 'WRITE TOPIC dlq.jobs', 'READ TOPIC jobs')
    await configureAsAnn(fixture, group)
    await revokeUsers(fixture.cluster.client, ['ann'])
    await fixture.produce(1)
    await rejectAll(fixture, 0)
    expect(await lettersIn(fixture)).toEqual([])
    await configureAsAnn(fixture, group)
    expect(await lettersIn(fixture)).toEqual([0])
  }))

test('a batch that cannot be decompressed keeps back only its own letters, until copies are turned off', () =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], CONSENT)
    const unreadable = withRecords(buildBatch([{ value: 'job' }]), Compression.zstd, Buffer.alloc(20))
    await fixture.produce(1)
    const partition = fixture.leader.context.cluster.partitions.require('jobs', 0)
    await partition.appendOwn(unreadable)
    await fixture.produce(1)
    await rejectAll(fixture, 2)
    expect(await lettersIn(fixture)).toEqual([0, 2])
    expect(await fixture.offsets()).toEqual(['from 1, lag 1'])
    expect(fixture.warnings.at(-1)).toContain('the batch at offset 1 cannot be copied')
    const open = vi.spyOn(partition.log.decompressor, 'open')
    await fixture.cluster.pause(60_000)
    expect(open).not.toHaveBeenCalled()
    await fixture.configure({ 'errors.deadletterqueue.copy.record.enable': false })
    expect(await lettersIn(fixture)).toEqual([0, 2, 1])
  }))

test('a batch with too few records keeps back only the missing ones', () =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], CONSENT)
    const oneRecord = buildBatch([{ value: 'job' }]).subarray(BATCH_HEADER_BYTES)
    const twoRecords = buildBatch([{ value: 'job' }, { value: 'job' }])
    const cut = withRecords(twoRecords, Compression.zstd, compress(Compression.zstd, oneRecord))
    await fixture.leader.context.cluster.partitions.require('jobs', 0).appendOwn(cut)
    await fixture.produce(1)
    await rejectAll(fixture, 2)
    expect(await lettersIn(fixture)).toEqual([0, 2])
  }))

test.each([
  ['a header without a name', { headers: Array(STEP_HEADERS + 1).fill({ key: '', value: null }) }],
  ['an offset beyond its batch', { offset: 1 }],
])('a stored record with %s does not affect the next letter', (_, part) =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], CONSENT)
    const records = buildBatch([{ value: 'wrong', ...part }], { baseOffset: 0 }).subarray(BATCH_HEADER_BYTES)
    if ('headers' in part) records[records.length - 2] = 1 // a length of −1
    const malformed = withRecords(buildBatch([{}]), Compression.zstd, compress(Compression.zstd, records))
    await fixture.leader.context.cluster.partitions.require('jobs', 0).appendOwn(malformed)
    await fixture.produce(1)
    await rejectAll(fixture, 1)
    expect(await lettersIn(fixture)).toEqual([1])
    expect(`${(await fixture.read('dlq.jobs'))[0]!.value}`).toBe('job')
  }),
)

test.each([
  [[2, 1, 2], []],
  [[0, 0, 2], ['record 0']],
])('stored records with the offsets %j do not give a letter the wrong content', (offsets, copied) =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], CONSENT)
    const parts = offsets.map((offset, index) => ({ offset, value: `record ${index}` }))
    const records = buildBatch(parts, { baseOffset: 0 }).subarray(BATCH_HEADER_BYTES)
    const batch = withRecords(buildBatch([{}, {}, {}]), Compression.zstd, compress(Compression.zstd, records))
    await fixture.leader.context.cluster.partitions.require('jobs', 0).appendOwn(batch)
    await fixture.produce(1)
    await rejectAll(fixture, 3)
    await fixture.cluster.pause(6_000)
    expect((await fixture.read('dlq.jobs')).map(({ value }) => `${value}`)).toEqual([...copied, 'job'])
  }),
)

test.each([
  ['unreadable', withRecords(buildBatch([{ value: 'job' }]), Compression.zstd, Buffer.alloc(20))],
  ['too large', buildBatch([{ value: Buffer.alloc(2_000) }])],
])('a record that is %s gets a letter without a copy once it is deleted', (_, batch) =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], { ...CONSENT, 'max.message.bytes': 1_000 })
    const partition = fixture.leader.context.cluster.partitions.require('jobs', 0)
    await partition.appendOwn(batch)
    await rejectAll(fixture, 0)
    expect(await lettersIn(fixture)).toEqual([])
    await partition.deleteRecordsBefore(1)
    expect(await lettersIn(fixture)).toEqual([0])
  }),
)

test('a letter is written some minutes after its codec has failed once', () =>
  QueueFixture.play({ group }, async fixture => {
    await fixture.createTopic('dlq.jobs', [[1]], CONSENT)
    await fixture.produce(1)
    const { decompressor } = fixture.leader.context.cluster.partitions.require('jobs', 0).log
    vi.spyOn(decompressor, 'open').mockRejectedValueOnce(new KafkaError('INVALID_RECORD', 'out of memory'))
    await rejectAll(fixture, 0)
    expect(await lettersIn(fixture)).toEqual([])
    await fixture.cluster.pause(5 * 60_000)
    expect(await lettersIn(fixture)).toEqual([0])
  }))
