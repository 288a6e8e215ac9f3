import { describe, expect, test } from 'vitest'
import { type Config, loadConfig } from './load.ts'
import { derivedClusterId, type QuorumConfig, registeredAddress } from './quorum.ts'

/** The variables of one of three nodes, as in the examples of Apache Kafka's container image. */
const node = (id: number, more: Record<string, string | undefined> = {}): NodeJS.ProcessEnv => ({
  KAFKA_NODE_ID: String(id),
  KAFKA_PROCESS_ROLES: 'broker,controller',
  KAFKA_LISTENERS: 'PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092',
  KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://kafka-${id}:19092,PLAINTEXT_HOST://localhost:${9091 + id}`,
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT',
  KAFKA_INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
  KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
  KAFKA_CONTROLLER_QUORUM_VOTERS: '1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093',
  LOGGERHEAD_CLUSTER_SECRET: 'turtle',
  ...more,
})

const load = (env: NodeJS.ProcessEnv): Config => loadConfig({ env })
const quorumOf = (env: NodeJS.ProcessEnv): QuorumConfig => load(env).quorum!
const warningsOf = (env: NodeJS.ProcessEnv) =>
  load(env)
    .notices.filter(({ level }) => level === 'warn')
    .map(({ text }) => text)

describe('the nodes of the cluster', () => {
  test('connect to the listener CONTROLLER if no setting names one', () => {
    expect(quorumOf(node(2, { KAFKA_CONTROLLER_LISTENER_NAMES: undefined }))).toEqual(quorumOf(node(2)))
  })

  test('come from the variables that start a cluster of Apache Kafka', () => {
    expect(quorumOf(node(2))).toEqual({
      servers: [1, 2, 3].map(id => ({ nodeId: id, host: `kafka-${id}`, port: 9093 })),
      listener: {
        name: 'CONTROLLER',
        protocol: 'PLAINTEXT',
        host: '',
        port: 9093,
        bindHosts: [''],
        advertised: null,
      },
      secret: 'turtle',
      seeds: [],
      mayFound: true,
      address: { host: 'kafka-2', port: 9093 },
    })
    const { listeners, notices } = load(node(2))
    expect(listeners.map(({ name }) => name)).toEqual(['PLAINTEXT', 'PLAINTEXT_HOST'])
    expect(notices.filter(({ text }) => /controller|alone/i.test(text))).toEqual([])
  })

  test('come from the bootstrap servers if there are no voters, and then have no ids', () => {
    const env = {
      KAFKA_CONTROLLER_QUORUM_VOTERS: '',
      KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: '[::1]:9093, b:9093',
    }
    expect(quorumOf(node(7, env)).servers).toEqual([
      { nodeId: null, host: '::1', port: 9093 },
      { nodeId: null, host: 'b', port: 9093 },
    ])
  })

  const seeded = (server: string) => ({
    KAFKA_CONTROLLER_QUORUM_VOTERS: '',
    KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: server,
    LOGGERHEAD_CLUSTER_SECRET: undefined,
  })

  test('a node runs alone if the settings name only that node, unless a secret lets others join', () => {
    const one = { ...seeded('a:1,b:1'), KAFKA_CONTROLLER_QUORUM_VOTERS: '1@kafka-1:9093' }
    for (const env of [one, seeded('kafka-1:9093'), seeded('localhost:9093')]) {
      expect(load(node(1, env)).quorum).toBeNull()
      expect(quorumOf(node(1, { ...env, LOGGERHEAD_CLUSTER_SECRET: 's' })).mayFound).toBe(true)
    }
    expect(load({}).quorum).toBeNull()
  })

  test('a node that the voters do not list joins them, and never founds a cluster', () => {
    expect(quorumOf(node(4))).toMatchObject({ mayFound: false, address: { host: 'kafka-4', port: 9093 } })
  })

  test('a single bootstrap server on another host or port is a seed, and its cluster always syncs', () => {
    for (const server of ['kafka-1:9093', 'localhost:19093'])
      expect(load(node(2, seeded(server))).isInCluster).toBe(true)
  })

  test('a node that joins without a listener for controllers gets one on a free port', () => {
    const env = { ...seeded('localhost:9093'), KAFKA_NODE_ID: '2' }
    expect(quorumOf(env)).toMatchObject({ mayFound: false, listener: { host: 'localhost', port: 0 } })
  })
})

