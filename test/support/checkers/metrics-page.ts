/**
 * Builds the page docs/reference/metrics.md from the metrics that a broker reports. A test compares the
 * result with the page, or writes the page.
 */
import type { ReadMetric } from './prometheus-text.ts'

interface Section {
  title: string
  text: string
  has: (name: string) => boolean
}

const isProcess = (name: string) => /^(process|nodejs)_/.test(name)
const isOwn = (name: string) => name.startsWith('loggerhead_')
const isEtcd = (name: string) => /^(etcd|grpc)_/.test(name)
const isExporter = (name: string) => /^kafka_(brokers?|topic|consumergroup)(_|$)/.test(name)

const SECTIONS: readonly Section[] = [
  {
    title: 'Kafka broker metrics',
    text: `These use the names that the JMX exporter gives Kafka's metrics under [Strimzi](https://strimzi.io)'s rules, so the \`strimzi-kafka\` and
\`strimzi-kraft\` dashboards work, apart from their JVM, container and volume panels. A sample without the \`topic\` label is the total for all topics.
In a cluster, only the leader of a partition reports its in-sync replicas, and only the controller reports cluster-wide values, so you can sum
them across nodes.`,
    has: name => !isProcess(name) && !isOwn(name) && !isExporter(name) && !isEtcd(name),
  },
  {
    title: 'Consumer lag and topic metrics',
    text: `These use the names of [kafka_exporter](https://github.com/danielqsj/kafka_exporter), so Grafana dashboard 7589 and \`strimzi-kafka-exporter\` work without running the exporter.

Lag is reported for every partition of each topic in which a group has committed an offset. If a partition has no committed offset, all its records count as lag, including old ones that the group skipped; kafka_exporter instead reports -1 and leaves the partition out of the sum. A group that has never had members assigns its partitions manually, so its lag is reported only where it has committed.

For a share group, the offset is its start offset, and the lag is the number of unfinished offsets from there on. The group's coordinator reports both for every partition that a member has ever fetched from, even while the group is empty. These values can be slightly stale: a scrape waits 250 ms for other brokers and otherwise reuses the previous values, and with 10,000 partitions they are refreshed about every ten seconds.

\`loggerhead_share_group_oldest_unfinished_seconds\` counts from the first scrape that saw the record, so it can be too low, and it restarts when the coordinator changes. The other \`loggerhead_share_group_…\` metrics come from the partition leaders, so sum them across brokers. A broker keeps the counters of the last 1,000 groups that stopped reading from it; older ones restart at 0.`,
    has: isExporter,
  },
  {
    title: 'etcd metrics',
    text: `These use etcd's metric names, and have samples once the [key-value store](../guides/kv.md) exists. They cover everything that etcd's own dashboard and alerts (its mixin) use.
Labels identify members by their hexadecimal ids. The alerts about fragmentation and slow commits matter less here, because the engine reclaims space by itself and writes do not wait for its commit.
There are no metrics for components that Loggerhead lacks: bbolt and its defragmentation, Raft snapshot files and transfers, and the Go runtime.`,
    has: isEtcd,
  },
  {
    title: 'Process metrics',
    text: 'These use the same names as the Prometheus client for Node. Values that the operating system does not report are omitted.',
    has: isProcess,
  },
  {
    title: 'Loggerhead metrics',
    text: 'Every limit has one metric for current usage and one for rejections. Metrics about other brokers appear only in a cluster, and those of a service appear once it is in use. Webhook metrics carry a `subscription` label, mirror metrics a `mirror` label, and NBD and NFS requests `operation` and `status` labels.',
    has: isOwn,
  },
]

export function metricsPage(metrics: readonly ReadMetric[]): string {
  const sections = SECTIONS.map(({ title, text, has }) => {
    const rows = metrics.filter(({ name }) => has(name)).map(rowOf)
    return `## ${title}\n\n${text}\n\n| Metric | Type | Labels | Description |\n| --- | --- | --- | --- |\n${rows.join('\n')}\n`
  })
  return `${introduction}\n${sections.join('\n')}`
}

const introduction = `<!-- Written by \`npm run docs\`; change the source instead. -->

# Metrics and health

A broker serves Prometheus metrics and health checks on \`http://localhost:9644\`, which by default is reachable only from the same machine.
Change the address with \`loggerhead.http.host\` and \`loggerhead.http.port\`, or disable it with \`loggerhead.http.enable=false\`.

If the listeners require authentication, a scraper that has not logged in gets aliases such as \`hidden-3f9a…\` in place of the names of topics,
groups and other resources. All brokers use the same aliases, so dashboards and alerts still work.
If the cluster enforces [ACLs](../guides/authorization.md), reading metrics requires the credentials of a user with DESCRIBE permission on the
cluster (\`curl -u NAME\`). \`loggerhead.http.metrics.public=true\` lifts both restrictions. In tests, \`createBroker({ httpPort: 0 })\` serves metrics on a
free port, and \`broker.metrics()\` returns them without HTTP.

| Path | Response |
| --- | --- |
| \`/health/live\` | 200 while the process is working, even during a long recovery; 503 if it must be restarted |
| \`/health/ready\` | 200 if the broker is ready; otherwise 503, with the reasons as JSON |
| \`/metrics\` | All metrics, in the Prometheus text format |

A broker is ready when clients can connect, all log directories are online and all groups are loaded. In a cluster, it must also know the
controller and have [caught up](cluster.md#readiness) since it started. The response also reports partitions without a leader, and
[settings and clocks](deletions.md) that differ between brokers.

To scrape a broker, add this to your Prometheus configuration:

\`\`\`yaml
scrape_configs:
  - job_name: loggerhead
    static_configs: [{ targets: ['localhost:9644'] }]
\`\`\`

Loggerhead comes with [Grafana dashboards and alert rules](../guides/monitoring.md#dashboards).

Each metric is limited to \`loggerhead.metrics.series.max\` series, and \`loggerhead_metrics_left_out\` shows which ones exceeded that. The broker
keeps serving clients during a scrape.

## Metrics pushed by clients

Clients that support KIP-714 (the Java client since 3.7, librdkafka) push their own metrics when a subscription asks for them. They appear on \`/metrics\` as \`kafka_client_*\`:
\`org.apache.kafka.producer.record.send.total\` becomes \`kafka_client_producer_record_send_total\`. The labels are \`client_id\`, \`client_instance_id\`,
\`client_software_name\`, \`client_software_version\`, and those that the client adds (\`topic\`, \`partition\`, \`node_id\`, \`group_id\` …). The metrics of a client disappear after three
intervals without a push. To create a subscription, configure it:

\`\`\`sh
loggerhead config set client-metrics all 'metrics=*' interval.ms=10000 'match=client_id=.*'
\`\`\`

The broker offers telemetry to clients only while a subscription exists. A client that connected before the first subscription starts pushing metrics only after it reconnects.

The patterns in \`match\` are evaluated in linear time, so lookaround and backreferences are not allowed. At most \`loggerhead.telemetry.series.max\` series are kept.
`

function rowOf({ name, kind, help, samples }: ReadMetric): string {
  const labels = new Set(
    samples.flatMap(sample => Object.keys(sample.labels)).filter(label => label !== 'le'),
  )
  const cells = [`\`${name}\``, kind, [...labels].map(label => `\`${label}\``).join(', '), help]
  return `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`
}
