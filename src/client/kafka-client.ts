/**
 * A client for a Kafka cluster. It finds the brokers, and keeps one connection to each broker that it uses.
 *
 * The client first connects to one of the bootstrap addresses, then to the addresses that the brokers
 * advertise. If no bootstrap address can be reached, the client reports the error immediately, unless it
 * `waitsForStart`. After a first successful connection, it retries until `timeoutMs` has passed.
 */
import { type Clock, waitAtMost } from '../base/clock.ts'
import { type Address, formatAddress } from '../base/network.ts'
import type { Random } from '../base/random.ts'
import type { TlsClient, TlsProblem } from '../base/tls.ts'
import type { Decompressor } from '../protocol/decompressor.ts'
import { ErrorCode, type ErrorName, errorName, KafkaError } from '../protocol/errors.ts'
import { FindCoordinator } from '../protocol/messages/find-coordinator.ts'
import { Metadata } from '../protocol/messages/metadata.ts'
import type { Api, Decoded, Encodable, Fields } from '../protocol/schema.ts'
import { BrokerConnection, type ClientWorld, type RequestOptions } from './broker-connection.ts'
import { type BrokerNode, ClusterView, type KnownTopic } from './cluster-view.ts'
import { ConnectionError } from './connection-error.ts'
import { errorOf, hasErrorCode, requireSuccess, topicErrorOf } from './error-response.ts'
import { type ClientLogin, MechanismError } from './login.ts'
import { Backoff, isFinalResponse, isTemporary, retrying } from './retry.ts'

/** What a request for some topics may do to them. The schema of Metadata explains Loggerhead's own flags. */
export interface TopicLookup {
  readonly allowCreate?: boolean
  readonly createsOwnTopics?: boolean
  readonly addsJobs?: boolean
}

export interface ClientOptions {
  bootstrap: readonly Address[]
  world: ClientWorld
  clientId?: string
  /**
   * The maximum time to wait for one response, and also the maximum time for all attempts of a request
   * together. If one broker of a cluster has gone silent, its successor gets this time again.
   */
  timeoutMs?: number
  /** Whether the client also retries if its very first connection is refused, as by a broker that starts. */
  waitsForStart?: boolean
  /** The certificates for connections with TLS. Without them, connections are not encrypted. */
  tls?: TlsClient | undefined
  login?: ClientLogin | undefined
  /**
   * Whether the client asks for Loggerhead's own APIs, which is the default. Otherwise a broker treats it as
   * any client of Kafka, and `loggerhead.kafka.version` applies to it.
   */
  includeOwnApis?: boolean | undefined
  /** Paces and limits decompression for a client that shares a broker's event loop. */
  decompressor?: Decompressor
  /**
   * Returns the address to use in place of the one that a broker advertises. `nodeId` is undefined for a
   * bootstrap address. If it throws, the request fails with this error.
   */
  route?: (nodeId: number | undefined) => Address
}

/** The address of a broker, with its id if the cluster has named it. */
type BrokerAddress = Address & { readonly nodeId?: number }

/** The subject of a coordinator: a group, by its id, or a transactional id. */
type Coordinated = string | { readonly transactionalId: string }

const TIMEOUT_MS = 10_000
const CUT_OFF_ERRORS: ReadonlySet<string> = new Set<ErrorName>([
  'NOT_CONTROLLER',
  'COORDINATOR_NOT_AVAILABLE',
])
/** The number of other brokers that are asked at a time, if one knows no controller. */
const PROBES_MAX = 4
/** The wait for their answers. Later ones still count for later requests. */
const PROBE_MS = 1_000
const GROUP_KEY = 0
const TRANSACTION_KEY = 1
/** Problems that another attempt does not solve. */
const lastingProblems: ReadonlySet<string> = new Set<TlsProblem | 'tls-required' | 'login-required'>([
  'tls-required',
  'login-required',
  'unknown-authority',
  'wrong-name',
  'expired',
  'refused-certificate',
  'nothing-in-common',
  'bad-certificate',
])

