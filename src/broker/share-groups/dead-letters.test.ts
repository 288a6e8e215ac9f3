import { expect, test, vi } from 'vitest'
import { AUTHORIZER, type Grant, grant } from '../../../test/support/fixtures/console-users.ts'
import { QueueScene } from '../../../test/support/fixtures/queue-fixture.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { deleteUser, revokeUsers, setCredential } from '../../client/admin/users.ts'
import { trimPartitions } from '../../client/topics.ts'
import { ConfigResource } from '../../cluster/metadata/metadata.ts'
import { RecordCursor } from '../../protocol/record-cursor.ts'

const NAME = 'errors.deadletterqueue.topic.name'
const group = { [NAME]: 'dlq.jobs', 'errors.deadletterqueue.copy.record.enable': true }
const CONSENT = { 'errors.deadletterqueue.group.enable': true }

/** Returns the offsets of the records that have letters, after the time of a retry. */
async function lettersIn(scene: QueueScene, topic = 'dlq.jobs'): Promise<number[]> {
  await scene.cluster.pause(6_000)
  const letters = await scene.read(topic)
  return letters.map(({ headers }) =>
    Number(`${headers.find(({ key }) => `${key}`.endsWith('.offset'))!.value}`),
  )
}

async function rejectAll(scene: QueueScene, last: number): Promise<void> {
  const a = await scene.worker('a')
  await a.fetch(last + 1)
  expect(await a.send('reject', 0, last)).toBe('NONE')
}

test('a letter on another broker has the record with its own headers, but not those of an earlier letter', () =>
  QueueScene.play({ brokers: 4, group }, async scene => {
    await scene.createTopic('dlq.jobs', [[1, 2, 3]], CONSENT)
    const headers = [
      { key: 'trace', value: 'abc' },
      { key: '__dlq.errors.offset', value: '99' },
    ]
    await scene.produce([{ key: 'k', value: 'v', headers }], 0, { compression: 'gzip' })
    await rejectAll(scene, 0)
    await scene.cluster.pause(1_000)
    const [letter] = await scene.read('dlq.jobs')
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
    ])
    expect(await scene.offsets()).toEqual(['from 1, lag 0'])
  }))

test('keeps a record until its topic has the prefix, exists and consents, and says what is missing', () =>
  QueueScene.play({ group: { ...group, [NAME]: 'secrets' } }, async scene => {
    const remedy = async () => {
      await scene.cluster.pause(70_000)
      return scene.warnings.findLast(line => line.includes('dead letters'))
    }
    await scene.createTopic('secrets', [[1]], CONSENT)
    await scene.produce(1)
    await rejectAll(scene, 0)
    expect(await remedy()).toContain('the name secrets must begin with dlq.')
    await scene.configure(group)
    expect(await remedy()).toContain('create the topic dlq.jobs')
    await scene.createTopic('dlq.jobs', [[1]])
    expect(await remedy()).toContain('set errors.deadletterqueue.group.enable=true')
    expect([await lettersIn(scene, 'secrets'), await scene.offsets()]).toEqual([[], ['from 0, lag 1']])
    await scene.configure(CONSENT, ConfigResource.TOPIC, 'dlq.jobs')
    expect(await lettersIn(scene)).toEqual([0])
  }))

test('writes a missing letter after a restart, also for a record that retention has deleted meanwhile', () =>
  QueueScene.play({ group }, async scene => {
    await scene.produce(2)
    await rejectAll(scene, 1)
    await trimPartitions(scene.cluster.client, [{ topic: 'jobs', partition: 0, offset: 1 }])
    scene.cluster.hosts.get(1)!.cutPower()
    await scene.cluster.start(1)
    await scene.whenLed('jobs')
    await scene.createTopic('dlq.jobs', [[1]], CONSENT)
    expect(await (await scene.worker('b')).fetch()).toBe('')
    expect(await lettersIn(scene)).toEqual([0, 1])
    expect((await scene.read('dlq.jobs')).map(({ value }) => value?.toString())).toEqual([undefined, 'job'])
  }))

test('a letter that is too large waits, and does not keep the others back', () =>
  QueueScene.play({ group }, async scene => {
    await scene.createTopic('dlq.jobs', [[1]], { ...CONSENT, 'max.message.bytes': 1_000 })
    await scene.produce([500, 2_000, 500, 500].map(bytes => ({ value: Buffer.alloc(bytes) })))
    await rejectAll(scene, 3)
    expect(await lettersIn(scene)).toEqual([0, 2, 3])
    const [, needed] = /offset 1 needs max.message.bytes=(\d+)/.exec(scene.warnings.join())!
    await scene.configure({ 'max.message.bytes': needed! }, ConfigResource.TOPIC, 'dlq.jobs')
    expect(await lettersIn(scene)).toEqual([0, 2, 3, 1])
  }))

