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
    title: 'As Kafka’s own metrics',
    text: `These have the names that the JMX exporter assigns to Kafka's metrics with the rules of [Strimzi](https://strimzi.io). The dashboards \`strimzi-kafka\` and
\`strimzi-kraft\` work with them, except for their panels about the JVM, the container and its volume. A sample without the label \`topic\` is the total of all topics.
In a cluster, the leader of a partition reports which replicas are in sync, and the controller reports what concerns the whole cluster. So dashboards can add up the values of
all nodes.`,
    has: name => !isProcess(name) && !isOwn(name) && !isExporter(name) && !isEtcd(name),
  },
  {
    title: 'As kafka_exporter',
    text: `These have the names of [kafka_exporter](https://github.com/danielqsj/kafka_exporter). Grafana's dashboard 7589 and \`strimzi-kafka-exporter\` work without it. A group has a
lag for all partitions of the topics in which it has committed an offset. kafka_exporter reports -1 for a partition without a committed offset, and leaves it out of the sum. Here all its records count, also old ones that the group has skipped. A group that has never had members chooses its partitions by hand, so it has a lag only where it has committed.

The offset of a share group is its start offset, and its lag counts the unfinished offsets from there on. The group's coordinator reports both, also while the group has no members, for each partition from which a member has ever fetched. It must ask other brokers, and a scrape waits 250 ms for them. A partition without an answer keeps its last numbers. Each partition adds a millisecond before the next round of questions, so the numbers of 10,000 partitions are renewed about every ten seconds.

\`loggerhead_share_group_oldest_unfinished_seconds\` counts from the first scrape that saw the record. So it can be too low, and begins again when the group gets another coordinator. The other \`loggerhead_share_group_…\` metrics come from the leaders of the partitions: add up those of all brokers. A broker keeps the counters of the last 1,000 groups that no longer read from it. Those of an earlier one begin again at 0.`,
    has: isExporter,
  },
  {
    title: 'As etcd',
    text: `These have the names of etcd's metrics, and samples once the [key-value store](../guides/kv.md) exists. They include all that etcd's own dashboard and alerts (its mixin) read.
Labels name members by their ids in hexadecimal digits. The alerts about fragmentation and slow commits mean less here: the engine tidies up by itself, and no write waits for its commit.
There are no metrics for parts that Loggerhead lacks: bbolt and its defragmentation, the files and transfers of Raft's snapshots, and Go's runtime.`,
    has: isEtcd,
  },
  {
    title: 'The process',
    text: 'These have the names that the Prometheus client for Node uses. Values that the operating system does not report are left out.',
    has: isProcess,
  },
  {
    title: 'Loggerhead’s own',
    text: 'Every limit has a metric for its current use, and one for what was refused because of it. Metrics of other brokers exist only in a cluster, and those of a service once it is in use. The metrics of webhooks have the label `subscription`, and those of mirrors `mirror`. Requests of NBD and NFS have `operation` and `status`.',
    has: isOwn,
  },
]

export function metricsPage(metrics: readonly ReadMetric[]): string {
  const sections = SECTIONS.map(({ title, text, has }) => {
    const rows = metrics.filter(({ name }) => has(name)).map(rowOf)
    return `## ${title}\n\n${text}\n\n| Metric | Type | Labels | What it tells |\n| --- | --- | --- | --- |\n${rows.join('\n')}\n`
  })
  return `${introduction}\n${sections.join('\n')}`
}

const introduction = `<!-- Written by \`npm run docs\`; change the source instead. -->

# Metrics and health

\`loggerhead start\` serves both over HTTP on \`http://localhost:9644\`. The settings are \`loggerhead.http.host\` and \`loggerhead.http.port\`, and \`loggerhead.http.enable=false\` turns it off. By
default, only programs on the same machine can read them. With [access rules](../guides/authorization.md), metrics need the name and password of a user with the right to describe
the cluster (\`curl -u NAME\`), unless you set \`loggerhead.http.metrics.public=true\`. In tests, \`createBroker({ httpPort: 0 })\` serves them on a free
port, and \`broker.metrics()\` returns the text without HTTP.

| Path | |
| --- | --- |
| \`/health/live\` | 200 while the process can continue, even during a long recovery; 503 when it needs a restart |
| \`/health/ready\` | 200 when clients can connect, all log directories are online, all groups are loaded, and a node of a cluster knows a controller and has [caught up](cluster.md#readiness) since its start; otherwise 503, with the reasons as JSON. Partitions without a leader are named too, and so are [settings and clocks](deletions.md) that differ between brokers |
| \`/metrics\` | all metrics in the Prometheus text format |

\`\`\`yaml
scrape_configs:
  - job_name: loggerhead
    static_configs: [{ targets: ['localhost:9644'] }]
\`\`\`

There are [dashboards for Grafana and alerts](../guides/monitoring.md#dashboards).

A metric has at most \`loggerhead.metrics.series.max\` series. \`loggerhead_metrics_left_out\` shows which metrics had more. The broker continues to serve clients during a
scrape.

## Metrics pushed by clients

Clients with KIP-714 (the Java client since 3.7, librdkafka) push their own metrics when a subscription asks for them. They appear on \`/metrics\` as \`kafka_client_*\`:
\`org.apache.kafka.producer.record.send.total\` becomes \`kafka_client_producer_record_send_total\`. The labels are \`client_id\`, \`client_instance_id\`,
\`client_software_name\`, \`client_software_version\`, and those that the client adds (\`topic\`, \`partition\`, \`node_id\`, \`group_id\` …). The metrics of a client disappear when it
has been silent for three of its intervals. Create a subscription by giving it settings:

\`\`\`sh
loggerhead config set client-metrics all 'metrics=*' interval.ms=10000 'match=client_id=.*'
\`\`\`

The broker offers telemetry to clients only while a subscription exists. A client that connected before the first subscription pushes metrics after it has reconnected.

The patterns in \`match\` are evaluated in linear time, so lookaround and backreferences are not allowed. At most \`loggerhead.telemetry.series.max\` series are kept.
`

function rowOf({ name, kind, help, samples }: ReadMetric): string {
  const labels = new Set(
    samples.flatMap(sample => Object.keys(sample.labels)).filter(label => label !== 'le'),
  )
  const cells = [`\`${name}\``, kind, [...labels].map(label => `\`${label}\``).join(', '), help]
  return `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`
}
