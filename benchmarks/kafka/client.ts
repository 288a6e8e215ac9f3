/** Connects the project's own client to brokers, for rows that must follow leaders and coordinators. */

import { NodeClock } from '../../src/base/node/node-clock.ts'
import { NodeNetwork } from '../../src/base/node/node-network.ts'
import { NodeRandom } from '../../src/base/node/node-random.ts'
import { type ClientOptions, KafkaClient } from '../../src/client/kafka-client.ts'
import { isServing } from '../../test/support/harness/broker.ts'
import { until } from '../../test/support/harness/process.ts'
import type { Broker, BrokerNode } from '../brokers.ts'

const host = '127.0.0.1'

export const world = {
  clock: new NodeClock({ keepsAlive: true }),
  network: new NodeNetwork(),
  random: new NodeRandom(),
}

export const addressesOf = (nodes: readonly BrokerNode[]) =>
  nodes.map(({ place }) => ({ host, port: place.port }))

export const connect = ({ nodes }: Broker) => clientOf(addressesOf(nodes))

/** Connects to the broker at `HOST:PORT`. */
export function connectTo(address: string) {
  const { hostname, port } = new URL(`kafka://${address}`)
  return clientOf([{ host: hostname, port: Number(port) }])
}

function clientOf(bootstrap: ClientOptions['bootstrap']): KafkaClient & AsyncDisposable {
  const client = new KafkaClient({ bootstrap, world, timeoutMs: 60_000 })
  return Object.assign(client, { [Symbol.asyncDispose]: async () => client.close() })
}

/** Starts a node that was killed, and waits until it serves clients. */
export async function restart(node: BrokerNode): Promise<void> {
  await Promise.race([
    node.launch(),
    until('the node to serve', () => isServing(host, node.place.port), 120_000),
  ])
}