test('writes letters only for the rejected records of batches, and creates the topic if it may', () =>
  QueueScene.play(
    { group, settings: { 'errors.deadletterqueue.auto.create.topics.enable': true } },
    async scene => {
      for (let i = 0; i < 4; i++) await scene.produce(5)
      const a = await scene.worker('a')
      await a.fetch()
      const types = [1, 3, 1, 3, 3, 3, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 0, 1, 3]
      const acknowledgementBatches = [{ firstOffset: 0, lastOffset: 19, acknowledgeTypes: types }]
      await a.fetch(0, 0, {
        topics: [{ topicId: scene.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
      })
      expect([await lettersIn(scene), await scene.offsets()]).toEqual([[1, 3, 4, 5, 19], ['from 20, lag 0']])
    },
  ))

test('gives up the waiting records when the group no longer has a dead-letter topic', () =>
  QueueScene.play({ group }, async scene => {
    await scene.produce(1)
    await rejectAll(scene, 0)
    await scene.configure({ [NAME]: '' })
    await scene.cluster.pause(6_000)
    expect(await scene.offsets()).toEqual(['from 1, lag 0'])
  }))

test('a letter without a key waits if its topic is compacted, and does not keep the others back', () =>
  QueueScene.play({ group }, async scene => {
    await scene.createTopic('dlq.jobs', [[1]], { ...CONSENT, 'cleanup.policy': 'compact' })
    await scene.produce([{ value: 'job' }, { key: 'k', value: 'job' }])
    await rejectAll(scene, 1)
    expect(await lettersIn(scene)).toEqual([1])
    expect(scene.warnings.join()).toContain('offset 0 needs a key, or cleanup.policy=delete in dlq.jobs')
  }))

test('stops trying when the state of its group is gone, also without a notice', () =>
  QueueScene.play({ group }, async scene => {
    const { states, queues } = scene.leader.context.sharing
    await scene.produce(1)
    await rejectAll(scene, 0)
    await states.call('delete', { groupId: 'g', topicId: scene.topicId, partition: 0 }, {})
    await scene.createTopic('dlq.jobs', [[1]], CONSENT)
    expect([await lettersIn(scene), queues.size]).toEqual([[], 0])
  }))

test('does not read a record again whose letter is still too large', () =>
  QueueScene.play({ group }, async scene => {
    await scene.createTopic('dlq.jobs', [[1]], { ...CONSENT, 'max.message.bytes': 1_000 })
    await scene.produce([{ value: Buffer.alloc(2_000) }])
    await rejectAll(scene, 0)
    await scene.cluster.pause(1_000)
    const reads = vi.spyOn(scene.leader.context.cluster.partitions.require('jobs', 0), 'tryRead')
    await scene.cluster.pause(30_000)
    expect(reads).not.toHaveBeenCalled()
    await scene.configure({ 'errors.deadletterqueue.copy.record.enable': false })
    expect(await lettersIn(scene)).toEqual([0])
  }))

test('copies very many headers without decoding them', () =>
  QueueScene.play({ group }, async scene => {
    await scene.createTopic('dlq.jobs', [[1]], CONSENT)
    await scene.produce([{ value: 'job', headers: Array(1_000).fill({ key: 'k', value: 'v' }) }])
    using decoding = vi.spyOn(RecordCursor.prototype, 'headers', 'get')
    await rejectAll(scene, 0)
    await scene.cluster.pause(1_000)
    expect(decoding).not.toHaveBeenCalled()
    expect((await scene.read('dlq.jobs'))[0]!.headers).toHaveLength(1_006)
  }))

const SECURED = {
  ...AUTHORIZER,
  'super.users': 'User:ANONYMOUS',
  'errors.deadletterqueue.auto.create.topics.enable': true,
}

async function allowAnn({ cluster }: QueueScene, ...rights: Grant[]): Promise<void> {
  await grant(cluster.client, { ann: rights })
  await cluster.pause(200)
}

async function configureAsAnn(scene: QueueScene, values: object) {
  await allowAnn(scene, 'ALTER_CONFIGS GROUP g')
  const client = await scene.leader.clientFor({ user: 'ann', host: '10.0.0.7' }, { clientId: 'test' })
  const changes = Object.entries(values).map(([name, value]) => ({
    operation: 'set' as const,
    name,
    value: `${value}`,
  }))
  return (await alterConfigs(client, { type: 'group', name: 'g' }, changes))?.error
}

test('a user cannot send letters to a topic without WRITE, nor add copies to the letters of another user', () =>
  QueueScene.play({ settings: SECURED, group: { [NAME]: 'dlq.jobs' } }, async scene => {
    expect(await configureAsAnn(scene, { [NAME]: 'dlq.other-team' })).toBe('TOPIC_AUTHORIZATION_FAILED')
    expect(await configureAsAnn(scene, group)).toBe('TOPIC_AUTHORIZATION_FAILED')
  }))

test('a user who names the topic must confirm the copies that another user has turned on', () =>
  QueueScene.play({ settings: SECURED }, async scene => {
    await scene.configure({ 'errors.deadletterqueue.copy.record.enable': true })
    await allowAnn(scene, 'WRITE TOPIC dlq.jobs')
    expect(await configureAsAnn(scene, { [NAME]: 'dlq.jobs' })).toBe('INVALID_CONFIG')
    expect(await configureAsAnn(scene, group)).toBeUndefined()
  }))

test('letters wait until their user may read the source and create the topic, whoever changes other settings', () =>
  QueueScene.play({ brokers: 4, settings: SECURED }, async scene => {
    const remedy = async () => {
      await scene.cluster.pause(6_000)
      return scene.warnings.findLast(line => line.includes('dead letters'))
    }
    await allowAnn(scene, 'WRITE TOPIC dlq.jobs')
    expect(await configureAsAnn(scene, group)).toBeUndefined()
    await scene.configure({ 'share.delivery.count.limit': 3 })
    await scene.produce(1)
    await rejectAll(scene, 0)
    expect(await remedy()).toMatch('ann lacks READ on the topic jobs')
    await allowAnn(scene, 'READ TOPIC jobs')
    expect(await remedy()).toMatch('ann lacks CREATE on the topic dlq.jobs')
    await allowAnn(scene, 'CREATE TOPIC dlq.jobs')
    expect(await lettersIn(scene)).toEqual([0])
  }))

test('the user of the letters outlasts a restart, until another user sets the same topic', () =>
  QueueScene.play({ settings: SECURED }, async scene => {
    await scene.createTopic('dlq.jobs', [[1]], CONSENT)
    await allowAnn(scene, 'WRITE TOPIC dlq.jobs')
    await configureAsAnn(scene, group)
    await scene.leader.close()
    await scene.cluster.start(1)
    await scene.whenLed('jobs')
    await scene.produce(1)
    await rejectAll(scene, 0)
    expect(await lettersIn(scene)).toEqual([])
    await scene.configure({ [NAME]: 'dlq.jobs' })
    expect(await lettersIn(scene)).toEqual([0])
  }))

test('letters that were set up without a recorded user go on after a change of another setting', () =>
  QueueScene.play({ settings: SECURED }, async scene => {
    const { admin } = scene.leader.context.cluster
    await admin.alterConfigs(
      ConfigResource.GROUP,
      'g',
      present => new Map(present).set(NAME, 'dlq.jobs'),
      false,
    )
    expect(await configureAsAnn(scene, { 'share.delivery.count.limit': 3 })).toBeUndefined()
    await scene.produce(1)
    await rejectAll(scene, 0)
    expect(await lettersIn(scene)).toEqual([0])
  }))

test('letters stop when their user is deleted, even if a new user gets the name', () =>
  QueueScene.play({ settings: SECURED }, async scene => {
    const { client } = scene.cluster
    const credential = {
      name: 'ann',
      mechanism: 1,
      iterations: 4_096,
      salt: Buffer.of(1),
      keys: Buffer.alloc(64),
    }
    await scene.createTopic('dlq.jobs', [[1]], CONSENT)
    await setCredential(client, credential)
    await allowAnn(scene, 'WRITE TOPIC dlq.jobs', 'READ TOPIC jobs')
    await configureAsAnn(scene, group)
    await deleteUser(client, { name: 'ann', mechanisms: [1] })
    await setCredential(client, credential)
    await scene.produce(1)
    await rejectAll(scene, 0)
    expect(await lettersIn(scene)).toEqual([])
    expect(scene.warnings.join()).toContain(`ann was deleted or revoked: set ${NAME} again`)
    await scene.configure(group)
    expect(await lettersIn(scene)).toEqual([0])
    await configureAsAnn(scene, group)
    expect(await lettersIn(scene)).toEqual([0])
  }))

test('letters stop when a user whom the cluster does not store is revoked', () =>
  QueueScene.play({ settings: SECURED }, async scene => {
    await scene.createTopic('dlq.jobs', [[1]], CONSENT)
    await allowAnn(scene, 'WRITE TOPIC dlq.jobs', 'READ TOPIC jobs')
    await configureAsAnn(scene, group)
    await revokeUsers(scene.cluster.client, ['ann'])
    await scene.produce(1)
    await rejectAll(scene, 0)
    expect(await lettersIn(scene)).toEqual([])
    await configureAsAnn(scene, group)
    expect(await lettersIn(scene)).toEqual([0])
  }))
