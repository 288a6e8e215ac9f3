import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'

test('a broker that becomes the controller while it waits for one serves the request itself', () =>
  SimulatedCluster.play(async cluster => {
    const { controllerId } = cluster.brokers.get(1)!.context.cluster
    const others = [1, 2, 3].filter(id => id !== controllerId).map(id => cluster.brokers.get(id)!.context)
    cluster.hosts.get(controllerId)!.kill()
    await cluster.until(() => others.every(other => other.cluster.controllerId < 0))
    const wanted = { partitions: 1, replicationFactor: 1, configs: [] }
    const topics = await Promise.all(
      others.map((other, at) => other.topicCreation.createOnUse(`t${at}`, wanted)),
    )
    expect(topics.map(({ name }) => name)).toEqual(['t0', 't1'])
  }))
