/**
 * Describes the dashboards for Grafana. `npm run docs` writes them to `docker/monitoring/dashboards`, and a
 * test checks that they are up to date.
 *
 * The queries name only the metrics. `dashboardFile` adds the label `job` to each of them, because a
 * Prometheus server may watch several clusters.
 */
import { type Dashboard, dashboardFile, type Panel } from './dashboard-file.ts'

const red = (from: number) => [
  { value: null, color: 'green' },
  { value: from, color: 'red' },
]
const exactlyOne = [
  { value: null, color: 'red' },
  { value: 1, color: 'green' },
  { value: 2, color: 'red' },
]

const number = (title: string, description: string, query: string, steps?: Panel['steps']): Panel => ({
  kind: 'stat',
  title,
  description,
  unit: 'short',
  queries: { '': query },
  ...(steps && { steps }),
})
const graph = (
  title: string,
  description: string,
  unit: string,
  queries: Readonly<Record<string, string>>,
): Panel => ({ kind: 'timeseries', title, description, unit, queries })

const perSecond = (metric: string) => `rate(${metric}[$__rate_interval])`
const sumBy = (label: string, query: string) => `sum by (${label}) (${query})`
const traffic = (name: string, labels: string) =>
  perSecond(`kafka_server_brokertopicmetrics_${name}_total{${labels}}`)
const ofBroker = (query: string) => ({ '{{instance}}': query })

const cluster: Dashboard = {
  title: 'Cluster',
  panels: [
    number('Brokers', 'Brokers that Prometheus can scrape.', 'sum(up)'),
    number(
      'Controllers',
      'A healthy cluster has exactly one. During a failover there is briefly none.',
      'sum(kafka_controller_kafkacontroller_activecontrollercount)',
      exactlyOne,
    ),
    number(
      'Partitions without a leader',
      'Clients can neither produce to them nor consume from them.',
      'max(kafka_controller_kafkacontroller_offlinepartitionscount)',
      red(1),
    ),
    number(
      'Partitions rejecting writes',
      'They have fewer in-sync replicas than min.insync.replicas.',
      'sum(kafka_server_replicamanager_underminisrpartitioncount)',
      red(1),
    ),
    number(
      'Under-replicated partitions',
      'They are available, but one more failure may take them offline.',
      'sum(kafka_server_replicamanager_underreplicatedpartitions)',
      red(1),
    ),
    number(
      'Alerts',
      'See Prometheus for details.',
      'count(ALERTS{alertstate="firing"}) or vector(0)',
      red(1),
    ),
    graph('Records written', 'By broker.', 'wps', ofBroker(traffic('messagesin', 'topic=""'))),
    graph('Bytes written and read', 'Client traffic only, excluding replication between brokers.', 'Bps', {
      written: `sum(${traffic('bytesin', 'topic=""')})`,
      read: `sum(${traffic('bytesout', 'topic=""')})`,
    }),
    graph('Requests', 'By API.', 'reqps', {
      '{{api}}': sumBy('api', perSecond('loggerhead_requests_total')),
    }),
    graph('Produce latency', 'From the arrival of a Produce request to its response.', 's', {
      median: writeTime(0.5),
      '99th percentile': writeTime(0.99),
    }),
    graph(
      'Leaders',
      'Partitions that each broker leads.',
      'short',
      ofBroker('kafka_server_replicamanager_leadercount'),
    ),
    graph('Connections', 'Client connections, by broker.', 'short', ofBroker('loggerhead_connections')),
    graph(
      'Event loop',
      'Fraction of time that it is busy. A broker near 100 % cannot serve more requests.',
      'percentunit',
      ofBroker('nodejs_eventloop_utilization'),
    ),
    graph('Memory', 'Resident memory of each broker.', 'bytes', ofBroker('process_resident_memory_bytes')),
  ],
}

function writeTime(share: number): string {
  const buckets = perSecond('loggerhead_request_seconds_bucket{api="Produce"}')
  return `histogram_quantile(${share}, ${sumBy('le', buckets)})`
}

