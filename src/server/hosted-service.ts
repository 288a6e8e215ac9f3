/**
 * Runs one service beside a broker: opens its port, loads it when it is first needed, and closes it.
 *
 * Invariant: no error of a service stops the broker. If the service cannot be opened, its clients get status
 * 503 and health names it, until the broker starts again.
 */

import { assert } from '../base/assert.ts'
import type { HealthCheck } from '../base/health-check.ts'
import { HttpError, type HttpRequest, type HttpResponse } from '../base/http/http.ts'
import { responseTo } from '../base/http/http-exchange.ts'
import { logBug } from '../base/logger.ts'
import type { Address } from '../base/network.ts'
import { isRestartRequired } from '../base/restart-required.ts'
import type { BlobLogs, BlobMachine } from '../blob-log/blob-log.ts'
import { blobTopicOf } from '../blob-log/node/blob-topic.ts'
import type { Broker } from '../broker/broker.ts'
import type { ServiceListeners } from '../broker/cluster-options.ts'
import type { ConnectionError } from '../client/connection-error.ts'
import type { CheckRecords } from '../cluster/partitions/batch-validator.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { BrokerServices } from '../protocol/messages/describe-services.ts'
import type { ContractKey } from '../services/contract.ts'
import { isHttp, registeredEndpoints } from '../services/endpoints.ts'
import { type Port, type PortHandlers, portOf } from '../services/port.ts'
import { httpStatusOfError, jsonResponse } from '../services/router.ts'
import type {
  Service,
  ServiceContext,
  ServiceDefinition,
  ServiceHost,
  ServiceState,
} from '../services/service.ts'
import type { SchemaRules } from '../settings/schema-settings.ts'
import type { InternalTopic } from '../state-machines/internal-topic.ts'
import type { PartitionSharedLog } from '../state-machines/partition-shared-log.ts'
import { type OpenPort, openPort, type PortContext, unavailable } from './port.ts'
import { type HostOptions, type SiblingServices, serviceHostOf } from './service-host.ts'

export class HostedService {
  readonly definition: ServiceDefinition
  /** The port as the settings want it. */
  readonly port: Port | undefined
  /** The internal topic with its state, or the description of all its blob logs. */
  readonly topic: InternalTopic | undefined
  readonly #context: ServiceContext<never>
  readonly #broker: Promise<Broker>
  readonly #options: HostOptions
  readonly #readAsset: ServiceHost['readAsset'] = async name => this.#options.readAsset?.(name)
  readonly #siblings: SiblingServices
  #sharedLog: Promise<PartitionSharedLog> | undefined
  #open: OpenPort | undefined
  #loading: Promise<PortHandlers> | undefined
  #service: Service | undefined
  #failure: string | undefined
  #isClosed = false

  /** `broker` resolves when the broker has started. */
  constructor(
    definition: ServiceDefinition,
    options: HostOptions,
    broker: Promise<Broker>,
    siblings: SiblingServices,
  ) {
    const { config, clock, random, logger } = options
    for (const name of Object.keys(definition.settings))
      assert(
        config.table.has(name),
        `the settings were loaded without ${name}: pass \`allSettings(services)\``,
      )
    this.definition = definition
    this.port = definition.port && portOf(definition.port, config)
    this.#broker = broker
    this.#siblings = siblings
    this.#options = options
    const settings = { value: (name: string) => config.anyValue(name) } as ServiceContext<never>['settings']
    this.#context = { clock, random, logger, settings }
    this.topic = this.#internalTopicOf(definition.state)
  }

