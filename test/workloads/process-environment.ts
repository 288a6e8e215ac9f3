/** Lets a workload of `test/workloads` run against real processes. */
import type { Address } from '../../src/base/network.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { CommandError } from '../../src/blob-log/blob-log.ts'
import { RotatingClient } from '../support/clients/rotating-client.ts'
import { type ClusterNode, host } from '../support/harness/cluster/cluster.ts'
import type {
  BlobEnvironment,
  BlobKind,
  EventEnvironment,
  RegistryEnvironment,
  WorkloadEnvironment,
} from './environment.ts'

/** A client outlasts an election, and gives up on a node that stays paused. */
const timeoutMs = 3_000

export function environmentOf(addresses: readonly Address[], answerMs = timeoutMs): WorkloadEnvironment {
  const { clock, random } = nodeWorld()
  let first = 0
  return {
    clock,
    random,
    connect: async () => new RotatingClient(addresses, { first: first++, timeoutMs: answerMs }).client,
    end: client => void client.close(),
  }
}

export function withRegistry(stage: WorkloadEnvironment, nodes: readonly ClusterNode[]): RegistryEnvironment {
  return {
    ...stage,
    brokers: () => nodes.map(({ id }) => id),
    async fetch(broker, line, body) {
      const [method, path] = line.split(' ')
      const { registryPort } = nodes.find(({ id }) => id === broker)!
      const request = {
        method,
        body,
        // A soak would count the idle connections of the pool as descriptors of the nodes.
        headers: { 'content-type': 'application/json', connection: 'close' },
        signal: AbortSignal.timeout(timeoutMs),
      }
      const response = await fetch(`http://${host}:${registryPort}${path}`, request)
      return { status: response.status, body: await response.text() }
    },
  }
}

export function withBus(stage: WorkloadEnvironment, nodes: readonly ClusterNode[]): EventEnvironment {
  const ports = nodes.map(node => ({
    events: { host, port: node.busPort! },
    kv: { host, port: node.storePort! },
  }))
  return { ...stage, network: nodeWorld().network, host, ports: () => ports }
}

/** `fault` is the name of the fault that the clients meet. The caller adds `fail`. */
export function withBlobs(stage: WorkloadEnvironment, nodes: readonly ClusterNode[], fault = '') {
  const { network } = nodeWorld()
  const nodeOf = (broker: number) => nodes.find(({ id }) => id === broker)!
  const send = (port: number | undefined, method: string, path: string, input?: unknown) =>
    fetch(`http://${host}:${port}/${path}`, {
      method,
      body: JSON.stringify(input),
      headers: { 'content-type': 'application/json' },
      signal: AbortSignal.timeout(timeoutMs),
    })
  const operate = async (broker: number, method: string, path: string, input?: unknown) => {
    const response = await send(nodeOf(broker).httpPort, method, path, input)
    const output = JSON.parse(await response.text())
    if (response.ok) return output
    throw response.status < 500 ? new CommandError(output.error, output.message) : new Error(output.message)
  }
  const blobs: Omit<BlobEnvironment, 'fail'> = {
    ...stage,
    brokers: () => nodes.map(({ id }) => id),
    route: (kind, _machine, broker) => [network, { host, port: nodeOf(broker).blobPorts![kind] }],
    async create(kind, name, shape, broker) {
      const rules = ['127.0.0.1', '::1'].map(range => ({
        range,
        ...(kind === 'files' && { trustsRoot: true }),
      }))
      await operate(broker, 'PUT', `${kind}/${name}`, { rules, ...shape }).catch(error => {
        if (error.code !== 'AlreadyExists') throw error
      })
    },
    volume: async (name, broker) => ({
      write: (command, input) =>
        command === 'describe'
          ? operate(broker, 'GET', `volumes/${name}`)
          : operate(broker, 'POST', `volumes/${name}/${command}`, input),
    }),
    hasFault: kind => kind === 'full disk' && fault.includes('fill the disk'),
  }
  /** Returns whether a bucket, a volume or a file system is gone. A bucket must be empty. */
  const remove = async (kind: BlobKind, name: string) => {
    const { httpPort, blobPorts } = nodes[stage.random.below(nodes.length)]!
    const [port, path] =
      kind === 'objects' ? [blobPorts!.objects, name] : [httpPort, `${kind}/${name}?force=true`]
    const response = await send(port, 'DELETE', path).catch(() => undefined)
    await response?.body?.cancel()
    return response?.ok || response?.status === 404
  }
  return { ...blobs, delete: remove }
}
