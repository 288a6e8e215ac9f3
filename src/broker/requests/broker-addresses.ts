/** Finds the addresses of the brokers that a client can connect to. */

import type { BrokerImage } from '../../cluster/metadata/metadata-records.ts'
import type { RequestContext } from './request-context.ts'

type Caller = Pick<RequestContext, 'broker' | 'session'>

export interface BrokerAddress {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

/**
 * Returns the brokers that any broker reaches, by id. Each has the address that it advertises on the listener
 * to which the client has connected.
 */
export function brokerAddresses({ broker, session }: Caller): BrokerAddress[] {
  const { cluster, config } = broker
  const own = { nodeId: cluster.nodeId, ...session.advertised, rack: config.value('broker.rack') }
  const others = cluster.nodes.flatMap(({ nodeId, image }) =>
    nodeId === cluster.nodeId ? [] : registeredAddress(nodeId, image, session),
  )
  return [own, ...others].sort((a, b) => a.nodeId - b.nodeId)
}

/** Returns the brokers that are registered, but that no broker reaches. */
export function fencedAddresses({ broker, session }: Caller) {
  const { metadata, quorum } = broker.cluster
  return [...metadata.brokers]
    .filter(([nodeId]) => quorum !== undefined && !quorum.gossip.isUp(nodeId))
    .flatMap(([nodeId, image]) => registeredAddress(nodeId, image, session))
    .map(one => ({ ...one, isFenced: true }))
}

function registeredAddress(
  nodeId: number,
  { listeners, rack }: BrokerImage,
  { listenerName }: Pick<RequestContext['session'], 'listenerName'>,
): BrokerAddress[] {
  const listener = listeners.find(({ name }) => name === listenerName) ?? listeners[0]
  return listener ? [{ nodeId, host: listener.host, port: listener.port, rack }] : []
}

/** Returns the address of one broker, or undefined if it cannot be reached. */
export function brokerAddress(nodeId: number, context: Caller): BrokerAddress | undefined {
  return brokerAddresses(context).find(one => one.nodeId === nodeId)
}
