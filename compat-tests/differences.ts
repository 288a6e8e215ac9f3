/**
 * Lists the responses that differ from Apache Kafka 4.4 on purpose.
 *
 * Each entry is checked against both brokers: Apache Kafka must still respond with the value in `kafka`, and
 * Loggerhead with the value in `loggerhead`. `undefined` means that the broker's result has no value at this
 * path.
 */
import { shareGroups } from './share-groups/differences.ts'
import { tieredStorage } from './tiered-storage/differences.ts'

/** One value that differs between the results of the two brokers. */
export interface Difference {
  /** Client and title of the scenario, in the form `CLIENT > TITLE`. */
  scenario: string
  /**
   * Path of the value in the result of the scenario, such as `topics.0.errorCode`. A pattern
   * selects all paths that match it.
   */
  path: string | RegExp
  kafka: unknown
  loggerhead: unknown
  reason: string
}

const synced = 'acknowledged records are synced to disk by default'
const noElr =
  'Apache Kafka sets min.insync.replicas for the cluster when the feature for eligible leader replicas is on; ' +
  'Loggerhead has no such feature'
const reasoned = 'Apache Kafka returns an internal error; the specific error is more useful to a client'

const kafkajsSettings = 'kafkajs topics > describes every setting of a topic with its source'
const toolTopics = 'kafka-tools > kafka-topics creates, lists, describes, alters and deletes'
const lies = 'raw records > refuses inconsistent batches'

const atOnce = 'is done at once, so it cannot time out'
const unheard =
  'the coordinator may not have heard of a new topic yet; only brokers send this request, for topics that they have'
const nobody = 'no producer has a negative id, so such a marker would belong to nobody'
const onlyBrokers = 'only brokers send requests as replicas, and there is no other broker'

const odd = (api: string) => `odd values > ${api}`

/** Returns a difference in what a client of Node says about a certificate that it does not trust. */
const untrusted = (client: string, error: string): Difference => ({
  scenario: `${client} > does not trust the authority`,
  path: 'refused',
  kafka: `${error}: unable to verify the first certificate; if the root CA is installed locally, try running Node.js with --use-system-ca`,
  loggerhead: `${error}: self-signed certificate in certificate chain`,
  reason: 'sends the certificate of its authority too, if it knows it',
})

/** Differences in a read_committed response that has two aborts of one producer. */
const repeatedAborts: readonly Difference[] = [
  { path: 'log.aborted', kafka: undefined, loggerhead: '(empty list)' },
  ...[2, 5].map((kafka, index) => ({ path: `log.aborted.${index}`, kafka, loggerhead: undefined })),
  { path: 'log.offsets.1', kafka: 1, loggerhead: 6 },
  ...[2, 3, 4, 5, 6].map(kafka => ({ path: `log.offsets.${kafka}`, kafka, loggerhead: undefined })),
].map(values => ({
  ...values,
  scenario: 'kafka-transactions > ends transactions',
  reason: 'the broker leaves out the aborted records, because @platformatic/kafka would deliver them',
}))

const consumerGroups = 'raw consumer groups'
const streamsGroups = 'raw streams groups'
const asClassic = 'older tools can describe a consumer group; Apache Kafka tells them that it is dead'

/** Differences in consumer groups and streams groups. */
const groupProtocols: readonly Difference[] = [
  ...[consumerGroups, streamsGroups].map(suite => ({
    scenario: `${suite} > refuses invalid heartbeats`,
    path: 'unknownGroup',
    kafka: 'GROUP_ID_NOT_FOUND',
    loggerhead: 'UNKNOWN_MEMBER_ID',
    reason: 'with this error, a member whose group is gone joins again',
  })),
  {
    scenario: `${consumerGroups} > refuses invalid heartbeats`,
    path: 'noTopics',
    kafka: 'epoch 1: nothing',
    loggerhead: 'epoch 2: nothing',
    reason: 'each new member raises the epoch, also one without topics',
  },
  {
    scenario: `${consumerGroups} > describes and lists a group`,
    path: 'asClassic.version5.state',
    kafka: 'Dead',
    loggerhead: 'Stable',
    reason: asClassic,
  },
  {
    scenario: `${consumerGroups} > describes and lists a group`,
    path: 'asClassic.version5.members',
    kafka: 0,
    loggerhead: 1,
    reason: asClassic,
  },
  {
    scenario: `${streamsGroups} > joins, keeps and removes a single member`,
    path: 'joined.1.partitionsByUserEndpoint',
    kafka: null,
    loggerhead: '(empty list)',
    reason:
      'a member that joins always gets the endpoints, because its epoch may be that of another coordinator',
  },
  {
    scenario: `${streamsGroups} > moves an active task only after its owner has given it up`,
    path: 'stillOwns',
    kafka: 'epoch 2',
    loggerhead: 'epoch 2: active s×2, standby nothing',
    reason: 'a member that owns other tasks than it should may have missed the response that had them',
  },
  {
    scenario: `${streamsGroups} > refuses another topology, and tells a member that its topology is stale`,
    path: 'whenEmpty',
    kafka: 'INVALID_REQUEST',
    loggerhead: 'accepted: active s×1, standby nothing',
    reason: 'an empty group accepts a new topology, so that a changed application keeps its offsets',
  },
]

