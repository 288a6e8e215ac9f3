/**
 * Loads `service-clients`, and with it `src/client`, when this broker or another one first needs it. It is
 * the only file of its folder that a start loads.
 */
import type { KafkaClient } from '../../client/kafka-client.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { Principal } from '../../security/authorizer.ts'
import type { SocketServer } from '../connections/socket-server.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import type { ServiceClientOptions, ServiceClients } from './service-clients.ts'

export class LazyServiceClients {
  readonly #context: BrokerContext
  readonly #server: SocketServer
  #clients: ServiceClients | undefined
  #isClosed = false

  constructor(context: BrokerContext, server: SocketServer) {
    this.#context = context
    this.#server = server
    context.cluster.peers.loadOnCall('service-clients', async () => this.#clients ?? this.#load())
  }

  async create(principal: Principal, options: ServiceClientOptions): Promise<KafkaClient> {
    return (this.#clients ?? (await this.#load())).create(principal, options)
  }

  close(): void {
    this.#isClosed = true
    this.#clients?.close()
    this.#clients = undefined
  }

  async #load(): Promise<ServiceClients> {
    const { ServiceClients } = await import('./service-clients.ts')
    if (this.#isClosed) throw new KafkaError('BROKER_NOT_AVAILABLE', 'the broker has stopped')
    this.#clients ??= new ServiceClients(this.#context, this.#server)
    return this.#clients
  }
}