describe('the start is refused', () => {
  const voters = (text: string) => ({ KAFKA_CONTROLLER_QUORUM_VOTERS: text })
  const cases: [why: string, env: Record<string, string | undefined>, message: string][] = [
    [
      'a voter without an id',
      voters('1@a:9093,b:9093'),
      'controller.quorum.voters (KAFKA_CONTROLLER_QUORUM_VOTERS) contains b:9093: must be ID@HOST:PORT, such as 1@kafka-1:9093',
    ],
    ['a port that does not exist', voters('1@a:0,2@b:9093'), 'contains 1@a:0: must be ID@HOST:PORT'],
    ['an id above 2^31−1', voters('1@a:9093,2147483648@b:9093'), 'contains 2147483648@b:9093: must be'],
    [
      'a bootstrap server with an id',
      { ...voters(''), KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: '1@a:9093,2@b:9093' },
      'controller.quorum.bootstrap.servers (KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS) contains 1@a:9093: must be HOST:PORT, such as kafka-1:9093',
    ],
    ['an id that occurs twice', voters('1@a:9093,1@b:9093'), 'contains id 1 twice: list every node once'],
    [
      'an address that occurs twice',
      voters('1@a:9093,2@a:9093'),
      'contains a:9093 twice: list every node once',
    ],
    [
      'a listener for clients on a dedicated controller',
      { KAFKA_PROCESS_ROLES: 'controller' },
      'contains PLAINTEXT://:19092, but a controller-only node does not serve clients',
    ],
    [
      'no id',
      { KAFKA_NODE_ID: undefined },
      'node.id must be set in a cluster, to a different number on each node',
    ],
    [
      'a voter that is only a broker',
      { KAFKA_PROCESS_ROLES: 'broker' },
      'process.roles (KAFKA_PROCESS_ROLES) is broker, but controller.quorum.voters lists this node: add the controller role',
    ],
    [
      'no name of the controller listener',
      {
        KAFKA_LISTENERS: 'PLAINTEXT://:19092,PLAINTEXT_HOST://:9092',
        KAFKA_CONTROLLER_LISTENER_NAMES: undefined,
      },
      'controller.listener.names must be set in a cluster, to the name of the listener that nodes use to reach each other, such as CONTROLLER',
    ],
    [
      'a controller listener that does not exist',
      {
        KAFKA_LISTENERS: 'PLAINTEXT://:19092,PLAINTEXT_HOST://:9092',
        KAFKA_CONTROLLER_LISTENER_NAMES: 'RAFT',
      },
      'controller.listener.names (KAFKA_CONTROLLER_LISTENER_NAMES) is RAFT, but listeners does not define that name: add RAFT://:9093 to it',
    ],
    [
      'a login on the controller listener, without a secret',
      {
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP:
          'CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT',
        KAFKA_CONTROLLER_QUORUM_VOTERS: '1@localhost:1,2@localhost:2,3@localhost:3',
        LOGGERHEAD_CLUSTER_SECRET: undefined,
      },
      'contains CONTROLLER:SASL_PLAINTEXT, but nodes authenticate to each other with a shared secret, not as users: set loggerhead.cluster.secret',
    ],
  ]

  test.each(cases)('because of %s', (_why, env, message) => {
    expect(() => load(node(1, env))).toThrow(message)
  })
})

