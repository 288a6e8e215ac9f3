/**
 * A broker inside a program, usually a test.
 *
 * The program can read the broker's data without a client, reset the broker without a restart, and inject
 * faults. Other processes can do so only with the option `control`.
 */
import type { DeclarationInputs } from '../apply/load-declaration.ts'
import type { IssuedCertificate } from '../base/certificates/certificate.ts'
import type { Logger } from '../base/logger.ts'
import { type Address, formatAddress } from '../base/network.ts'
import type { World } from '../base/world.ts'
import type { Broker } from '../broker/broker.ts'
import { type Faults, injectorOf } from '../broker/faults/fault-injector.ts'
import { type ServedBroker, startServedBroker } from '../server/served-broker.ts'
import { allPorts, type Services } from '../services/catalogue.ts'
import { consoleUrlOf, formatEndpoint, httpScheme, parseEndpoint } from '../services/endpoints.ts'
import { type BrokerOptions, brokerConfigOf, newTopicsOf } from './broker-options.ts'
import { bucketsOf, type S3Options, s3OptionsOf } from './buckets.ts'
import { type Contents, LiveContents } from './contents.ts'
import { requireFolderOfBroker } from './data-kind.ts'
import { loadDeclared, withDeclaredTopics } from './declared-contents.ts'
import type { LiveKeyValues } from './kv/key-values.ts'
import { LiveNodes } from './live-nodes.ts'
import { authorityOf, whenCertified } from './managed-certificates.ts'
import { ResetGaps } from './reset/reset-gaps.ts'
import { type ResetOptions, Resets } from './reset/resets.ts'

/** A running broker and its test helpers. `createBroker` and `connectBroker` return it. */
export interface EmbeddedBroker extends Contents {
  /** The first listener's address as `host:port`. Use it as a client's bootstrap address. */
  readonly address: string
  readonly port: number
  readonly listeners: readonly Address[]
  /** The CA certificate that clients must trust, in PEM format. Undefined without TLS, or with ACME. */
  readonly authority: string | undefined
  readonly clusterId: string
  /** The URL for health checks and metrics. Throws unless the `httpPort` or `console` option is set. */
  readonly httpUrl: string
  /** The URL for etcd clients, such as `http://127.0.0.1:2379`. Throws unless the `kv` option is set. */
  readonly kvUrl: string
  /**
   * The URL of the schema registry, such as `http://127.0.0.1:8081`. Throws unless the `schemaRegistry`
   * option is set.
   *
   * @example
   * ```ts
   * const subjects = await fetch(`${broker.schemaRegistryUrl}/subjects`)
   * ```
   */
  readonly schemaRegistryUrl: string
  /**
   * The URL of the event bus, such as `http://127.0.0.1:8082`. Throws unless the `events` option is set.
   *
   * @example
   * ```ts
   * await fetch(`${broker.eventsUrl}/events/v1/topics/orders`, { method: 'POST', body: 'tea' })
   * ```
   */
  readonly eventsUrl: string
  /**
   * Options for an S3 client. Throws unless the `buckets` or `s3` option is set.
   *
   * @example
   * ```ts
   * import { PutObjectCommand, S3Client } from '@aws-sdk/client-s3'
   *
   * await new S3Client(broker.s3).send(new PutObjectCommand({ Bucket: 'uploads', Key: 'a', Body: 'tea' }))
   * ```
   */
  readonly s3: S3Options
  /** The URL for NBD clients, such as `nbd://127.0.0.1:10809`. Throws unless the `volumes` option is set. */
  readonly volumesUrl: string
  /** The URL for NFS clients, such as `nfs://127.0.0.1:2049`. Throws unless the `files` option is set. */
  readonly filesUrl: string
  /**
   * The URL of the console, such as `http://127.0.0.1:9644`. Throws unless the `console` option is set.
   *
   * @example
   * ```ts
   * console.log(`console: ${broker.consoleUrl}`)
   * ```
   */
  readonly consoleUrl: string
  /**
   * Environment variables that point other processes at this broker:
   *
   * - Always: `KAFKA_BROKERS`, `KAFKA_BOOTSTRAP_SERVERS` and `LOGGERHEAD_BROKERS`
   * - With `schemaRegistry`: `SCHEMA_REGISTRY_URL` and `LOGGERHEAD_SCHEMA_REGISTRY_URL`
   * - With `events`: `LOGGERHEAD_EVENTS_URL`
   * - With S3: `AWS_ENDPOINT_URL_S3`, `AWS_REGION`, `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`
   * - With `console` or `httpPort`: `LOGGERHEAD_HTTP_URL`
   * - With `kv`: `ETCDCTL_ENDPOINTS`
   * - With `control`: `LOGGERHEAD_CONTROL`, which `connectBroker` reads
   */
  readonly env: Readonly<Record<string, string>>
  /** Injects errors, delays and dropped connections into selected requests. */
  readonly faults: Faults

