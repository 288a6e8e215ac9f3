import { expect, test } from 'vitest'
import { type ConfigSources, isSecretSetting, loadConfig } from './load.ts'

const file = (text: string) => [{ path: 'server.properties', text }]
const flag = (name: string, text: string) => ({ name, text, flag: '--set' })

function problemsOf(sources: ConfigSources): readonly string[] {
  try {
    loadConfig(sources)
  } catch (error) {
    return (error as Error).message.split('\n')
  }
  return []
}

test('by default, listens on loopback and stores data in ./data', () => {
  const config = loadConfig()
  expect(config.listeners).toMatchObject([{ name: 'PLAINTEXT', port: 9092, bindHosts: ['127.0.0.1', '::1'] }])
  expect(config.logDirs).toEqual(['./data'])
  expect(config.nodeId).toBe(1)
  expect(config.notices).toEqual([])
})

test('the precedence is program, flag, environment, file, default', () => {
  const sources: ConfigSources = {
    files: file('num.partitions=2\nnode.id=2\nlog.dirs=/file\nbroker.rack=file'),
    env: { KAFKA_NODE_ID: '3', KAFKA_LOG_DIRS: '/env', KAFKA_BROKER_RACK: 'env' },
    flags: [flag('log.dirs', '/flag'), flag('broker.rack', 'flag')],
    overrides: { 'broker.rack': 'program' },
  }
  const config = loadConfig(sources)
  const names = ['delete.topic.enable', 'num.partitions', 'node.id', 'log.dirs', 'broker.rack']
  expect(names.map(name => [config.text(name), config.origin(name)])).toEqual([
    ['true', undefined],
    ['2', 'server.properties:1'],
    ['3', 'KAFKA_NODE_ID'],
    ['/flag', '--set'],
    ['program', 'createBroker'],
  ])
})

test('a listener can have its own value of a setting, and another for a mechanism', () => {
  const config = loadConfig({
    files: file(
      [
        'connections.max.idle.ms=1000',
        'listener.name.in.side.connections.max.idle.ms=2000',
        'listener.name.in.side.plain.connections.max.idle.ms=3000',
      ].join('\n'),
    ),
  })
  const valueFor = (listener: string, mechanism?: string) =>
    config.valueFor(listener, 'connections.max.idle.ms', mechanism)
  expect(valueFor('IN.SIDE')).toBe(2000)
  expect(valueFor('IN.SIDE', 'PLAIN')).toBe(3000)
  expect(valueFor('IN.SIDE', 'SCRAM-SHA-256')).toBe(2000)
  expect(valueFor('OTHER')).toBe(1000)
  expect(loadConfig().valueFor('OTHER', 'connections.max.idle.ms')).toBe(600_000)
})

test('the value for a listener is checked like that of the setting, and a password stays hidden', () => {
  const files = file('listener.name.a.ssl.client.auth=maybe')
  expect(problemsOf({ files })).toEqual([
    'listener.name.a.ssl.client.auth=maybe (server.properties:1): must be one of required, requested, none',
  ])
  expect(isSecretSetting('listener.name.a.ssl.key.password')).toBe(true)
  expect(isSecretSetting('listener.name.a.ssl.client.auth')).toBe(false)
})

test('a later file takes precedence, and the environment over all files', () => {
  const files = [
    { path: 'image.properties', text: 'num.partitions=2\nlog.dirs=/image\nnode.id=2' },
    { path: 'mine.properties', text: 'num.partitions=3\nnode.id=3' },
  ]
  const config = loadConfig({ files, env: { KAFKA_NODE_ID: '4' } })
  expect(
    ['num.partitions', 'log.dirs', 'node.id'].map(name => [config.text(name), config.origin(name)]),
  ).toEqual([
    ['3', 'mine.properties:1'],
    ['/image', 'image.properties:2'],
    ['4', 'KAFKA_NODE_ID'],
  ])
})

test('the last line for a setting counts', () => {
  expect(loadConfig({ files: file('num.partitions=2\nnum.partitions=7') }).value('num.partitions')).toBe(7)
})

test('in a variable, _ means a dot, __ an underscore, ___ a dash', () => {
  const env = { KAFKA_X_Y__Z___A: '1', KAFKA_CFG_NUM_PARTITIONS: '4', LOGGERHEAD_TAIL_CACHE_BYTES: '5' }
  const config = loadConfig({ env })
  expect(config.text('x.y_z-a')).toBe('1')
  expect(config.value('num.partitions')).toBe(4)
  expect(config.value('loggerhead.tail.cache.bytes')).toBe(5)
})

