/**
 * Groups the broker's settings by task, and picks the twenty that matter most. Only the page needs this, so
 * it lives here and not in the table of settings, which every broker loads.
 */

export interface Section {
  readonly title: string
  readonly introduction: string
  /** Names of settings, or prefixes followed by `*`. A setting belongs to the longest entry that matches. */
  readonly settings: readonly string[]
}

export const SECTIONS: readonly Section[] = [
  {
    title: 'Listeners and networking',
    introduction:
      'If a client connects but then fails to produce or consume, check the advertised address first.',
    settings: [
      'listeners',
      'advertised.listeners',
      'loggerhead.advertised.host',
      'listener.security.protocol.map',
      'inter.broker.listener.name',
      'connections.max.idle.ms',
    ],
  },
  {
    title: 'Storage and retention',
    introduction: 'Most `log.*` settings are defaults that a [topic setting](#topic-settings) can override.',
    settings: [
      'log.dir',
      'log.dirs',
      'cordoned.log.dirs',
      'log.retention.*',
      'log.segment.*',
      'log.roll.*',
      'log.index.*',
      'loggerhead.disk.*',
      'loggerhead.tail.cache.bytes',
      'loggerhead.open.files.max',
    ],
  },
  {
    title: 'Log compaction',
    introduction: 'Compaction keeps the newest record of each key.',
    settings: ['log.cleanup.policy', 'log.cleaner.*'],
  },
  {
    title: 'Durability',
    introduction: `By default, every acknowledged record is on disk. Other values of \`log.flush.interval.messages\` mean the same as in Kafka.
Setting it to 2^63−1, or flushing only on a timer, would acknowledge records before they are on disk, so the broker logs and ignores such a
configuration unless you also set \`loggerhead.unsynced.acks.enable=true\` or use \`--dev\`. A cluster always syncs before it acknowledges,
whatever these settings say. The one exception is [a local cluster in development mode](performance.md#on-macos).

\`min.insync.replicas\` is capped at the number of replicas of a partition, so on a single node \`acks=all\` always succeeds, as in Kafka.`,
    settings: [
      'min.insync.replicas',
      'log.flush.*',
      'loggerhead.unsynced.acks.enable',
      'loggerhead.scrub.*',
      'loggerhead.backup.brokers',
    ],
  },
  {
    title: 'Topics and records',
    introduction: 'These settings control how topics are created and which records they accept.',
    settings: [
      'auto.create.topics.enable',
      'delete.topic.enable',
      'num.partitions',
      'default.replication.factor',
      'loggerhead.apply.file',
      'message.max.bytes',
      'compression.*',
      'log.message.timestamp.*',
    ],
  },
  {
    title: 'Consumer groups',
    introduction: `\`group.consumer.*\` applies to groups that use the consumer protocol (KIP-848). Classic groups use the size, session timeout and
rebalance delay directly under \`group.*\`. See [the guide to groups](../guides/groups.md).`,
    settings: [
      'group.*',
      'group.consumer.*',
      'offsets.*',
      'offset.metadata.max.bytes',
      'loggerhead.groups.*',
      'loggerhead.offsets.*',
    ],
  },
  {
    title: 'Share groups',
    introduction: 'Share groups turn a topic into a [queue](../guides/queues.md).',
    settings: ['group.share.*', 'errors.deadletterqueue.*', 'share.coordinator.*', 'loggerhead.share.*'],
  },
  {
    title: 'Streams groups',
    introduction: 'These settings apply to Kafka Streams applications that use the streams protocol.',
    settings: ['group.streams.*'],
  },
  {
    title: 'Transactions and idempotence',
    introduction: 'See [the guide to transactions](../guides/transactions.md).',
    settings: [
      'transaction.*',
      'transactional.id.expiration.ms',
      'loggerhead.transaction.*',
      'producer.id.expiration.ms',
      'loggerhead.producers.max',
    ],
  },
  {
    title: 'Authentication',
    introduction:
      'See the guides to [authentication](../guides/authentication.md) and [tokens](../guides/tokens.md).',
    settings: [
      'loggerhead.users',
      'config.providers',
      'sasl.*',
      'connections.max.reauth.ms',
      'connection.failed.authentication.delay.ms',
      'loggerhead.logins.*',
      'sasl.oauthbearer.*',
      'loggerhead.oauthbearer.*',
      'delegation.token.*',
    ],
  },
  {
    title: 'Authorization',
    introduction: 'See [the guide to ACLs](../guides/authorization.md).',
    settings: ['authorizer.class.name', 'super.users', 'allow.everyone.if.no.acl.found'],
  },
  {
    title: 'TLS',
    introduction:
      'To set one of these for a single listener, prefix it with `listener.name.NAME.`. See [the TLS guide](../guides/tls.md).',
    settings: ['ssl.*'],
  },
  {
    title: 'Automatic certificates',
    introduction:
      'A cluster can [obtain and renew certificates](../guides/certificates.md) from its own certificate authority (CA) or through ACME.',
    settings: ['loggerhead.certificates.*', 'loggerhead.acme.*'],
  },
  {
    title: 'Cluster and replication',
    introduction: 'See [the cluster guide](../guides/cluster.md).',
    settings: [
      'node.id',
      'broker.id',
      'process.roles',
      'controller.listener.names',
      'controller.quorum.*',
      'loggerhead.cluster.*',
      'loggerhead.metadata.voters',
      'broker.rack',
      'loggerhead.node.host',
      'replica.*',
      'loggerhead.balance.*',
      'auto.leader.rebalance.enable',
      'leader.imbalance.check.interval.seconds',
      'loggerhead.readiness.*',
    ],
  },
  {
    title: 'Tiered storage',
    introduction:
      '[Tiered storage](../guides/tiered-storage.md) moves older records to an S3 bucket or a shared directory.',
    settings: ['remote.*', 'loggerhead.remote.*', 'log.local.*', 'log.remote.*'],
  },
  {
    title: 'Limits and quotas',
    introduction:
      'These limits keep one client from exhausting the broker. [Limits](limits.md) describes what happens at each of them.',
    settings: [
      'loggerhead.topics.max',
      'loggerhead.partitions.max',
      'max.*',
      'socket.request.max.bytes',
      'fetch.max.bytes',
      'loggerhead.request.*',
      'loggerhead.requests.*',
      'loggerhead.responses.*',
      'loggerhead.decompressed.*',
      'quota.*',
      'controller.quota.*',
    ],
  },
  {
    title: 'Monitoring and the console',
    introduction:
      'One HTTP port serves [health checks and metrics](../guides/monitoring.md) and [the console](../guides/console.md).',
    settings: [
      'loggerhead.log.level',
      'loggerhead.http.*',
      'loggerhead.console.*',
      'loggerhead.metrics.*',
      'loggerhead.telemetry.*',
      'telemetry.max.bytes',
    ],
  },
  {
    title: 'Development and testing',
    introduction: 'Do not use these settings in production.',
    settings: ['loggerhead.dev', 'loggerhead.kafka.version'],
  },
  {
    title: 'Schema registry',
    introduction: 'See [the guide to schemas](../guides/schemas.md).',
    settings: ['loggerhead.schemas.enable', 'loggerhead.schemas.listeners', 'loggerhead.schemas.*'],
  },
  {
    title: 'Key-value store',
    introduction: "[The key-value store](../guides/kv.md) serves etcd's API.",
    settings: ['loggerhead.kv.enable', 'loggerhead.kv.listeners', 'loggerhead.kv.*'],
  },
  {
    title: 'Event bus',
    introduction: '[The event bus](../guides/events.md) makes topics available over HTTP.',
    settings: ['loggerhead.events.enable', 'loggerhead.events.listeners', 'loggerhead.events.*'],
  },
  {
    title: 'Objects, volumes and file systems',
    introduction:
      'See the guides to [objects](../guides/objects.md), [volumes](../guides/volumes.md) and [file systems](../guides/files.md).',
    settings: ['loggerhead.s3.*', 'loggerhead.blobs.*', 'loggerhead.volumes.*', 'loggerhead.files.*'],
  },
]

