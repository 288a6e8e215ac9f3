/** Lets a workload of `test/workloads` run against real processes. */
import type { Address } from '../../src/base/network.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import type { EventStage, RegistryStage, Stage } from '../workloads/stage.ts'
import { type ClusterNode, host } from './cluster.ts'
import { RotatingClient } from './rotating-client.ts'

/** A client outlasts an election, and gives up on a node that stays paused. */
const timeoutMs = 3_000

export function stageOf(addresses: readonly Address[]): Stage {
  const { clock, random } = nodeWorld()
  let first = 0
  return {
    clock,
    random,
    connect: async () => new RotatingClient(addresses, { first: first++, timeoutMs }).client,
    end: client => void client.close(),
  }
}

export function withRegistry(stage: Stage, nodes: readonly ClusterNode[]): RegistryStage {
  return {
    ...stage,
    brokers: () => nodes.map(({ id }) => id),
    async fetch(broker, line, body) {
      const [method, path] = line.split(' ')
      const { registryPort } = nodes.find(({ id }) => id === broker)!
      const request = {
        method,
        body,
        headers: { 'content-type': 'application/json' },
        signal: AbortSignal.timeout(timeoutMs),
      }
      const response = await fetch(`http://${host}:${registryPort}${path}`, request)
      return { status: response.status, body: await response.text() }
    },
  }
}

export function withBus(stage: Stage, nodes: readonly ClusterNode[]): EventStage {
  const ports = nodes.map(node => ({
    events: { host, port: node.busPort! },
    kv: { host, port: node.storePort! },
  }))
  return { ...stage, network: nodeWorld().network, host, ports: () => ports }
}
