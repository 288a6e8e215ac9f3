/** A session is the load of one cell on one broker: a new topic, with the clients that write and read it. */
import { OffsetSpec, requireOffsets } from '../../../src/client/offsets.ts'
import { createTopics, waitForMetadata } from '../../../src/client/topics.ts'
import type { Broker } from '../../brokers.ts'
import { load, type Target } from '../../load.ts'
import { connectTo } from '../client.ts'
import type { Application, RunReport, SessionOptions } from './application.ts'
import type { Cell } from './cells.ts'
import { ensureCorpus } from './corpus.ts'

/** What a turn has achieved, and what it has cost. */
export interface TurnUsage {
  recordsPerSecond: number
  /** The brokers' CPU time, without that of a JVM's compilers: a longer warm-up would have spared it. */
  cpuMicrosecondsPerRecord: number
  brokerCores: number
  clientCores: number
  residentBytes: number
}

export type SessionBroker = Target & Pick<Broker, 'deleteTopic'>

const KEYS = 10_000
/** The share of a backlog that is read again. A broker may have the newest records in its own memory. */
const OLD_SHARE = 3 / 4

export class Session {
  readonly topic: string
  readonly #application: Application
  readonly #broker: SessionBroker
  readonly #cell: Cell
  #records = 0

  /** Resolves when the group has read its first records. `access` lets the clients use another listener. */
  static async open(
    application: Application,
    broker: SessionBroker,
    cell: Cell,
    access?: Pick<SessionOptions, 'address' | 'login'>,
  ): Promise<Session> {
    const session = new Session(application, broker, cell)
    await session.#createTopic()
    const corpus = ensureCorpus(application.folder, cell.eventBytes)
    const options = { ...cell.load, address: broker.address, corpus, keys: KEYS, ...access }
    await application.ask({ do: 'open', topic: session.topic, ...options })
    await session.send(Math.min(10 * cell.partitions, cell.load.unreadMax))
    return session
  }

  private constructor(application: Application, broker: SessionBroker, cell: Cell) {
    this.topic = `${cell.id}.${crypto.randomUUID().slice(0, 8)}`
    this.#application = application
    this.#broker = broker
    this.#cell = cell
  }

  /** Sends at a rate of records per second, or as fast as possible. */
  async run(seconds: number, rate = 0): Promise<RunReport & TurnUsage> {
    const { topic } = this
    const turn = await this.#metered(() =>
      this.#application.ask<RunReport>({ do: 'run', topic, seconds, rate }),
    )
    if (turn.read !== turn.records)
      throw new Error(`${topic}: ${turn.records} records sent, ${turn.read} read`)
    this.#records += turn.records
    return turn
  }

  /** Sends a number of records, which are all due within a millisecond. */
  async send(records: number): Promise<void> {
    await this.run(0.001, records * 1_000)
  }

  /** Lets a new consumer read the old records, from the broker or from another server that has them. */
  reread(server: Target = this.#broker) {
    const records = Math.ceil(this.#records * OLD_SHARE)
    const command = { do: 'reread', topic: this.topic, address: server.address, records } as const
    return this.#metered(() => this.#application.ask<{ records: number; seconds: number }>(command), server)
  }

  async startOffsets(): Promise<number[]> {
    await using client = connectTo(this.#broker.address)
    const { topic } = this
    const partitions = Array.from({ length: this.#cell.partitions }, (_, partition) => ({ topic, partition }))
    return await requireOffsets(client, partitions, OffsetSpec.START)
  }

  /** Disconnects the clients, and deletes the topic. */
  async close(): Promise<void> {
    await this.#application.ask({ do: 'close', topic: this.topic })
    await this.#broker.deleteTopic(this.topic)
  }

  async #createTopic(): Promise<void> {
    const { partitions, nodes, topicSettings = {} } = this.#cell
    await using client = connectTo(this.#broker.address)
    const configs = new Map(Object.entries(topicSettings))
    const [created] = await createTopics(client, [
      { name: this.topic, partitions, replicationFactor: nodes, configs },
    ])
    if (created?.error) throw created.error
    await waitForMetadata(client, [this.topic], topic => topic.partitions.length === partitions)
    // This waits for all leaders. Some clients pause for seconds if they meet one that is not ready.
    await this.startOffsets()
  }

  async #metered<T extends { records: number; seconds: number }>(
    work: () => Promise<T>,
    server: Target = this.#broker,
  ): Promise<T & TurnUsage> {
    const client = { ...this.#broker, pids: [this.#application.process.pid] }
    const usages = () => Promise.all([load('usage', server), load('usage', client)])
    const [before, clientBefore] = await usages()
    const report = await work()
    const [after, clientAfter] = await usages()
    // The total of the compilers falls when one of their threads ends.
    const compilerSeconds = Math.max(0, after.compilerSeconds - before.compilerSeconds)
    const cpuSeconds = after.cpuSeconds - before.cpuSeconds - compilerSeconds
    return {
      ...report,
      recordsPerSecond: report.records / report.seconds,
      cpuMicrosecondsPerRecord: (cpuSeconds / report.records) * 1e6,
      brokerCores: cpuSeconds / report.seconds,
      clientCores: (clientAfter.cpuSeconds - clientBefore.cpuSeconds) / report.seconds,
      residentBytes: after.residentBytes,
    }
  }
}
