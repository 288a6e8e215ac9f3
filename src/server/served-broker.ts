/**
 * Starts a broker together with its port for health and metrics, and with its services.
 *
 * The health port opens as soon as the broker has locked its data folders, and closes after the broker has
 * stopped. Health checks are therefore answered even during a long recovery, and while the broker stops. The
 * ports of the services open at the same time, so that the broker knows them before it registers itself.
 * Their clients wait until the broker has started.
 */

import { assert } from '../base/assert.ts'
import type { HealthCheck } from '../base/health-check.ts'
import { HttpError, type HttpHandler } from '../base/http/http.ts'
import type { Address } from '../base/network.ts'
import type { BlobLogs, BlobMachine } from '../blob-log/blob-log.ts'
import { type Broker, type BrokerExtensions, startBroker } from '../broker/broker.ts'
import type { Services } from '../services/catalogue.ts'
import type { ContractKey } from '../services/contract.ts'
import { SERVICES } from '../services/index.ts'
import { jsonResponse } from '../services/router.ts'
import type { Service, ServiceDefinition } from '../services/service.ts'
import { usesSource } from '../settings/security/certificate-sources.ts'
import { BrokerInstance } from './broker-instance.ts'
import { hostNamesOf } from './cross-site.ts'
import { healthEndpointsOf, openHealthPort } from './health-port.ts'
import { HostedService } from './hosted-service.ts'
import type { OpenPort } from './port.ts'
import { validatePortAccess } from './port-access.ts'
import { HealthRoutes } from './routes.ts'
import type { HostOptions, SiblingServices } from './service-host.ts'

export interface ServedBrokerOptions extends HostOptions {
  /** The default is all of them. `config` must have been loaded with their settings. */
  services?: Services
  /** Called when the broker has locked its data folders, before it recovers them. */
  onLocked?(): void
  /** Returns further conditions for readiness. */
  health?(): readonly HealthCheck[]
  /** The number of the HTTP port that a supervisor has opened for this broker and its other workers. */
  sharedHttpPort?: number | undefined
}

/** A running broker with its ports. */
export interface ServedBroker {
  readonly broker: Broker
  /** The addresses of the port for health and metrics. Empty if it is disabled. */
  readonly http: readonly Address[]
  /** The addresses of the services, by the name of their port. They are empty if it is not served. */
  readonly ports: Readonly<Record<string, readonly Address[]>>
  /** Answers a request as the port for health and metrics does, even if that is disabled. */
  readonly monitor: HttpHandler
  /** Returns a service by its name, and loads it if necessary. */
  service(name: string): Promise<Service>
  /**
   * Like `ServiceHost.use`, for the program that embeds the broker: with any contract, and without a port.
   */
  use<Api, Caller>(contract: ContractKey<Api, Caller>, caller: NoInfer<Caller>): Promise<Api>
  /** Returns the blob logs of a service by its name. They check no rights. */
  blobLogs<Machine extends BlobMachine>(name: string): Promise<BlobLogs<Machine>>
  /** Lets the services forget what they have in memory. */
  resetServices(): Promise<void>
  close(): Promise<void>
}

/** Starts a broker with its ports. If the broker cannot start, they are closed again. */
export async function startServedBroker(options: ServedBrokerOptions): Promise<ServedBroker> {
  const { services: definitions = SERVICES as Services, onLocked, health, sharedHttpPort, ...start } = options
  const started = Promise.withResolvers<Broker>()
  started.promise.catch(() => {}) // there may be no service that waits
  const blobs = lazyBlobs(started.promise)
  const siblingsFor = (asker: ServiceDefinition): SiblingServices => ({
    ...siblingsOf(name => services.find(({ port }) => port?.name === name), asker, options),
    blobs,
    servicePorts: () =>
      services.flatMap(({ port }) => (port ? { name: port.name, isOn: port.endpoints.length > 0 } : [])),
    httpPorts: () => [healthPort, ...services].flatMap(one => one?.addresses ?? []).map(({ port }) => port),
  })
  const services: HostedService[] = definitions.map(
    one => new HostedService(one, start, started.promise, siblingsFor(one)),
  )
  const routes = new HealthRoutes(services, !start.config.value('loggerhead.console.enable'))
  const instance = new BrokerInstance(start.config.nodeId, start.random)
  const monitor = instance.identifying(routes.serve)
  let healthPort: OpenPort | undefined
  let challengePort: OpenPort | undefined
  const extensions: BrokerExtensions = {
    topics: services.flatMap(({ topic }) => topic ?? []),
    limits: definitions.flatMap(({ limits = [] }) => limits),
    async onLocked(limiter, certificates) {
      onLocked?.()
      const hostNames = hostNamesOf(
        start.config,
        services.flatMap(({ port }) => port ?? []),
      )
      const context = { ...start, limiter, certificates, hostNames, instance, metrics: routes.serve }
      healthPort = await openHealthPort(context, monitor, () => routes.context)
      const listeners = []
      for (const service of services) listeners.push(...(await service.listen(context)))
      const others = { ...addressesOf(services), http: healthPort?.addresses ?? [] }
      if (usesSource(start.config, 'acme'))
        challengePort = await (await import('./challenge-port.ts')).openChallengePort(context, others)
      return listeners
    },
    describePorts() {
      const listeners = sharedHttpPort
        ? healthEndpointsOf(start.config, sharedHttpPort)
        : healthPort!.endpoints
      const http = { name: 'http', listeners: [...listeners], advertised: [] }
      return { instanceId: instance.id, ports: [http, ...services.flatMap(one => one.describePort() ?? [])] }
    },
    onJoining: reason => routes.join(reason),
    onReplica(topic) {
      for (const service of services) service.trackReplica(topic)
    },
    health: () => [...services.flatMap(service => service.health()), ...(health?.() ?? [])],
    recordChecks: rules => services.find(({ definition }) => definition.checksRecords)?.checkOf(rules),
    snapshotParticipant: lazySnapshotParticipant(services, started.promise),
  }
  const closeServices = () => Promise.all([...services, challengePort].map(one => one?.close()))
  try {
    const broker = await startBroker({ ...start, extensions })
    loadOnCalls(broker, services, blobs)
    // Even if this broker's console is off, that of another one asks for the history.
    if (healthPort || sharedHttpPort !== undefined) broker.history.start()
    routes.begin(broker)
    started.resolve(broker)
    return {
      broker,
      http: healthPort?.addresses ?? [],
      ports: addressesOf(services),
      monitor,
      ...accessTo(services, broker),
      async close() {
        routes.isStopping = true
        await closeServices()
        await broker.close().finally(() => healthPort?.close())
      },
    }
  } catch (error) {
    started.reject(error)
    await Promise.all([closeServices(), healthPort?.close()])
    throw options.isEmbedded ? withAdvice(error) : error
  }
}

