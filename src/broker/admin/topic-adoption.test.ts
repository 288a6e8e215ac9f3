import { expect, test } from 'vitest'
import { AUTHORIZER, type Grant, grant } from '../../../test/support/fixtures/console-users.ts'
import type { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { playWorkers } from '../../../test/support/fixtures/worker-scene.ts'
import { describeConfigs } from '../../client/admin/configs.ts'
import { createOwnTopics } from '../../client/own-topics.ts'
import { startQueue } from '../../client/queue/job-queue.ts'
import { startWorker } from '../../client/queue/worker.ts'
import { waitForMetadata } from '../../client/topics.ts'
import { AlterConfigs } from '../../protocol/messages/alter-configs.ts'

const SECURED = { ...AUTHORIZER, 'super.users': 'User:ANONYMOUS' }
const RETENTION = { 'log.retention.ms': 5_000, 'log.retention.check.interval.ms': 2_000 }
const RETENTION_AND_ROUNDS_MS = 12_000
const QUEUE = { 'retention.ms': '-1', 'loggerhead.finished.retention.ms': '-2' }
const LETTERS = {
  'cleanup.policy': 'delete',
  'retention.ms': '-1',
  'retention.bytes': '-1',
  'max.message.bytes': String(96 << 20),
  'errors.deadletterqueue.group.enable': 'true',
}

/** Creates a topic as `topic create`, `apply` and the console do. */
async function createOwn({ client }: SimulatedCluster, name: string, configs: Record<string, string> = {}) {
  const topic = { name, partitions: 1, replicationFactor: -1, configs: new Map(Object.entries(configs)) }
  expect(await client.retry(() => createOwnTopics(client, [topic]))).toMatchObject([{ error: undefined }])
  await waitForMetadata(client, [name], ({ errorCode }) => errorCode === 0)
}

async function ownSettings({ client }: SimulatedCluster, name: string) {
  const settings = await describeConfigs(client, { type: 'topic', name })
  return Object.fromEntries(
    settings.filter(({ source }) => source === 'topic').map(one => [one.name, one.value]),
  )
}

async function annWith(cluster: SimulatedCluster, ...rights: Grant[]) {
  await grant(cluster.client, { ann: rights })
  return cluster.brokers.get(1)!.clientFor({ user: 'ann', host: '10.0.0.7' }, { clientId: 'test' })
}

test('a job waits for its first worker in a topic that was created before its queue, with only WRITE', () =>
  playWorkers(
    async (fixture, cluster) => {
      await createOwn(cluster, 'mails')
      await using queue = await startQueue(await annWith(cluster, 'WRITE TOPIC mails'), 'mails')
      await queue.add({ value: 'a' })
      await cluster.pause(RETENTION_AND_ROUNDS_MS)
      expect(cluster.partitionOn(1, 'mails').logStartOffset).toBe(0)
      expect(cluster.brokers.get(1)!.context.jobExpiry.problem).toContain('wait for a first worker in mails')
      await fixture.work(() => {}, { topics: ['mails'], schedules: false })
      await fixture.confirm(1)
      await cluster.until(() => cluster.partitionOn(1, 'mails').logStartOffset === 1, RETENTION_AND_ROUNDS_MS)
    },
    [[1]],
    { ...SECURED, ...RETENTION },
  ))

test('an open queue keeps its jobs in a topic that was deleted and created again', () =>
  playWorkers(
    async (fixture, cluster) => {
      await using queue = await startQueue(fixture.connect('mails'), 'mails')
      await queue.add({ value: 'a' })
      await cluster.deleteTopic('mails')
      await createOwn(cluster, 'mails')
      await queue.add({ value: 'b' })
      await cluster.pause(RETENTION_AND_ROUNDS_MS)
      expect(cluster.partitionOn(1, 'mails').logStartOffset).toBe(0)
    },
    [[1]],
    RETENTION,
  ))

test('a queue keeps its jobs after kafkajs has replaced all settings of its topic', () =>
  playWorkers(
    async (fixture, cluster) => {
      await using queue = await startQueue(fixture.connect('mails'), 'mails')
      await queue.add({ value: 'a' })
      const configs = [{ name: 'max.message.bytes', value: '2000000' }]
      const resources = [{ resourceType: 2, resourceName: 'mails', configs }]
      const { responses } = await cluster.client.ask(AlterConfigs, { resources, validateOnly: false })
      expect(responses).toMatchObject([{ errorCode: 0 }])
      await cluster.pause(RETENTION_AND_ROUNDS_MS)
      expect(cluster.partitionOn(1, 'mails').logStartOffset).toBe(0)
    },
    [[1]],
    RETENTION,
  ))

test('a queue changes no topic of a Kafka client, no chosen retention, and nothing without WRITE', () =>
  playWorkers(
    async (fixture, cluster) => {
      const chosen = { short: { 'retention.ms': '47000' }, never: { 'loggerhead.retention.wait': 'never' } }
      for (const [name, configs] of Object.entries({ ...chosen, events: {} }))
        await createOwn(cluster, name, configs)
      for (const [name, configs] of Object.entries({ ...chosen, jobs: {} })) {
        await using _queue = await startQueue(fixture.connect(name), name)
        expect(await ownSettings(cluster, name)).toEqual(configs)
      }
      await using _queue = await startQueue(await annWith(cluster, 'READ TOPIC events'), 'events')
      await fixture.work(() => {}, { topics: ['events'], schedules: false })
      expect(await ownSettings(cluster, 'events')).toEqual({})
    },
    [[1]],
    SECURED,
  ))

test('a queue gets its settings through any broker, and keeps a limit in bytes', { tags: ['system'] }, () =>
  playWorkers(
    async (fixture, cluster) => {
      for (const nodeId of cluster.nodes) {
        const name = `mails-${nodeId}`
        await createOwn(cluster, name, { 'retention.bytes': '47000' })
        await cluster.pause(500)
        await using _queue = await startQueue(fixture.connect(name, [nodeId]), name)
        await cluster.pause(500)
        expect(await ownSettings(cluster, name)).toEqual({ ...QUEUE, 'retention.bytes': '47000' })
      }
    },
    [[1, 2, 3]],
  ),
)

test('a deleted dead-letter topic returns while the workers keep running', { tags: ['system'] }, () =>
  playWorkers(
    async (fixture, cluster) => {
      await fixture.work(job => job.reject(), { schedules: false })
      await cluster.deleteTopic('dlq.g')
      await fixture.add(['bad'])
      await fixture.confirm(1)
      await cluster.pause(2_000)
      expect(await fixture.lag()).toBe(0)
      expect(await ownSettings(cluster, 'dlq.g')).toEqual(LETTERS)
      expect((await cluster.client.requireTopic('dlq.g')).partitions[0]!.replicas).toHaveLength(3)
    },
    [[1, 2, 3]],
    { 'default.replication.factor': 1 },
  ),
)

test('a dead-letter topic that a consumer has created again takes letters, if their user may alter it', () =>
  playWorkers(
    async (fixture, cluster) => {
      const ofGroup = ['READ GROUP g', 'ALTER_CONFIGS GROUP g', 'READ TOPIC jobs'] as const
      const client = await annWith(cluster, ...ofGroup, 'CREATE TOPIC dlq.g', 'WRITE TOPIC dlq.g')
      const options = { group: 'g', topics: ['jobs'], schedules: false, onError() {} }
      await using _worker = await startWorker(client, options, job => job.reject())
      await cluster.deleteTopic('dlq.g')
      await cluster.client.requireTopic('dlq.g', { allowCreate: true })
      await fixture.add(['bad'])
      await cluster.pause(6_000)
      expect([await fixture.lag(), await ownSettings(cluster, 'dlq.g')]).toEqual([1, {}])
      await grant(cluster.client, { ann: ['ALTER_CONFIGS TOPIC dlq.g'] })
      await cluster.pause(6_000)
      expect([await fixture.lag(), await ownSettings(cluster, 'dlq.g')]).toEqual([0, LETTERS])
    },
    [[1]],
    SECURED,
  ))
