import { expect, test } from 'vitest'
import type { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { playWorkers } from '../../../test/support/fixtures/worker-scene.ts'
import { SimulatedHost } from '../../../test/support/harness/simulation/simulation.ts'
import { configure } from '../../../test/workloads/topics.ts'
import { FINISHED_RETENTION, KEEP_ALL_CONFIGS } from '../../protocol/queue-topics.ts'
import { describeConfigs } from '../admin/configs.ts'
import { commitOffsets } from '../group-offsets.ts'
import { KafkaClient } from '../kafka-client.ts'
import { startQueue } from '../queue/job-queue.ts'
import { startWorker, type WorkerOptions } from '../queue/worker.ts'
import { deleteTopics } from '../topics.ts'
import { prepareShareGroup } from './share-start.ts'

const CONSENT = 'errors.deadletterqueue.group.enable'
const LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
const BACKOFF = 'loggerhead.share.retry.backoff.ms'
const DEFAULTS = {
  'share.auto.offset.reset': 'earliest',
  'share.isolation.level': 'read_committed',
  [BACKOFF]: '1000',
  [LETTER_TOPIC]: 'dlq.g',
  'errors.deadletterqueue.copy.record.enable': 'true',
}
const LETTER_CONFIGS = {
  ...Object.fromEntries(KEEP_ALL_CONFIGS),
  [CONSENT]: 'true',
  'max.message.bytes': String(96 << 20),
}

async function ownSettings({ client }: SimulatedCluster, type: 'group' | 'topic', name: string) {
  const own = (await describeConfigs(client, { type, name })).filter(({ source }) => source === type)
  return Object.fromEntries(own.map(setting => [setting.name, setting.value]))
}

const topicsOf = async ({ client }: SimulatedCluster) =>
  (await client.refresh(null)).map(({ name }) => name).filter(name => !name.startsWith('_'))

test('a new group starts at the oldest job, and gets a backoff and dead letters that never expire', () =>
  playWorkers(async (fixture, cluster) => {
    await fixture.add(Array.from({ length: 10 }, (_, index) => String(index)))
    await fixture.work(() => {})
    await fixture.confirm(10)
    expect(await ownSettings(cluster, 'group', 'g')).toEqual(DEFAULTS)
    expect(await ownSettings(cluster, 'topic', 'dlq.g')).toEqual(LETTER_CONFIGS)
  }))

test('the values of the group and of its worker stay, also those that equal the defaults of Kafka', () =>
  playWorkers(async (fixture, cluster) => {
    const stored = { 'share.auto.offset.reset': 'latest', [LETTER_TOPIC]: '' }
    await configure(cluster.client, 'group', 'g', stored)
    await fixture.work(() => {}, { config: { [BACKOFF]: 0 } })
    expect(await ownSettings(cluster, 'group', 'g')).toEqual({
      ...stored,
      [BACKOFF]: '0',
      'share.isolation.level': 'read_committed',
    })
    expect(await topicsOf(cluster)).toEqual(['jobs'])
  }))

test(
  'two first workers start at once while a broker is down, and the choice of one wins over the default',
  { tags: ['system'] },
  () =>
    playWorkers(
      async (fixture, cluster) => {
        await fixture.work(() => {}, { group: 'earlier' }, 'earlier')
        await cluster.brokers.get(3)!.close()
        await cluster.pause(20_000)
        await Promise.all([
          fixture.work(() => {}, { config: { [BACKOFF]: 50 } }, 'choosing'),
          fixture.work(() => {}, {}, 'plain'),
        ])
        expect(await ownSettings(cluster, 'group', 'g')).toEqual({ ...DEFAULTS, [BACKOFF]: '50' })
        expect((await cluster.client.requireTopic('dlq.g')).partitions[0]!.replicas).toHaveLength(3)
      },
      [[1, 2, 3]],
    ),
)

test('a group gets its defaults, whenever its first worker dies', { tags: ['system'] }, () =>
  playWorkers(async (fixture, cluster) => {
    for (let delayMs = 0, hasStarted = false; !hasStarted; delayMs += 2) {
      const [group, name] = [`g${delayMs}`, `dying-${delayMs}`]
      const starting = fixture.work(() => {}, { group, schedules: false }, name).then(() => true)
      hasStarted = (await Promise.race([starting, cluster.pause(delayMs)])) === true
      fixture.hosts.get(name)!.kill()
      await prepareShareGroup(cluster.client, { group, topics: ['jobs'], allowCreate: false })
      const letters = `dlq.${group}`
      expect(await ownSettings(cluster, 'group', group)).toEqual({ ...DEFAULTS, [LETTER_TOPIC]: letters })
      expect(await ownSettings(cluster, 'topic', letters)).toEqual(LETTER_CONFIGS)
    }
  }),
)

test.each([
  ['mail: ä', 'jobs', 'dead.mail---'],
  ['x'.repeat(300), 'jobs', `dead.${'x'.repeat(244)}`],
  ['g', 'dead.g', 'dead.dead.g'],
])('the dead-letter topic of group %# has a valid name that the group does not read', (group, topic, name) =>
  playWorkers(
    async (fixture, cluster) => {
      await fixture.work(() => {}, { group, topics: [topic] })
      expect(await ownSettings(cluster, 'group', group)).toMatchObject({ [LETTER_TOPIC]: name })
      expect(await topicsOf(cluster)).toContain(name)
    },
    [[1]],
    { 'errors.deadletterqueue.topic.name.prefix': 'dead.' },
  ),
)

test('a topic that a consumer has created before becomes fit for dead letters, unless it refuses them', () =>
  playWorkers(async (fixture, cluster) => {
    await cluster.client.requireTopic('dlq.g', { allowCreate: true })
    await configure(cluster.client, 'topic', 'dlq.g', { 'retention.ms': 47_000, [CONSENT]: 'false' })
    await expect(fixture.work(() => {})).rejects.toThrow(`the topic dlq.g has ${CONSENT}=false`)
    await cluster.client.requireTopic('dlq.h', { allowCreate: true })
    await configure(cluster.client, 'topic', 'dlq.h', { 'retention.ms': 47_000 })
    await fixture.work(() => {}, { group: 'h' }, 'other')
    expect(await ownSettings(cluster, 'topic', 'dlq.h')).toEqual({
      ...LETTER_CONFIGS,
      'retention.ms': '47000',
    })
  }))

test('the next worker creates the dead-letter topic again after somebody has deleted it', () =>
  playWorkers(async (fixture, cluster) => {
    await fixture.work(() => {})
    await deleteTopics(cluster.client, ['dlq.g'])
    await fixture.work(() => {}, {}, 'next')
    expect(await ownSettings(cluster, 'topic', 'dlq.g')).toEqual(LETTER_CONFIGS)
  }))

test('a group whose dead-letter topic would collide with another learns the remedy', () =>
  playWorkers(async fixture => {
    await fixture.work(() => {}, { group: 'a.b' })
    await expect(fixture.work(() => {}, { group: 'a_b' }, 'other')).rejects.toThrow(LETTER_TOPIC)
  }))

test('a queue and a worker create topics in which only finished jobs expire, also after a deletion', () =>
  playWorkers(async (fixture, cluster) => {
    const expectQueue = async (name: string) =>
      expect(await ownSettings(cluster, 'topic', name)).toEqual({
        ...Object.fromEntries(KEEP_ALL_CONFIGS),
        [FINISHED_RETENTION]: '-2',
      })
    await fixture.work(() => {}, { topics: ['letters'] })
    await expectQueue('letters')
    await using queue = await startQueue(fixture.connect('producer'), 'mails')
    await expectQueue('mails')
    for (const timing of [{}, { delayMs: 1 }]) {
      await cluster.deleteTopic('mails')
      await queue.add({ value: 'a', ...timing })
      await expectQueue('mails')
    }
  }))

test('a worker without its topic, its settings or its group is refused within its timeout', () =>
  playWorkers(
    async (fixture, cluster) => {
      const world = new SimulatedHost(cluster.simulation, 'worker').boot()
      const expectRefusal = async (options: Partial<WorkerOptions>, message: string | RegExp) => {
        const client = new KafkaClient({
          bootstrap: [{ host: 'broker-1', port: 9092 }],
          world,
          timeoutMs: 200,
        })
        const startMs = fixture.now
        const starting = startWorker(
          client,
          { group: 'g', topics: ['jobs'], ...options, onError() {} },
          () => {},
        )
        await expect(starting).rejects.toThrow(message)
        expect(fixture.now - startMs).toBeLessThan(400)
      }
      await commitOffsets(cluster.client, 'consumers', [{ topic: 'jobs', partition: 0, offset: 0 }])
      await expectRefusal({ topics: ['males'] }, 'there is no topic males')
      await expectRefusal(
        { config: { 'share.delivery.count.limit': 0 } },
        'cannot set share.delivery.count.limit=0',
      )
      await expectRefusal({ group: 'consumers' }, /^share group consumers: /)
    },
    [[1]],
    { 'auto.create.topics.enable': false },
  ))
