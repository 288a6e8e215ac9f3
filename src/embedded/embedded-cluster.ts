/**
 * Several brokers inside a program, which form a cluster. The program can kill them, stop them, start them
 * again, and cut the connections between them.
 *
 * Clients connect to each broker with TCP. The brokers reach each other through a `MemoryNetwork`.
 */
import type { BrokerDeclaration } from '../apply/broker-declaration.ts'
import type { DeclarationInputs } from '../apply/load-declaration.ts'
import type { IssuedCertificate } from '../base/certificates/certificate.ts'
import { type Clock, pause } from '../base/clock.ts'
import type { Logger } from '../base/logger.ts'
import { MemoryNetwork } from '../base/memory/memory-network.ts'
import type { World } from '../base/world.ts'
import { Outages } from '../services/outages.ts'
import { newTopicsOf } from './broker-options.ts'
import { bucketsOf, type S3Options } from './buckets.ts'
import {
  type ClusterOptions,
  firstPortsOf,
  type NodePorts,
  nodeConfigOf,
  nodeIdsOf,
  peerHostOf,
} from './cluster-options.ts'
import { type Contents, LiveContents } from './contents.ts'
import { findFolderClusterId } from './data-kind.ts'
import { loadDeclared, withDeclaredTopics } from './declared-contents.ts'
import { type EmbeddedBroker, envOf, type LiveBroker } from './embedded-broker.ts'
import { EmbeddedNode } from './embedded-node.ts'
import { LiveNodes } from './live-nodes.ts'
import { LoadBalancer } from './load-balancer.ts'
import { whenCertified } from './managed-certificates.ts'
import { nodeLogger } from './node-logger.ts'
import { ResetGaps } from './reset/reset-gaps.ts'
import { type ResetOptions, Resets } from './reset/resets.ts'

/** A running cluster and its test helpers. `createCluster` returns it. Broker IDs start at 1. */
export interface EmbeddedCluster extends Contents {
  /** The `host:port` address of each running broker. Use them as a client's bootstrap addresses. */
  readonly brokers: string[]
  /**
   * The URL for etcd clients. It points to a load balancer, so it keeps working when a broker stops. For a
   * single broker, use `cluster.node(2).kvUrl`. Throws unless the `kv` option is set.
   */
  readonly kvUrl: string
  /** The load-balanced URL of the schema registry. Throws unless the `schemaRegistry` option is set. */
  readonly schemaRegistryUrl: string
  /** The load-balanced URL of the event bus. Throws unless the `events` option is set. */
  readonly eventsUrl: string
  /** Options for an S3 client, with a load-balanced URL. Throws unless `buckets` or `s3` is set. */
  readonly s3: S3Options
  /** The load-balanced URL for NBD clients. Throws unless the `volumes` option is set. */
  readonly volumesUrl: string
  /** The load-balanced URL for NFS clients. Throws unless the `files` option is set. */
  readonly filesUrl: string
  /**
   * The console URL of the first running broker. Any broker's console, such as `cluster.node(2).consoleUrl`,
   * shows the whole cluster. Throws unless the `console` option is set.
   *
   * @example
   * ```ts
   * console.log(`watch the elections at ${cluster.consoleUrl}/#/raft`)
   * ```
   */
  readonly consoleUrl: string
  /** Environment variables for other processes, like `broker.env` but with the cluster's addresses. */
  readonly env: Readonly<Record<string, string>>
  /** The CA certificate that clients must trust, in PEM format. Undefined without TLS, or with ACME. */
  readonly authority: string | undefined
  /** Returns one broker, for example to inject faults into it. Throws if it is not running. */
  node(id: number): EmbeddedBroker
  /** Returns the ID of a partition's leader, or undefined if it currently has none. */
  leaderOf(topic: string, partition: number): number | undefined

  /**
   * Kills a broker without a graceful shutdown, like `kill -9`. The data that it has written is kept.
   *
   * @example
   * ```ts
   * await cluster.kill(1)
   * await cluster.produce('orders', [{ value: 'tea' }]) // two of three brokers are enough
   * await cluster.start(1)
   * ```
   */
  kill(id: number): Promise<void>
  /** Stops a broker gracefully, like SIGTERM. It transfers its leaderships to other brokers first. */
  stop(id: number): Promise<void>
  /**
   * Restarts brokers with their existing data and ports. Without IDs, starts all that are not running.
   * Resolves once they have caught up. A broker that is cut off rejoins after `heal`. Throws if the running
   * brokers would still not form a majority, or if a broker is not ready within a minute.
   */
  start(...ids: number[]): Promise<void>
  /**
   * Simulates a network partition between a broker and the other brokers. Clients can still reach it. With
   * `oneWay`, it still receives the others' messages, but they do not receive its own.
   *
   * @example
   * ```ts
   * cluster.cut(3)
   * await cluster.produce('orders', [{ value: 'tea' }]) // broker 3 misses this record
   * cluster.heal() // now it catches up
   * ```
   */
  cut(id: number, options?: { oneWay?: boolean }): void
  /** Restores all connections between the brokers. */
  heal(): void

