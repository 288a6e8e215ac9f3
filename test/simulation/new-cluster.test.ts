/** Starts new clusters in a simulation, and measures the simulated time until they serve clients. */
import { expect, test } from 'vitest'
import { silentLogger } from '../../src/base/logger.ts'
import { startBroker } from '../../src/broker/broker.ts'
import { nodeConfigOf, peerHostOf } from '../../src/embedded/cluster-options.ts'
import { SimulatedHost, Simulation } from '../support/harness/simulation/simulation.ts'

const NODE_IDS = [1, 2, 3]

test('a new cluster elects its first controller as soon as the brokers know each other', {
  tags: 'system',
}, async () => {
  const times: number[] = []
  for (let seed = 1; seed <= 10; seed++) {
    const simulation = new Simulation(seed)
    const brokers = NODE_IDS.map(nodeId => {
      const config = nodeConfigOf(
        {},
        {
          nodeId,
          nodeIds: NODE_IDS,
          ports: { clients: 9092, services: {} },
        },
      )
      const world = new SimulatedHost(simulation, peerHostOf(nodeId)).boot()
      return startBroker({ ...world, config, logger: silentLogger })
    })
    await simulation.schedule.finish(Promise.all(brokers))
    times.push(simulation.schedule.now)
  }
  expect(Math.max(...times)).toBeLessThan(200)
})