const ofTopic = (query: string) => ({ '{{topic}}': sumBy('topic', query) })
const chosenTopic = 'topic=~"$topic"'

const topics: Dashboard = {
  title: 'Topics',
  choice: { label: 'topic', metric: 'kafka_topic_partitions' },
  panels: [
    graph('Records written', 'By topic.', 'wps', ofTopic(traffic('messagesin', chosenTopic))),
    graph('Bytes written', 'By topic.', 'Bps', ofTopic(traffic('bytesin', chosenTopic))),
    graph(
      'Bytes read',
      'Client traffic only, excluding replication.',
      'Bps',
      ofTopic(traffic('bytesout', chosenTopic)),
    ),
    graph('Failed requests', 'Rejected produce and fetch requests. Clients retry most of them.', 'reqps', {
      '{{topic}} write': sumBy('topic', traffic('failedproducerequests', chosenTopic)),
      '{{topic}} read': sumBy('topic', traffic('failedfetchrequests', chosenTopic)),
    }),
    graph(
      'Size',
      'Total on the disks of all brokers.',
      'bytes',
      ofTopic(`loggerhead_log_bytes{${chosenTopic}}`),
    ),
    graph(
      'Offsets',
      'From the first record to the last. Compaction leaves gaps, so there may be fewer records.',
      'short',
      ofTopic(
        `kafka_topic_partition_current_offset{${chosenTopic}} - kafka_topic_partition_oldest_offset{${chosenTopic}}`,
      ),
    ),
    graph('Partitions', 'By topic.', 'short', ofTopic(`kafka_topic_partitions{${chosenTopic}}`)),
    graph(
      'Under-replicated partitions',
      'By topic.',
      'short',
      ofTopic(`kafka_cluster_partition_underreplicated{${chosenTopic}}`),
    ),
  ],
}

const ofGroup = (query: string) => ({ '{{consumergroup}}': sumBy('consumergroup', query) })
const chosenGroup = 'consumergroup=~"$consumergroup"'

/** Returns the query for a quantile. Without rebalances it is not a number, so their rate replaces it. */
function rebalanceTime(): string {
  const buckets = sumBy('le, type', perSecond('loggerhead_group_rebalance_seconds_bucket'))
  const rate = sumBy('type', perSecond('loggerhead_group_rebalance_seconds_count'))
  return `histogram_quantile(0.99, ${buckets}) >= 0 or ${rate}`
}

const groups: Dashboard = {
  title: 'Groups',
  choice: { label: 'consumergroup', metric: 'kafka_consumergroup_members' },
  panels: [
    graph(
      'Lag',
      'Records that a group has not committed yet.',
      'short',
      ofGroup(`kafka_consumergroup_lag_sum{${chosenGroup}}`),
    ),
    graph(
      'Speed',
      'Records committed per second. The rate is negative when the offsets of a group are reset.',
      'ops',
      ofGroup(`deriv(kafka_consumergroup_current_offset_sum{${chosenGroup}}[$__rate_interval])`),
    ),
    graph(
      'Members',
      'Consumers in the group.',
      'short',
      ofGroup(`kafka_consumergroup_members{${chosenGroup}}`),
    ),
    graph(
      'Generation',
      'Each step is a rebalance, during which a classic group may stop consuming.',
      'short',
      ofGroup(`loggerhead_group_generation{${chosenGroup}}`),
    ),
    graph('Lag by topic', 'Shows which topic a group is behind on.', 'short', {
      '{{consumergroup}} {{topic}}': sumBy(
        'consumergroup, topic',
        `kafka_consumergroup_lag_sum{${chosenGroup}}`,
      ),
    }),
    graph(
      'Partitions with the most lag',
      'If one partition is far above the others, look for a stuck consumer or a hot key.',
      'short',
      {
        '{{consumergroup}} {{topic}}-{{partition}}': `topk(10, kafka_consumergroup_lag{${chosenGroup}})`,
      },
    ),
    graph(
      'Groups by state',
      'All groups. A group that does not become stable is waiting for a member.',
      'short',
      {
        '{{type}} {{state}}': sumBy('type, state', 'loggerhead_groups_by_state'),
      },
    ),
    graph('Rebalance duration', '99th percentile across all groups, or 0 if there were no rebalances.', 's', {
      '{{type}}': rebalanceTime(),
    }),
  ],
}