  /**
   * Returns the cluster to its initial state: restores connections, starts all brokers, removes all data and
   * faults, and recreates the topics from the options. With `keepClients`, running consumers and producers
   * continue undisturbed.
   */
  reset(options?: ResetOptions): Promise<void>
  /** Closes all brokers. */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** Starts a cluster. Creates the topics in the options, except those that already exist. */
export async function startEmbeddedCluster(
  options: ClusterOptions,
  world: World & { logger: Logger },
  issued?: IssuedCertificate,
  inputs: DeclarationInputs = { disk: world.disk, env: {} },
): Promise<EmbeddedCluster> {
  const nodeIds = nodeIdsOf(options)
  const nodes = nodeIds.length
  const config = nodeConfigOf(
    options,
    { nodeId: 1, nodeIds, ports: firstPortsOf(options, 1), issued },
    world.secrets,
  )
  const declared = await loadDeclared(options, inputs, config, nodes)
  const { dataDir, extraConfig } = options
  const clusterId = dataDir === undefined ? undefined : await findFolderClusterId(world.disk, dataDir, nodes)
  // Otherwise, the id is derived from the list of brokers, which may have grown.
  const known = clusterId && { extraConfig: { 'loggerhead.cluster.id': clusterId, ...extraConfig } }
  const cluster = new LiveCluster({ ...options, ...known }, world, issued, declared)
  try {
    await cluster.open(world)
  } catch (error) {
    await cluster.close()
    throw error
  }
  return cluster
}

/** Time until all brokers have found each other again, after a start or a cut. */
const CONNECT_MS_MAX = 4_000
const CATCH_UP_MS_MAX = 60_000
const POLL_MS = 5

class LiveCluster extends LiveContents implements EmbeddedCluster {
  authority: string | undefined
  readonly #clock: Clock
  readonly #peers: MemoryNetwork
  readonly #members: ReadonlyMap<number, EmbeddedNode>
  readonly #resets: Resets
  readonly #outages: Outages
  readonly #keepsData: boolean
  readonly #cut: Set<number>
  readonly #balancers: LoadBalancer[] = []
  readonly #urls: LiveBroker['urls'] = {}
  #isClosed = false

  constructor(
    options: ClusterOptions,
    world: World & { logger: Logger },
    issued?: IssuedCertificate,
    declared?: BrokerDeclaration,
  ) {
    const { clock, logger } = world
    const members = new Map<number, EmbeddedNode>()
    const cut = new Set<number>()
    const running = () => [...members.values()].flatMap(member => member.running ?? [])
    super(new LiveNodes(world, running, id => cut.has(id)))
    this.#cut = cut
    const nodeIds = nodeIdsOf(options)
    this.#clock = clock
    this.#peers = new MemoryNetwork({ clock })
    this.#members = members
    const gaps = new ResetGaps()
    const contents = {
      topics: withDeclaredTopics(newTopicsOf(options), declared),
      declared,
      buckets: bucketsOf(options),
    }
    this.#resets = new Resets({ nodes: this.nodes, ...contents, gaps, repair: () => this.#repair() })
    this.#outages = new Outages(clock, () => Array.from(members.values(), node => node.controlled))
    this.#keepsData = options.dataDir !== undefined
    const authority = issued?.authority
    const shared = {
      world,
      kv: this.kv,
      gaps,
      declared,
      authority,
      outages: this.#outages,
      peers: this.#peers,
    }
    for (const id of nodeIds) {
      const configOf = (ports: NodePorts) =>
        nodeConfigOf(options, { nodeId: id, nodeIds, ports, issued }, world.secrets)
      const ports = firstPortsOf(options, id)
      const own = { ...shared, id, ports, logger: nodeLogger(logger, id), configOf }
      members.set(id, new EmbeddedNode(own, this.nodes, wanted => this.reset(wanted)))
    }
  }

