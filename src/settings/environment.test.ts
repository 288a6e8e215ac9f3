import { describe, expect, test } from 'vitest'
import { variableOf } from './environment.ts'
import { loadConfig } from './load.ts'

/** The settings in Loggerhead's container image, as far as they matter for these tests. */
const files = [
  {
    path: 'image',
    text: 'listeners=PLAINTEXT://:9092\nloggerhead.advertised.host=localhost\nloggerhead.container=true\n',
  },
]

const load = (env: Record<string, string>) => loadConfig({ files, env })

/** Returns the port and the advertised address of each listener. */
function placesOf(env: Record<string, string>): Record<string, [number, string | null]> {
  return Object.fromEntries(
    load(env).listeners.map(({ name, port, advertised }) => [
      name,
      [port, advertised && `${advertised.host}:${advertised.port}`],
    ]),
  )
}

/** Environment variables from popular compose files. */
const zookeeper = {
  KAFKA_BROKER_ID: '1',
  KAFKA_ZOOKEEPER_CONNECT: 'zookeeper:2181',
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
}
const kraft = {
  KAFKA_NODE_ID: '1',
  KAFKA_PROCESS_ROLES: 'broker,controller',
  KAFKA_CONTROLLER_QUORUM_VOTERS: '1@broker:29093',
  KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
  CLUSTER_ID: 'MkU3OEVBNTcwNTJENDM2Qk',
}
const hostPair = {
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT',
  KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092',
  KAFKA_INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
}
const hostPairPlaces = { PLAINTEXT: [29092, 'broker:29092'], PLAINTEXT_HOST: [9092, 'localhost:9092'] }