const ofQueue = (name: string) => `loggerhead_share_group_${name}{${chosenGroup}}`
const age = ofQueue('oldest_unfinished_seconds')

const queues: Dashboard = {
  title: 'Queues',
  choice: { label: 'consumergroup', metric: 'loggerhead_share_group_oldest_unfinished_seconds' },
  panels: [
    graph(
      'Unfinished records',
      'The lag of each share group, even if it has no workers.',
      'short',
      ofGroup(`kafka_consumergroup_lag{${chosenGroup}} and ${age}`),
    ),
    graph('Age of the oldest unfinished record', 'It keeps growing while a queue is stuck.', 's', {
      '{{consumergroup}}': `max by (consumergroup) (${age})`,
    }),
    graph(
      'Deliveries',
      'Records delivered to workers per second, including redeliveries.',
      'ops',
      ofGroup(perSecond(ofQueue('deliveries_total'))),
    ),
    graph(
      'Acknowledgements',
      'A released record is redelivered, and a rejected one is not. A slow job renews its lock.',
      'ops',
      {
        '{{consumergroup}} {{type}}': sumBy(
          'consumergroup, type',
          perSecond(ofQueue('acknowledgements_total')),
        ),
      },
    ),
    graph(
      'Locked records',
      'Records that workers currently hold.',
      'short',
      ofGroup(ofQueue('locked_records')),
    ),
    graph(
      'Expired locks',
      'A worker is hanging, or takes longer than share.record.lock.duration.ms.',
      'ops',
      ofGroup(perSecond(ofQueue('expired_locks_total'))),
    ),
    graph(
      'Abandoned records',
      'Without a dead-letter topic, a record is dropped after its last delivery attempt.',
      'ops',
      {
        '{{consumergroup}} last delivery failed': sumBy(
          'consumergroup',
          perSecond(ofQueue('exhausted_records_total')),
        ),
        '{{consumergroup}} dead letters': sumBy('consumergroup', perSecond(ofQueue('dead_letters_total'))),
      },
    ),
    graph(
      'Dead letters that cannot be written',
      'Their records stay in the queue, and block it once they fill its window.',
      'short',
      ofGroup(ofQueue('unwritten_dead_letters')),
    ),
  ],
}

const raft: Dashboard = {
  title: 'Raft',
  panels: [
    graph(
      'Controller',
      'Id of the leader of the metadata quorum, as seen by each broker, or -1 if it knows of none.',
      'short',
      ofBroker('kafka_server_raftmetrics_current_leader'),
    ),
    graph(
      'Term',
      'Each controller election starts a new epoch.',
      'short',
      ofBroker('kafka_server_raftmetrics_current_epoch'),
    ),
    graph(
      'Elections',
      'Partition leader elections won per second, by broker.',
      'ops',
      ofBroker(perSecond('kafka_controller_controllerstats_leaderelectionrateandtimems_count')),
    ),
    graph('Reachable brokers', 'As seen by each broker, excluding itself.', 'short', {
      '{{instance}}': sumBy('instance', 'loggerhead_peer_up'),
    }),
    graph(
      'Follower lag',
      'Maximum lag of a reachable follower, in records, by leader.',
      'short',
      ofBroker('kafka_server_replicafetchermanager_maxlag'),
    ),
    graph(
      'In-sync replica changes',
      'Replicas that left or rejoined an in-sync replica set, per second.',
      'ops',
      {
        lost: `sum(${perSecond('kafka_server_replicamanager_isrshrinks_total')})`,
        rejoined: `sum(${perSecond('kafka_server_replicamanager_isrexpands_total')})`,
      },
    ),
    graph(
      'Metadata',
      'End of the metadata log on each broker. A lower line means that the broker is catching up.',
      'short',
      ofBroker('kafka_server_raftmetrics_log_end_offset'),
    ),
    graph('Bytes between brokers', 'Sent by each broker, mostly for replication.', 'Bps', {
      '{{instance}}': sumBy('instance', perSecond('loggerhead_peer_sent_bytes_total')),
    }),
  ],
}

