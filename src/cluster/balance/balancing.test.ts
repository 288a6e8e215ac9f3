/**
 * Tests the balancer in whole brokers, in virtual time.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { reassignPartitions } from '../../client/admin/reassignments.ts'
import { unregisterNode } from '../../client/cluster-nodes.ts'
import { createTopics } from '../../client/topics.ts'
import { buildBatch } from '../../protocol/record.ts'
import { UPGRADED_FEATURE } from '../metadata/feature-level.ts'
import { DRAINED_BROKERS, isReassigning, nodesOf, REMOVED_BROKERS } from '../metadata/metadata-image.ts'

const QUICK = { 'loggerhead.balance.delay.ms': 500, 'loggerhead.balance.rebuild.delay.ms': 2_000 }

const nodeOf = (cluster: SimulatedCluster, id = 1) => cluster.brokers.get(id)!.context.cluster
const imagesOf = (cluster: SimulatedCluster, topic: string) =>
  nodeOf(cluster).metadata.findTopic(topic)!.partitions

/** Returns the number of a topic's replicas on each broker, such as `2,2,0`. Moves count twice. */
function countsOf(cluster: SimulatedCluster, topic: string): string {
  const ids = imagesOf(cluster, topic).flatMap(nodesOf)
  return cluster.nodes.map(id => ids.filter(one => one === id).length).join()
}

async function create(
  cluster: SimulatedCluster,
  name: string,
  partitions: number,
  replicationFactor: number,
) {
  await createTopics(cluster.client, [{ name, partitions, replicationFactor, configs: new Map() }])
}

async function setForAll(cluster: SimulatedCluster, name: string, value: string): Promise<void> {
  const error = await alterConfigs(cluster.client, { type: 'broker', name: '' }, [
    { operation: 'set', name, value },
  ])
  expect(error).toBeUndefined()
}

async function append(cluster: SimulatedCluster, topic: string, index: number, value: Buffer): Promise<void> {
  const partition = nodeOf(cluster, cluster.leadersOf(topic, 1)[index]).partitions.require(topic, index)
  await (await partition.append(buildBatch([{ key: null, value, timestamp: 1 }]), null)).done
}

/** Creates a topic of six partitions while broker 3 is down, and starts that broker again. */
async function createWithoutThird(cluster: SimulatedCluster): Promise<void> {
  await cluster.brokers.get(3)!.close()
  cluster.hosts.get(3)!.kill()
  await cluster.client.retry(() => cluster.client.refresh([]).then(() => create(cluster, 't', 6, 1)))
  await cluster.start(3)
}

test("a dead broker's replicas are rebuilt with all their records", () =>
  SimulatedCluster.playOn({ brokers: 4, settings: QUICK }, async cluster => {
    await create(cluster, 't', 4, 3)
    for (const index of [0, 1, 2, 3]) await append(cluster, 't', index, Buffer.from('kept'))
    cluster.hosts.get(4)!.kill()
    await cluster.until(() => countsOf(cluster, 't') === '4,4,4,0')
    for (const id of [1, 2, 3])
      expect(
        nodeOf(cluster, id)
          .partitions.ofTopic('t')
          .map(({ log }) => log.endOffset),
      ).toEqual([1, 1, 1, 1])
  }))

test('partitions that a person has placed stay, and the others make up for it', () =>
  SimulatedCluster.play(async cluster => {
    await create(cluster, 'free', 3, 1)
    await cluster.createTopic('placed', [[1], [1]])
    await create(cluster, 'moved', 1, 1)
    await reassignPartitions(cluster.client, [{ topic: 'moved', partition: 0, nodes: [1] }])
    await cluster.until(() => countsOf(cluster, 'free').startsWith('0,'))
    await cluster.pause(2_000)
    expect([countsOf(cluster, 'placed'), countsOf(cluster, 'moved')]).toEqual(['2,0,0', '1,0,0'])
  }, QUICK))

test('a cluster that once ran without a balancer moves replicas only when it is told to', () =>
  SimulatedCluster.play(async cluster => {
    const { controllerId } = cluster.brokers.get(1)!.context.cluster
    await cluster.brokers.get(controllerId)!.context.cluster.metadataLog.change(() => ({
      changes: [{ type: 'featureLevel', name: UPGRADED_FEATURE, level: 9 }],
      result: undefined,
    }))
    await createWithoutThird(cluster)
    await cluster.pause(3_000)
    expect(countsOf(cluster, 't')).toBe('3,3,0')
    await setForAll(cluster, 'loggerhead.balance.mode', 'all')
    await cluster.until(() => countsOf(cluster, 't') === '2,2,2')
  }, QUICK))

test('a broker whose disk is nearly full loses replicas', () =>
  SimulatedCluster.play(async cluster => {
    await create(cluster, 't', 6, 1)
    const { disk } = cluster.hosts.get(2)!
    const { availableBytes, totalBytes } = await disk.space('/data')
    disk.quotaBytes = Math.round((totalBytes - availableBytes) / 0.83)
    await cluster.until(() => countsOf(cluster, 't') === '3,0,3')
  }, QUICK))

test('a move of the balancer keeps to its rate', () =>
  SimulatedCluster.play(
    async cluster => {
      await create(cluster, 't', 1, 1)
      for (let count = 0; count < 12; count++) await append(cluster, 't', 0, Buffer.alloc(500_000))
      await setForAll(cluster, DRAINED_BROKERS, String(cluster.leadersOf('t', 1)[0]))
      await cluster.until(() => imagesOf(cluster, 't').some(isReassigning))
      await cluster.pause(3_000)
      expect(imagesOf(cluster, 't')[0]!.learners).toHaveLength(1)
      await cluster.until(() => !imagesOf(cluster, 't').some(isReassigning), 5_000)
    },
    { ...QUICK, 'loggerhead.balance.bytes.per.second': 1_000_000 },
  ))

test.each(['the controller', 'another one'])('a drained broker can be removed while it runs: %s', which =>
  SimulatedCluster.playOn({ brokers: 4, settings: QUICK }, async cluster => {
    await create(cluster, 't', 4, 3)
    const { controllerId } = nodeOf(cluster)
    const id =
      which === 'the controller' ? controllerId : cluster.nodes.findLast(one => one !== controllerId)!
    const others = cluster.nodes.filter(one => one !== id)
    const { metadata } = nodeOf(cluster, others[0])
    await setForAll(cluster, DRAINED_BROKERS, String(id))
    await create(cluster, 'late', 4, 1)
    await cluster.until(() => !metadata.findTopic('t')!.partitions.flatMap(nodesOf).includes(id))
    expect(await unregisterNode(cluster.client, id)).toBeUndefined()
    // Each broker announces itself again after a change of the settings.
    await cluster.pause(2_000)
    await cluster.client.refresh([])
    await setForAll(cluster, 'log.cleaner.backoff.ms', '1000')
    await cluster.pause(1_000)
    expect([...metadata.brokers.keys()].sort()).toEqual(others)
    expect(metadata.quorum!.voters.map(({ nodeId }) => nodeId).sort()).toEqual(others)

    await setForAll(cluster, REMOVED_BROKERS, '')
    cluster.hosts.get(id)!.kill()
    await cluster.start(id)
    await cluster.until(() => metadata.findTopic('t')!.partitions.flatMap(nodesOf).includes(id))
  }),
)
