import { expect, test } from 'vitest'
import { NodeClock } from '../base/node/node-clock.ts'
import { NodeNetwork } from '../base/node/node-network.ts'
import { NodeRandom } from '../base/node/node-random.ts'
import { parseAddress } from '../client/address.ts'
import { KafkaClient } from '../client/kafka-client.ts'
import { createBroker, createCluster } from '../index.ts'

/** Returns the number of brokers that a client sees which trusts only this authority. */
async function countBrokers(address: string, authorities: string | undefined): Promise<number> {
  const context = () => ({ authorities, versions: { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const })
  const client = new KafkaClient({
    bootstrap: [parseAddress(address)!],
    world: { clock: new NodeClock(), network: new NodeNetwork(), random: new NodeRandom() },
    tls: { context, checksName: true },
  })
  try {
    await client.refresh([])
    return client.view.brokers.size
  } finally {
    await client.close()
  }
}

test('clients connect to a broker with TLS, and trust its authority', async () => {
  await using broker = await createBroker({ tls: true })
  expect(await countBrokers(broker.address, broker.authority)).toBe(1)
  await using other = await createBroker({ tls: true })
  await expect(countBrokers(broker.address, other.authority)).rejects.toThrow(/trusted CA/)
})

test('the brokers of a cluster have the same authority', async () => {
  await using cluster = await createCluster({ nodes: 2, tls: true })
  for (const address of cluster.brokers) expect(await countBrokers(address, cluster.authority)).toBe(2)
  expect(cluster.node(2).authority).toBe(cluster.authority)
})
