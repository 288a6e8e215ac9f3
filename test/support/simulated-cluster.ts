/**
 * Brokers that form a cluster in a simulation, and a client. There are three, unless a test wants another
 * number. Time is virtual, so tests can wait for minutes, and the seed determines everything that happens.
 */
import { pause } from '../../src/base/clock.ts'
import { type Logger, silentLogger } from '../../src/base/logger.ts'
import type { Broker } from '../../src/broker/broker.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { Producer } from '../../src/client/producer.ts'
import { type LevelRange, OWN_LEVELS } from '../../src/cluster/metadata/feature-level.ts'
import { configOf } from '../../src/embedded/broker-options.ts'
import type { BrokerSettings } from '../../src/embedded/settings.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import type { Api, Decoded, Encodable, Fields } from '../../src/protocol/schema.ts'
import { type ServedBroker, startServedBroker } from '../../src/server/served-broker.ts'
import type { Services } from '../../src/services/catalogue.ts'
import { etcd } from '../../src/services/etcd/definition.ts'
import { SERVICES } from '../../src/services/index.ts'
import { CpuMeter } from '../simulation/cpu-meter.ts'
import { preload, SimulatedHost, Simulation } from '../simulation/simulation.ts'
import { PortClient } from './port-client.ts'

const STORE_PORT = 2379
const hostOf = (nodeId: number) => `broker-${nodeId}`

/** Settings of all brokers, or a function that returns those of one. */
type Settings = BrokerSettings | ((nodeId: number) => BrokerSettings)

export interface ClusterShape {
  /** Number of brokers. Their ids begin with 1. */
  brokers: number
  /** Number of brokers that `controller.quorum.voters` lists. The default is all. */
  listed?: number
  settings?: Settings
  seed?: number
  services?: Services
  logger?: Logger
  levels?: LevelRange
}

export class SimulatedCluster {
  readonly simulation: Simulation
  readonly client: KafkaClient
  /** The ids of the brokers with which the cluster begins. */
  readonly nodes: readonly number[]
  readonly hosts = new Map<number, SimulatedHost>()
  /** Closing one of them also closes its ports. */
  readonly brokers = new Map<number, Broker>()
  /** The brokers with their services, as of their last start. */
  readonly served = new Map<number, ServedBroker>()
  readonly #settings: Settings
  readonly #listed: readonly number[]
  readonly #ports = new Map<string, PortClient>()
  /** The feature levels that the brokers support from their next start on, as if they had another build. */
  levels: LevelRange = OWN_LEVELS
  services: Services = SERVICES
  /** The logger of the brokers that start from now on. */
  logger: Logger = silentLogger

  constructor(seed: number, settings: Settings = {}, brokers = 3, listed = brokers) {
    this.simulation = new Simulation(seed)
    this.#settings = settings
    this.nodes = Array.from({ length: brokers }, (_, index) => index + 1)
    this.#listed = this.nodes.slice(0, listed)
    for (const nodeId of this.nodes) this.hostFor(nodeId)
    this.client = new KafkaClient({
      bootstrap: this.nodes.map(nodeId => ({ host: hostOf(nodeId), port: 9092 })),
      world: new SimulatedHost(this.simulation, 'client').boot(),
    })
  }

  /** Starts the brokers, and plays a story with them until it ends. */
  static async play(
    story: (cluster: SimulatedCluster) => Promise<void>,
    settings: Settings = {},
    seed = 1,
    levels = OWN_LEVELS,
  ): Promise<void> {
    const cluster = new SimulatedCluster(seed, settings)
    cluster.levels = levels
    await cluster.#play(story)
  }

  /** Like `play`, but the brokers have these services, and `settings` can have theirs. */
  static async playWith(
    services: Services,
    story: (cluster: SimulatedCluster) => Promise<void>,
    settings: object | ((nodeId: number) => object) = {},
    levels = OWN_LEVELS,
  ): Promise<void> {
    await preload(services)
    const cluster = new SimulatedCluster(1, settings)
    cluster.levels = levels
    cluster.services = services
    await cluster.#play(story)
  }

  /** Like `play`, but with any number of brokers. */
  static async playOn(
    shape: ClusterShape,
    story: (cluster: SimulatedCluster) => Promise<void>,
  ): Promise<void> {
    const cluster = new SimulatedCluster(shape.seed ?? 1, shape.settings, shape.brokers, shape.listed)
    cluster.services = shape.services ?? SERVICES
    cluster.logger = shape.logger ?? silentLogger
    cluster.levels = shape.levels ?? OWN_LEVELS
    await cluster.#play(story)
  }

  /**
   * Gives each broker one core from now on, and lets its work take the CPU time that it really takes. Only
   * benchmarks call this, because a seed no longer repeats the run.
   */
  chargeCpuTime(): void {
    this.simulation.schedule.meter ??= new CpuMeter()
  }

