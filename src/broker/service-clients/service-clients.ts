/**
 * Creates the Kafka clients with which services act for their users; see `Broker.clientFor`.
 *
 * Such a client is the usual `KafkaClient` on a network of tunnels. The broker at the far end serves a tunnel
 * with the same code as a socket. So order, limits and access rules need no code here. Quotas need a little,
 * because a throttled user's next client must wait too.
 *
 * Invariants:
 * - A client finds brokers by their ids. Listeners and advertised addresses do not matter.
 * - Nothing here refers to a client. Only its open tunnels keep it alive.
 */

import type { Network } from '../../base/network.ts'
import { ConnectionError } from '../../client/connection-error.ts'
import { KafkaClient } from '../../client/kafka-client.ts'
import { Decompressor } from '../../protocol/decompressor.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { type ReceivedHeader, readRequestHeader } from '../../protocol/header.ts'
import { Reader } from '../../protocol/reader.ts'
import type { Principal } from '../../security/authorizer.ts'
import { decompressionLimitsOf } from '../../settings/decompression-limits.ts'
import { SERVICE_LISTENER } from '../../settings/listeners.ts'
import type { SocketServer } from '../connections/socket-server.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import { decodeSender } from '../requests/request-sender.ts'
import type { ClientSession } from '../requests/session.ts'
import { Tunnels, tunnelAddressOf } from './tunnels.ts'

export interface ServiceClientOptions {
  /** The id by which quotas, metrics and groups know the client. */
  readonly clientId: string
  /** The longest time for one response, and for all attempts of a request together. Default: 10 seconds. */
  readonly timeoutMs?: number
}

/** The interval at which a waiting request notices that its quota has changed. */
const RECHECK_MS = 1_000

export class ServiceClients {
  readonly #tunnels: Tunnels
  readonly #context: BrokerContext
  readonly #decompressor: Decompressor
  #isClosed = false

  constructor(context: BrokerContext, server: SocketServer) {
    const { cluster, clock, random } = context
    this.#context = context
    this.#decompressor = new Decompressor(clock, decompressionLimitsOf(context.config))
    this.#tunnels = new Tunnels({
      nodeId: cluster.nodeId,
      peers: cluster.peers,
      clock,
      random: random.fork('tunnels'),
      accept: (connection, client) =>
        server.acceptService(connection, decodeSender(client), (frame, session) =>
          this.#waitMsOf(frame, session),
        ),
    })
  }

  create({ user, userId, host }: Principal, options: ServiceClientOptions): KafkaClient {
    const { cluster, users, clock, random } = this.#context
    const identity = { user, userId: userId ?? users.idOf(user) }
    const isRevoked = () => users.hasEnded(identity)
    const client = {
      ...identity,
      clientHost: host.replace(/^\//, ''),
      clientPort: 0,
      listenerName: SERVICE_LISTENER,
    }
    const connect: Network['connect'] = async ({ port: nodeId }, begin) => {
      const end = this.#tunnels.open(nodeId, client, isRevoked)
      end.events = begin(end)
      return end
    }
    return new KafkaClient({
      ...options,
      world: { clock, random, network: { connect } },
      decompressor: this.#decompressor,
      bootstrap: [tunnelAddressOf(cluster.nodeId)],
      route: (nodeId = cluster.nodeId) => {
        if (this.#isClosed)
          throw new ConnectionError(tunnelAddressOf(cluster.nodeId), 'the broker has stopped')
        if (isRevoked())
          throw new KafkaError('SASL_AUTHENTICATION_FAILED', `the user ${user} was deleted or revoked`)
        return tunnelAddressOf(nodeId)
      },
    })
  }

  close(): void {
    this.#isClosed = true
    this.#tunnels.close()
  }

  #waitMsOf(frame: Buffer, session: ClientSession): number {
    const header = headerOf(frame)
    if (!header) return 0
    const waitMs = this.#context.throttle.serviceWaitMs({ session, clientId: header.clientId }, header.apiKey)
    return Math.min(Math.ceil(waitMs), RECHECK_MS)
  }
}

/**
 * Returns the header of a request, or undefined if it is malformed. The dispatcher refuses such a request.
 */
function headerOf(frame: Buffer): ReceivedHeader | undefined {
  try {
    return readRequestHeader(new Reader(frame), [])
  } catch {
    return undefined
  }
}