  /** Returns its port as DescribeServices shows it. */
  describePort(): BrokerServices['ports'][number] | undefined {
    if (!this.#servedPort) return undefined
    const { name, endpoints, advertised = [] } = this.#servedPort
    const usual = endpoints[0]?.port ?? 0
    return {
      name,
      listeners: [...endpoints],
      advertised: advertised.map(one => ({ ...one, port: one.port || usual })),
    }
  }

  /** The addresses that its port has bound. */
  get addresses(): readonly Address[] {
    return this.#open?.addresses ?? []
  }

  /**
   * Opens the port, and returns what the broker registers of it. Clients wait until the broker has started.
   */
  async listen(context: PortContext): Promise<ServiceListeners> {
    if (!this.port) return []
    const load = () => this.load()
    if (this.port.endpoints.every(isHttp)) this.#open = await openPort(context, this.port, load)
    else {
      const { openTcpPort } = await import('./tcp-port.ts')
      const service = { load, logBug: (error: unknown) => this.#logBug(error) }
      this.#open = await openTcpPort({ ...context, network: this.#options.network }, this.port, service)
    }
    const { registeredAs: name } = this.port
    if (name === undefined) return []
    return registeredEndpoints(context.config, this.#servedPort!).map(({ scheme, ...address }) => ({
      name,
      ...address,
      securityProtocol: scheme === 'https' ? 'SSL' : 'PLAINTEXT',
    }))
  }

  /** Loads the service if it needs a topic of which this broker has a replica. */
  trackReplica(topic: string): void {
    const { loadsWith = [] } = this.definition
    if (loadsWith.includes(topic) || this.topic?.name === topic) void this.load()
  }