test('ignores variables for Kafka’s scripts, the JVM, Kubernetes, the client commands and the tests', () => {
  const env = {
    LOGGERHEAD_EFFORT: 'ci',
    LOGGERHEAD_SLICE: '3',
    KAFKA_HEAP_OPTS: '-Xmx1g',
    KAFKA_OPTS: '',
    KAFKA_JMX_PORT: '9999',
    KAFKA_LOG4J_ROOT_LOGLEVEL: 'DEBUG',
    KAFKA_GC_LOG_OPTS: '',
    KAFKA_JVM_PERFORMANCE_OPTS: '',
    KAFKA_PORT: 'tcp://10.0.0.1:9092',
    KAFKA_PORT_9092_TCP_ADDR: '10.0.0.1',
    KAFKA_SERVICE_HOST: '10.0.0.1',
    CLUSTER_ID: '4L6g3nShT-eMCtK--X86sw',
    LOGGERHEAD_BROKERS: 'localhost:9092',
    LOGGERHEAD_SCHEMA_REGISTRY_URL: 'http://localhost:8081',
    LOGGERHEAD_PASSWORD: 'turtle',
    PATH: '/bin',
  }
  expect(loadConfig({ env }).given.size).toBe(0)
})

test.each(['KAFKA', 'KAFKA_UI', 'KAFKA_CFG', 'LOGGERHEAD', 'LOGGERHEAD_HTTP'])(
  'ignores the variables of a Kubernetes service that begin with %s',
  service => {
    const env = {
      [`${service}_SERVICE_HOST`]: '10.0.0.1',
      [`${service}_SERVICE_PORT`]: '9092',
      [`${service}_SERVICE_PORT_TCP_CLIENT`]: '9092',
      [`${service}_PORT`]: 'tcp://10.0.0.1:9092',
      [`${service}_PORT_9092_TCP`]: 'tcp://10.0.0.1:9092',
      [`${service}_PORT_9092_TCP_PROTO`]: 'tcp',
      [`${service}_PORT_9092_TCP_PORT`]: '9092',
      [`${service}_PORT_9092_TCP_ADDR`]: '10.0.0.1',
    }
    expect([...loadConfig({ env }).given.keys()]).toEqual([])
  },
)

test('a variable with a port number is a setting', () => {
  expect(loadConfig({ env: { LOGGERHEAD_HTTP_PORT: '9645' } }).value('loggerhead.http.port')).toBe(9645)
})

