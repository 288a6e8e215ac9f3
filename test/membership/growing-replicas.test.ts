/**
 * Tests which topics get more replicas when brokers join.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { readHealth } from '../../src/cli/cluster-health.ts'
import { balance } from '../../src/cli/commands/cluster/balance.ts'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { reassignPartitions } from '../../src/client/admin/reassignments.ts'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { ensureScheduleTopic } from '../../src/client/queue/schedules/schedule-topic.ts'
import { ensureDeadLetterTopic, ensureJobTopic } from '../../src/client/share/job-topics.ts'
import { createTopics } from '../../src/client/topics.ts'
import { PLANNER_CLIENT_ID } from '../../src/cluster/balance/plan.ts'
import { DRAINED_BROKERS, nodesOf } from '../../src/cluster/metadata/metadata-image.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { runOnTerminal } from '../support/clients/command-line.ts'
import { storedRecords } from '../support/clients/stored-records.ts'
import { playS3 } from '../support/fixtures/s3-fixture.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { SimulatedHost } from '../support/harness/simulation/simulation.ts'

const SMALL = {
  'offsets.topic.num.partitions': 2,
  'transaction.state.log.num.partitions': 2,
  'share.coordinator.state.topic.num.partitions': 2,
}
const COORDINATORS = ['__consumer_offsets', '__share_group_state', '__transaction_state']

type Story = (cluster: SimulatedCluster) => Promise<void>

const fromOne = (story: Story, settings = {}) =>
  SimulatedCluster.playOn({ brokers: 1, settings: { ...SMALL, ...settings } }, story)

async function create({ client }: SimulatedCluster, name: string, replicationFactor = -1, partitions = 1) {
  const [created] = await createTopics(client, [{ name, partitions, replicationFactor, configs: new Map() }])
  expect(created!.error).toBeUndefined()
}

async function createLogs(cluster: SimulatedCluster, names: readonly string[], nodeId = 1): Promise<void> {
  const { internalTopics } = cluster.brokers.get(nodeId)!.context
  for (const name of names) await internalTopics.require(internalTopics.find(name)!)
}

async function join(cluster: SimulatedCluster, ids: readonly number[], settings = {}): Promise<void> {
  for (const id of ids) await cluster.start(id, settings)
  await cluster.pause(10_000)
}

/** Returns the distinct numbers of replicas in each topic, such as `{ orders: '1,3' }`. */
function factorsOf(cluster: SimulatedCluster): Record<string, string> {
  const { topics } = cluster.brokers.get(1)!.context.cluster.metadata
  return Object.fromEntries(
    Array.from(topics, ({ name, partitions }) => {
      const factors = new Set(partitions.map(image => nodesOf(image).length))
      return [name, [...factors].sort().join()]
    }),
  )
}

const each = (names: readonly string[], factor: string) =>
  Object.fromEntries(names.map(name => [name, factor]))

function plannerOf({ simulation }: SimulatedCluster): KafkaClient {
  const world = new SimulatedHost(simulation, 'planner').boot()
  return new KafkaClient({
    bootstrap: [{ host: 'broker-1', port: 9092 }],
    world,
    clientId: PLANNER_CLIENT_ID,
  })
}

async function runBalance(client: KafkaClient, options: { replicas?: string; topic: string[] }) {
  const run = runOnTerminal(terminal => balance({ client, terminal, options: { ...options, yes: true } }))
  expect(await run).toMatchObject({ code: 0 })
}