  /** Returns what answers the clients of the service. Never rejects. */
  load(): Promise<PortHandlers> {
    const { name, port } = this.definition
    this.#loading ??= this.#load().catch(error => {
      const text = `${port?.title ?? `the service ${name}`} is not available`
      this.#failure = String(error)
      if (!this.#isClosed)
        this.#context.logger.error(
          { event: 'service-unavailable', service: name, error: this.#failure },
          text,
        )
      return unavailable(isRestartRequired(error) ? `${text}: ${error.message}` : text, port?.unavailable)
    })
    return this.#loading
  }

  /** Answers on the port for health while the broker does not run, if the service can. */
  serveFallback(request: HttpRequest, status: string, reason?: string): Promise<HttpResponse> | undefined {
    return this.definition.serveFallback?.(request, { status, reason, readAsset: this.#readAsset })
  }

  /** Returns the running service. Rejects with an error after which producers try again. */
  async require(): Promise<Service> {
    await this.load()
    if (this.#service) return this.#service
    throw new KafkaError('NOT_ENOUGH_REPLICAS', `the service ${this.definition.name} is not available`)
  }

  /** Returns the API of one of its contracts. This does not check who asks. */
  async apiOf<Api, Caller>(contract: ContractKey<Api, Caller>, caller: Caller): Promise<Api> {
    const implementation = (await this.require()).contracts?.find(offered => offered.contract === contract)
    assert(implementation, `the service ${this.definition.name} does not implement this contract`)
    return implementation.apiFor(caller) as Api
  }

  /** Returns the log in the shared topic. */
  #openSharedLog(): Promise<PartitionSharedLog> {
    const { state } = this.definition
    assert(state?.kind === 'shared topic', 'the service has no shared topic')
    const open = async () => {
      const { PartitionSharedLog } = await import('../state-machines/partition-shared-log.ts')
      return new PartitionSharedLog(state, (await this.#broker).context)
    }
    this.#sharedLog ??= open()
    return this.#sharedLog
  }

  async blobLogs<Machine extends BlobMachine>(): Promise<BlobLogs<Machine>> {
    const [blobs, { blobMachine }] = await Promise.all([this.#siblings.blobs(), this.definition.load()])
    return blobs.logsOf(this.topic!, blobMachine as Machine)
  }

  /** Returns the check for a topic that demands schemas. Its first use loads the service. */
  checkOf(rules: SchemaRules): CheckRecords {
    return (records, count) =>
      this.#service
        ? this.#service.checkRecords!(rules, records, count)
        : this.require().then(service => service.checkRecords!(rules, records, count))
  }

  /** A service that has failed leaves the broker ready, because it still serves all other clients. */
  health(): readonly HealthCheck[] {
    const name = `service ${this.definition.name}`
    try {
      if (this.#failure === undefined) return this.#service?.health?.() ?? []
      return [{ name, ok: true, reason: `not available: ${this.#failure}` }]
    } catch (error) {
      return [{ name, ok: true, reason: `its health is unknown: ${String(error)}` }]
    }
  }

  async reset(): Promise<void> {
    await this.#service?.reset?.()
  }

  /** Closes the port and the service. One that is still opening is closed when it is open. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#open?.close()
    await this.#closeService()
    void this.#sharedLog?.then(
      log => log.close(),
      () => {},
    )
  }

  get #servedPort(): Port | undefined {
    return this.port && { ...this.port, endpoints: this.#open?.endpoints ?? [] }
  }

  #internalTopicOf(state: ServiceState | undefined): InternalTopic | undefined {
    if (!state || state.kind === 'shared topic') return undefined
    if (state.kind === 'internal topic')
      return {
        ...state,
        clients: 'administrators',
        open: async log =>
          state.load
            ? (await state.load()).open(log, this.#context)
            : (await this.require()).openMachine!(log),
      }
    return blobTopicOf(state, async log => {
      const [blobs, { blobMachine }, { leadBlobLog }] = await Promise.all([
        this.#siblings.blobs(),
        this.definition.load(),
        this.require(),
      ])
      return blobs.open(log, { blobMachine: blobMachine!, leadBlobLog })
    })
  }

  async #openState(state: ServiceState, partition = 0): Promise<object> {
    assert(state === this.definition.state, 'a service may open only the state of its own definition')
    if (state.kind === 'blob logs') return this.blobLogs()
    if (state.kind === 'shared topic') return this.#openSharedLog()
    return (await this.#broker).context.machines.of(state.name, partition)
  }

  async #load(): Promise<PortHandlers> {
    const broker = await this.#broker
    const { open } = await this.definition.load()
    if (this.#isClosed) throw new Error('the broker is stopping')
    const shared = {
      ...this.#context,
      ...this.#siblings,
      options: this.#options,
      readAsset: this.#readAsset,
      open: this.#openState.bind(this) as ServiceHost['open'],
    }
    const service = await open(serviceHostOf(this.definition.name, shared, broker, this.#servedPort))
    this.#service = service
    if (service.tcp) {
      const help = 'Bytes of requests and responses held in memory for the clients of this protocol.'
      broker.registry.gauge(
        `loggerhead_${this.port!.name}_request_bytes_held`,
        help,
        () => this.#open?.heldBytes?.() ?? 0,
      )
    }
    if (this.#isClosed) await this.#closeService()
    const onError = (error: unknown) => {
      if (!(error instanceof HttpError || error instanceof KafkaError)) this.#logBug(error)
    }
    return {
      http: async request => ({ onError, ...(await this.#respond(service, request).catch(responseTo)) }),
      tcp: service.tcp,
      grpc: service.grpc,
      limits: service.limits,
      needsLogin: () => service.needsLogin?.() ?? false,
    }
  }

  async #closeService(): Promise<void> {
    const service = this.#service
    this.#service = undefined
    try {
      await service?.close?.()
    } catch (error) {
      this.#logBug(error)
    }
  }

  /**
   * Lets a service answer. An error of the broker gets a status that tells the client whether to try again.
   */
  async #respond(service: Service, request: HttpRequest): Promise<HttpResponse> {
    try {
      return (await service.http?.(request)) ?? jsonResponse(404, { error: 'not found' })
    } catch (error) {
      if (error instanceof KafkaError)
        return jsonResponse(httpStatusOfError(error), { error: error.error, message: error.message })
      if (isConnectionError(error)) {
        const name = error.code === 'ETIMEDOUT' ? 'REQUEST_TIMED_OUT' : 'BROKER_NOT_AVAILABLE'
        return jsonResponse(503, { error: name, message: error.message })
      }
      if (!(error instanceof HttpError || isRestartRequired(error) || request.signal.aborted))
        this.#logBug(error)
      throw error
    }
  }

  #logBug(error: unknown): void {
    // Requests that are under way may fail in any way while the service closes.
    if (!this.#isClosed) logBug(this.#context.logger, `the service ${this.definition.name}`, error)
  }
}

/** Recognizes the Kafka client's error without its class, because a start must not load `src/client`. */
function isConnectionError(error: unknown): error is ConnectionError {
  return Error.isError(error) && error.name === 'ConnectionError' && 'address' in error
}
