/** Lets the workload of the schema registry call the simulated brokers over HTTP. */
import { withTimeout } from '../../src/base/clock.ts'
import type { Network } from '../../src/base/network.ts'
import { PortClient } from '../support/clients/port-client.ts'
import type { RegistryEnvironment, WorkloadEnvironment } from '../workloads/environment.ts'
import { type ClusterNodes, registryAddressOf } from './cluster-nodes.ts'

/** A client outlasts an election, and gives up on a node that stays paused. */
const TIMEOUT_MS = 2_500

export function withRegistry(
  stage: WorkloadEnvironment,
  nodes: ClusterNodes,
  network: Network,
): RegistryEnvironment {
  return {
    ...stage,
    brokers: () => nodes.all.map(({ id }) => id),
    async fetch(broker, line, sent) {
      const port = new PortClient(network, registryAddressOf(broker))
      const fetching = port.fetch(line, sent, { 'content-type': 'application/json' })
      try {
        const late = () => new Error('no answer in time')
        const { status, body } = await withTimeout(stage.clock, TIMEOUT_MS, fetching, late, 'registry')
        return { status, body: String(body) }
      } finally {
        void port.close()
      }
    },
  }
}