/** A client with its connections and its view of the cluster. */
export class KafkaClient {
  readonly clock: Clock
  readonly random: Random
  readonly timeoutMs: number
  readonly decompressor: Decompressor | undefined
  /** The cluster as the latest responses describe it. */
  readonly view = new ClusterView()
  readonly #options: ClientOptions
  readonly #connections = new Map<string, Promise<BrokerConnection>>()
  readonly #opening = new Set<BrokerConnection>()
  readonly #coordinators = new Map<string, BrokerAddress>()
  /** The brokers of the last response that had a controller. One that is cut off lists only itself. */
  #members: readonly BrokerNode[] = []
  /** The connection for `toAny`, once another one has been silent, or has known no controller. */
  #preferred: BrokerConnection | undefined
  #probing: Promise<BrokerConnection | undefined> | undefined
  #probes = 0
  /** That of the options, until a broker asks for another mechanism. */
  #login: ClientLogin | undefined
  #hasConnected = false
  #isClosed = false

  constructor(options: ClientOptions) {
    this.#options = options
    this.#login = options.login
    this.clock = options.world.clock
    this.random = options.world.random
    this.timeoutMs = options.timeoutMs ?? TIMEOUT_MS
    this.decompressor = options.decompressor
  }

  /**
   * Returns a client for the same cluster with connections of its own, for work whose requests wait at the
   * broker. The caller must close it.
   */
  clone(): KafkaClient {
    const clone = new KafkaClient({ ...this.#options, bootstrap: this.#addresses(), login: this.#login })
    clone.#hasConnected = this.#hasConnected
    clone.#members = this.#members
    clone.view.clusterId = this.view.clusterId
    return clone
  }

  /** Returns a connection to any broker. */
  async toAny(): Promise<BrokerConnection> {
    if (this.#preferred?.isOpen) return this.#preferred
    // A connection that is still being opened may be one to a dead broker.
    const known = Array.from(this.#connections.values(), async connecting => {
      const connection = await connecting
      return connection.isOpen ? connection : Promise.reject()
    })
    const open = known.length > 0 && (await Promise.any(known).catch(() => undefined))
    if (open) return open
    let failure: unknown
    for (const address of this.#addresses()) {
      try {
        return await this.#connect(address)
      } catch (error) {
        failure ??= error
      }
    }
    throw failure
  }

  /** Returns whether a broker accepts another login, or undefined if this listener lacks its mechanism. */
  async acceptsLogin(login: ClientLogin): Promise<boolean | undefined> {
    if (!this.#login) return undefined
    const other = new KafkaClient({ ...this.#options, bootstrap: [(await this.toAny()).address], login })
    try {
      await other.toAny()
      return true
    } catch (error) {
      if (error instanceof MechanismError) return undefined
      if (error instanceof KafkaError && error.error === 'SASL_AUTHENTICATION_FAILED') return false
      throw error
    } finally {
      await other.close()
    }
  }

  /** Throws if `route` refuses the client, as it does for a service's client whose user was deleted. */
  requireLogin(): void {
    this.#options.route?.(undefined)
  }

  async toBroker(nodeId: number): Promise<BrokerConnection> {
    if (!this.view.brokers.has(nodeId)) await this.refresh([])
    const broker = this.view.brokers.get(nodeId)
    if (!broker) {
      const known = [...this.view.brokers.keys()].join(', ')
      throw new KafkaError('BROKER_NOT_AVAILABLE', `there is no broker ${nodeId}, only ${known}`)
    }
    return this.#connect(broker)
  }

  /**
   * Returns a connection to the leader of a partition. Rejects with LEADER_NOT_AVAILABLE if this broker has
   * just left the cluster, so that the caller tries again and finds the next leader.
   */
  async toLeader(nodeId: number): Promise<BrokerConnection> {
    try {
      return await this.toBroker(nodeId)
    } catch (error) {
      if (!(error instanceof KafkaError) || error.error !== 'BROKER_NOT_AVAILABLE') throw error
      throw new KafkaError('LEADER_NOT_AVAILABLE', error.message)
    }
  }

  /**
   * Opens a connection that no other request uses, for requests that wait at the broker. The caller must
   * close it.
   */
  async openConnection({ nodeId, host, port }: BrokerNode): Promise<BrokerConnection> {
    return this.#open(this.#options.route?.(nodeId) ?? { host, port }, false)
  }

  /**
   * Returns a connection to the controller, or to any broker if the controller is unknown. Current brokers
   * forward requests to the controller.
   */
  async toController(): Promise<BrokerConnection> {
    if (!this.view.brokers.has(this.view.controllerId)) await this.refresh([])
    const controller = this.view.brokers.get(this.view.controllerId)
    if (!controller) return this.toAny()
    return this.#connect(controller).catch(error => {
      // The next attempt asks for its successor.
      this.view.controllerId = -1
      throw error
    })
  }

  ask<Request extends Fields, Response extends Fields>(
    api: Api<Request, Response>,
    body: Encodable<Request>,
    options?: RequestOptions,
  ): Promise<Decoded<Response>> {
    return this.retry(async () => (await this.toAny()).request(api, body, options))
  }

  /**
   * Sends a request to the controller, and repeats it until the timeout while the controller is changing. The
   * request must be idempotent: a controller that loses its majority may report NOT_CONTROLLER for a change
   * that it has made.
   */
  async askController<Request extends Fields, Response extends Fields>(
    api: Api<Request, Response>,
    body: Encodable<Request>,
  ): Promise<Decoded<Response>> {
    for (const pauses = this.pauses(); ; await this.refresh([])) {
      try {
        const response = await (await this.toController()).request(api, body)
        if (!hasErrorCode(response, ErrorCode.NOT_CONTROLLER) || !(await pauses.next())) return response
      } catch (error) {
        if (!isTemporary(error) || !(await pauses.next())) throw error
      }
    }
  }

  /**
   * Sends a request to the coordinator of a group or of a transactional id. If the coordinator has changed,
   * the client finds the new one and repeats the request. `errorOfAnswer` extracts the error, if any, from a
   * response. The client throws this error if a retry cannot help, or if the timeout has passed. `isRepeated`
   * says that an earlier attempt got no response, and so may have taken effect.
   */
  askCoordinator<Request extends Fields, Response extends Fields>(
    subject: Coordinated,
    api: Api<Request, Response>,
    body: Encodable<Request>,
    errorOfAnswer: (answer: Decoded<Response>, isRepeated: boolean) => KafkaError | undefined,
    options?: RequestOptions,
  ): Promise<Decoded<Response>> {
    let isRepeated = false
    return this.retry(async () => {
      let coordinator: BrokerConnection | undefined
      try {
        coordinator = await this.#toKnownCoordinator(subject)
        const answer = await coordinator.request(api, body, options)
        const error = errorOfAnswer(answer, isRepeated)
        if (error) throw error
        return answer
      } catch (error) {
        if (coordinator && error instanceof ConnectionError) isRepeated = true
        if (!isFinalResponse(error)) this.#coordinators.delete(JSON.stringify(subject))
        throw error
      }
    })
  }

  /** Calls `ask` for each broker. All attempts begin anew, because a broker may have a successor by then. */
  askEachBroker<T>(ask: (nodeId: number) => Promise<T>): Promise<T[]> {
    return this.retry(async () => {
      await this.refresh([])
      return Promise.all(Array.from(this.view.brokers.keys(), nodeId => ask(nodeId)))
    })
  }

  /** Returns the id of the broker that coordinates a group or a transactional id. */
  async findCoordinator(subject: Coordinated): Promise<number> {
    const { nodeId } = await this.retry(() => this.#askForCoordinator(subject))
    return nodeId
  }

  /** Like `findCoordinator`, but also connects to it, or to its successor. */
  toCoordinator(subject: Coordinated): Promise<{ nodeId: number; connection: BrokerConnection }> {
    return this.retry(async () => {
      const address = await this.#askForCoordinator(subject)
      return { nodeId: address.nodeId, connection: await this.#connect(address) }
    })
  }

  retry<T>(attempt: () => Promise<T>): Promise<T> {
    return retrying(this.pauses(), attempt, error => {
      const mayBeCutOff = error instanceof KafkaError && CUT_OFF_ERRORS.has(error.error)
      if (!mayBeCutOff || this.#options.route) return
      // The next attempt must not overtake the search for the controller.
      if (error.error === 'NOT_CONTROLLER') this.view.controllerId = -1
      this.refresh([]).catch(() => {})
    })
  }

  /**
   * Returns the pauses for a retry loop of the caller. After the client's timeout there are no more pauses.
   * `waitedMs` is the part of the timeout that the first attempt has already used.
   */
  pauses(waitedMs = 0): Backoff {
    const isClusterUp = async () => this.#members.length > 1 && this.#preferAnotherBroker(this.view.clusterId)
    return new Backoff(this.clock, this.timeoutMs, isClusterUp, waitedMs)
  }

  /**
   * Updates the view of the cluster, and returns the requested topics. `topics` is null to request all
   * topics, and empty to request none. If the broker reports an error for a topic, the returned topic
   * contains the error code.
   */
  async refresh(
    topics: readonly string[] | null,
    { allowCreate = false, createsOwnTopics = false, addsJobs = false }: TopicLookup = {},
  ): Promise<KnownTopic[]> {
    const request = {
      topics: topics?.map(name => ({ name })) ?? null,
      allowAutoTopicCreation: allowCreate,
      includeServiceLogs: topics === null,
      createsOwnTopics,
      addsJobs,
    }
    let answer = await this.ask(Metadata, request)
    if (answer.controllerId < 0 && (await this.#preferAnotherBroker(answer.clusterId)))
      answer = await this.ask(Metadata, request)
    requireSuccess(answer.errorCode)
    if (answer.controllerId >= 0) this.#members = answer.brokers
    return this.view.update(answer)
  }

  /**
   * Returns a topic, after waiting until all its partitions have leaders. If `allowCreate` is true, the
   * broker may create the topic first.
   */
  async requireTopic(name: string, options: TopicLookup = {}): Promise<KnownTopic> {
    const pauses = this.pauses()
    for (let isFirst = true; ; isFirst = false) {
      const [topic] = await this.refresh([name], options)
      const error = topic === undefined ? undefined : topicError(topic)
      if (topic && !error) return topic
      const isComing = options.allowCreate && error?.error === 'UNKNOWN_TOPIC_OR_PARTITION'
      // The request that creates a topic gets this error, and Loggerhead then has the topic already.
      if (isComing && isFirst) continue
      const mayHelp = error === undefined || isComing || isTemporary(error)
      if (!mayHelp || !(await pauses.next())) throw error ?? new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
    }
  }

  /** Closes all connections, also those that are still being opened. Pending requests fail. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const connection of this.#opening) connection.close()
    for (const connecting of this.#connections.values()) {
      const connection = await connecting.catch(() => undefined)
      connection?.close()
    }
    this.#connections.clear()
  }

  async #connect(broker: BrokerAddress, isDoubtful = false): Promise<BrokerConnection> {
    const address = this.#options.route?.(broker.nodeId) ?? broker
    if (this.#isClosed) throw new ConnectionError(address, 'the client was closed')
    const key = formatAddress(address)
    const known = this.#connections.get(key)
    if (known) {
      const connection = await known
      if (connection.isOpen) return connection
      if (this.#connections.get(key) === known) this.#connections.delete(key)
      return this.#connect(broker, connection.wasIgnored)
    }
    const opening = this.#open({ host: address.host, port: address.port }, isDoubtful)
    this.#connections.set(key, opening)
    try {
      return await opening
    } catch (error) {
      if (this.#connections.get(key) === opening) this.#connections.delete(key)
      throw error
    }
  }

  /** Opens a connection. `isDoubtful` says that the broker may require a login, so the client asks. */
  async #open(address: Address, isDoubtful: boolean): Promise<BrokerConnection> {
    const { world, clientId = 'loggerhead', tls, includeOwnApis, waitsForStart = false } = this.#options
    const { timeoutMs } = this
    try {
      const connection = await BrokerConnection.open(
        address,
        { world, clientId, timeoutMs, tls, includeOwnApis, login: this.#login },
        this.#opening,
      )
      if (isDoubtful) await connection.requireNoLogin()
      this.#hasConnected = true
      return connection
    } catch (error) {
      if (error instanceof MechanismError && error.alternative && !this.#isClosed) {
        this.#login = error.alternative
        return this.#open(address, isDoubtful)
      }
      if (!(error instanceof ConnectionError)) throw error
      const reason = error.message.slice(formatAddress(address).length + 2)
      const code = error.code === undefined ? {} : { code: error.code }
      const isTemporary = this.#hasConnected
        ? !lastingProblems.has(error.code ?? '')
        : waitsForStart && error.code === 'ECONNREFUSED'
      throw new ConnectionError(address, reason, { ...code, isTemporary })
    }
  }

  /** Returns each address at which a broker may be. */
  #addresses(): BrokerAddress[] {
    const all = [...this.view.brokers.values(), ...this.#members, ...this.#options.bootstrap]
    return [...Map.groupBy(all, formatAddress).values()].map(([first]) => first!)
  }

  /**
   * Looks for a broker of the same cluster that knows a controller, and returns whether `toAny` now has one.
   * A broker that is cut off from the others still answers, but knows no controller, leaders or coordinators.
   */
  async #preferAnotherBroker(clusterId: string | null): Promise<boolean> {
    if (this.#options.route) return false
    if (!this.#probing) {
      const addresses = this.#addresses()
      let heldMs = 0
      const probes = Array.from({ length: Math.min(addresses.length, PROBES_MAX) }, async () => {
        const connection = await this.#connect(addresses[this.#probes++ % addresses.length]!)
        heldMs = Math.max(heldMs, connection.heldMs)
        return this.#probe(connection, clusterId)
      })
      const found = Promise.any(probes).then(
        connection => (this.#preferred = connection),
        () => undefined,
      )
      const wait = (ms: number) => waitAtMost(this.clock, ms, found, 'client-probe')
      this.#probing = wait(PROBE_MS)
        // Behind a fetch that waits for records, a healthy broker would seem silent.
        .then(connection => connection ?? wait(heldMs))
        .finally(() => (this.#probing = undefined))
    }
    return (await this.#probing) !== undefined
  }

  /** Returns the connection. Rejects unless its broker is of this cluster, and knows a controller. */
  async #probe(connection: BrokerConnection, clusterId: string | null): Promise<BrokerConnection> {
    const timeoutMs = this.timeoutMs + connection.heldMs
    const request = { topics: [], allowAutoTopicCreation: false }
    const answer = await connection.request(Metadata, request, { timeoutMs })
    // `toAny` must not find this connection later.
    if (answer.clusterId !== clusterId) connection.close()
    if (!connection.isOpen || answer.controllerId < 0) throw new KafkaError('NOT_CONTROLLER')
    this.view.update(answer)
    return connection
  }

  async #toKnownCoordinator(subject: Coordinated): Promise<BrokerConnection> {
    const key = JSON.stringify(subject)
    let address = this.#coordinators.get(key)
    if (!address) {
      const { nodeId, host, port } = await this.#askForCoordinator(subject)
      address = { nodeId, host, port }
      this.#coordinators.set(key, address)
    }
    return this.#connect(address)
  }

  async #askForCoordinator(subject: Coordinated): Promise<{ nodeId: number; host: string; port: number }> {
    // If the coordinator goes silent, the client must know which other brokers belong to its cluster.
    if (this.view.clusterId === null && !this.#options.route) await this.refresh([])
    const connection = await this.toAny()
    const [key, keyType] =
      typeof subject === 'string' ? [subject, GROUP_KEY] : [subject.transactionalId, TRANSACTION_KEY]
    const answer = await connection.request(FindCoordinator, { key, keyType, coordinatorKeys: [key] })
    const found = answer.coordinators[0] ?? answer
    // Brokers do not say for which name a right is missing.
    const isDenied = errorName(found.errorCode)?.endsWith('AUTHORIZATION_FAILED')
    const denial = `access to the ${keyType === GROUP_KEY ? 'group' : 'transactional id'} ${key} is denied`
    requireSuccess(found.errorCode, isDenied ? denial : found.errorMessage)
    return found
  }
}

function topicError(topic: KnownTopic): KafkaError | undefined {
  const error = topicErrorOf(topic.name, topic.errorCode)
  if (error) return error
  const code = topic.partitions.find(({ errorCode, leader }) => errorCode !== 0 && leader < 0)?.errorCode
  return errorOf(code ?? 0)
}
