/**
 * Defines the settings that only Loggerhead has. Their names begin with `loggerhead.`.
 */

import { DEFAULT_JOURNAL_BYTES } from '../storage/journal/journal-size.ts'
import { certificateSettings } from './security/certificate-settings.ts'
import { usersSetting } from './security/user-list.ts'
import { boolean, byteBudget, double, int, list, long, password, string } from './setting.ts'

export const loggerheadSettings = {
  ...certificateSettings,
  'loggerhead.advertised.host': string(null, {
    pattern: {
      test: /^(?!0\.0\.0\.0$|::$)([\w.-]*|[0-9a-fA-F:.]+)$/,
      allowed: 'a host name or address that clients can reach, without a port',
    },
    doc:
      'Host advertised to clients when advertised.listeners is not set. The port is taken from the ' +
      'listener.',
  }),
  'loggerhead.apply.file': string(null, {
    doc:
      'A file for `loggerhead apply` to apply at every start. The broker creates missing topics, ' +
      'schemas, group settings and quotas, and in a new cluster also users and ACLs.',
  }),
  'loggerhead.backup.brokers': list('', {
    pattern: { test: /^\d{1,10}$/, allowed: 'a list of broker ids' },
    doc:
      'Ids of the brokers that are expected to take scheduled backups. The BackupTooOld alert then fires ' +
      'for them even if no backup ever runs.',
  }),
  'loggerhead.balance.mode': string(null, {
    oneOf: ['off', 'leaders', 'all'],
    dynamic: true,
    doc:
      'What the balancer does automatically: nothing (off), restore preferred leaders (leaders), or ' +
      'also move replicas (all). If unset, it is all, or leaders in a cluster that predates the ' +
      'balancer.',
  }),
  'loggerhead.balance.bytes.per.second': long(52_428_800, {
    min: 1024,
    dynamic: true,
    doc: 'Maximum rate at which each broker sends existing records when the balancer moves replicas.',
  }),
  'loggerhead.balance.delay.ms': long(30_000, {
    min: 100,
    dynamic: true,
    doc:
      'How long the set of brokers must be stable before the balancer acts, and how long a preferred ' +
      'leader must be in sync before it regains leadership.',
  }),
  'loggerhead.balance.rebuild.delay.ms': long(900_000, {
    min: 1000,
    dynamic: true,
    doc:
      'How long a broker can be down before its replicas are rebuilt on other brokers. As a voter, it is ' +
      'replaced after five minutes at most.',
  }),
  'loggerhead.cluster.id': string(null, {
    pattern: { test: /^[\w.:+/=-]{1,200}$/, allowed: '1 to 200 letters, digits, or any of -_.:+/=' },
    doc:
      'Cluster id to use when the data directory is empty. If unset, a standalone broker picks a ' +
      'random id, and the nodes of a cluster derive one from the list of nodes.',
  }),
  'loggerhead.cluster.secret': password({
    doc:
      'Shared secret with which the nodes of a cluster authenticate each other. If unset, nodes are ' +
      'authenticated by certificate, or, if the controller listener does not use TLS, only nodes on ' +
      'the same machine are accepted.',
  }),
  'loggerhead.cluster.tls.optional': boolean(false, {
    doc:
      'Accepts nodes without TLS even though the controller listener uses SSL. Enable it only while ' +
      'migrating the nodes to SSL, or from certificate files to loggerhead.certificates.source=cluster.',
  }),
  'loggerhead.console.enable': boolean(true, {
    doc:
      'Whether loggerhead.http.port serves the console and the APIs for volumes, file systems and ' +
      'certificates. If false, it serves only health checks and metrics.',
  }),
  'loggerhead.console.read.only': boolean(false, {
    doc: 'Makes the console and the other APIs on loggerhead.http.port reject all changes.',
  }),
  'loggerhead.container': boolean(false, {
    internal: true,
    doc:
      'Interprets environment variables as Kafka’s images do (see docs/reference/docker.md). Enabled in ' +
      'the Docker image.',
  }),
  'loggerhead.decompressed.batch.max.bytes': int(33_554_432, {
    min: 1_048_576,
    doc: 'Maximum size of a record batch after decompression.',
  }),
  'loggerhead.decompressed.batch.max.ratio': int(1000, {
    min: 1,
    doc: 'Maximum ratio of decompressed to compressed size, for batches that decompress to over 1 MiB.',
  }),
  'loggerhead.dev': boolean(false, {
    doc:
      'Development mode. Unless configured otherwise, writes are acknowledged without fsync (in a ' +
      'cluster, only with --nodes or createCluster) and groups start and rebalance immediately. The ' +
      'console can inject faults, the event bus is enabled, and webhooks may call private addresses.',
  }),
  'loggerhead.disk.alert.bytes': long(21_474_836_480, {
    min: 0,
    doc:
      'The broker does not warn about a disk that has more free space than this, regardless of ' +
      'loggerhead.disk.alert.ratio.',
  }),
  'loggerhead.disk.alert.ratio': double(0.8, {
    min: 0,
    max: 1,
    doc:
      'Disk usage, as a fraction, at which the broker logs a warning and sets loggerhead_disk_alert to ' +
      '1, provided that less than loggerhead.disk.alert.bytes is free.',
  }),
  'loggerhead.disk.reserve.bytes': long(1_073_741_824, {
    min: 0,
    doc:
      'Free disk space below which produce requests are rejected. The smaller of this and ' +
      'loggerhead.disk.reserve.ratio applies.',
  }),
  'loggerhead.disk.reserve.ratio': double(0.05, {
    min: 0,
    max: 1,
    doc:
      'Free disk space, as a fraction, below which produce requests are rejected. The smaller of this ' +
      'and loggerhead.disk.reserve.bytes applies.',
  }),
  'loggerhead.drained.brokers': list('', {
    pattern: { test: /^\d{1,10}$/, allowed: 'a list of broker ids' },
    dynamic: true,
    internal: true,
    doc:
      'Brokers that must not hold replicas, maintained by loggerhead cluster drain and remove. It ' +
      'takes effect only as a cluster-wide setting of a running cluster.',
  }),
  'loggerhead.groups.max': int(20_000, { min: 1, doc: 'Maximum number of consumer groups.' }),
  'loggerhead.groups.memory.bytes': byteBudget(536_870_912, {
    min: 1_048_576,
    doc:
      'Memory for the members, subscriptions and assignments of all groups. One group can use about half ' +
      'of it. The default is capped at a quarter of the heap.',
  }),
  'loggerhead.node.host': string(null, {
    pattern: { test: /^[\w.:-]{0,255}$/, allowed: 'up to 255 letters, digits, or any of -_.:' },
    doc:
      'Machine that this broker runs on. Replicas of a partition are placed on different machines ' +
      'where possible. Defaults to the host name.',
  }),
  'loggerhead.http.enable': boolean(true, {
    doc: 'Whether to open the HTTP port for the console, health checks and metrics.',
  }),
  'loggerhead.http.host': string('localhost', {
    doc:
      'Host on which the console, health checks and metrics are served. localhost means both loopback ' +
      'addresses, and an empty value means all interfaces.',
  }),
  'loggerhead.http.metrics.public': boolean(false, {
    doc:
      'Serves /metrics and the reasons of /health/ready to everyone, with the names of topics and groups. ' +
      'Otherwise names require a login if the listeners do, and with ACLs all metrics do.',
  }),
  'loggerhead.http.allowed.hosts': list('', {
    pattern: {
      test: /^(?:\*|(?:\*\.)?[\w.-]+|[\da-f:.[\]]+)$/i,
      allowed: 'a list of host names, without scheme or port',
    },
    doc:
      'Additional host names accepted in unauthenticated HTTP requests, such as kv.example.com or ' +
      '*.example.com, or * for any name.',
  }),
  'loggerhead.http.port': {
    ...int(9644, {
      min: 0,
      max: 65_535,
      doc: 'Port for the console, health checks and metrics. 0 picks a free port.',
    }),
    allowed: 'a port from 0 to 65535; to close it, set loggerhead.http.enable=false',
  },
  'loggerhead.http.tls.enable': boolean(false, {
    doc: 'Enables TLS on loggerhead.http.port, with the certificate from listener.name.http.ssl.* or ssl.*.',
  }),
  'loggerhead.journal.bytes': long(DEFAULT_JOURNAL_BYTES, {
    min: 1_048_576,
    internal: true,
    doc: 'Size of the journal in each data directory. A full journal forces a checkpoint.',
  }),
  'loggerhead.kafka.version': string(null, {
    // A test compares this with `protocol/kafka-releases`, which a broker loads only if the setting is used.
    pattern: {
      test: /^(2\.8|3\.\d|4\.[0-4])(\.\d{1,2})?$/,
      allowed: 'an Apache Kafka release: 2.8, 3.0 to 3.9, or 4.0 to 4.4, or a patch release such as 3.6.1',
    },
    doc:
      'For tests: offers clients only the APIs and versions of this Apache Kafka release. The services ' +
      'and the loggerhead command are not restricted.',
  }),
  'loggerhead.keys.count.ratio': double(0.01, {
    min: 0,
    max: 1,
    internal: true,
    doc:
      'Fraction of one CPU core that may be spent on counting keys for the metric ' +
      'loggerhead_topic_keys. 0 disables the metric.',
  }),
  'loggerhead.kv.compaction.delay.ms': long(3_600_000, {
    min: 0,
    mustAgree: true,
    doc: 'Maximum time for which automatic compaction of the key-value store waits for a lagging mirror.',
  }),
  'loggerhead.kv.compaction.mode': string('periodic', {
    oneOf: ['periodic', 'revision', 'off'],
    mustAgree: true,
    doc:
      'Whether loggerhead.kv.compaction.retention is a duration (periodic) or a number of revisions ' +
      '(revision). off disables automatic compaction.',
  }),
  'loggerhead.kv.compaction.retention': string('0', {
    pattern: {
      test: /^(\d{1,15}|(\d{1,9}(\.\d{1,9})?(ms|d|h|m|s))+)$/,
      allowed: 'a whole number, or a duration such as 7d or 1h30m',
    },
    mustAgree: true,
    doc:
      'How much history the key-value store keeps: a number of hours, a duration such as 30m, or a ' +
      'number of revisions. 0 keeps everything until a client compacts it.',
  }),
  'loggerhead.kv.leases.max': int(100_000, {
    min: 1,
    doc: 'Maximum number of leases in the key-value store.',
  }),
  'loggerhead.kv.log.bytes': int(67_108_864, {
    min: 65_536,
    internal: true,
    doc: 'How much the log of the key-value store may grow before it is trimmed.',
  }),
  'loggerhead.kv.memory.bytes': int(33_554_432, {
    min: 1_048_576,
    doc: 'Memory for the caches of the key-value store.',
  }),
  'loggerhead.kv.public': boolean(false, {
    doc:
      'Gives every client that can reach loggerhead.kv.listeners access to all keys until you run ' +
      '`auth enable`, even clients that the Kafka listeners or ACLs would reject. Enabled by ' +
      '`loggerhead etcd`.',
  }),
  'loggerhead.kv.quota.bytes': long(2_147_483_648, {
    min: 1,
    or: -1,
    mustAgree: true,
    doc: 'Size at which the key-value store stops accepting new keys and leases, or -1 for no limit.',
  }),
  'loggerhead.kv.regions.mode': string('manual', {
    oneOf: ['manual', 'auto'],
    mustAgree: true,
    doc:
      'With auto, the regions of the key-value store split and merge automatically, based on size and ' +
      'load.',
  }),
  'loggerhead.kv.request.max.bytes': int(1_572_864, {
    min: 1,
    max: 8_388_608,
    doc: 'Maximum size of a write to the key-value store.',
  }),
  'loggerhead.kv.requests.max': int(10_000, {
    min: 1,
    doc: 'Maximum number of pending requests to the key-value store.',
  }),
  'loggerhead.kv.token.lifetime.ms': int(300_000, {
    min: 1_000,
    doc: 'Idle time after which a client of the key-value store must authenticate again.',
  }),
  'loggerhead.kv.transaction.operations.max': int(128, {
    min: 1,
    doc: 'Maximum number of operations in each list of a key-value transaction.',
  }),
  'loggerhead.kv.watchers.max': int(10_000, {
    min: 1,
    doc: 'Maximum number of key-value watches per broker. One stream can use half of them.',
  }),
  'loggerhead.log.level': string('info', {
    oneOf: ['trace', 'debug', 'info', 'warn', 'error', 'silent'],
    doc: 'Minimum level of the messages that the broker logs.',
  }),
  'loggerhead.logins.per.ip.max': int(100, {
    min: 1,
    doc:
      'Maximum number of connections per client address that have not authenticated yet; additional ones ' +
      'wait. Loopback addresses are exempt.',
  }),
  'loggerhead.metadata.voters': list('', {
    dynamic: true,
    pattern: { test: /^(?:all|\d{1,10})$/, allowed: 'a list of node ids, or all' },
    doc:
      'Ids of the voters in the metadata quorum, or all. AddRaftVoter and RemoveRaftVoter update it. If ' +
      'empty, the controller chooses three or five voters.',
  }),
  'loggerhead.metrics.series.max': int(10_000, {
    min: 1,
    doc:
      'Maximum number of series per metric on /metrics. Omitted series are counted in ' +
      'loggerhead_metrics_left_out.',
  }),
  'loggerhead.node.name': string(null, {
    internal: true,
    doc:
      'Name of this node in the member list that etcd clients see. If unset, loggerhead.kv.member.names ' +
      'applies.',
  }),
  'loggerhead.oauthbearer.unsigned.enable': boolean(false, {
    doc:
      'Makes OAUTHBEARER accept unsigned tokens, so that anyone can authenticate as any user. For ' +
      'development only.',
  }),
  'loggerhead.blobs.memory.bytes': int(32 << 20, {
    min: 1 << 20,
    doc:
      'Memory for the index of all buckets in one data directory. It is not allocated on a broker ' +
      'without buckets.',
  }),
  'loggerhead.blobs.segment.bytes': int(128 << 20, {
    min: 1 << 20,
    internal: true,
    doc: 'The segment.bytes of new buckets. The space of deleted objects is reclaimed one segment at a time.',
  }),
  'loggerhead.offsets.engine': string('lsm', {
    oneOf: ['lsm', 'btree', 'memory'],
    internal: true,
    doc:
      'Storage engine for groups and their offsets: an LSM tree, a B+tree, or memory, which is rebuilt ' +
      'from the log at every start.',
  }),
  'loggerhead.offsets.memory.bytes': int(16_777_216, {
    min: 1_048_576,
    doc: 'Memory for the caches and buffers of the engine that stores groups and their offsets.',
  }),
  'loggerhead.open.files.max': int(1000, {
    min: 1,
    doc:
      'Maximum number of open segment files. They never use more than half of the available file ' +
      'descriptors.',
  }),
  'loggerhead.open.files.reserve': int(16, {
    min: 0,
    internal: true,
    doc: 'File descriptors reserved for logs and administration. Connections cannot use them.',
  }),
  'loggerhead.partitions.max': int(10_000, {
    min: 1,
    doc: 'Maximum number of partition replicas per broker, and of partitions per topic.',
  }),
  'loggerhead.producers.max': int(100_000, {
    min: 1,
    doc: 'Maximum number of producers that the broker tracks for duplicate detection.',
  }),
  'loggerhead.readiness.lost.partitions.ignored': boolean(false, {
    dynamic: true,
    doc:
      'Lets a node report ready even though it has lost its replica of a partition that has no leader. ' +
      'A rollout then continues, and may delete the last replica.',
  }),
  'loggerhead.removed.brokers': list('', {
    pattern: { test: /^\d{1,10}$/, allowed: 'a list of broker ids' },
    dynamic: true,
    internal: true,
    doc:
      'Nodes that may not rejoin the cluster. Removing or unregistering a node adds it to the list, ' +
      'and loggerhead cluster remove --cancel takes it off. It takes effect only as a cluster-wide ' +
      'setting of a running cluster.',
  }),
  'loggerhead.request.elements.max': int(30_000, {
    min: 1000,
    doc: 'Maximum total number of array elements in a request.',
  }),
  'loggerhead.requests.memory.bytes': byteBudget(67_108_864, {
    min: 1_048_576,
    doc:
      'Memory for the requests of all connections. When it is exhausted, the broker pauses reading from ' +
      'connections.',
  }),
  'loggerhead.responses.memory.bytes': byteBudget(67_108_864, {
    min: 1_048_576,
    doc:
      'Memory for responses. When it is exhausted, fetch responses shrink, and clients that are not ' +
      'reading their responses receive no more. It also limits the size of a single query response.',
  }),
  'loggerhead.retention.initial.delay.ms': int(30_000, {
    min: 0,
    internal: true,
    doc: 'Delay between startup and the first retention check, capped at log.retention.check.interval.ms.',
  }),
  'loggerhead.scrub.bytes.per.second': long(16_777_216, {
    min: 65_536,
    doc: 'Maximum rate at which the scrubber reads segments to detect corruption.',
  }),
  'loggerhead.scrub.interval.ms': long(604_800_000, {
    min: 0,
    doc:
      'Interval between passes of the scrubber over all segments. With 0, it reads only the partitions ' +
      'of which a replica is known to be corrupt.',
  }),
  'loggerhead.tail.cache.bytes': byteBudget(25_165_824, {
    min: 0,
    doc:
      'Memory for caching the newest records of all partitions. Records that are only in the journal may ' +
      'exceed it, and with many busy partitions it grows to at most 80 MiB.',
  }),
  'loggerhead.telemetry.series.max': int(20_000, {
    min: 0,
    doc: 'Maximum number of series from client metrics (KIP-714) on /metrics.',
  }),
  'loggerhead.topics.max': int(2000, {
    min: 1,
    doc:
      'Maximum number of topics. In a cluster of more than three brokers, the limit applies per three ' +
      'brokers.',
  }),
  'loggerhead.transaction.partitions.max': int(200_000, {
    min: 1,
    doc: 'Maximum combined number of open transactions and their partitions per broker.',
  }),
  'loggerhead.unsynced.acks.enable': boolean(false, {
    doc:
      'Allows log.flush.interval.* to acknowledge records before they are on disk. It has no effect in a ' +
      'cluster.',
  }),
  'loggerhead.users': usersSetting,
} as const