  /**
   * Removes all topics, records, groups, producers, quotas, changed settings, ACLs, keys, schemas, buckets
   * and faults. It then recreates the topics, buckets and users from the `createBroker` options, and
   * everything that `apply` declares. The port and existing connections stay open. With `keepClients`,
   * running consumers and producers continue undisturbed.
   *
   * @example
   * ```ts
   * await broker.produce('orders', { value: 'tea' })
   * await broker.reset({ keepClients: true })
   * await broker.records('orders') // []
   * ```
   */
  reset(options?: ResetOptions): Promise<void>
  /** Returns all metrics in the Prometheus text format. */
  metrics(): Promise<string>
  /** Closes all connections, syncs the data, and stops everything that the broker started. */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** Starts a broker. Creates the topics in the options, except those that already exist. */
export async function startEmbeddedBroker(
  options: BrokerOptions,
  world: World & { logger: Logger; services?: Services },
  issued?: IssuedCertificate,
  inputs: DeclarationInputs = { disk: world.disk, env: {} },
): Promise<EmbeddedBroker> {
  const given = newTopicsOf(options)
  const buckets = bucketsOf(options)
  if (options.dataDir !== undefined) await requireFolderOfBroker(world.disk, options.dataDir)
  const nodes: LiveNodes = new LiveNodes(world, () => [
    { context, use, history, resetServices, whileRunning: work => work },
  ])
  const config = brokerConfigOf(options, issued, world.services, world.secrets)
  const declared = await loadDeclared(options, inputs, config, 1)
  const topics = withDeclaredTopics(given, declared)
  const served = await startServedBroker({
    config,
    ...world,
    declared,
    pastTopics: nodes.pastTopics,
    isEmbedded: true,
  })
  const { use, resetServices } = served
  const { context, history } = served.broker
  const gaps = new ResetGaps()
  const resets: Resets = new Resets({
    nodes,
    topics,
    declared,
    buckets,
    gaps,
    repair: () => embedded.faults.clear(),
  })
  const actions = {
    reset: (options?: ResetOptions) => resets.run(options),
    close: () => {
      embedded.kv.close()
      return served.close()
    },
  }
  const embedded: LiveBroker = new LiveBroker(served, nodes, actions, { authority: issued?.authority, gaps })
  try {
    await whenCertified(context, world.clock)
    await resets.createInitialContents()
  } catch (error) {
    await served.close()
    throw error
  }
  return embedded
}

/** Returns the variables in which applications, and our own commands, look for their brokers. */
export function envOf(brokers: readonly LiveBroker[], urls: LiveBroker['urls']): Record<string, string> {
  const list = brokers.map(({ address }) => address).join(',')
  const http = brokers[0]?.http
  const s3 = brokers[0]?.s3Options
  return {
    KAFKA_BROKERS: list,
    KAFKA_BOOTSTRAP_SERVERS: list,
    LOGGERHEAD_BROKERS: list,
    ...(urls.kv && { ETCDCTL_ENDPOINTS: urls.kv }),
    ...(urls.schemas && { SCHEMA_REGISTRY_URL: urls.schemas, LOGGERHEAD_SCHEMA_REGISTRY_URL: urls.schemas }),
    ...(urls.events && { LOGGERHEAD_EVENTS_URL: urls.events }),
    ...(http && { LOGGERHEAD_HTTP_URL: http }),
    ...(s3 && {
      AWS_ENDPOINT_URL_S3: urls.s3!,
      AWS_REGION: s3.region,
      AWS_ACCESS_KEY_ID: s3.credentials.accessKeyId,
      AWS_SECRET_ACCESS_KEY: s3.credentials.secretAccessKey,
    }),
  }
}

/** Operations that a broker in a cluster does not do alone. */
interface Actions {
  reset(options?: ResetOptions): Promise<void>
  close(): Promise<void>
}

/** Parts that the brokers of a cluster share. */
interface Shared {
  readonly authority: string | undefined
  readonly gaps: ResetGaps
  readonly kv?: LiveKeyValues<string>
}

export class LiveBroker extends LiveContents implements EmbeddedBroker {
  readonly address: string
  readonly port: number
  readonly listeners: readonly Address[]
  readonly clusterId: string
  /** The URL for health and metrics. Undefined if they are not served. */
  readonly http: string | undefined
  /** The URL of each service that listens, by the name of its port. */
  readonly urls: Record<string, string | undefined> = {}
  /** Undefined if S3 is not served. */
  readonly s3Options: S3Options | undefined
  readonly env: Readonly<Record<string, string>>
  readonly faults: Faults
  readonly #authority: string | undefined
  readonly #consoleUrl: string | undefined
  readonly #broker: Broker
  readonly #actions: Actions