test('a broker that ran alone may lose its disk once the cluster of three is healthy', async () => {
  const cluster = new SimulatedCluster(1, SMALL)
  const story = async () => {
    const alone = await cluster.start(1, {
      'controller.quorum.voters': '',
      'controller.listener.names': '',
      listeners: 'PLAINTEXT://broker-1:9092',
    })
    await create(cluster, 't', -1, 20)
    await cluster.produce('t', ['a', 'b'])
    await commitOffsets(cluster.client, 'g', [{ topic: 't', partition: 0, offset: 1 }])
    await alone.close()
    await Promise.all(cluster.nodes.map(id => cluster.start(id)))

    const look = () => cluster.client.retry(() => readHealth(cluster.client))
    const first = await look()
    expect(first).toMatchObject({ healthy: false, isGrowing: true, survives: { failures: 0 } })
    expect(first.warnings[0]).toMatch(/^replication on broker \d: .* add replicas to \d+ of its partitions$/)
    const deadline = cluster.client.clock.mono() + 30_000
    while (!(await look()).healthy && cluster.client.clock.mono() < deadline) await cluster.pause(50)
    expect(await look()).toMatchObject({ healthy: true, warnings: [], survives: { failures: 1 } })

    cluster.hosts.get(1)!.loseDisk()
    await cluster.pause(5_000)
    const records = await storedRecords(cluster.client, 't')
    expect(records.map(({ value }) => String(value))).toEqual(['a', 'b'])
    expect(await fetchCommitted(cluster.client, 'g')).toMatchObject([{ offset: 1 }])
  }
  await cluster.simulation.schedule.finish(story(), 3_600_000)
})

test('the logs of services and the topics of queues follow the cluster', () =>
  playS3(
    async (s3, { cluster }) => {
      const { client } = cluster
      const logs = [...COORDINATORS, '__push_state', '__kv_regions']
      await createLogs(cluster, logs)
      await cluster.brokers.get(1)!.context.topicCreation.createOnUse('_schemas')
      await s3('PUT /photos')
      await ensureJobTopic(client, 'jobs')
      await ensureScheduleTopic(client, 'jobs')
      await ensureDeadLetterTopic(client, { name: 'dlq.g', topics: ['jobs'], writer: 'broker' })
      await join(cluster, [2, 3])
      const others = ['_schemas', '__bucket.photos', 'jobs', 'jobs.schedules', 'dlq.g']
      expect(factorsOf(cluster)).toMatchObject(each([...logs, ...others], '3'))
    },
    { brokers: 1, settings: SMALL },
  ))

test('topics follow the brokers that join a dedicated controller, unless a setting of the brokers says no', () => {
  const controller = { 'process.roles': ['controller' as const], listeners: 'CONTROLLER://broker-1:9093' }
  const broker = {
    ...SMALL,
    'process.roles': ['broker' as const],
    'transaction.state.log.replication.factor': 1,
  }
  const settings = (nodeId: number) => (nodeId === 1 ? controller : broker)
  return SimulatedCluster.playOn({ brokers: 2, listed: 1, settings }, async cluster => {
    await create(cluster, 't')
    await createLogs(cluster, COORDINATORS, 2)
    await join(cluster, [3])
    await join(cluster, [4])
    expect(factorsOf(cluster)).toEqual({ ...each(['t', ...COORDINATORS], '3'), __transaction_state: '1' })
  })
})

test('a number that somebody has chosen stays, and a choice of brokers alone is no such choice', () =>
  fromOne(async cluster => {
    const planner = plannerOf(cluster)
    await create(cluster, 'stated', 1)
    await cluster.createTopic('assigned', [[1]])
    for (const name of ['confirmed', 'balanced', 'placed', 'lowered', 'split']) await create(cluster, name)
    await runBalance(planner, { replicas: '1', topic: ['confirmed'] })
    await cluster.reassign('placed', [1])
    const { admin } = cluster.brokers.get(1)!.context.cluster
    for (const name of ['confirmed', 'split']) await admin.createPartitions(name, 2, null, false)
    await join(cluster, [2, 3])
    await runBalance(planner, { replicas: '2', topic: ['balanced'] })
    await cluster.reassign('lowered', [2])
    // This hands the partitions back to the balancer.
    await runBalance(planner, { topic: ['balanced', 'lowered', 'assigned'] })
    await cluster.pause(35_000)
    expect(factorsOf(cluster)).toEqual({
      ...each(['stated', 'assigned', 'confirmed', 'lowered'], '1'),
      balanced: '2',
      ...each(['placed', 'split'], '3'),
    })
  }))

test('a topic keeps the factor of a setting that is removed later, and an internal log does not', () =>
  fromOne(async cluster => {
    const ones = { 'default.replication.factor': 1, 'offsets.topic.replication.factor': 1 }
    const restart = async (id: number, settings = {}) => {
      await cluster.brokers.get(id)!.close()
      await cluster.start(id, settings)
    }
    await restart(1, ones)
    await create(cluster, 't')
    await createLogs(cluster, [...COORDINATORS, '__push_state'])
    await join(cluster, [2, 3])
    const logs = ['__consumer_offsets', '__share_group_state', '__push_state']
    expect(factorsOf(cluster)).toEqual({ ...each(['t', ...logs], '1'), __transaction_state: '3' })
    await restart(1)
    await cluster.pause(10_000)
    expect(factorsOf(cluster)).toEqual({ t: '1', ...each([...logs, '__transaction_state'], '3') })
  }))

