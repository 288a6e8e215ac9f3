/**
 * Runs real members of the new group protocols against three brokers of Loggerhead: while the coordinator of
 * their group is killed, and while a classic group becomes a consumer group.
 */
import { expect, onTestFinished, test } from 'vitest'
import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { ConsumerGroupHeartbeat } from '../../src/protocol/messages/consumer-group-heartbeat.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { StreamsGroupHeartbeat } from '../../src/protocol/messages/streams-group-heartbeat.ts'
import type { BrokerProcess } from '../../test/support/harness/broker.ts'
import {
  ask,
  type Cluster,
  createTopic,
  startCluster,
  whenInSync,
} from '../../test/support/harness/kraft-cluster.ts'
import { until } from '../../test/support/harness/process.ts'
import { pythonMissing } from '../support/python.ts'
import { countWords } from '../transactions/word-count.ts'
import { Admin } from './admin.ts'
import { java, kafkajs, python } from './clients.ts'
import { PARTITIONS, ReadingGroup } from './reading-group.ts'

const GROUP = 'group'
const timeout = 600_000
const settings = {
  'min.insync.replicas': '2',
  'transaction.state.log.replication.factor': '3',
  'transaction.state.log.min.isr': '2',
}

async function started(): Promise<Cluster> {
  const cluster = await startCluster('loggerhead', () => settings)
  onTestFinished(() => cluster.remove())
  return cluster
}

async function readingGroup(cluster: Cluster): Promise<ReadingGroup> {
  await createTopic(cluster, 'events', { partitions: PARTITIONS })
  const group = new ReadingGroup(cluster.bootstrap, GROUP, 'events')
  onTestFinished(() => group.close())
  return group
}

/** Asks the coordinator of the group until it has an answer. Returns the coordinator and the answer. */
function askCoordinator<T>(cluster: Cluster, question: (admin: Admin) => Promise<T & { errorCode: number }>) {
  return until('the coordinator', async () => {
    const running = cluster.nodes.find(({ isRunning }) => isRunning)!
    const { nodeId } = await ask(running, FindCoordinator, 3, { key: GROUP, keyType: 0 })
    const coordinator: BrokerProcess | undefined = cluster.node(nodeId)
    if (!coordinator?.isRunning) return false
    const answer = await Admin.during(coordinator, GROUP, question)
    return answer.errorCode === 0 && { coordinator, answer }
  })
}

/** Returns the coordinator of the group, and the ids of the group's members. */
async function membersOf(cluster: Cluster, type: 'consumerGroup' | 'streamsGroup') {
  type Described = { members: readonly { memberId: string }[] }
  const { coordinator, answer } = await askCoordinator<Described>(cluster, admin => admin[type]())
  return { coordinator, ids: answer.members.map(({ memberId }) => memberId).sort() }
}

test('consumers keep their partitions when their coordinator is killed, and rebalance afterwards', {
  timeout,
}, async () => {
  const cluster = await started()
  const group = await readingGroup(cluster)
  await group.start('one', java)
  await group.start('two', pythonMissing ? java : python)
  const readers = await group.balanced()
  for (let kill = 0; kill < 2; kill++) {
    const { coordinator, ids } = await membersOf(cluster, 'consumerGroup')
    await coordinator.kill()
    expect(await group.balanced()).toEqual(readers)
    expect((await membersOf(cluster, 'consumerGroup')).ids).toEqual(ids)
    await group.start('three', java)
    await group.balanced()
    await group.stop('three')
    readers.splice(0, PARTITIONS, ...(await group.balanced()))
    await coordinator.start()
    await whenInSync(cluster, '__consumer_offsets')
  }
  expect(await group.finish()).toMatchObject({ lost: 0, uncommitted: 0 })
})

test('Kafka Streams counts each word once while its coordinator is killed', { timeout }, async () => {
  const cluster = await started()
  await countWords(cluster.bootstrap, GROUP, async ({ start, progress }) => {
    for (const instance of ['one', 'two']) start(instance, { 'group.protocol': 'streams' })
    await progress()
    await until('both instances', async () => (await membersOf(cluster, 'streamsGroup')).ids.length === 2)
    for (let kill = 0; kill < 2; kill++) {
      const { coordinator } = await membersOf(cluster, 'streamsGroup')
      await coordinator.kill()
      await progress()
      await progress() // the first counts may have been committed before the kill
      expect((await membersOf(cluster, 'streamsGroup')).ids).toHaveLength(2)
      await coordinator.start()
      await whenInSync(cluster, '__consumer_offsets')
    }
  })
})

/** Returns what a broker advertises of the new group protocols. */
async function advertisedBy(node: BrokerProcess): Promise<string[]> {
  const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
  const { apiKeys, finalizedFeatures } = await ask(node, ApiVersions, 3, software)
  const apis = [ConsumerGroupHeartbeat, StreamsGroupHeartbeat].filter(({ key }) =>
    apiKeys.some(({ apiKey }) => apiKey === key),
  )
  const features = finalizedFeatures.filter(({ name }) => /^(group|streams)\.version$/.test(name))
  return [...apis, ...features.filter(({ maxVersionLevel }) => maxVersionLevel > 0)]
    .map(({ name }) => name)
    .sort()
}

test('a cluster offers the new protocols on every broker, and upgrades a classic group', {
  timeout,
}, async () => {
  const cluster = await started()
  const group = await readingGroup(cluster)
  await group.start('classic', kafkajs)
  await group.balanced()
  const all = ['ConsumerGroupHeartbeat', 'StreamsGroupHeartbeat', 'group.version', 'streams.version']
  for (const node of cluster.nodes)
    await expect.poll(() => advertisedBy(node), { timeout: 30_000 }).toEqual(all)
  await group.start('new', java)
  await group.balanced()
  expect((await membersOf(cluster, 'consumerGroup')).ids).toHaveLength(2)
  expect(await group.finish()).toMatchObject({ lost: 0, uncommitted: 0 })
})
