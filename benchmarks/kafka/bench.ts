/**
 * The bench has the options of a run, and starts and removes everything that its rows compare.
 *
 * A shared broker serves all rows of a group, so that Apache Kafka warms up from the start only once.
 * Everything else ends with the row that asked for it, and so do the topics of shared brokers.
 */
import { join } from 'node:path'
import { type Broker, prepareBroker, type Recipe, type Settings } from '../brokers.ts'
import { type LoadReport, load, type Mode, type Shape } from '../load.ts'
import { type BareRecipe, type BareServer, startBare } from './bare.ts'

export interface Options {
  folder: string
  rounds: number
  seconds: number
  warmUpSecondsMax: number
  /** The factor for amounts of data, partitions and waiting. It is 1, except to try the rows. */
  scale: number
  /**
   * Whether a second Apache Kafka runs in place of Loggerhead. The results then show how much the figures of
   * equal brokers differ.
   */
  peerOnly: boolean
}

export const contenders = {
  ours: { kind: 'loggerhead' },
  kafka: { kind: 'kafka' },
} as const satisfies Record<string, Recipe>

export type Server = Broker | BareServer
export const isBroker = (server: Server): server is Broker => 'nodes' in server

/**
 * These settings only spare the rows some waiting, and allow their partitions. They make no request faster.
 */
const promptly: Settings = { 'log.segment.delete.delay.ms': '100', 'group.initial.rebalance.delay.ms': '0' }
const conveniences: Record<Recipe['kind'], Settings> = {
  kafka: { ...promptly, 'log.initial.task.delay.ms': '0' },
  loggerhead: { ...promptly, 'loggerhead.partitions.max': '20000' },
}

/**
 * A topic is replaced when it has this size. So every run finds the page cache and the disk equally empty.
 */
const TOPIC_BYTES_MAX = 1e9

export class Bench {
  readonly options: Options
  /** The seconds for which the current row has warmed up each side, and the sides that needed longer. */
  warmUp = { seconds: new Map<string, number>(), unfinished: new Set<string>() }
  readonly #shared = new Map<string, Broker>()
  readonly #ofRow: Server[] = []
  /** The topics of the current row, with the bytes that `run` has written to them. */
  readonly #topics = new Map<Broker, Map<string, number>>()

  constructor(options: Options) {
    this.options = options
  }

  async shared(contender: keyof typeof contenders, nodes = 1): Promise<Broker> {
    const name = `${contender}-${nodes}`
    if (!this.#shared.has(name)) {
      const broker = await this.#prepare(name, { ...contenders[contender], nodes }, true)
      this.#shared.set(name, broker)
      await broker.start()
    }
    return this.#shared.get(name)!
  }

  async sharedPair(nodes = 1): Promise<{ ours: Broker; kafka: Broker }> {
    return { ours: await this.shared('ours', nodes), kafka: await this.shared('kafka', nodes) }
  }

  /** Prepares a broker with an empty folder, without starting it. It has only the settings of the recipe. */
  async fresh(recipe: Recipe): Promise<Broker> {
    return this.#own(await this.#prepare(`fresh-${this.#ofRow.length}`, recipe, false))
  }

  /** Starts a broker for this row alone, with the same settings as a shared one. */
  async started(recipe: Recipe): Promise<Broker> {
    const broker = this.#own(await this.#prepare(`own-${this.#ofRow.length}`, recipe, true))
    await broker.start()
    return broker
  }

  async bare(recipe: BareRecipe): Promise<BareServer> {
    return this.#own(await startBare(recipe, join(this.options.folder, `bare-${this.#ofRow.length}`)))
  }

  async createTopic(broker: Broker, topic: string, partitions?: number): Promise<void> {
    const topics = this.#topics.get(broker) ?? new Map<string, number>()
    if (topics.has(topic)) return
    this.#topics.set(broker, topics.set(topic, 0))
    await broker.createTopic(topic, partitions)
  }

  async deleteTopic(broker: Broker, topic: string): Promise<void> {
    if (this.#topics.get(broker)?.delete(topic)) await broker.deleteTopic(topic)
  }

  /** Replaces a topic with one that has this many bytes, and keeps it for the readers. */
  async fill(broker: Broker, shape: Shape & { topic: string }, bytes: number): Promise<void> {
    await this.deleteTopic(broker, shape.topic)
    await this.createTopic(broker, shape.topic, shape.partitions)
    await load('produce', broker, { ...shape, seconds: 600, 'bytes-max': bytes })
  }

  /** Runs a load, and creates its topic if necessary. */
  async run(mode: Mode, server: Server, shape: Shape & { topic: string }): Promise<LoadReport> {
    if (!isBroker(server)) return load(mode, server, shape)
    await this.createTopic(server, shape.topic, shape.partitions)
    const report = await load(mode, server, shape).catch(cause => {
      throw new Error(`${server.kind}: ${cause.message}`, { cause })
    })
    if (mode === 'fetch') return report
    const topics = this.#topics.get(server)!
    topics.set(shape.topic, topics.get(shape.topic)! + report.bytes)
    // To create 10,000 partitions again would take Apache Kafka longer than the row.
    const isSmall = (shape.partitions ?? 1) <= 100
    if (isSmall && topics.get(shape.topic)! > TOPIC_BYTES_MAX) await this.deleteTopic(server, shape.topic)
    return report
  }

  /** Removes the servers and the data of a row. */
  async endRow({ keepsShared }: { keepsShared: boolean }): Promise<void> {
    for (const server of this.#ofRow.splice(0)) await server.remove()
    for (const broker of this.#shared.values()) {
      if (!keepsShared) await broker.remove()
      else for (const topic of this.#topics.get(broker)?.keys() ?? []) await broker.deleteTopic(topic)
    }
    if (!keepsShared) this.#shared.clear()
    this.#topics.clear()
    this.warmUp = { seconds: new Map(), unfinished: new Set() }
  }

  #own<T extends Server>(server: T): T {
    this.#ofRow.push(server)
    return server
  }

  #prepare(name: string, wanted: Recipe, isConvenient: boolean): Promise<Broker> {
    const { peerOnly, folder } = this.options
    const recipe: Recipe = peerOnly ? { ...wanted, kind: 'kafka', settings: {} } : wanted
    const settings = { ...(isConvenient && conveniences[recipe.kind]), ...recipe.settings }
    return prepareBroker(name, { ...recipe, settings }, folder)
  }
}