/** Returns the entry of `SECTIONS` that decides where a setting is listed. */
export function findSectionEntry(name: string): string | undefined {
  const entries = SECTIONS.flatMap(({ settings }) => settings)
  if (entries.includes(name)) return name
  const prefixes = entries.filter(entry => entry.endsWith('*') && name.startsWith(entry.slice(0, -1)))
  return prefixes.sort((a, b) => b.length - a.length)[0]
}

/** The twenty settings that matter most, by the question that they answer, with advice for each. */
export const ESSENTIALS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'Let clients connect': {
    listeners:
      'Out of the box, only this machine can connect. Use `SASL_SSL://:9092` to accept other machines, or `PLAINTEXT://:9092` on a network you trust.',
    'advertised.listeners':
      'Set it when clients reach the broker through a port mapping, NAT or a load balancer. In a cluster, each node has its own value.',
    'loggerhead.http.host':
      'Set it to `0.0.0.0` if Prometheus or health probes run on another machine. The same port serves the console, so restrict who can reach it.',
  },
  'Store records': {
    'log.dirs':
      'Use an absolute path on a persistent disk, preferably an SSD. If unset, data goes to `./data`.',
    'log.retention.hours':
      'Keep records for longer than the longest consumer outage you want to survive. Topics override it with `retention.ms`.',
    'log.retention.bytes':
      'By default only age limits a topic. Set this to bound disk usage, and note that it applies to each partition.',
    'message.max.bytes':
      "Raise it if producers send larger batches, and raise the producers' own limit to match.",
  },
  'Create topics': {
    'auto.create.topics.enable':
      'Convenient in development. Disable it in production, so that a typo does not create a topic.',
    'num.partitions':
      'A consumer group can use at most one consumer per partition, so choose enough for the parallelism you expect.',
  },
  'Keep data safe': {
    'default.replication.factor':
      'Leave it unset, so that a cluster uses up to 3. Avoid 2: such a partition requires both replicas, so it is less available than with one.',
    'min.insync.replicas': 'Use 2 with three replicas, and `acks=all` in producers.',
    'log.flush.interval.messages':
      'Leave it at 1, so that every acknowledged record survives a power loss. See [Durability](#durability).',
  },
  'Form a cluster': {
    'node.id': 'Give each node its own number, and never change it.',
    'controller.quorum.voters':
      'List three nodes, with the same value on each. Two nodes are less available than one.',
    'loggerhead.cluster.secret': 'Set the same long random value on every node, and keep a copy of it.',
    'broker.rack': 'Set it to the availability zone, so that replicas are spread across zones.',
  },
  'Secure the broker': {
    'loggerhead.certificates.source':
      'Set it to `cluster` to get TLS without managing certificates, or use `acme` for a public name.',
    'loggerhead.users': 'Create the first administrator with `admin:PASSWORD`. It requires a SASL listener.',
    'authorizer.class.name':
      'Set it to `org.apache.kafka.metadata.authorizer.StandardAuthorizer`. Until you do, every client can do everything.',
    'super.users': 'List your administrator, as in `User:admin`, so that someone can create the first ACLs.',
  },
}