/** Adds the remedy if Kafka's port cannot be opened. The command line has advice of its own. */
function withAdvice(error: unknown): unknown {
  const { code, address, port } = (error ?? {}) as { code?: string; address?: string; port?: number }
  const problems: Record<string, string> = {
    EADDRINUSE: `port ${port} is in use on ${address}: stop the program that uses it, or choose another \`port\`, such as 0 for any free one`,
    EADDRNOTAVAIL: `${address} is not an address of this machine: choose another \`host\`, such as localhost`,
  }
  const problem = code && problems[code]
  return problem ? Object.assign(new Error(problem, { cause: error }), { code, address, port }) : error
}

function addressesOf(services: readonly HostedService[]): ServedBroker['ports'] {
  return Object.fromEntries(services.flatMap(({ port, addresses }) => (port ? [[port.name, addresses]] : [])))
}

function accessTo(
  services: HostedService[],
  { losses }: Broker,
): Pick<ServedBroker, 'service' | 'use' | 'blobLogs' | 'resetServices'> {
  const find = (name: string) => services.find(({ definition }) => definition.name === name)!
  return {
    service: name => find(name).require(),
    use: (contract, caller) =>
      services.find(({ port }) => port?.name === contract.port)!.apiOf(contract, caller),
    blobLogs: name => find(name).blobLogs(),
    async resetServices() {
      await Promise.all(services.map(service => service.reset()))
      losses.clear()
    },
  }
}

/** Returns a function that loads the code of blob logs when it is first called. */
function lazyBlobs(broker: Promise<Broker>): SiblingServices['blobs'] {
  let blobs: ReturnType<SiblingServices['blobs']> | undefined
  const load = async () =>
    new (await import('../blob-log/node/blob-log-host.ts')).BlobLogHost((await broker).context)
  return () => {
    blobs ??= load()
    return blobs
  }
}

/** A snapshot does not load a service in a cluster that has never used it. */
function lazySnapshotParticipant(
  services: readonly HostedService[],
  broker: Promise<Broker>,
): BrokerExtensions['snapshotParticipant'] {
  const [service, another] = services.filter(({ definition }) => definition.joinsSnapshots)
  assert(!another, 'the format of a snapshot has room for the state of one service')
  if (!service) return undefined
  const load = async () => (await service.require()).snapshotParticipant!
  return {
    async save(withSecrets) {
      const { metadata } = (await broker).context.cluster
      return metadata.findTopic(service.topic!.name) && (await load()).save(withSecrets)
    },
    restore: async json => (await load()).restore(json),
  }
}

/** Lets the services use each other for their callers. `find` returns the service that has a port. */
function siblingsOf(
  find: (port: string) => HostedService | undefined,
  asker: ServiceDefinition,
  options: ServedBrokerOptions,
): Omit<SiblingServices, 'httpPorts' | 'blobs' | 'servicePorts'> {
  const requireReach: SiblingServices['requireReach'] = (name, { host }) => {
    const port = find(name)?.port
    const entrance = asker.port && find(asker.port.name)?.port?.endpoints
    const message = port
      ? validatePortAccess(port, host, options, entrance)
      : `this broker has no service for ${name}`
    if (message !== undefined)
      throw new HttpError(jsonResponse(403, { error: 'PORT_NOT_REACHABLE', message }))
  }
  return {
    requireReach,
    async use(contract, caller) {
      assert(contract.checksRights, 'a service must not use a contract that checks no rights')
      requireReach(contract.port, caller.principal)
      return find(contract.port)!.apiOf(contract, caller)
    },
  }
}

/** Lets the first call of a peer method load the service or the kind of log that handles it. */
function loadOnCalls(
  { context }: Broker,
  services: readonly HostedService[],
  blobs: SiblingServices['blobs'],
): void {
  const { peers } = context.cluster
  for (const service of services) peers.loadOnCall(service.definition.name, () => service.require())
  peers.loadOnCall('blob-log', blobs)
  let sharedLogs: Promise<void> | undefined
  peers.loadOnCall('shared-log', () => {
    sharedLogs ??= import('../state-machines/partition-shared-log.ts').then(({ serveSharedLogs }) =>
      serveSharedLogs(context),
    )
    return sharedLogs
  })
}