describe('the secret', () => {
  test('a node without one warns that it accepts only nodes on its own machine', () => {
    const none = { LOGGERHEAD_CLUSTER_SECRET: undefined }
    expect(warningsOf(node(1, none))).toEqual([
      'controller.quorum.voters (KAFKA_CONTROLLER_QUORUM_VOTERS) lists nodes on other machines, but without a secret this node accepts only nodes on its own machine: set loggerhead.cluster.secret (LOGGERHEAD_CLUSTER_SECRET) to the same value on every node',
    ])
    expect(quorumOf(node(1, { LOGGERHEAD_CLUSTER_SECRET: '' })).secret, 'an empty one is none').toBeNull()
    const local = { ...none, KAFKA_CONTROLLER_QUORUM_VOTERS: '1@localhost:9093,2@127.0.0.1:2,3@[::1]:3' }
    expect(warningsOf(node(1, local))).toEqual([])
  })

  test('a node with TLS needs none, and warns while it accepts nodes without TLS', () => {
    const secure = {
      LOGGERHEAD_CLUSTER_SECRET: undefined,
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'CONTROLLER:SSL,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT',
    }
    expect(warningsOf(node(1, secure))).toEqual([])
    expect(warningsOf(node(1, { ...secure, LOGGERHEAD_CLUSTER_TLS_OPTIONAL: 'true' }))).toEqual([
      'loggerhead.cluster.tls.optional=true (LOGGERHEAD_CLUSTER_TLS_OPTIONAL) accepts other nodes without TLS: remove it once all nodes use TLS',
    ])
  })
})

