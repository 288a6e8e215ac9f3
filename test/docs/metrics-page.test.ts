import { expect, test } from 'vitest'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { JoinGroup } from '../../src/protocol/messages/join-group.ts'
import { OffsetCommit } from '../../src/protocol/messages/offset-commit.ts'
import { allPorts } from '../../src/services/catalogue.ts'
import { metricsPage } from '../support/checkers/metrics-page.ts'
import { type ReadMetric, readPrometheusText } from '../support/checkers/prometheus-text.ts'
import { QueueMember, testClientFor } from '../support/clients/heartbeat-member.ts'
import { createFileSystem, createVolume } from '../support/fixtures/export-fixture.ts'
import { createTopic, fetchOnce, produce, startLiveBroker } from '../support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

/** Metrics that existing dashboards and alerts need. */
const PROMISED = {
  kafka_server_replicamanager_: [
    'leadercount',
    'partitioncount',
    'underreplicatedpartitions',
    'underminisrpartitioncount',
    'isrshrinks_total',
    'isrexpands_total',
  ],
  kafka_server_replicafetchermanager_: ['maxlag'],
  kafka_cluster_partition_: ['atminisr', 'underminisr', 'replicascount'],
  kafka_controller_kafkacontroller_: [
    'activecontrollercount',
    'activebrokercount',
    'fencedbrokercount',
    'offlinepartitionscount',
    'preferredreplicaimbalancecount',
    'globaltopiccount',
  ],
  kafka_controller_controllerstats_: ['uncleanleaderelections_total', 'leaderelectionrateandtimems_count'],
  kafka_server_brokertopicmetrics_: [
    'messagesin_total',
    'bytesin_total',
    'bytesout_total',
    'totalproducerequests_total',
    'failedproducerequests_total',
    'totalfetchrequests_total',
    'failedfetchrequests_total',
  ],
  kafka_server_raftmetrics_: [
    'current_state',
    'current_leader',
    'current_vote',
    'current_epoch',
    'high_watermark',
    'log_end_offset',
    'append_records_rate',
    'fetch_records_rate',
    'commit_latency_avg',
  ],
  kafka_network_requestmetrics_: ['requests_total', 'totaltimems', 'totaltimems_count'],
  kafka_network_: ['socketserver_networkprocessoravgidle_percent'],
  kafka_server_: [
    'kafkarequesthandlerpool_requesthandleravgidle_percent',
    'socket_server_metrics_connection_count',
    'kafkaserver_linux_disk_read_bytes',
    'kafkaserver_linux_disk_write_bytes',
  ],
  kafka_log_: ['log_size', 'logmanager_offlinelogdirectorycount'],
  kafka_: ['brokers', 'broker_info', 'topic_partitions'],
  kafka_topic_partition_: [
    'current_offset',
    'oldest_offset',
    'in_sync_replica',
    'leader',
    'leader_is_preferred',
    'replicas',
    'under_replicated_partition',
  ],
  kafka_consumergroup_: ['current_offset', 'current_offset_sum', 'lag', 'lag_sum', 'members'],
  process_: ['cpu_seconds_total', 'resident_memory_bytes', 'open_fds', 'start_time_seconds'],
  nodejs_: ['heap_size_used_bytes', 'eventloop_lag_p99_seconds', 'eventloop_utilization'],
} as const

/** Returns the metrics of a node that has others, after each service has had a request. */
async function scrapeNode(): Promise<Map<string, ReadMetric>> {
  const ports = allPorts().map(({ name, setting, scheme = 'http' }, index) => ({
    setting,
    scheme,
    port: name === 'kv' ? 2379 : 20_000 + index,
  }))
  let text = ''
  const story = async (cluster: SimulatedCluster) => {
    for (const { scheme, port } of ports) if (scheme === 'http') await cluster.portOf(1, port).fetch('GET /')
    await createVolume(cluster, 'db')
    await createFileSystem(cluster, 'uploads')
    await cluster.portOf(1).call('/etcdserverpb.Maintenance/Status')
    text = await cluster.brokers.get(1)!.metrics()
  }
  await SimulatedCluster.play(story, nodeId =>
    Object.fromEntries(
      ports.map(({ setting, scheme, port }) => [setting, `${scheme}://broker-${nodeId}:${port}`]),
    ),
  )
  return readPrometheusText(text)
}

/** Starts a broker, uses it in such a way that every metric appears, and returns its metrics. */
async function scrapeBusyBroker(): Promise<Map<string, ReadMetric>> {
  const config = {
    'loggerhead.metrics.series.max': 3,
    'loggerhead.keys.count.ratio': 1,
    'share.coordinator.state.topic.num.partitions': 1,
  }
  const { broker, client } = await startLiveBroker({ config, buckets: ['uploads'] })
  await createTopic(client, 't', { partitions: 5 })
  const queue = '<Queue>arn:loggerhead:kafka:::t</Queue><Event>s3:ObjectCreated:*</Event>'
  const body = `<NotificationConfiguration><QueueConfiguration>${queue}</QueueConfiguration></NotificationConfiguration>`
  await fetch(`${broker.s3.endpoint}/uploads?notification`, { method: 'PUT', body })
  await produce(client, 't', ['a'])
  await fetchOnce(client, 't', 0)
  await client.request(FindCoordinator, 3, { key: 'g' })
  await client.request(OffsetCommit, 2, {
    groupId: 'g',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }] }],
  })
  await client.request(JoinGroup, 3, {
    groupId: 'g',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    memberId: '',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
  })
  await (await new QueueMember(testClientFor(broker.address), 'q', 'ann', 't').settle(5)).fetch(1)
  // The broker counts the keys after the first reading.
  const patiently = { timeout: 30_000 }
  await expect.poll(() => broker.metrics(), patiently).toContain('loggerhead_topic_keys{')
  return readPrometheusText(await broker.metrics())
}

test('reports every metric that dashboards need', async () => {
  const metrics = await scrapeBusyBroker()
  const missing = Object.entries(PROMISED)
    .flatMap(([prefix, names]) => names.map(name => prefix + name))
    .filter(name => (metrics.get(name)?.samples.length ?? 0) === 0)
  expect(missing).toEqual([])
})

test('docs/reference/metrics.md lists all metrics (otherwise run: npm run docs)', async () => {
  const node = await scrapeNode()
  const busy = await scrapeBusyBroker()
  const metrics = [
    ...Array.from(busy, ([name, metric]) =>
      /^loggerhead_(?:peer|kv_region)_/.test(name) ? node.get(name)! : metric,
    ),
    ...[...node.values()].filter(({ name }) => !busy.has(name)),
  ]
  await expect(metricsPage(metrics)).toMatchFileSnapshot('../../docs/reference/metrics.md')
})