describe('a compose file that was made for another image', () => {
  test.each([
    ['Confluent, with ZooKeeper', { ...zookeeper, ...hostPair }, hostPairPlaces],
    ['Confluent, KRaft without listeners', { ...kraft, ...hostPair }, hostPairPlaces],
    [
      'Confluent, KRaft with listeners',
      {
        ...kraft,
        ...hostPair,
        KAFKA_LISTENERS: 'PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092',
      },
      hostPairPlaces,
    ],
    [
      'one listener under another port',
      { ...kraft, KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:19092' },
      { PLAINTEXT: [19092, 'localhost:19092'] },
    ],
    [
      'Bitnami',
      {
        ALLOW_PLAINTEXT_LISTENER: 'yes',
        KAFKA_ENABLE_KRAFT: 'yes',
        KAFKA_CFG_NODE_ID: '0',
        KAFKA_CFG_PROCESS_ROLES: 'controller,broker',
        KAFKA_CFG_LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094',
        KAFKA_CFG_ADVERTISED_LISTENERS: 'PLAINTEXT://:9092,EXTERNAL://localhost:9094',
        KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP:
          'CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT',
        KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: '0@kafka:9093',
        KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
      },
      { PLAINTEXT: [9092, ':9092'], EXTERNAL: [9094, 'localhost:9094'] },
    ],
    [
      'Bitnami, without listeners',
      { KAFKA_CFG_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9095' },
      { PLAINTEXT: [9095, 'kafka:9095'] },
    ],
    [
      'wurstmeister, by host name',
      { ...zookeeper, KAFKA_ADVERTISED_HOST_NAME: '192.168.99.100', KAFKA_CREATE_TOPICS: 'a:1:1' },
      { PLAINTEXT: [9092, '192.168.99.100:9092'] },
    ],
    [
      'wurstmeister, by host name and port',
      { ...zookeeper, KAFKA_ADVERTISED_HOST_NAME: 'localhost', KAFKA_ADVERTISED_PORT: '19092' },
      { PLAINTEXT: [9092, 'localhost:19092'] },
    ],
    [
      'wurstmeister, inside and outside',
      {
        ...zookeeper,
        KAFKA_LISTENERS: 'INSIDE://0.0.0.0:9093,OUTSIDE://0.0.0.0:9092',
        KAFKA_ADVERTISED_LISTENERS: 'INSIDE://kafka:9093,OUTSIDE://localhost:9092',
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT',
        KAFKA_INTER_BROKER_LISTENER_NAME: 'INSIDE',
      },
      { INSIDE: [9093, 'kafka:9093'], OUTSIDE: [9092, 'localhost:9092'] },
    ],
  ])('%s', (_, env, places) => {
    expect(placesOf(env)).toEqual(places)
  })
})

test('derived listeners are open at every address, for IPv6 too', () => {
  const { listeners } = load({ KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://[2001:db8::1]:9093' })
  expect(listeners).toMatchObject([
    { bindHosts: [''], port: 9093, advertised: { host: '2001:db8::1', port: 9093 } },
  ])
})

test('no derived setting overrides a mounted file', () => {
  const mounting = (text: string, env: Record<string, string>) =>
    loadConfig({ files: [...files, { path: 'mounted', text }], env }).listeners
  expect(
    mounting('listeners=PLAINTEXT://127.0.0.1:9000', {
      KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092',
    }),
  ).toMatchObject([{ bindHosts: ['127.0.0.1'], port: 9000, advertised: { host: 'kafka', port: 9092 } }])
  expect(
    mounting('advertised.listeners=PLAINTEXT://kafka:9092', { KAFKA_ADVERTISED_HOST_NAME: 'other' }),
  ).toMatchObject([{ advertised: { host: 'kafka' } }])
})

test('an empty variable is not set', () => {
  expect(
    placesOf({ KAFKA_LISTENERS: '', KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:19092' }),
  ).toEqual({ PLAINTEXT: [19092, 'localhost:19092'] })
  expect(placesOf({ KAFKA_ADVERTISED_LISTENERS: '', KAFKA_LISTENERS: '', CLUSTER_ID: '' })).toEqual({
    PLAINTEXT: [9092, 'localhost:9092'],
  })
})

test('advertised.listeners can end with a comma', () => {
  expect(placesOf({ KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:9092,' })).toEqual({
    PLAINTEXT: [9092, 'localhost:9092'],
  })
})

test('flags take precedence over derived listeners', () => {
  const env = { KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:19092' }
  const flags = [{ name: 'listeners', text: 'PLAINTEXT://:7000', flag: '--set' }]
  expect(loadConfig({ files, env, flags }).listeners).toMatchObject([{ port: 7000 }])
})

test('a problem with a derived listener names the variable it comes from', () => {
  expect(() => load({ KAFKA_ADVERTISED_LISTENERS: 'INTERNAL://kafka:9093' })).toThrow(
    'listeners (KAFKA_ADVERTISED_LISTENERS) contains INTERNAL://:9093, whose name has no security protocol',
  )
})

test.each(['CLUSTER_ID', 'KAFKA_CLUSTER_ID', 'KAFKA_KRAFT_CLUSTER_ID'])('%s is the cluster id', variable => {
  const config = load({ [variable]: 'B3lQc2gyQlNKRzh5TUpTRw==' })
  expect(config.value('loggerhead.cluster.id')).toBe('B3lQc2gyQlNKRzh5TUpTRw==')
  expect(config.origin('loggerhead.cluster.id')).toBe(variable)
  const both = load({ [variable]: 'theirs', LOGGERHEAD_CLUSTER_ID: 'ours' })
  expect(both.value('loggerhead.cluster.id')).toBe('ours')
})

test('these variables are ignored outside a container', () => {
  const env = { CLUSTER_ID: 'x', KAFKA_ADVERTISED_HOST_NAME: 'h', KAFKA_CLUSTER_ID: 'y' }
  expect(loadConfig({ env }).given.size).toBe(0)
})

test('a file for KRaft without advertised listeners serves other containers, not only the host', () => {
  const env = {
    KAFKA_CFG_LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9093',
    KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
  }
  expect(placesOf(env)).toEqual({ PLAINTEXT: [9092, null] })
  expect(placesOf({ ...env, LOGGERHEAD_ADVERTISED_HOST: 'kafka' })).toEqual({
    PLAINTEXT: [9092, 'kafka:9092'],
  })
})

test.each([
  ['ZooKeeper', zookeeper],
  ['Bitnami’s image', { ALLOW_PLAINTEXT_LISTENER: 'yes' }],
])('a file for %s without any listeners serves other containers too', (_, env) => {
  expect(placesOf(env)).toEqual({ PLAINTEXT: [9092, null] })
  const named = { ...env, KAFKA_LISTENERS: 'PLAINTEXT://:9092', KAFKA_ADVERTISED_HOST_NAME: 'events' }
  expect(placesOf(named)).toEqual({ PLAINTEXT: [9092, 'events:9092'] })
})

describe('the listener for controllers, beside one that requires a login', () => {
  const LISTENERS = 'APPS://:9092,CONTROLLER://:9093'
  const protocols = {
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP:
      'APPS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,RAFT:PLAINTEXT,QUORUM:SSL',
  }
  const bitnami = { ...protocols, KAFKA_CFG_LISTENERS: LISTENERS }
  const roles = { KAFKA_CFG_PROCESS_ROLES: 'broker,controller', KAFKA_CFG_NODE_ID: '0' }
  const voter = { KAFKA_CFG_NODE_ID: '0', KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: '0@localhost:9093' }
  const raft = { ...protocols, ...voter, KAFKA_CFG_LISTENERS: 'APPS://:9092,RAFT://:9093' }

  test.each([
    ['no setting names it, as with Bitnami’s image', bitnami],
    ['its name is in lower case', { ...bitnami, KAFKA_CFG_LISTENERS: LISTENERS.toLowerCase() }],
    ['the variable for ZooKeeper is empty', { ...bitnami, KAFKA_CFG_ZOOKEEPER_CONNECT: '' }],
    ['a file for KRaft still names ZooKeeper', { ...bitnami, ...roles, KAFKA_ZOOKEEPER_CONNECT: 'zk:2181' }],
    [
      'a file with voters still names ZooKeeper',
      { ...bitnami, ...voter, ...zookeeper, KAFKA_BROKER_ID: '0' },
    ],
    ['the variable for its name is empty', { ...bitnami, KAFKA_CFG_CONTROLLER_LISTENER_NAMES: '' }],
    ['Apache’s variable lists it', { ...protocols, KAFKA_LISTENERS: LISTENERS }],
    [
      'it is only advertised',
      { ...protocols, KAFKA_CFG_ADVERTISED_LISTENERS: 'APPS://h:9092,CONTROLLER://h:9093' },
    ],
  ])('is closed to clients if %s', (_, env) => {
    expect(Object.keys(placesOf(env))).toEqual(['APPS'])
  })

  test('is closed to clients if a file lists it, outside a container too', () => {
    const text = `listeners=${LISTENERS}\ncontroller.listener.names=`
    const { listeners } = loadConfig({ files: [{ path: 'server.properties', text }], env: protocols })
    expect(listeners.map(({ name }) => name)).toEqual(['APPS'])
  })

  test.each([
    ['is misspelt', { ...bitnami, KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'CONTROLER' }],
    [
      'is misspelt on a node that is only a broker',
      { ...bitnami, KAFKA_PROCESS_ROLES: 'broker', KAFKA_CONTROLLER_LISTENER_NAMES: 'X' },
    ],
    ['has quotes', { ...bitnami, KAFKA_CFG_CONTROLLER_LISTENER_NAMES: '"CONTROLLER"' }],
    ['is that of no listener', { ...raft, KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'CONTROLLER' }],
    [
      'is that of another listener',
      {
        ...bitnami,
        KAFKA_CFG_LISTENERS: `${LISTENERS},RAFT://:9094`,
        KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'RAFT',
      },
    ],
    [
      'is misspelt in a file that still names ZooKeeper',
      { ...bitnami, ...zookeeper, KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'CONTROLER' },
    ],
    ['is missing, although it has the port of the voter', raft],
    [
      'is misspelt beside a correct one',
      {
        ...bitnami,
        KAFKA_CFG_LISTENERS: `${LISTENERS},RAFT://:9094`,
        KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'CONTROLER,RAFT',
      },
    ],
    [
      'is missing, and the default is another one than that of the voter',
      { ...raft, KAFKA_CFG_LISTENERS: 'APPS://:9092,RAFT://:9093,CONTROLLER://:9094' },
    ],
  ])('stops the start if its name %s', (_, env) => {
    expect(() => load(env)).toThrow(/controller\.listener\.names.* so clients could use \w+:\/\/:9093/)
  })

  const unmarked = { ...protocols, KAFKA_LISTENERS: 'APPS://:9092,RAFT://:9094' }
  const misspelt = { ...unmarked, KAFKA_CONTROLLER_LISTENER_NAMES: 'RAFTT' }
  const withoutLogin = { KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: 'APPS:PLAINTEXT,RAFT:PLAINTEXT' }

  test.each([
    ['the name is misspelt', misspelt],
    ['a controller has no name for it', { ...unmarked, ...roles }],
    ['a voter has no name for it, and its port is mapped', { ...unmarked, ...voter }],
    ['it is advertised', { ...misspelt, KAFKA_ADVERTISED_LISTENERS: 'APPS://h:9092,RAFT://h:9094' }],
    [
      'the node joins a cluster',
      { ...unmarked, KAFKA_NODE_ID: '4', KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: 'other:9093' },
    ],
    [
      'a broker has a listener whose name has no security protocol',
      { ...misspelt, KAFKA_PROCESS_ROLES: 'broker' },
    ],
    [
      'only one of two names is misspelt',
      {
        ...unmarked,
        KAFKA_LISTENERS: 'APPS://:9092,RAFT://:9094,CONTROLLER://:9093',
        KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER,RAFTT',
      },
    ],
    [
      'clients have no login, but must be on this machine',
      { ...misspelt, ...withoutLogin, KAFKA_LISTENERS: 'APPS://localhost:9092,RAFT://:9094' },
    ],
  ])('stops the start if nothing shows which one it is, and %s', (_, env) => {
    expect(() => load(env)).toThrow(/controller\.listener\.names.* if it is one of APPS, RAFT, .* add /)
  })

  test.each([
    ['knows nothing of controllers', unmarked],
    ['requires a login on no listener', { ...misspelt, ...withoutLogin }],
    [
      'requires a login on all listeners',
      { ...misspelt, KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: 'APPS:SASL_PLAINTEXT,RAFT:SASL_PLAINTEXT' },
    ],
  ])('is not looked for in a file that %s', (_, env) => {
    expect(Object.keys(placesOf(env))).toEqual(['APPS', 'RAFT'])
  })

  test.each([
    ['CONTROLER,RAFT', 'replace CONTROLER with CONTROLLER'],
    ['CONTROLLER,RAFTT', 'replace RAFTT with its name'],
    ['RAFT', 'add CONTROLLER to this setting'],
  ])('has a remedy that keeps the correct names of %s', (names, remedy) => {
    const env = { KAFKA_LISTENERS: `${LISTENERS},RAFT://:9094`, KAFKA_CONTROLLER_LISTENER_NAMES: names }
    expect(() => load({ ...protocols, ...env })).toThrow(remedy)
  })

  test('is not one whose name only ends with CONTROLLER', () => {
    const env = {
      KAFKA_CFG_LISTENERS: 'MY-CONTROLLER://:9093',
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: 'MY-CONTROLLER:PLAINTEXT',
    }
    expect(Object.keys(placesOf(env))).toEqual(['MY-CONTROLLER'])
  })

  test('does not exist in a file for ZooKeeper, whose listeners all serve clients', () => {
    expect(Object.keys(placesOf({ ...bitnami, ...zookeeper }))).toEqual(['APPS', 'CONTROLLER'])
  })

  const joining = {
    KAFKA_PROCESS_ROLES: 'broker',
    KAFKA_NODE_ID: '0',
    KAFKA_LISTENERS: 'APPS://here:9092,RAFT://here:9093',
    KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: 'other:9093',
    LOGGERHEAD_CLUSTER_SECRET: 'turtle',
  }

  test.each([
    ['has one listener', { ...voter, KAFKA_LISTENERS: 'APPS://:9093' }, ['APPS']],
    ['is only a broker, even on the port that another host has for controllers', joining, ['APPS', 'RAFT']],
    [
      'advertises it, but whose listeners --port has replaced',
      { KAFKA_LISTENERS: 'APPS://:9095', KAFKA_ADVERTISED_LISTENERS: 'APPS://here:9095,QUORUM://here:9093' },
      ['APPS'],
    ],
  ])('may be missing on a node that %s', (_, env, served) => {
    const named = { ...protocols, ...env, KAFKA_CONTROLLER_LISTENER_NAMES: 'QUORUM' }
    expect(Object.keys(placesOf(named))).toEqual(served)
  })
})

describe('a value for an older version of Kafka', () => {
  const standard = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'

  test.each([
    ['authorizer.class.name', 'kafka.security.authorizer.AclAuthorizer', standard],
    ['authorizer.class.name', 'kafka.security.auth.SimpleAclAuthorizer', standard],
    ['ssl.enabled.protocols', 'TLSv1.2, TLSv1.1,TLSv1', 'TLSv1.2'],
    ['listener.name.outside.ssl.enabled.protocols', 'TLSv1,TLSv1.3', 'TLSv1.3'],
    ['ssl.endpoint.identification.algorithm', 'HTTPS', 'https'],
    ['ssl.protocol', 'SSL', 'TLS'],
    ['controller.quorum.voters', '1@:9093', '1@localhost:9093'],
  ])('is translated in a container only: %s=%s', (name, given, used) => {
    const env = { [variableOf(name)]: given }
    expect(load(env).text(name)).toBe(used)
    expect(() => loadConfig({ env })).toThrow(variableOf(name))
  })

  test.each([
    ['KAFKA_AUTHORIZER_CLASS_NAME', 'com.example.AclAuthorizer'],
    ['KAFKA_SSL_ENABLED_PROTOCOLS', 'TLSv1,TLSv1.1'],
  ])('is refused if nothing has the same effect: %s=%s', (variable, text) => {
    expect(() => load({ [variable]: text })).toThrow(`${text} (${variable})`)
  })

  test('that lets ZooKeeper choose the id selects the default', () => {
    expect(load({ ...zookeeper, KAFKA_BROKER_ID: '-1' }).nodeId).toBe(load({}).nodeId)
  })
})

test('a misspelled map of protocols stops the start only if it asks for protection', () => {
  for (const text of ['PLAINTEXT', 'INSIDE:PLAINTEXT, OUTSIDE:PLAINTEXT'])
    expect(placesOf({ KAFKA_LISTENER_SECURITY_PROTOCOL: text })).toEqual(placesOf({}))
  for (const text of ['SSL', 'SASL_PLAINTEXT', 'INSIDE:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT'])
    expect(() => load({ KAFKA_LISTENER_SECURITY_PROTOCOL: text })).toThrow(
      'did you mean KAFKA_LISTENER_SECURITY_PROTOCOL_MAP?',
    )
})

describe('a cluster that cannot form', () => {
  const warningsOf = (env: Record<string, string>) =>
    load(env)
      .notices.flatMap(({ level, text }) => (level === 'warn' ? text : []))
      .join('\n')
  const member = {
    ...kraft,
    KAFKA_CONTROLLER_QUORUM_VOTERS: '1@a:9093,2@b:9093,3@c:9093',
    KAFKA_LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9093',
  }

  test('without ZooKeeper gets a warning that names the settings for KRaft', () => {
    expect(warningsOf(zookeeper)).toMatch(/KAFKA_ZOOKEEPER_CONNECT.* runs alone.* controller.quorum.voters/)
    expect(warningsOf({ ...zookeeper, ...member })).not.toContain('runs alone')
  })

  test('because it listens only on the loopback of its container gets a warning', () => {
    expect(warningsOf({ KAFKA_LISTENERS: 'PLAINTEXT://localhost:9092' })).toContain('only loopback addresses')
    expect(warningsOf({ KAFKA_LISTENERS: 'PLAINTEXT://:9092' })).not.toContain('loopback')
  })

  test('because a voter listens on another port gets a warning with both ports', () => {
    const moved = { ...member, KAFKA_LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9095' }
    expect(warningsOf(moved)).toContain(
      'lists this node as a:9093, but its listener CONTROLLER uses port 9095',
    )
    const forwarded = { ...moved, KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://a:9092,CONTROLLER://a:9093' }
    for (const env of [member, forwarded]) expect(warningsOf(env)).not.toContain('lists this node')
  })
})
