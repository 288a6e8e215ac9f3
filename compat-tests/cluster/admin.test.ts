/**
 * Administers a cluster: with the Java client, with Kafka's tools, and with single requests to each node.
 * Whichever node a client asks, the change takes effect on all of them.
 */
import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'
import { AlterClientQuotas } from '../../src/protocol/messages/alter-client-quotas.ts'
import { CreatePartitions } from '../../src/protocol/messages/create-partitions.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { DeleteTopics } from '../../src/protocol/messages/delete-topics.ts'
import { DescribeClientQuotas } from '../../src/protocol/messages/describe-client-quotas.ts'
import { DescribeConfigs } from '../../src/protocol/messages/describe-configs.ts'
import { DescribeTopicPartitions } from '../../src/protocol/messages/describe-topic-partitions.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/messages/incremental-alter-configs.ts'
import { ZERO_UUID } from '../../src/protocol/schema.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import {
  ask,
  type Cluster,
  createTopic,
  partitionsOf,
  whenInSync,
} from '../../test/support/harness/kraft-cluster.ts'
import { runOrThrow, until } from '../../test/support/harness/process.ts'
import { cliFor } from '../cli/command.ts'
import { tool } from '../kafka-tools/tool.ts'
import { clusterSuite } from '../support/cluster-scenario.ts'

/** The type of topics in requests about settings. */
const TOPIC = 2
const program = fileURLToPath(new URL('Administer.java', import.meta.url))
/** The answers that the Java client gets from a cluster. */
const administered = {
  'replicas by default': 3,
  assigned: 'done',
  'unknown node': 'InvalidReplicaAssignmentException',
  'node twice': 'InvalidReplicaAssignmentException',
  'too many replicas': 'InvalidReplicationFactorException',
  'no replicas': 'InvalidReplicationFactorException',
  extended: 'done',
  'extended by assignment': 'done',
  'extended with fewer replicas': 'InvalidReplicaAssignmentException',
  'replicas as assigned': [
    [2, 3],
    [3, 1],
    [1, 2],
  ],
  'racks differ': true,
  'all in sync': true,
  'partitions in pages': { many: 7, racks: 12 },
  nodes: ['1 near', '2 near', '3 far'],
  'controller is a node': true,
  voters: [1, 2, 3],
  observers: 0,
  'leader votes': true,
  'voters follow': true,
  endpoints: ['1 CONTROLLER', '1 CONTROLLER', '1 CONTROLLER'],
  deleted: 'done',
  begins: [4, 5, 6],
  ends: [10, 10, 10],
}
const racks = (nodeId: number) => ({ 'broker.rack': nodeId < 3 ? 'near' : 'far' })

/** Asks all nodes the same, and returns their one answer. Fails if they differ. */
async function agreed<T>({ nodes }: Cluster, ask: (node: Endpoint) => Promise<T>): Promise<T> {
  const [first, ...others] = await Promise.all(nodes.map(ask))
  for (const other of others) expect(other).toEqual(first)
  return first!
}

/** Makes all kinds of changes through one node. All nodes must know each change when it is acknowledged. */
async function changeThrough(cluster: Cluster, node: Endpoint, name: string): Promise<void> {
  const timeoutMs = 10_000
  // The replicas that are in sync change by themselves, and the nodes hear of it one after another.
  const partitions = () =>
    agreed(cluster, async one => (await partitionsOf(one, name)).map(({ isrNodes: _, ...rest }) => rest))
  const topic = { name, numPartitions: 2, replicationFactor: 3, assignments: [], configs: [] }
  await ask(node, CreateTopics, 7, { topics: [topic], timeoutMs })
  expect((await partitions()).map(({ errorCode }) => errorCode)).toEqual([0, 0])

  await ask(node, CreatePartitions, 3, {
    topics: [{ name, count: 5, assignments: null }],
    timeoutMs,
    validateOnly: false,
  })
  expect(await partitions()).toHaveLength(5)
  const leaders = await agreed(cluster, async one => {
    const { topics } = await ask(one, DescribeTopicPartitions, 0, { topics: [{ name }] })
    return topics[0]!.partitions.map(({ leaderId }) => leaderId)
  })
  expect(leaders).not.toContain(-1)

  const configs = [{ name: 'retention.ms', configOperation: 0, value: '123456' }]
  const resource = { resourceType: TOPIC, resourceName: name }
  await ask(node, IncrementalAlterConfigs, 1, { resources: [{ ...resource, configs }], validateOnly: false })
  const asked = { resources: [{ ...resource, configurationKeys: ['retention.ms'] }] }
  const { results } = await agreed(cluster, one => ask(one, DescribeConfigs, 4, asked))
  expect(results[0]!.configs[0]!.value).toBe('123456')

  const entity = [{ entityType: 'client-id', entityName: name }]
  const ops = [{ key: 'producer_byte_rate', value: 1e6, remove: false }]
  await ask(node, AlterClientQuotas, 1, { entries: [{ entity, ops }], validateOnly: false })
  const components = [{ entityType: 'client-id', matchType: 0, match: name }]
  const quotas = await agreed(cluster, one => ask(one, DescribeClientQuotas, 1, { components, strict: true }))
  expect(quotas.entries).toEqual([{ entity, values: [{ key: 'producer_byte_rate', value: 1e6 }] }])

  await ask(node, DeleteTopics, 6, { topics: [{ name, topicId: ZERO_UUID }], timeoutMs })
  expect(await partitions()).toEqual([])
}