/** Differences on listeners with TLS and logins. */
const secured: readonly Difference[] = [
  untrusted('kafkajs', 'KafkaJSConnectionError: Connection error'),
  untrusted('platformatic', 'Error'),
  ...[
    {
      client: 'platformatic',
      kafka: 'Error: Broker requires TLS.',
      loggerhead: 'Error: Connection closed',
    },
    {
      client: 'franz-go',
      kafka:
        'invalid large response size 352518912 > limit 104857600; the first three bytes received appear to be ' +
        'a tls alert record for TLS v1.2; is this a plaintext connection speaking to a tls endpoint?',
      loggerhead:
        'broker closed the connection immediately during api versions negotiation, which often happens when ' +
        'the broker requires TLS but the client is using plaintext: is TLS missing?',
    },
    {
      client: 'sarama',
      kafka: 'kafka: client has run out of available brokers to talk to: unexpected EOF',
      loggerhead: 'kafka: client has run out of available brokers to talk to: EOF',
    },
  ].map(({ client, ...answers }) => ({
    scenario: `${client} > uses no TLS where it must`,
    path: 'refused',
    ...answers,
    reason: 'closes the connection without an alert of TLS, which the client would not understand',
  })),
  {
    scenario: 'rights > of OffsetForLeaderEpoch',
    path: 'cluster-clusterAction',
    kafka: '0',
    loggerhead: '29',
    reason: 'only brokers of Apache Kafka ask for this in place of a right on the topic',
  },
  {
    scenario: 'rights > of DeleteTopics',
    path: /^(topic-(read|write|alter|describe)|(reads|describes)-both|deletes-offsets|(writes|copies-in)-transactions)$/,
    kafka: '3',
    loggerhead: '29',
    reason: 'the right to delete is checked first, whether there is such a topic or not',
  },
]

/**
 * Differences in the responses to requests that have an unusual value in one field. `outline` in
 * `support/answers.ts` explains the notation.
 */