test('nothing grows while the balancer is off', () =>
  fromOne(
    async cluster => {
      await create(cluster, 't')
      await createLogs(cluster, ['__consumer_offsets'])
      await join(cluster, [2, 3])
      expect(factorsOf(cluster)).toEqual({ t: '1', __consumer_offsets: '1' })
      expect(await readHealth(cluster.client)).toMatchObject({ healthy: true, survives: { failures: 0 } })
    },
    { 'loggerhead.balance.mode': 'off' },
  ))

test('the copies keep to the rate, and no append with acks=all fails meanwhile', () =>
  fromOne(
    async cluster => {
      await create(cluster, 't')
      await cluster.produce('t', Array(12).fill(Buffer.alloc(500_000)))
      await Promise.all([2, 3].map(id => cluster.start(id)))
      const { clock } = cluster.client
      const { metadata } = cluster.brokers.get(1)!.context.cluster
      const append = async () => {
        const batch = buildBatch([{ key: null, value: 'v', timestamp: clock.wall() }])
        await (await cluster.partitionOn(1).append(batch, null, -1)).done
      }
      // A new voter has not answered yet, but already counts towards the replicas that are required.
      const afterChanges: Promise<unknown>[] = []
      metadata.onPartitionChange.subscribe(() => {
        afterChanges.push(
          cluster
            .pause(0)
            .then(append)
            .catch(error => error.message),
        )
      })
      const begin = clock.mono()
      let doneAt = Infinity
      while (clock.mono() < Math.min(doneAt + 1_000, begin + 30_000)) {
        await append()
        if (metadata.findTopic('t')!.partitions[0]!.voters.length === 3)
          doneAt = Math.min(doneAt, clock.mono())
        await cluster.pause(5)
      }
      expect(new Set(await Promise.all(afterChanges))).toEqual(new Set([undefined]))
      expect(doneAt - begin).toBeGreaterThan(5_000)
      expect(doneAt - begin).toBeLessThan(20_000)
    },
    { 'min.insync.replicas': 3, 'loggerhead.balance.bytes.per.second': 2_000_000 },
  ))

test('a plan from before the growth is refused, and replicas that a drain has cost come back', () =>
  SimulatedCluster.play(async cluster => {
    const planner = plannerOf(cluster)
    const move = async (nodes: number[]) =>
      (await reassignPartitions(planner, [{ topic: 't', partition: 0, nodes }]))[0]!.error?.message
    const drain = (value: string) =>
      alterConfigs(cluster.client, { type: 'broker', name: '' }, [
        { operation: 'set', name: DRAINED_BROKERS, value },
      ])
    await create(cluster, 't')
    expect(await move([2])).toMatch(/has grown with the cluster to 3 replicas/)
    await drain('3')
    expect(await move([1, 2])).toBeUndefined()
    await cluster.until(() => factorsOf(cluster).t === '2')
    await drain('')
    await cluster.until(() => factorsOf(cluster).t === '3')
  }))

test.each([
  ['that were started separately each count', {}, '3'],
  ['with one loggerhead.node.host, as workers have, count once', { 'loggerhead.node.host': 'laptop' }, '1'],
])('brokers of one machine %s', (_, settings, factor) =>
  fromOne(async cluster => {
    await create(cluster, 'orders')
    await createLogs(cluster, COORDINATORS)
    for (const nodeId of [2, 3]) {
      const host = cluster.hostFor(nodeId)
      const boot = host.boot.bind(host)
      host.boot = () => {
        const world = boot()
        return { ...world, host: { ...world.host, machineName: 'broker-1' } }
      }
    }
    await join(cluster, [2, 3])
    await cluster.pause(120_000)
    await create(cluster, 'later')
    expect(factorsOf(cluster)).toEqual(each(['orders', 'later', ...COORDINATORS], factor))
  }, settings),
)