clusterSuite(
  'cluster admin',
  scenario => {
    scenario(
      'the Java client administers a cluster',
      async ({ bootstrap }) => {
        await ensureKafkaJars()
        const stdout = await runOrThrow('java', javaArguments(program, [bootstrap]), { timeoutMs: 150_000 })
        const answers = JSON.parse(stdout)
        expect(answers).toEqual(administered)
        return answers
      },
      { timeoutMs: 160_000 },
    )

    scenario(
      'preferred leaders take over when kafka-leader-election asks for it',
      async cluster => {
        await createTopic(cluster, 'elected', {
          assignments: [
            [1, 2, 3],
            [2, 3, 1],
            [3, 1, 2],
          ],
        })
        await cluster.node(2).stop()
        const leaders = async () => (await partitionsOf(cluster.node(1), 'elected')).map(one => one.leaderId)
        await until('another leader', async () => !(await leaders()).some(id => id === 2 || id === -1))
        const elect = async (type: string) => {
          const args = ['--election-type', type, '--topic', 'elected', '--partition', '1']
          const { rows } = await tool('kafka-leader-election', cluster.bootstrap, args)
          return /\w+Exception|Successfully completed|already elected/.exec(rows.flat().join(' '))?.[0]
        }
        const whileAway = await elect('preferred')
        await cluster.node(2).start()
        await whenInSync(cluster, 'elected')
        const answers = [
          whileAway,
          await elect('unclean'),
          await elect('preferred'),
          await elect('preferred'),
        ]
        expect(answers).toEqual([
          'PreferredLeaderNotAvailableException',
          'already elected',
          'Successfully completed',
          'already elected',
        ])
        await until('the preferred leader', async () => (await leaders())[1] === 2)
      },
      { timeoutMs: 120_000 },
    )

    scenario('Kafka’s tools describe topics and the quorum', async cluster => {
      await createTopic(cluster, 'described', { assignments: [[3, 1, 2]] })
      const { rows } = await tool('kafka-topics', cluster.bootstrap, ['--describe', '--topic', 'described'])
      expect(rows[0]!.join(' ')).toMatch('PartitionCount: 1 ReplicationFactor: 3')
      expect(rows[1]!.join(' ')).toMatch(/Partition: 0 Leader: 3 Replicas: 3,1,2 Isr: \d,\d,\d/)
      const describe = async (what: string) =>
        (await tool('kafka-metadata-quorum', cluster.bootstrap, ['describe', what])).rows
      const status = (await describe('--status')).map(([name]) => name)
      const [header, ...replicas] = await describe('--replication')
      expect(replicas.map(row => row[0]).toSorted()).toEqual(['1', '2', '3'])
      expect(replicas.map(row => row.at(-1)).toSorted()).toEqual(['Follower', 'Follower', 'Leader'])
      return { status, header }
    })

    scenario(
      'topic describe counts each key once, whichever nodes have it',
      async cluster => {
        await createTopic(cluster, 'keyed', {
          assignments: [
            [1, 2, 3],
            [2, 3, 1],
            [3, 1, 2],
          ],
        })
        const cli = cliFor(cluster.bootstrap)
        const sent = await cli(
          ['produce', 'keyed', '-f', '%p %k %v\\n'],
          '0 a 1\n1 a 1\n1 b 1\n2 b 1\n2 c 1\n',
        )
        expect(sent).toMatchObject({ code: 0 })
        await until('the keys of all partitions', async () => {
          const [described] = (await cli(['topic', 'describe', 'keyed', '--json'])).lines
          const [{ keys, allKeysCounted }] = described as [{ keys: number; allKeysCounted: boolean }]
          return allKeysCounted && keys === 3
        })
      },
      { loggerheadOnly: 'Apache Kafka does not count keys' },
    )

    scenario(
      'a change through any node takes effect on all nodes',
      async cluster => {
        for (const [index, node] of cluster.nodes.entries()) await changeThrough(cluster, node, `by-${index}`)
      },
      { loggerheadOnly: 'the nodes of Apache Kafka learn of a change a little later' },
    )
  },
  racks,
)