describe('replication', () => {
  test.each(['offsets.topic.replication.factor', 'transaction.state.log.replication.factor'] as const)(
    'by default, %s is three, or two with two nodes',
    name => {
      const factorOf = (env: NodeJS.ProcessEnv) => load(env).value(name)
      const two = { KAFKA_CONTROLLER_QUORUM_VOTERS: '1@a:1,2@b:1' }
      const five = { KAFKA_CONTROLLER_QUORUM_VOTERS: '1@a:1,2@b:1,3@c:1,4@d:1,5@e:1' }
      expect([node(1, two), node(1), node(1, five), {}].map(factorOf)).toEqual([2, 3, 3, 1])
      expect(factorOf(node(1, { [`KAFKA_${name.replaceAll('.', '_').toUpperCase()}`]: '1' }))).toBe(1)
    },
  )

  test('warns that one replica of an internal topic does not survive a lost disk', () => {
    const env = {
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: '1',
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: '1',
      KAFKA_DEFAULT_REPLICATION_FACTOR: '1',
    }
    expect(warningsOf(node(1, env))).toEqual([
      'offsets.topic.replication.factor=1 (KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR): losing one disk loses some consumer groups; set it to 3, and if __consumer_offsets already exists, run `loggerhead cluster balance --replicas 3 --topic __consumer_offsets`',
      expect.stringMatching(/^transaction.state.log.replication.factor=1 .* transactional ids;/),
      expect.stringMatching(/^share.coordinator.* share group state; .* --topic __share_group_state`$/),
    ])
    expect(warningsOf(env), 'a single broker has no choice').toEqual([])
  })

  test.each([
    'KAFKA_DEFAULT_REPLICATION_FACTOR',
    'KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR',
    'KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR',
  ])('warns that %s=2 is less available than 1', variable => {
    expect(warningsOf(node(1, { [variable]: '2' }))).toEqual([
      expect.stringContaining(`=2 (${variable}): a partition with two replicas requires both`),
    ])
  })

  test('advises three replicas only for three brokers, if it cannot count them', () => {
    const env = { KAFKA_PROCESS_ROLES: 'broker', KAFKA_DEFAULT_REPLICATION_FACTOR: '2' }
    expect(warningsOf(node(4, env))).toContainEqual(expect.stringContaining('once there are three brokers'))
  })

  test('warns that two nodes are less available than one', () => {
    expect(warningsOf(node(1, { KAFKA_CONTROLLER_QUORUM_VOTERS: '1@a:9093,2@b:9093' }))).toEqual([
      expect.stringMatching(/^controller.quorum.voters .* lists two nodes\. .*: add a third node$/),
    ])
  })

  test('warns of factors above the number of nodes', () => {
    expect(warningsOf(node(1, { KAFKA_DEFAULT_REPLICATION_FACTOR: '3' }))).toEqual([])
    expect(warningsOf(node(1, { KAFKA_DEFAULT_REPLICATION_FACTOR: '4' }))).toEqual([
      'default.replication.factor=4 (KAFKA_DEFAULT_REPLICATION_FACTOR) requires more brokers than the 3 of this cluster: topics without an explicit replication factor are refused; set it to 3',
    ])
  })
})

describe('the address that the cluster announces for a node', () => {
  const addressesOf = (env: NodeJS.ProcessEnv, boundPort = 9092) => {
    const { listeners, quorum, nodeId } = load(env)
    return listeners.map(one => registeredAddress(one, quorum!, nodeId, boundPort))
  }
  const plain = (listener: string, more: Record<string, string | undefined> = {}) =>
    node(2, {
      KAFKA_LISTENERS: `${listener},CONTROLLER://:9093`,
      KAFKA_ADVERTISED_LISTENERS: undefined,
      KAFKA_INTER_BROKER_LISTENER_NAME: undefined,
      ...more,
    })

  test('is the advertised one', () => {
    expect(addressesOf(node(2))).toEqual([
      { host: 'kafka-2', port: 19092 },
      { host: 'localhost', port: 9093 },
    ])
  })

  test('is otherwise the host of the listener, with the port that was bound', () => {
    expect(addressesOf(plain('PLAINTEXT://broker:0'), 5000)).toEqual([{ host: 'broker', port: 5000 }])
    expect(addressesOf(plain('PLAINTEXT://localhost:9092'))).toEqual([{ host: 'localhost', port: 9092 }])
    expect(addressesOf(plain('PLAINTEXT://10.0.0.2:9092'))).toEqual([{ host: '10.0.0.2', port: 9092 }])
  })

  test('is otherwise the host in controller.quorum.voters', () => {
    const open = [{ host: 'kafka-2', port: 9092 }]
    expect(addressesOf(plain('PLAINTEXT://:9092'))).toEqual(open)
    expect(addressesOf(plain('PLAINTEXT://0.0.0.0:9092'))).toEqual(open)
    const image = { LOGGERHEAD_ADVERTISED_HOST: 'localhost' }
    expect(addressesOf(plain('PLAINTEXT://:9092', image)), 'the image sets localhost').toEqual(open)
  })

  test('prevents the start if no setting contains it', () => {
    const message =
      'advertised.listeners has no address for the listener PLAINTEXT, and no other setting tells clients how to reach this node: add PLAINTEXT://HOST:PORT'
    const unnamed = { KAFKA_CONTROLLER_QUORUM_VOTERS: '1@a:9093,2@0.0.0.0:9093' }
    expect(() => load(plain('PLAINTEXT://:9092', unnamed))).toThrow(message)
    const bootstrap = {
      KAFKA_CONTROLLER_QUORUM_VOTERS: undefined,
      KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: 'a:9093,b:9093',
    }
    expect(() => load(plain('PLAINTEXT://:9092', bootstrap))).toThrow(message)
  })
})

test('all nodes derive the same cluster id, in whatever order they list the nodes', () => {
  const server = (host: string) => ({ nodeId: null, host, port: 9093 })
  const id = derivedClusterId({ servers: [server('a'), server('b')] })
  expect(id).toMatch(/^[\w][\w-]{21}$/)
  expect(derivedClusterId({ servers: [server('B'), server('a')] })).toBe(id)
  expect(derivedClusterId({ servers: [server('a'), server('c')] })).not.toBe(id)
})