const ofDirectory = (query: string) => ({ '{{instance}} {{directory}}': query })

const storage: Dashboard = {
  title: 'Storage',
  panels: [
    graph(
      'Free space',
      'On the disk of each log directory.',
      'bytes',
      ofDirectory('loggerhead_disk_available_bytes'),
    ),
    graph('Log size', 'By broker.', 'bytes', {
      '{{instance}}': sumBy('instance', 'loggerhead_log_bytes'),
    }),
    graph(
      'Sync latency',
      'Average time for the disk to make a write durable. Every acknowledged record waits for this.',
      's',
      ofDirectory(
        `${perSecond('loggerhead_journal_synced_seconds_total')} / ${perSecond('loggerhead_journal_synced_rounds_total')}`,
      ),
    ),
    graph(
      'Journal writes',
      'Appends are batched, so there are usually fewer writes than appends.',
      'wps',
      ofDirectory(perSecond('loggerhead_journal_rounds_total')),
    ),
    graph(
      'Journal throughput',
      'Every record is written to the journal first, except for large batches.',
      'Bps',
      ofDirectory(perSecond('loggerhead_journal_bytes_total')),
    ),
    graph(
      'Bytes read from disk',
      'Caused by consumers that are far behind. Recent records are served from memory.',
      'Bps',
      ofBroker(perSecond('kafka_server_kafkaserver_linux_disk_read_bytes')),
    ),
    graph(
      'Bytes deleted by retention',
      'By broker.',
      'Bps',
      ofBroker(perSecond('loggerhead_retention_bytes_total')),
    ),
    graph('Bytes in the bucket', 'Records of tiered topics in the remote store.', 'bytes', {
      total: 'sum(kafka_server_brokertopicmetrics_remotelogsizebytes{topic=""})',
    }),
    graph(
      'Upload lag',
      'Age of the oldest records of a tiered topic that have not been uploaded yet.',
      's',
      ofBroker('loggerhead_remote_upload_lag_seconds'),
    ),
    graph('Object store traffic', 'Uploads are labelled put, and reads get.', 'Bps', {
      '{{method}}': sumBy('method', perSecond('loggerhead_remote_traffic_bytes_total')),
    }),
    graph('Object store requests', 'Most providers charge per request.', 'reqps', {
      '{{method}}': sumBy('method', perSecond('loggerhead_remote_requests_total')),
      failed: `sum(${perSecond('loggerhead_remote_errors_total')})`,
    }),
    graph(
      'Key-value store',
      'Fraction of its quota in use. At 100 % it rejects writes.',
      'percentunit',
      ofBroker('loggerhead_kv_bytes / loggerhead_kv_quota_bytes'),
    ),
    graph(
      'Regions led',
      'Regions of the key-value store that each broker leads.',
      'short',
      ofBroker('loggerhead_kv_regions_leading'),
    ),
    graph(
      'Oldest lock in a region',
      'Cross-region transactions lock their keys. An old lock delays reads, writes and watches.',
      's',
      ofBroker('loggerhead_kv_region_oldest_lock_seconds'),
    ),
    graph('Region splits and merges', 'By result.', 'ops', {
      '{{result}}': sumBy('result', perSecond('loggerhead_kv_region_hand_overs_total')),
    }),
    graph('Region request retries', 'By reason. Clients see only a delay.', 'ops', {
      '{{reason}}': sumBy('reason', perSecond('loggerhead_kv_region_retries_total')),
    }),
  ],
}

/** Returns the text of each dashboard, by its path in the repository. */
export function dashboards(): ReadonlyMap<string, string> {
  return new Map(
    Object.entries({ cluster, topics, groups, queues, raft, storage }).map(([name, dashboard]) => {
      return [`docker/monitoring/dashboards/${name}.json`, dashboardFile(name, dashboard)]
    }),
  )
}
