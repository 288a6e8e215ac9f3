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

/** A broker with its helpers for tests. `createBroker` and `connectBroker` return it. */
export interface EmbeddedBroker extends Contents {
  /** The address of the first listener as `host:port`, for a client's list of brokers. */
  readonly address: string
  readonly port: number
  readonly listeners: readonly Address[]
  /** The certificate that clients must trust, in the PEM format. Undefined without TLS, and with ACME. */
  readonly authority: string | undefined
  readonly clusterId: string
  /** The URL for health and metrics. Throws without the option `httpPort` or `console`. */
  readonly httpUrl: string
  /** The URL for clients of etcd, such as `http://127.0.0.1:2379`. Throws without the option `kv`. */
  readonly kvUrl: string
  /**
   * The URL of the schema registry, such as `http://127.0.0.1:8081`. Throws without the option
   * `schemaRegistry`.
   *
   * @example
   * ```ts
   * const subjects = await fetch(`${broker.schemaRegistryUrl}/subjects`)
   * ```
   */
  readonly schemaRegistryUrl: string
  /**
   * The URL of the event bus, such as `http://127.0.0.1:8082`. Throws without the option `events`.
   *
   * @example
   * ```ts
   * await fetch(`${broker.eventsUrl}/events/v1/topics/orders`, { method: 'POST', body: 'tea' })
   * ```
   */
  readonly eventsUrl: string
  /**
   * The options for a client of S3. Throws without the option `buckets` or `s3`.
   *
   * @example
   * ```ts
   * import { PutObjectCommand, S3Client } from '@aws-sdk/client-s3'
   *
   * await new S3Client(broker.s3).send(new PutObjectCommand({ Bucket: 'uploads', Key: 'a', Body: 'tea' }))
   * ```
   */
  readonly s3: S3Options
  /** The URL for clients of NBD, such as `nbd://127.0.0.1:10809`. Throws without the option `volumes`. */
  readonly volumesUrl: string
  /** The URL for clients of NFS, such as `nfs://127.0.0.1:2049`. Throws without the option `files`. */
  readonly filesUrl: string
  /**
   * The URL of the console, such as `http://127.0.0.1:9644`. Throws without the option `console`.
   *
   * @example
   * ```ts
   * console.log(`look inside the broker at ${broker.consoleUrl}`)
   * ```
   */
  readonly consoleUrl: string
  /**
   * Environment variables for other processes: KAFKA_BROKERS, KAFKA_BOOTSTRAP_SERVERS and LOGGERHEAD_BROKERS
   * have the address. With the option `schemaRegistry`, SCHEMA_REGISTRY_URL and
   * LOGGERHEAD_SCHEMA_REGISTRY_URL have its URL. With the option `events`, LOGGERHEAD_EVENTS_URL has that of
   * the event bus. With S3, AWS_ENDPOINT_URL_S3, AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY lead
   * Amazon's SDKs there. With the option `console` or `httpPort`, LOGGERHEAD_HTTP_URL has `httpUrl`.
   * With the option `kv`, ETCDCTL_ENDPOINTS has `kvUrl`. With the option `control`,
   * LOGGERHEAD_CONTROL has what `connectBroker` needs.
   */
  readonly env: Readonly<Record<string, string>>
  /** Injects errors, delays and dropped connections into the requests that you choose. */
  readonly faults: Faults

  /**
   * Removes all topics, records, groups, producers, quotas, changed settings, access rules, keys, schemas,
   * buckets and faults. Then the topics, buckets and users in the options of `createBroker` exist again, and
   * all that `apply` declares. The port and all connections stay open. With `keepClients`, consumers and
   * producers that run go on as if nothing had happened.
   *
   * @example
   * ```ts
   * await broker.produce('orders', { value: 'tea' })
   * await broker.reset({ keepClients: true })
   * await broker.records('orders') // []
   * ```
   */
  reset(options?: ResetOptions): Promise<void>
  /** Returns all metrics in the text format of Prometheus. */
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
  const config = brokerConfigOf(options, issued, world.services)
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
    return this.http ?? notServed('the port for health and metrics', 'console', '--console')
  }

  get kvUrl(): string {
    return this.urls.kv ?? notServed("etcd's API", 'kv', '--kv')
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
        'the console is not served: it is switched off by the option console or by loggerhead.console.enable',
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
    `${title} is not served: start the broker with the option \`${option}: true\`, or with \`loggerhead run ${flag}\``,
  )
}
