import { expect, test } from 'vitest'
import { readPrometheusText } from '../../../test/support/checkers/prometheus-text.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'

/** Returns functions that read a metric on all running brokers. */
async function scrape({ brokers }: SimulatedCluster) {
  const texts = new Map<number, ReturnType<typeof readPrometheusText>>()
  for (const [nodeId, broker] of brokers) texts.set(nodeId, readPrometheusText(await broker.metrics()))
  const valuesOf = (name: string, labels: Record<string, string> = {}) =>
    [...texts.values()].flatMap(metrics => {
      const samples = metrics
        .get(name)!
        .samples.filter(sample =>
          Object.entries(labels).every(([label, value]) => sample.labels[label] === value),
        )
      return samples.map(({ value }) => value)
    })
  const sumOf = (name: string, labels?: Record<string, string>) =>
    valuesOf(name, labels).reduce((sum, value) => sum + value, 0)
  return { valuesOf, sumOf }
}

const ASSIGNMENTS = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
]

test('sums over all nodes are right, whether the cluster is whole or not', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', ASSIGNMENTS)
    await cluster.pause(2_000)
    const whole = await scrape(cluster)
    const totals = (read: typeof whole) => ({
      controllers: read.sumOf('kafka_controller_kafkacontroller_activecontrollercount'),
      brokers: read.sumOf('kafka_controller_kafkacontroller_activebrokercount'),
      fenced: read.sumOf('kafka_controller_kafkacontroller_fencedbrokercount'),
      leaders: read.sumOf('kafka_server_replicamanager_leadercount'),
      underReplicated: read.sumOf('kafka_server_replicamanager_underreplicatedpartitions'),
      offline: read.sumOf('kafka_controller_kafkacontroller_offlinepartitionscount'),
      inSync: read.sumOf('kafka_cluster_partition_insyncreplicascount', { topic: 't' }),
      exported: read.valuesOf('kafka_topic_partition_leader', { topic: 't' }).length,
    })
    const healthy = { controllers: 1, underReplicated: 0, offline: 0, leaders: 3, exported: 3 }
    expect(totals(whole)).toEqual({ ...healthy, brokers: 3, fenced: 0, inSync: 9 })
    expect(whole.valuesOf('loggerhead_peer_up')).toEqual([1, 1, 1, 1, 1, 1])
    expect(whole.sumOf('kafka_server_replicamanager_isrexpands_total')).toBe(0)

    const { controllerId } = cluster.brokers.get(1)!.context.cluster
    const lost = controllerId === 3 ? 2 : 3
    cluster.hosts.get(lost)!.kill()
    cluster.brokers.delete(lost)
    await cluster.pause(5_000)
    const broken = await scrape(cluster)
    expect(totals(broken)).toEqual({ ...healthy, underReplicated: 3, brokers: 2, fenced: 1, inSync: 6 })
    expect(broken.valuesOf('loggerhead_peer_up', { node: String(lost) })).toEqual([0, 0])
    expect(broken.sumOf('kafka_server_replicamanager_isrshrinks_total')).toBeGreaterThan(0)

    await cluster.start(lost)
    await cluster.pause(5_000)
    const repaired = await scrape(cluster)
    expect(totals(repaired)).toEqual(totals(whole))
    // Three partitions, and the metadata.
    expect(repaired.sumOf('kafka_server_replicamanager_isrexpands_total')).toBe(4)
  }))

test('one node is the leader of the metadata quorum, and the others name it', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', ASSIGNMENTS)
    const { controllerId } = cluster.brokers.get(1)!.context.cluster
    const { valuesOf } = await scrape(cluster)
    const role = (name: string) => valuesOf('kafka_server_raftmetrics_current_state', { current_state: name })
    expect([role('leader').length, role('follower').length]).toEqual([1, 2])
    expect(valuesOf('kafka_server_raftmetrics_current_leader')).toEqual([1, 2, 3].map(() => controllerId))
    expect(valuesOf('kafka_server_raftmetrics_current_vote')).toContain(controllerId)
    expect(valuesOf('kafka_server_raftchannelmetrics_outgoing_byte_total').every(bytes => bytes > 0)).toBe(
      true,
    )
  }))

test('a node without a majority is not ready, and reports the partitions that have no leader', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', ASSIGNMENTS)
    const { health } = cluster.brokers.get(1)!
    expect(health().filter(({ ok, reason }) => !ok || reason)).toEqual([])
    for (const nodeId of [2, 3]) {
      cluster.hosts.get(nodeId)!.kill()
      cluster.brokers.delete(nodeId)
    }
    await cluster.pause(5_000)
    expect(health().filter(({ ok }) => !ok)).toMatchObject([{ name: 'controller' }])
    expect(health().at(-1)!.reason).toMatch(/^3 of 3 partitions have no leader$/)
    const { sumOf } = await scrape(cluster)
    expect(sumOf('kafka_controller_kafkacontroller_offlinepartitionscount')).toBe(3)
    expect(sumOf('kafka_server_raftmetrics_current_leader')).toBe(-1)
  }))
