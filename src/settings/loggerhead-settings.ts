/**
 * Defines the settings that only Loggerhead has. Their names begin with `loggerhead.`.
 */

import { DEFAULT_JOURNAL_BYTES } from '../storage/journal/journal-size.ts'
import { certificateSettings } from './security/certificate-settings.ts'
import { usersSetting } from './security/user-list.ts'
import { boolean, double, int, list, long, password, string } from './setting.ts'

export const loggerheadSettings = {
  ...certificateSettings,
  'loggerhead.advertised.host': string(null, {
    pattern: {
      test: /^(?!0\.0\.0\.0$|::$)([\w.-]*|[0-9a-fA-F:.]+)$/,
      allowed: 'a host name or address that clients can reach, without a port',
    },
    doc: 'Host announced to clients when advertised.listeners is not set. The port is that of the listener.',
  }),
  'loggerhead.apply.file': string(null, {
    doc: 'A file for `loggerhead apply`. At each start, the broker creates the topics, schemas, group settings and quotas that are missing, and in a new cluster also the users and ACLs.',
  }),
  'loggerhead.backup.brokers': list('', {
    pattern: { test: /^\d{1,10}$/, allowed: 'ids of brokers' },
    doc: 'Ids of the brokers that have a backup schedule. The alert BackupTooOld then fires for them even if the schedule never runs.',
  }),
  'loggerhead.balance.mode': string(null, {
    oneOf: ['off', 'leaders', 'all'],
    dynamic: true,
    doc:
      'What a cluster does by itself: nothing, return partitions to their preferred leaders, or also move replicas. ' +
      'Unset: all, but leaders in a cluster that is older than the balancer.',
  }),
  'loggerhead.balance.bytes.per.second': long(52_428_800, {
    min: 1024,
    dynamic: true,
    doc: 'Maximum speed at which each broker sends older records for the moves of the balancer.',
  }),
  'loggerhead.balance.delay.ms': long(30_000, {
    min: 100,
    dynamic: true,
    doc:
      'Time for which the brokers must be unchanged before the balancer evens them out, ' +
      'and for which a preferred leader must be in sync before it leads again.',
  }),
  'loggerhead.balance.rebuild.delay.ms': long(900_000, {
    min: 1000,
    dynamic: true,
    doc: 'Time after which other brokers get the replicas of a dead one. Its vote waits five minutes at most.',
  }),
  'loggerhead.cluster.id': string(null, {
    pattern: { test: /^[\w.:+/=-]{1,200}$/, allowed: '1 to 200 letters, digits, or any of -_.:+/=' },
    doc:
      'Cluster id for an empty data directory. ' +
      'Unset: a random one, or in a cluster one that all nodes derive from the list of nodes.',
  }),
  'loggerhead.cluster.secret': password({
    doc:
      'Secret that the nodes of a cluster share. Unset: a node accepts other nodes by their certificate, ' +
      'or only those on its own machine if the controller listener has no TLS.',
  }),
  'loggerhead.cluster.tls.optional': boolean(false, {
    doc:
      'Accepts nodes without TLS although the protocol of the controller listener is SSL. ' +
      'True only while the nodes change to SSL, or from files to loggerhead.certificates.source=cluster.',
  }),
  'loggerhead.console.enable': boolean(true, {
    doc:
      'Whether loggerhead.http.port serves the console, and the APIs for volumes, file systems and certificates. ' +
      'Otherwise it serves only health and metrics.',
  }),
  'loggerhead.console.read.only': boolean(false, {
    doc: 'Whether the console and the other APIs on loggerhead.http.port refuse all changes.',
  }),
  'loggerhead.container': boolean(false, {
    internal: true,
    doc: 'Reads environment variables as Kafka’s images do (see docs/reference/docker.md). True in the image of Loggerhead.',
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
    doc: 'Development mode: acks do not wait for syncs (in a cluster, only with --nodes or createCluster), and groups start and rebalance immediately, unless set otherwise. The console can inject faults. The event bus listens, and webhooks may call private addresses.',
  }),
  'loggerhead.disk.alert.bytes': long(21_474_836_480, {
    min: 0,
    doc: 'Free space above which the broker does not warn, whatever loggerhead.disk.alert.ratio says.',
  }),
  'loggerhead.disk.alert.ratio': double(0.8, {
    min: 0,
    max: 1,
    doc: 'Used share of a disk from which the broker warns, and sets the metric loggerhead_disk_alert to 1, if also less than loggerhead.disk.alert.bytes is free.',
  }),
  'loggerhead.disk.reserve.bytes': long(1_073_741_824, {
    min: 0,
    doc:
      'Free space below which produce requests are refused. ' +
      'The smaller of this and loggerhead.disk.reserve.ratio applies.',
  }),
  'loggerhead.disk.reserve.ratio': double(0.05, {
    min: 0,
    max: 1,
    doc:
      'Free share of a disk below which produce requests are refused. ' +
      'The smaller of this and loggerhead.disk.reserve.bytes applies.',
  }),
  'loggerhead.drained.brokers': list('', {
    pattern: { test: /^\d{1,10}$/, allowed: 'a list of ids of brokers' },
    dynamic: true,
    internal: true,
    doc:
      'Brokers that shall have no replicas. loggerhead cluster drain and remove keep this list. ' +
      'It counts only if it is set for all brokers of a running cluster.',
  }),
  'loggerhead.groups.max': int(20_000, { min: 1, doc: 'Maximum number of consumer groups.' }),
  'loggerhead.groups.memory.bytes': long(536_870_912, {
    min: 1_048_576,
    doc: 'Memory for the members, subscriptions and assignments of all groups. One group gets about half at most. Unless you set it, it is at most a quarter of the heap.',
  }),
  'loggerhead.node.host': string(null, {
    pattern: { test: /^[\w.:-]{0,255}$/, allowed: 'up to 255 letters, digits, or any of -_.:' },
    doc:
      'Machine on which this broker runs. The replicas of a partition are on different ones, if there are enough. ' +
      'Unset: the name of the machine.',
  }),
  'loggerhead.http.enable': boolean(true, {
    doc: 'Whether the port for the console, health and metrics is open.',
  }),
  'loggerhead.http.host': string('localhost', {
    doc: 'Host for the console, health and metrics. localhost: both loopback addresses; empty: all addresses.',
  }),
  'loggerhead.http.metrics.public': boolean(false, {
    doc: 'Whether /metrics needs no login although authorizer.class.name is set, for scrapers without one.',
  }),
  'loggerhead.http.allowed.hosts': list('', {
    pattern: {
      test: /^(?:\*|(?:\*\.)?[\w.-]+|[\da-f:.[\]]+)$/i,
      allowed: 'a list of host names, without scheme and port',
    },
    doc: 'More names under which HTTP is served without a login, such as kv.example.com or *.example.com; * for all.',
  }),
  'loggerhead.http.port': {
    ...int(9644, {
      min: 0,
      max: 65_535,
      doc: 'Port for the console, health and metrics; 0 for any free port.',
    }),
    allowed: 'a port from 0 to 65535; to close it, set loggerhead.http.enable=false',
  },
  'loggerhead.http.tls.enable': boolean(false, {
    doc: 'Whether loggerhead.http.port has TLS, with the certificate of listener.name.http.ssl.* or ssl.*.',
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
      allowed: 'a release of Apache Kafka: 2.8, 3.0 to 3.9, or 4.0 to 4.4, or a patch release such as 3.6.1',
    },
    doc: 'For tests: clients get only the APIs and versions of this release of Apache Kafka. Services and the loggerhead command keep all of them.',
  }),
  'loggerhead.keys.count.ratio': double(0.01, {
    min: 0,
    max: 1,
    internal: true,
    doc:
      'Share of one processor core that may count the keys of topics for the metric loggerhead_topic_keys. ' +
      '0: no metric.',
  }),
  'loggerhead.kv.compaction.delay.ms': long(3_600_000, {
    min: 0,
    mustAgree: true,
    doc: 'Longest time for which automatic compaction of the key-value store waits for a mirror that is behind.',
  }),
  'loggerhead.kv.compaction.mode': string('periodic', {
    oneOf: ['periodic', 'revision', 'off'],
    mustAgree: true,
    doc: 'Whether loggerhead.kv.compaction.retention is a time or a number of revisions.',
  }),
  'loggerhead.kv.compaction.retention': string('0', {
    pattern: {
      test: /^(\d{1,15}|(\d{1,9}(\.\d{1,9})?(ms|d|h|m|s))+)$/,
      allowed: 'a whole number, or a time such as 7d or 1h30m',
    },
    mustAgree: true,
    doc:
      'History that the key-value store keeps: hours, a time such as 30m, or a number of revisions. ' +
      '0: everything, until a client compacts it.',
  }),
  'loggerhead.kv.leases.max': int(100_000, {
    min: 1,
    doc: 'Maximum number of leases in the key-value store.',
  }),
  'loggerhead.kv.log.bytes': int(67_108_864, {
    min: 65_536,
    internal: true,
    doc: 'Number of bytes by which the log of the key-value store may grow before it is shortened.',
  }),
  'loggerhead.kv.memory.bytes': int(33_554_432, {
    min: 1_048_576,
    doc: 'Memory for the caches of the key-value store.',
  }),
  'loggerhead.kv.public': boolean(false, {
    doc:
      'Lets every client that reaches loggerhead.kv.listeners use all keys until `auth enable`, even one that ' +
      'the Kafka listeners or the ACLs would refuse. True in `loggerhead etcd`.',
  }),
  'loggerhead.kv.quota.bytes': long(2_147_483_648, {
    min: 1,
    or: -1,
    mustAgree: true,
    doc: 'Size of the key-value store from which it takes no more keys and leases; -1 for no limit.',
  }),
  'loggerhead.kv.regions.mode': string('manual', {
    oneOf: ['manual', 'auto'],
    mustAgree: true,
    doc: 'Whether the regions of the key-value store split and merge by themselves, by their size and load.',
  }),
  'loggerhead.kv.request.max.bytes': int(1_572_864, {
    min: 1,
    max: 8_388_608,
    doc: 'Maximum size of a write to the key-value store.',
  }),
  'loggerhead.kv.requests.max': int(10_000, {
    min: 1,
    doc: 'Maximum number of requests to the key-value store that are not answered yet.',
  }),
  'loggerhead.kv.token.lifetime.ms': int(300_000, {
    min: 1_000,
    doc: 'Time until a client of the key-value store that has been idle must log in again.',
  }),
  'loggerhead.kv.transaction.operations.max': int(128, {
    min: 1,
    doc: 'Maximum number of operations in each list of a transaction of the key-value store.',
  }),
  'loggerhead.kv.watchers.max': int(10_000, {
    min: 1,
    doc: 'Maximum number of watches of the key-value store on one broker. One stream gets half of them.',
  }),
  'loggerhead.log.level': string('info', {
    oneOf: ['trace', 'debug', 'info', 'warn', 'error', 'silent'],
    doc: 'Lowest level of the messages that the broker logs.',
  }),
  'loggerhead.logins.per.ip.max': int(100, {
    min: 1,
    doc: 'Maximum connections from one address that have not logged in yet. Further ones wait. Does not apply to loopback.',
  }),
  'loggerhead.metadata.voters': list('', {
    dynamic: true,
    pattern: { test: /^(?:all|\d{1,10})$/, allowed: 'ids of nodes, or all' },
    doc: 'Ids of the nodes that vote on the metadata, or all. AddRaftVoter and RemoveRaftVoter set it. Empty: the controller chooses three or five.',
  }),
  'loggerhead.metrics.series.max': int(10_000, {
    min: 1,
    doc: 'Maximum number of series of one metric on /metrics. loggerhead_metrics_left_out counts the others.',
  }),
  'loggerhead.node.name': string(null, {
    internal: true,
    doc: 'Name of this node in the list of members that clients of etcd see. Unset: see loggerhead.kv.member.names.',
  }),
  'loggerhead.oauthbearer.unsigned.enable': boolean(false, {
    doc: 'Whether OAUTHBEARER accepts tokens without a signature. Everybody can log in as anybody. For development.',
  }),
  'loggerhead.blobs.memory.bytes': int(32 << 20, {
    min: 1 << 20,
    doc: 'Memory for the index of all buckets in one log directory. A broker without buckets needs none of it.',
  }),
  'loggerhead.blobs.segment.bytes': int(128 << 20, {
    min: 1 << 20,
    internal: true,
    doc: 'The segment.bytes with which a bucket is created. The space of deleted objects returns segment by segment.',
  }),
  'loggerhead.offsets.engine': string('lsm', {
    oneOf: ['lsm', 'btree', 'memory'],
    internal: true,
    doc:
      'Storage engine for groups and their offsets: an LSM tree, a B+tree, or memory, ' +
      'which is filled from the log at each start.',
  }),
  'loggerhead.offsets.memory.bytes': int(16_777_216, {
    min: 1_048_576,
    doc: 'Memory for the caches and buffers of the engine that stores groups and their offsets.',
  }),
  'loggerhead.open.files.max': int(1000, {
    min: 1,
    doc: 'Maximum number of open segment files. At most half of the file descriptors are used for them.',
  }),
  'loggerhead.open.files.reserve': int(16, {
    min: 0,
    internal: true,
    doc: 'File descriptors reserved for logs and administration. Connections cannot use them.',
  }),
  'loggerhead.partitions.max': int(10_000, {
    min: 1,
    doc: 'Maximum number of partitions of which one broker has a replica. One topic may have as many.',
  }),
  'loggerhead.producers.max': int(100_000, {
    min: 1,
    doc: 'Maximum number of producers that are remembered to detect duplicates.',
  }),
  'loggerhead.readiness.lost.partitions.ignored': boolean(false, {
    dynamic: true,
    doc:
      'Lets a node of a cluster become ready although it has lost its copy of a partition that has no leader. ' +
      'A rollout then goes on, and may delete the last copy.',
  }),
  'loggerhead.removed.brokers': list('', {
    pattern: { test: /^\d{1,10}$/, allowed: 'a list of ids of brokers' },
    dynamic: true,
    internal: true,
    doc:
      'Nodes that may not join the cluster again. Removing or unregistering a node adds it, and loggerhead cluster remove --cancel takes it out. ' +
      'It counts only if it is set for all brokers of a running cluster.',
  }),
  'loggerhead.request.elements.max': int(30_000, {
    min: 1000,
    doc: 'Maximum number of elements in all arrays of a request.',
  }),
  'loggerhead.requests.memory.bytes': long(67_108_864, {
    min: 1_048_576,
    doc: 'Maximum memory for the requests of all connections. Above it, reading from connections pauses.',
  }),
  'loggerhead.responses.memory.bytes': long(67_108_864, {
    min: 1_048_576,
    doc:
      'Maximum memory for responses. Above it, fetch responses are small, ' +
      'and clients that do not read their responses get no more. It also limits the response to one query.',
  }),
  'loggerhead.retention.initial.delay.ms': int(30_000, {
    min: 0,
    internal: true,
    doc: 'Time from the start to the first search for segments to delete; at most log.retention.check.interval.ms.',
  }),
  'loggerhead.scrub.bytes.per.second': long(16_777_216, {
    min: 65_536,
    doc: 'Maximum speed at which the scrubber reads segments to find damage.',
  }),
  'loggerhead.scrub.interval.ms': long(604_800_000, {
    min: 0,
    doc: 'Time between two passes of the scrubber over all segments. With 0, only other reads find damage.',
  }),
  'loggerhead.tail.cache.bytes': long(25_165_824, {
    min: 0,
    doc: 'Memory for the newest records of all partitions. Records that are only in the journal may exceed it, and many busy partitions raise it to at most 80 MiB.',
  }),
  'loggerhead.telemetry.series.max': int(20_000, {
    min: 0,
    doc: 'Maximum number of series from client metrics (KIP-714) on /metrics.',
  }),
  'loggerhead.topics.max': int(2000, {
    min: 1,
    doc: 'Maximum number of topics. A cluster of more than three brokers may have this number for every three brokers.',
  }),
  'loggerhead.transaction.partitions.max': int(200_000, {
    min: 1,
    doc: 'Maximum number of open transactions and their partitions, all together, of one broker.',
  }),
  'loggerhead.unsynced.acks.enable': boolean(false, {
    doc: 'Allows log.flush.interval.* to acknowledge records before they are on disk. A cluster never does.',
  }),
  'loggerhead.users': usersSetting,
} as const