  /** Starts all brokers, and creates the topics and buckets of the options that do not exist yet. */
  async open(world: World): Promise<void> {
    await this.start()
    for (const name of Object.keys(this.#serving[0]!.urls)) {
      const balancer = new LoadBalancer(world, () => this.#serving.flatMap(({ urls }) => urls[name] ?? []))
      this.#balancers.push(balancer)
      this.#urls[name] = await balancer.open()
    }
    for (const { running } of this.#members.values()) await whenCertified(running!.context, this.#clock)
    this.authority = this.node(1).authority
    await this.#resets.createInitialContents()
  }

  get brokers(): string[] {
    return this.#serving.map(({ address }) => address)
  }

  get kvUrl(): string {
    return this.#urls.kv ?? this.#first.kvUrl
  }

  get schemaRegistryUrl(): string {
    return this.#urls.schemas ?? this.#first.schemaRegistryUrl
  }

  get eventsUrl(): string {
    return this.#urls.events ?? this.#first.eventsUrl
  }

  get s3(): S3Options {
    return { ...this.#first.s3, endpoint: this.#urls.s3! }
  }

  get volumesUrl(): string {
    return this.#urls.volumes ?? this.#first.volumesUrl
  }

  get filesUrl(): string {
    return this.#urls.files ?? this.#first.filesUrl
  }

  get consoleUrl(): string {
    return this.#first.consoleUrl
  }

  /** The first broker that runs. If none does, `node` throws. So does a service that is off. */
  get #first(): EmbeddedBroker {
    return this.#serving[0] ?? this.node(1)
  }

  get env(): Record<string, string> {
    return envOf(this.#serving, this.#urls)
  }

  node(id: number): EmbeddedBroker {
    const { embedded } = this.#require(id)
    if (embedded) return embedded
    throw new Error(`node ${id} is not running: start it with cluster.start(${id})`)
  }

  leaderOf(topic: string, partition: number): number | undefined {
    const image = this.nodes.newest.cluster.metadata.findTopic(topic)
    return image && this.nodes.leaderOf(image, partition)
  }

  async kill(id: number): Promise<void> {
    await this.#require(id).kill()
    await Promise.all(this.#balancers.map(balancer => balancer.drain()))
  }

  async stop(id: number): Promise<void> {
    await this.#require(id).stop()
    await Promise.all(this.#balancers.map(balancer => balancer.drain()))
  }

  async start(...ids: number[]): Promise<void> {
    if (this.#isClosed) throw new Error('the cluster is closed: create another one with createCluster()')
    const all = [...this.#members.values()]
    const wanted = ids.length > 0 ? ids.map(id => this.#require(id)) : all
    const up = all.filter(node => node.isUp || wanted.includes(node))
    if (up.length * 2 <= all.length) {
      const text = `${up.length} of ${all.length} brokers cannot elect a leader: start more of them together`
      throw new Error(`${text}, with cluster.start() or cluster.start(1, 2)`)
    }
    const isReachable = ({ id }: EmbeddedNode) => !this.#cut.has(id)
    for (const node of wanted) if (!isReachable(node)) node.start().catch(() => {}) // it waits for `heal`
    await Promise.all(wanted.filter(isReachable).map(node => node.start()))
    await this.#whenConnected()
    await this.#whenReady(wanted)
  }

  cut(id: number, { oneWay = false }: { oneWay?: boolean } = {}): void {
    this.#require(id)
    this.#cut.add(id)
    for (const other of this.#members.keys())
      if (other !== id) this.#peers.cut(peerHostOf(id), peerHostOf(other), { oneWay })
  }

  heal(): void {
    this.#cut.clear()
    this.#peers.heal()
  }

  reset(options?: ResetOptions): Promise<void> {
    return this.#resets.run(options)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#outages.clear()
    this.kv.close()
    const members = [...this.#members.values()]
    // The brokers end together, so there is nobody to whom they could hand over.
    for (const { id } of members) this.#peers.kill(peerHostOf(id))
    await Promise.all(members.map(node => (this.#keepsData ? node.stop() : node.kill())))
    await Promise.all(this.#balancers.map(balancer => balancer.close()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** The brokers that accept clients. */
  get #serving(): LiveBroker[] {
    return [...this.#members.values()].flatMap(({ embedded }) => embedded ?? [])
  }

  #repair(): Promise<void> {
    this.heal()
    this.#outages.clear()
    for (const { embedded } of this.#members.values()) embedded?.faults.clear()
    return this.start()
  }

  #require(id: number): EmbeddedNode {
    const node = this.#members.get(id)
    if (node) return node
    throw new RangeError(`there is no node ${id}, only ${[...this.#members.keys()].join(', ')}`)
  }

  /** Waits until some brokers are ready, as long as they can reach a majority. */
  async #whenReady(nodes: readonly EmbeddedNode[]): Promise<void> {
    const deadline = this.#clock.mono() + CATCH_UP_MS_MAX
    for (;;) {
      const reachable = [...this.#members.values()].filter(({ id, isUp }) => isUp && !this.#cut.has(id))
      const late = nodes.find(node => node.waitsFor !== undefined && reachable.includes(node))
      if (!late || reachable.length * 2 <= this.#members.size) return
      if (this.#clock.mono() > deadline) throw new Error(`node ${late.id} is not ready: ${late.waitsFor}`)
      await pause(this.#clock, POLL_MS, 'embedded-ready')
    }
  }

  /** Waits until the brokers that run know each other, except those that are cut off. */
  async #whenConnected(): Promise<void> {
    const deadline = this.#clock.mono() + CONNECT_MS_MAX
    const isConnected = () => {
      const up = [...this.#members.values()].filter(({ id, running }) => running && !this.#cut.has(id))
      const ids = up.map(({ id }) => id)
      return up.every(({ running }) => {
        const { metadata, quorum } = running!.context.cluster
        return ids.every(id => metadata.findBroker(id) && quorum?.isAlive(id))
      })
    }
    while (!isConnected() && this.#clock.mono() < deadline)
      await pause(this.#clock, POLL_MS, 'embedded-connect')
  }
}