test('warns of an advertised local port without a listener', () => {
  const warningsOf = (env: Record<string, string>) =>
    loadConfig({ env })
      .notices.filter(({ level }) => level === 'warn')
      .map(({ text }) => text)
  const advertised = { KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:19092' }
  expect(warningsOf(advertised)).toEqual([
    'advertised.listeners (KAFKA_ADVERTISED_LISTENERS) sends clients to localhost:19092, where the broker does not listen: ' +
      'set listeners=PLAINTEXT://localhost:19092, unless that port is forwarded',
  ])
  expect(warningsOf({ ...advertised, KAFKA_LISTENERS: 'PLAINTEXT://:19092' })).toEqual([])
  expect(warningsOf({ ...advertised, KAFKA_LISTENERS: 'PLAINTEXT://:0' }), 'any port').toEqual([])
  const container = { KAFKA_LISTENERS: 'PLAINTEXT://:9092', LOGGERHEAD_CONTAINER: 'true' }
  expect(warningsOf({ ...advertised, ...container }), 'published under another number').toEqual([])
  expect(warningsOf({ KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka.example:19092' })).toEqual([])
})

test('reads all spellings of a value that Kafka reads, and reports one', () => {
  const config = loadConfig({
    overrides: {
      'log.retention.bytes': ' +0044 ',
      'auto.create.topics.enable': 'FALSE',
      'log.cleanup.policy': ' compact , delete',
      'log.cleaner.min.cleanable.ratio': '1',
      'log.segment.bytes': 2_000_000,
    },
  })
  expect(config.text('log.retention.bytes')).toBe('44')
  expect(config.value('auto.create.topics.enable')).toBe(false)
  expect(config.value('log.cleanup.policy')).toEqual(['compact', 'delete'])
  expect(config.text('log.cleanup.policy')).toBe('compact,delete')
  expect(config.text('log.cleaner.min.cleanable.ratio')).toBe('1.0')
  expect(config.value('log.segment.bytes')).toBe(2_000_000)
})

test('a LONG beyond 2^53 keeps its exact text, and means no limit', () => {
  const config = loadConfig({
    overrides: {
      'log.flush.interval.messages': '9223372036854775807',
      'log.retention.bytes': '9007199254740993',
    },
  })
  expect(config.text('log.flush.interval.messages')).toBe('9223372036854775807')
  expect(config.value('log.flush.interval.messages')).toBe(Infinity)
  expect(config.text('log.retention.bytes')).toBe('9007199254740993')
  expect(config.value('log.retention.bytes')).toBe(Infinity)
})

test('reports all problems at once, each with name, value, source and allowed values', () => {
  const sources = {
    files: file('num.partitions=0\n\nlog.segment.bytes=abc'),
    env: { KAFKA_COMPRESSION_TYPE: 'rar' },
    flags: [flag('log.retention.bytes', '9223372036854775808')],
  }
  expect(problemsOf(sources)).toEqual([
    'num.partitions=0 (server.properties:1): must be a whole number from 1 to 2147483647',
    'log.segment.bytes=abc (server.properties:3): must be a whole number from 1048576 to 2147483647',
    'compression.type=rar (KAFKA_COMPRESSION_TYPE): must be one of uncompressed, zstd, lz4, snappy, gzip, producer',
    'log.retention.bytes=9223372036854775808 (--set): must be a whole number from -9223372036854775808 to 9223372036854775807',
  ])
})

test('reports the file and line of a wrong escape', () => {
  expect(problemsOf({ files: file('a=\\u1') })).toEqual([
    'server.properties, line 1: \\u needs four hexadecimal digits',
  ])
})

const bearerLogins = { listeners: 'SASL_PLAINTEXT://:9093', 'sasl.enabled.mechanisms': 'OAUTHBEARER' }

test.each([
  [
    { 'node.id': 1, 'broker.id': 2 },
    'broker.id=2 (createBroker): must match node.id=1; you only need to set one of them',
  ],
  [
    { 'process.roles': 'controller' },
    'process.roles (createBroker) is controller, but no cluster is configured: add the broker role, or set controller.quorum.voters',
  ],
  [
    { 'log.dir': '/a,s3://b' },
    'log.dir=/a,s3://b (createBroker): s3:// URLs are not supported here: specify a local path',
  ],
  [{ 'log.dirs': '/a, /b,/a' }, 'log.dirs=/a,/b,/a (createBroker): must not list a directory twice'],
  [{ 'log.dirs': '' }, 'log.dirs= (createBroker): must list at least one directory'],
  [
    { listeners: 'INTERNAL://:9093' },
    'listeners (createBroker) contains INTERNAL://:9093, whose name has no security protocol: add INTERNAL:PLAINTEXT to listener.security.protocol.map',
  ],
  [
    { 'group.min.session.timeout.ms': 9_000_000 },
    'group.min.session.timeout.ms=9000000 (createBroker): must not exceed group.max.session.timeout.ms=1800000',
  ],
  [
    { 'loggerhead.kv.compaction.mode': 'revision', 'loggerhead.kv.compaction.retention': '5m' },
    'loggerhead.kv.compaction.retention=5m (createBroker): must be a whole number, because of loggerhead.kv.compaction.mode=revision (createBroker)',
  ],
  [
    bearerLogins,
    'sasl.oauthbearer.jwks.endpoint.url for the listener SASL_PLAINTEXT: must be set when OAUTHBEARER is enabled. For development, loggerhead.oauthbearer.unsigned.enable=true accepts unsigned tokens',
  ],
  [
    {
      ...bearerLogins,
      'loggerhead.oauthbearer.unsigned.enable': true,
      'sasl.oauthbearer.jwks.endpoint.url': 'https://id.example/keys',
    },
    'sasl.oauthbearer.jwks.endpoint.url for the listener SASL_PLAINTEXT: must not be set together with loggerhead.oauthbearer.unsigned.enable=true',
  ],
  ...(['audience', 'issuer'] as const).map((claim): [Record<string, string>, string] => [
    {
      ...bearerLogins,
      'sasl.oauthbearer.jwks.endpoint.url': 'https://id.example/keys',
      [`sasl.oauthbearer.expected.${claim === 'issuer' ? 'audience' : 'issuer'}`]: 'given',
    },
    `sasl.oauthbearer.expected.${claim} for the listener SASL_PLAINTEXT: must be set, or tokens meant for others would be accepted. To accept them anyway, set sasl.oauthbearer.allow.unverified.${claim}=true`,
  ]),
])('refuses settings that contradict each other: %o', (overrides, problem) => {
  expect(problemsOf({ overrides })).toEqual([problem])
})

test('the settings for tokens also count with the prefix of the mechanism', () => {
  const prefix = 'listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer'
  const config = loadConfig({
    overrides: {
      ...bearerLogins,
      'sasl.oauthbearer.expected.audience': 'kafka,others',
      [`${prefix}.jwks.endpoint.url`]: 'https://id.example/keys',
      [`${prefix}.expected.audience`]: 'kafka',
      [`${prefix}.expected.issuer`]: 'us',
    },
  })
  expect(config.valueFor('SASL_PLAINTEXT', 'sasl.oauthbearer.expected.audience')).toEqual(['kafka'])
})

test('warns of signed tokens whose audience the operator does not want checked', () => {
  const signed = {
    ...bearerLogins,
    'sasl.oauthbearer.jwks.endpoint.url': 'https://id.example/keys',
    'sasl.oauthbearer.expected.issuer': 'us',
    'sasl.oauthbearer.allow.unverified.audience': true,
  }
  const warningsOf = (overrides: typeof signed) =>
    loadConfig({ overrides }).notices.filter(({ level }) => level === 'warn')
  expect(warningsOf(signed)).toMatchObject([
    { text: expect.stringContaining('set sasl.oauthbearer.expected.audience') },
  ])
  const checked = { ...signed, 'sasl.oauthbearer.expected.audience': 'kafka' }
  expect(warningsOf(checked)).toEqual([])
})

test('broker.id is the node’s id when node.id is not set', () => {
  expect(loadConfig({ overrides: { 'broker.id': 7 } }).nodeId).toBe(7)
})

test('keeps unknown settings, and logs which settings are ignored', () => {
  const config = loadConfig({
    files: file('plugin.server=host:1\nnum.io.threads=16\nnum.network.threads=3\nearly.start.listeners=x'),
    env: { KAFKA_FOO: 'secret' },
  })
  expect(config.text('plugin.server')).toBe('host:1')
  expect(config.notices).toEqual([
    {
      level: 'warn',
      text: 'unknown settings, kept but ignored: plugin.server (server.properties:1), foo (KAFKA_FOO)',
    },
    {
      level: 'warn',
      text: 'settings that have no effect in this version: early.start.listeners (server.properties:4)',
    },
    { level: 'info', text: 'settings that do not apply to Loggerhead: num.io.threads (server.properties:2)' },
  ])
})

test('accepts the settings of a compose file with one node', () => {
  const config = loadConfig({
    env: {
      KAFKA_NODE_ID: '1',
      KAFKA_PROCESS_ROLES: 'broker,controller',
      KAFKA_LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9093,BROKER://0.0.0.0:9094',
      KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:32768,BROKER://kafka:9094',
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
      KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
      KAFKA_INTER_BROKER_LISTENER_NAME: 'BROKER',
      KAFKA_CONTROLLER_QUORUM_VOTERS: '1@localhost:9093',
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
      KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: '9223372036854775807',
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: '0',
    },
  })
  expect(config.listeners.map(({ name, advertised }) => [name, advertised])).toEqual([
    ['PLAINTEXT', { host: 'localhost', port: 32768 }],
    ['BROKER', { host: 'kafka', port: 9094 }],
  ])
})

test('warns of replication factors that one broker cannot provide', () => {
  const config = loadConfig({
    env: {
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '3',
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: '3',
      KAFKA_DEFAULT_REPLICATION_FACTOR: '2',
    },
  })
  expect(config.notices.map(({ level, text }) => `${level}: ${text}`)).toEqual([
    'warn: offsets.topic.replication.factor=3 (KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR) requires more brokers than this one: consumer groups are refused until __consumer_offsets can be created; set it to 1',
    'warn: transaction.state.log.replication.factor=3 (KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR) requires more brokers than this one: transactions are refused until __transaction_state can be created; set it to 1',
    'warn: default.replication.factor=2 (KAFKA_DEFAULT_REPLICATION_FACTOR) requires more brokers than this one: topics without an explicit replication factor are refused; set it to 1',
  ])
})

test('development mode changes the defaults for syncs and new groups', () => {
  const dev = loadConfig({ flags: [{ name: 'loggerhead.dev', text: 'true', flag: '--dev' }] })
  expect(dev.value('log.flush.interval.messages')).toBe(Infinity)
  expect(dev.value('group.initial.rebalance.delay.ms')).toBe(0)
  const given = loadConfig({
    env: { KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: '5' },
    overrides: { 'loggerhead.dev': true },
  })
  expect(given.value('log.flush.interval.messages')).toBe(5)
})

test('refuses a wrong advertised host', () => {
  const hostOf = (text: string) =>
    loadConfig({ env: { LOGGERHEAD_ADVERTISED_HOST: text } }).listeners[0]?.advertised
  expect(hostOf('kafka.example')).toEqual({ host: 'kafka.example', port: 9092 })
  expect(hostOf('2001:db8::1')).toEqual({ host: '2001:db8::1', port: 9092 })
  expect(hostOf('')).toBeNull()
  for (const text of ['kafka:9092', '0.0.0.0', '::', 'PLAINTEXT://kafka:9092'])
    expect(() => hostOf(text), text).toThrow('must be a host name or address that clients can reach')
})
