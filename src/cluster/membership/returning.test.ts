/**
 * Tests nodes that return to a cluster which has changed, or which their settings do not list in full.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { listeningLogger } from '../../../test/support/fixtures/one-log.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import {
  recoverFolder,
  restoreSnapshot,
  takeSnapshot,
} from '../../../test/support/harness/simulation/operator.ts'
import { ConfigResourceCode } from '../metadata/metadata-image.ts'

const nodeOf = (cluster: SimulatedCluster, id: number) => cluster.brokers.get(id)!.context.cluster
const controllerOf = (cluster: SimulatedCluster) => nodeOf(cluster, nodeOf(cluster, 1).controllerId)
const votersOf = (cluster: SimulatedCluster) => nodeOf(cluster, 1).metadataLog.replica.voters.members

async function stop(cluster: SimulatedCluster, id: number): Promise<void> {
  await cluster.brokers.get(id)!.close()
  cluster.hosts.get(id)!.kill()
}

test('a sole founder that has lost its disk joins the others, and founds no second cluster', () =>
  SimulatedCluster.playOn({ brokers: 3, listed: 1 }, async cluster => {
    await cluster.until(() => votersOf(cluster).length === 3)
    await cluster.createTopic('t', [[1, 2, 3]])
    cluster.hosts.get(1)!.loseDisk()
    await cluster.pause(3_000)
    await cluster.start(1)
    expect(nodeOf(cluster, 1).metadata.findTopic('t')).toBeDefined()
  }))

test('voters that all have new addresses find each other through one seed', () =>
  SimulatedCluster.playOn({ brokers: 4, listed: 3 }, async cluster => {
    for (const id of cluster.nodes) await stop(cluster, id)
    const startElsewhere = (id: number) =>
      cluster.start(id, {
        listeners: `PLAINTEXT://broker-${id}:9092,CONTROLLER://broker-${id}:7000`,
        'controller.quorum.voters': '',
        'controller.quorum.bootstrap.servers': 'broker-4:7000',
      })
    let started = 0
    for (const id of cluster.nodes) void startElsewhere(id).then(() => started++)
    await cluster.until(() => started === 4, 5_000)
  }))

/** Deletes the topic `t`, and lets the metadata of the brokers 1 to 3 forget that. */
async function deleteAndForget(cluster: SimulatedCluster): Promise<void> {
  for (const id of [1, 2, 3]) {
    const { log } = nodeOf(cluster, id).metadataLog.replica
    log.configure({ ...log.settings, segmentBytes: 100, deleteRetentionMs: 1, minCleanableDirtyRatio: 0 })
  }
  const { admin, metadata } = controllerOf(cluster)
  await admin.deleteTopic(metadata.findTopic('t')!)
  for (let round = 1; round <= 5; round++) {
    const settings = new Map([['log.retention.bytes', String(round)]])
    await admin.alterConfigs(ConfigResourceCode.BROKER, '1', () => settings, false)
    await cluster.pause(1_000)
  }
}

/** Removes broker 4 and cancels that. Returns a function that prepares its return. */
async function remove(cluster: SimulatedCluster): Promise<() => void> {
  await stop(cluster, 4)
  await cluster.pause(1_000)
  await controllerOf(cluster).assignments.unregister(4)
  await controllerOf(cluster).admin.alterConfigs(ConfigResourceCode.BROKER, '', () => new Map(), false)
  return () => {}
}

async function keepSnapshot(cluster: SimulatedCluster): Promise<() => void> {
  await stop(cluster, 4)
  const snapshot = takeSnapshot(cluster.hosts.get(4)!)
  await cluster.start(4)
  return () => restoreSnapshot(cluster.hosts.get(4)!, snapshot)
}

const CLEANING = { brokers: 4, listed: 3, settings: { 'log.cleaner.backoff.ms': 200 } }

test.each([
  ['was removed', remove],
  ['has an old snapshot', keepSnapshot],
])('a broker that %s does not keep a topic whose deletion the others have forgotten', (_, leave) =>
  SimulatedCluster.playOn(CLEANING, async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]], 4)
    await cluster.pause(500)
    const prepareReturn = await leave(cluster)
    await deleteAndForget(cluster)
    prepareReturn()
    await expect(cluster.start(4).then(() => 'started')).rejects.toThrow('has metadata that is too old')
    cluster.hosts.get(4)!.kill()
    await cluster.start(4)
    expect(nodeOf(cluster, 4).metadata.findTopic('t')).toBeUndefined()
  }),
)

test('a broker whose removal was cancelled joins again at once while the others have all later records', () =>
  SimulatedCluster.playOn(CLEANING, async cluster => {
    await remove(cluster)
    await cluster.createTopic('t', [[1, 2, 3]])
    await cluster.start(4)
    expect(nodeOf(cluster, 4).metadata.findTopic('t')).toBeDefined()
  }))

test('an observer notices that all voters were restored, and the cluster is recovered from it', () =>
  SimulatedCluster.playOn({ brokers: 4, listed: 3 }, async cluster => {
    const voters = [1, 2, 3]
    await cluster.pause(1_000)
    const snapshots = voters.map(id => takeSnapshot(cluster.hosts.get(id)!))
    await cluster.createTopic('t', [[4]])
    await cluster.pause(6_000)
    const { logger, lines } = listeningLogger()
    cluster.logger = logger
    for (const id of voters) restoreSnapshot(cluster.hosts.get(id)!, snapshots[id - 1]!)
    for (const id of voters) cluster.start(id).catch(() => {})
    await cluster.pause(2_000)
    expect(lines.filter(line => line.includes('is an outdated copy: node 4 has seen'))).toHaveLength(3)
    for (const id of voters) cluster.hosts.get(id)!.loseDisk()
    cluster.hosts.get(4)!.kill()
    await recoverFolder(cluster.hosts.get(4)!, '/data')
    for (const id of [4, ...voters]) await cluster.start(id)
    expect(nodeOf(cluster, 3).metadata.findTopic('t')).toBeDefined()
  }))