const oddValues: readonly Difference[] = [
  {
    scenario: odd('Produce'),
    path: 'topicData.partitionData.records = no bytes',
    kafka: '87',
    loggerhead: 'v3–7: 87; v8–13: 87!',
    reason: 'has a message that says what is missing',
  },
  {
    scenario: odd('AddPartitionsToTxn'),
    path: /^transactions\.topics\.(name|partitions) = (?!\[\]).*(?<! beside a valid one)$/,
    kafka: '3',
    loggerhead: '0',
    reason: unheard,
  },
  {
    scenario: odd('AddPartitionsToTxn'),
    path: /^transactions\.topics\.(name|partitions) = .* beside a valid one$/,
    kafka: '3 55',
    loggerhead: '0 0',
    reason: unheard,
  },
  {
    scenario: odd('WriteTxnMarkers'),
    path: /^markers\.coordinatorEpoch = -(2|2147483648)$/,
    kafka: '52',
    loggerhead: '0',
    reason: 'no coordinator has a negative epoch, so none can be fenced by one',
  },
  {
    scenario: odd('WriteTxnMarkers'),
    path: 'markers.producerEpoch = -1',
    kafka: '-1',
    loggerhead: '47',
    reason: reasoned,
  },
  {
    scenario: odd('WriteTxnMarkers'),
    path: 'markers.producerId = -1',
    kafka: '-1',
    loggerhead: '42',
    reason: reasoned,
  },
  {
    scenario: odd('WriteTxnMarkers'),
    path: 'markers.producerId = -1 beside a valid one',
    kafka: '-1 -1',
    loggerhead: '0 42',
    reason: `${reasoned}, and for the right marker`,
  },
  {
    scenario: odd('WriteTxnMarkers'),
    path: /^markers\.producerId = -([2-9]|\d\d+)$/,
    kafka: '0',
    loggerhead: '42',
    reason: nobody,
  },
  {
    scenario: odd('WriteTxnMarkers'),
    path: /^markers\.producerId = -([2-9]|\d\d+) beside a valid one$/,
    kafka: '0 0',
    loggerhead: '0 42',
    reason: nobody,
  },
  {
    scenario: odd('WriteTxnMarkers'),
    path: 'markers.transactionVersion = -1',
    kafka: '-1',
    loggerhead: '0',
    reason: 'an unknown version is an old one',
  },
  {
    scenario: odd('Fetch'),
    path: /^isolationLevel = (?!1$)/,
    kafka: 'v4–6: -1; v7–12: top -1 -1; v13–18: top -1',
    loggerhead: 'v4–6: 42; v7–18: top 42',
    reason: reasoned,
  },
  {
    scenario: odd('Fetch'),
    path: /axBytes = -/,
    kafka: '-1',
    loggerhead: '4',
    reason: reasoned,
  },
  {
    scenario: odd('Fetch'),
    path: /^replicaId = \d/,
    kafka: 'v4–8: 6; v9–14: 75',
    loggerhead: 'v4–6: 31; v7–14: top 31',
    reason: onlyBrokers,
  },
  {
    scenario: odd('Fetch'),
    path: /^replicaState.replicaId = \d/,
    kafka: '75',
    loggerhead: 'top 31',
    reason: onlyBrokers,
  },
  {
    scenario: odd('Fetch'),
    path: /^sessionId = (-2147483648|2147483647)$/,
    kafka: 'v7–12: top -1 -1; v13–18: top -1',
    loggerhead: '0',
    reason: 'ending a missing session is not an error, whatever its id',
  },
  {
    scenario: odd('ListOffsets'),
    path: /^isolationLevel = (?!1$)/,
    kafka: '-1',
    loggerhead: '42',
    reason: reasoned,
  },
  {
    scenario: odd('Metadata'),
    path: 'topics.name = null',
    kafka: 'v10–11: 42; v12–12: -1; v13–13: top -1 -1',
    loggerhead: 'v10–11: 42; v12–13: 100',
    reason: reasoned,
  },
  {
    scenario: odd('Metadata'),
    path: /^topics.topicId = .* beside a valid one$/,
    kafka: 'v10–11: 42; v12–13: 100',
    loggerhead: 'v10–11: 42; v12–13: 0 100',
    reason: 'if one topic is requested by id, Apache Kafka ignores topics requested by name',
  },
  {
    scenario: odd('JoinGroup'),
    path: /^groupInstanceId = /,
    kafka: 'top -1',
    loggerhead: 'top 25',
    reason: reasoned,
  },
  {
    scenario: odd('CreateTopics'),
    path: /^timeoutMs = (0|-.*)$/,
    kafka: '7',
    loggerhead: '0',
    reason: atOnce,
  },
  {
    scenario: odd('DeleteTopics'),
    path: /^timeoutMs = (0|-.*)$/,
    kafka: '7',
    loggerhead: 'v1–4: 3; v5–6: 3!',
    reason: atOnce,
  },
  {
    scenario: odd('CreatePartitions'),
    path: /^timeoutMs = (0|-.*)$/,
    kafka: '7',
    loggerhead: 'v0–0: 0; v1–3: 37!',
    reason: atOnce,
  },
  {
    scenario: odd('ElectLeaders'),
    path: /^timeoutMs = (0|-.*)$/,
    kafka: 'v0–0: 7; v1–2: top 7 7',
    loggerhead: '84!',
    reason: atOnce,
  },
  {
    scenario: odd('AlterPartitionReassignments'),
    path: /^timeoutMs = (0|-.*)$/,
    kafka: 'top 7 7',
    loggerhead: '0',
    reason: atOnce,
  },
  {
    scenario: odd('OffsetForLeaderEpoch'),
    path: /^replicaId = \d/,
    kafka: '0',
    loggerhead: '31',
    reason: onlyBrokers,
  },
  {
    scenario: odd('AlterReplicaLogDirs'),
    path: /^dirs.topics.name = 'x' × \d+$/,
    kafka: '17',
    loggerhead: '3',
    reason: 'an unknown topic is reported as unknown, however long its name is',
  },
  {
    scenario: odd('AlterReplicaLogDirs'),
    path: /^dirs.topics.name = 'x' × .* beside a valid one$/,
    kafka: '0 17',
    loggerhead: '0 3',
    reason: 'as above',
  },
  {
    scenario: odd('IncrementalAlterConfigs'),
    path: 'resources.configs.configOperation = 9',
    kafka: '-1',
    loggerhead: '42!',
    reason: reasoned,
  },
]