  constructor({ broker, http, ports }: ServedBroker, nodes: LiveNodes, actions: Actions, shared: Shared) {
    super(nodes, shared.kv)
    const [first] = broker.listeners
    const { config } = broker.context
    this.address = formatAddress(first!)
    this.port = first!.port
    this.#authority = shared.authority
    this.http = http[0] && `${httpScheme(config)}://${formatAddress(http[0])}`
    this.#consoleUrl = http[0] && consoleUrlOf(http[0], config)
    for (const { name, setting } of allPorts()) {
      const address = ports[name]?.[0]
      if (!address) continue
      const [wanted] = config.anyValue(setting) as readonly string[]
      this.urls[name] = formatEndpoint({ ...address, scheme: parseEndpoint(wanted!).scheme })
    }
    this.s3Options = this.urls.s3 === undefined ? undefined : s3OptionsOf(this.urls.s3, config)
    this.listeners = broker.listeners
    this.clusterId = broker.clusterId
    this.env = envOf([this], this.urls)
    broker.context.consumerObserver = nodes.consumers
    this.faults = injectorOf(broker.context)
    broker.context.gaps = shared.gaps
    this.#broker = broker
    this.#actions = actions
  }

  get authority(): string | undefined {
    return authorityOf(this.#broker.context, this.#authority)
  }

  /** Node cannot bind an address synchronously, so this getter cannot open the port. */
  get httpUrl(): string {
    return this.http ?? notServed('the health and metrics port', 'console', '--console')
  }

  get kvUrl(): string {
    return this.urls.kv ?? notServed('the etcd API', 'kv', '--kv')
  }

  get schemaRegistryUrl(): string {
    return this.urls.schemas ?? notServed('the schema registry', 'schemaRegistry', '--schema-registry')
  }

  get eventsUrl(): string {
    return this.urls.events ?? notServed('the event bus', 'events', '--events')
  }

  /** Returns a copy, because Amazon's SDK changes the credentials that it gets. */
  get s3(): S3Options {
    const options = this.s3Options ?? notServed('the object store', 's3', '--s3')
    return { ...options, credentials: { ...options.credentials } }
  }

  get volumesUrl(): string {
    return this.urls.volumes ?? notServed('NBD', 'volumes', '--volumes')
  }

  get filesUrl(): string {
    return this.urls.files ?? notServed('NFS', 'files', '--files')
  }

  get consoleUrl(): string {
    if (this.http && !this.#consoleUrl)
      throw new Error(
        'the console is not enabled: it was disabled by the console option or by loggerhead.console.enable',
      )
    return this.#consoleUrl ?? notServed('the console', 'console', '--console')
  }

  reset(options?: ResetOptions): Promise<void> {
    return this.#actions.reset(options)
  }

  metrics(): Promise<string> {
    return this.#broker.metrics()
  }

  close(): Promise<void> {
    this.faults.clear()
    return this.#actions.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

function notServed(title: string, option: keyof BrokerOptions, flag: string): never {
  throw new Error(
    `${title} is not enabled: start the broker with the option \`${option}: true\`, or with \`loggerhead ` +
      `run ${flag}\``,
  )
}