  hostFor(nodeId: number): SimulatedHost {
    if (!this.hosts.has(nodeId)) this.hosts.set(nodeId, new SimulatedHost(this.simulation, hostOf(nodeId)))
    return this.hosts.get(nodeId)!
  }

  async #play(story: (cluster: SimulatedCluster) => Promise<void>): Promise<void> {
    const played = async () => {
      await Promise.all(this.nodes.map(nodeId => this.start(nodeId)))
      await story(this)
    }
    await this.simulation.schedule.finish(played(), 3_600_000)
  }

  /** Starts a broker as a node of the cluster, or alone with other `settings`. A new id gets a new host. */
  async start(nodeId: number, settings: BrokerSettings = {}): Promise<Broker> {
    const voters = this.#listed.map(id => `${id}@${hostOf(id)}:9093`).join(',')
    const host = hostOf(nodeId)
    const shared = typeof this.#settings === 'function' ? this.#settings(nodeId) : this.#settings
    const { levels, services } = this
    const config = configOf(
      {
        dataDir: '/data',
        config: {
          'node.id': nodeId,
          'controller.quorum.voters': voters,
          'controller.listener.names': 'CONTROLLER',
          listeners: `PLAINTEXT://${host}:9092,CONTROLLER://${host}:9093`,
          'loggerhead.cluster.secret': 'secret',
          ...(services.includes(etcd) && { 'loggerhead.kv.listeners': `http://${host}:${STORE_PORT}` }),
          ...shared,
          ...settings,
        },
      },
      undefined,
      services,
    )
    const served = await startServedBroker({
      ...this.hostFor(nodeId).boot(),
      config,
      levels,
      services,
      logger: this.logger,
    })
    const broker = { ...served.broker, close: served.close }
    this.brokers.set(nodeId, broker)
    this.served.set(nodeId, served)
    return broker
  }

  /**
   * Returns the client for HTTP and gRPC on a port of a broker. The default is that of the key-value store.
   */
  portOf(nodeId: number, port = STORE_PORT): PortClient {
    const [key, address] = [`${nodeId} ${port}`, { host: hostOf(nodeId), port }]
    if (!this.#ports.has(key))
      this.#ports.set(key, new PortClient(this.simulation.network.host('client'), address))
    return this.#ports.get(key)!
  }

  /** Sends a request to a broker. */
  async ask<Request extends Fields, Response extends Fields>(
    nodeId: number,
    api: Api<Request, Response>,
    request: Encodable<Request>,
  ): Promise<Decoded<Response>> {
    const connection = await this.client.toBroker(nodeId)
    return connection.request(api, request)
  }

  /** Creates a topic whose partitions have these brokers, and returns the response. */
  async createTopic(
    name: string,
    assignments: readonly (readonly number[])[],
    askedNode = 1,
    timeoutMs = 5_000,
  ) {
    const topic = {
      name,
      numPartitions: -1,
      replicationFactor: -1,
      assignments: assignments.map((ids, partitionIndex) => ({ partitionIndex, brokerIds: [...ids] })),
      configs: [],
    }
    return (await this.ask(askedNode, CreateTopics, { topics: [topic], timeoutMs })).topics[0]!
  }

  /** Deletes a topic on the controller, also one that no client may delete. */
  async deleteTopic(name: string): Promise<void> {
    const { cluster } = this.brokers.values().find(({ context }) => context.cluster.isController)!.context
    await cluster.admin.deleteTopic(cluster.metadata.findTopic(name)!)
  }

  /** Writes one record without a key for each value. */
  async produce(topic: string, values: readonly (string | Buffer)[], partition = 0): Promise<void> {
    const { client } = this
    await client.requireTopic(topic)
    const producer = new Producer(client)
    const record = { key: null, headers: [], timestamp: client.clock.wall(), partition }
    for (const value of values) await producer.send(topic, { ...record, value: Buffer.from(value) })
    await producer.flush()
  }

  /** Returns who leads each partition of a topic, according to one broker. −1 means nobody. */
  leadersOf(topic: string, nodeId: number): number[] {
    const { cluster } = this.brokers.get(nodeId)!.context
    const image = cluster.metadata.findTopic(topic)!
    return image.partitions.map((_, index) => cluster.leadershipOf(image, index).leaderId)
  }

  pause(ms: number): Promise<void> {
    return pause(this.client.clock, ms)
  }

  /** Waits until a condition is true. */
  async until(isTrue: () => boolean, msMax = 30_000): Promise<void> {
    const end = this.client.clock.mono() + msMax
    while (!isTrue()) {
      if (this.client.clock.mono() > end) throw new Error(`still not true after ${msMax} ms: ${isTrue}`)
      await this.pause(10)
    }
  }
}