/** The settings of a group whose defaults differ, each with its place in the sorted list of all. */
const groupDefaults: readonly Difference[] = [
  { index: 0, name: 'consumer.assignment.interval.ms', kafka: '1000', loggerhead: '0' },
  { index: 1, name: 'consumer.heartbeat.interval.ms', kafka: '5000', loggerhead: '1000' },
  { index: 5, name: 'share.assignment.interval.ms', kafka: '1000', loggerhead: '0' },
  { index: 8, name: 'share.heartbeat.interval.ms', kafka: '5000', loggerhead: '1000' },
  { index: 14, name: 'streams.assignment.interval.ms', kafka: '1000', loggerhead: '0' },
  { index: 16, name: 'streams.heartbeat.interval.ms', kafka: '5000', loggerhead: '1000' },
].flatMap(({ index, name, kafka, loggerhead }) => {
  const scenario = 'raw configs > changes settings of groups and client metrics'
  const reason = 'groups rebalance sooner by default'
  const synonym = (value: string) => `group.${name}=${value} 5`
  // The scenario sets this one, so that the default becomes its second synonym.
  const isSet = name === 'consumer.heartbeat.interval.ms'
  const values = ['fresh', ...(isSet ? [] : ['shown'])].map(list => `${list}.${index}.value`)
  const synonyms = [`fresh.${index}.synonyms.0`, `shown.${index}.synonyms.${isSet ? 1 : 0}`]
  return [
    ...values.map(path => ({ scenario, path, kafka, loggerhead, reason })),
    ...synonyms.map(path => ({
      scenario,
      path,
      kafka: synonym(kafka),
      loggerhead: synonym(loggerhead),
      reason,
    })),
  ]
})

export const differences: readonly Difference[] = [
  ...oddValues,
  ...groupDefaults,
  ...['none', 'gzip', 'snappy', 'lz4', 'zstd'].map(codec => ({
    scenario: `cli > records compressed with ${codec} come back with keys, headers, times and nulls`,
    path: 'keys.counted',
    kafka: null,
    loggerhead: 3,
    reason: 'only Loggerhead counts the keys of a topic',
  })),
  {
    scenario: 'raw configs > refuses settings of brokers',
    path: 'minIsrOfOne',
    kafka: 40,
    loggerhead: 0,
    reason: noElr,
  },
  {
    scenario: kafkajsSettings,
    path: 'settings.flush.messages.configValue',
    kafka: '9223372036854775807',
    loggerhead: '1',
    reason: synced,
  },
  {
    scenario: 'java > describes every setting of a topic',
    path: 'flush.messages',
    kafka: '9223372036854775807 DEFAULT_CONFIG LONG false',
    loggerhead: '1 DEFAULT_CONFIG LONG false',
    reason: synced,
  },
  {
    scenario: 'kafka-python > describes and alters settings',
    path: 'all.8.1',
    kafka: '9223372036854775807',
    loggerhead: '1',
    reason: synced,
  },
  {
    scenario: 'platformatic > creates, lists, extends and deletes a topic',
    path: 'created.configuration.flush.messages',
    kafka: '9223372036854775807',
    loggerhead: '1',
    reason: synced,
  },
  {
    scenario: kafkajsSettings,
    path: 'settings.min.insync.replicas.configSource',
    kafka: 3,
    loggerhead: 5,
    reason: noElr,
  },
  {
    scenario: kafkajsSettings,
    path: 'settings.min.insync.replicas.isDefault',
    kafka: false,
    loggerhead: true,
    reason: noElr,
  },
  {
    scenario: 'java > describes every setting of a topic',
    path: 'min.insync.replicas',
    kafka: '1 DYNAMIC_DEFAULT_BROKER_CONFIG INT false',
    loggerhead: '1 DEFAULT_CONFIG INT false',
    reason: noElr,
  },
  {
    scenario: toolTopics,
    path: 'described.rows.0.8',
    kafka: 'min.insync.replicas=1,retention.ms=100000',
    loggerhead: 'retention.ms=100000',
    reason: noElr,
  },
  { scenario: lies, path: 'codes.notReallyGzip', kafka: -1, loggerhead: 87, reason: reasoned },
  {
    scenario: 'raw records > checks the records of compressed batches',
    path: /^codes\.\d (truncated|of zeros)$/,
    kafka: -1,
    loggerhead: 87,
    reason: reasoned,
  },
  { scenario: lies, path: 'codes.unknownCodec', kafka: -1, loggerhead: 87, reason: reasoned },
  {
    scenario: 'raw records > fetches from an offset above 2^53',
    path: '',
    kafka: 1,
    loggerhead: 'closed',
    reason: 'an offset above 2^53 is refused, because a number cannot represent it exactly',
  },
  ...repeatedAborts,
  ...secured,
  ...groupProtocols,
  ...shareGroups,
  ...tieredStorage,
]
