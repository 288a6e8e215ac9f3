/** @module-tag system */
import { expect, test } from 'vitest'
import { removeBrokers } from '../../src/cli/commands/cluster/remove.ts'
import { ConfigResourceCode } from '../../src/cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { AlterConfigs } from '../../src/protocol/messages/alter-configs.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { runOnTerminal } from '../support/clients/command-line.ts'
import { loggedLines } from '../support/fakes/logged-lines.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

const SHAPE = { brokers: 4, settings: { 'loggerhead.balance.delay.ms': 500 } }
const metadataOf = (cluster: SimulatedCluster) => cluster.brokers.get(2)!.context.cluster.metadata
const hasReplicas = (cluster: SimulatedCluster) => Boolean(metadataOf(cluster).counts.byBroker.get(1))

/** Runs `cluster remove 1`. That node has founded the cluster, and is its first controller. */
async function remove({ client }: SimulatedCluster, cancel = false): Promise<void> {
  const ran = await runOnTerminal(terminal =>
    removeBrokers({ client, terminal, options: { yes: true, cancel } }, '1'),
  )
  expect(ran).toMatchObject({ code: 0 })
}

async function createTopic(cluster: SimulatedCluster, name: string): Promise<void> {
  const topic = { name, numPartitions: 8, replicationFactor: 1, assignments: [], configs: [] }
  const { topics } = await cluster.ask(2, CreateTopics, { topics: [topic], timeoutMs: 5_000 })
  expect(topics).toMatchObject([{ errorCode: 0 }])
}

test.each(['kill', 'loseDisk'] as const)(
  'a removed broker that starts again after %s stays out, and says why, until the removal is cancelled',
  end =>
    SimulatedCluster.playOn(SHAPE, async cluster => {
      await createTopic(cluster, 'before')
      await remove(cluster)
      // Tools that use this older request replace all settings with those that they know.
      const resources = [{ resourceType: ConfigResourceCode.BROKER, resourceName: '', configs: [] }]
      await cluster.ask(2, AlterConfigs, { resources, validateOnly: false })
      const { lines, logger } = loggedLines()
      cluster.logger = logger
      cluster.hosts.get(1)![end]()
      for (const id of [2, 3, 4]) cluster.hosts.get(id)!.cutPower()
      const started = cluster.start(1)
      await Promise.all([2, 3, 4].map(id => cluster.start(id)))
      await cluster.pause(6_000)
      await createTopic(cluster, 'after')

      expect(hasReplicas(cluster)).toBe(false)
      expect(metadataOf(cluster).quorum!.voters.map(({ nodeId }) => nodeId)).not.toContain(1)
      expect((await cluster.createTopic('named', [[1]], 2)).errorCode).toBe(
        ErrorCode.INVALID_REPLICA_ASSIGNMENT,
      )
      expect(lines).toContainEqual(expect.stringMatching(/node-removed: .*cluster remove --cancel 1/))
      await remove(cluster, true)
      await started
      await cluster.until(() => hasReplicas(cluster))
    }),
)

test('a broker that was cut off during its removal learns of it, and returns without a restart', () =>
  SimulatedCluster.playOn(SHAPE, async cluster => {
    const { network } = cluster.simulation
    const others = ['broker-2', 'broker-3', 'broker-4']
    const node = cluster.brokers.get(1)!.context.cluster
    for (const other of others) network.cut('broker-1', other)
    await cluster.pause(8_000)
    const { controllerId } = cluster.brokers.get(2)!.context.cluster
    await cluster.brokers.get(controllerId)!.context.cluster.assignments.unregister(1)
    await cluster.pause(1_000)
    for (const other of others) network.heal('broker-1', other)
    await cluster.pause(6_000)
    expect([node.isRegistered, metadataOf(cluster).brokers.has(1)]).toEqual([false, false])
    await remove(cluster, true)
    await cluster.until(() => node.isRegistered)
  }))
