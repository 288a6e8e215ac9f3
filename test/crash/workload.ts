/**
 * Creates the load for crash tests, and checks the records after a crash.
 *
 * Idempotent producers write small and large batches, and consumer groups read them. After every crash, these
 * clients continue as applications would.
 */

import { createTopic, fetch, listOffset, type TopicPartition } from '../support/clients/requests.ts'
import { Connection, readBatches } from '../support/clients/wire.ts'
import type { Endpoint } from '../support/harness/broker.ts'
import { sleep, until } from '../support/harness/process.ts'
import { GroupMember } from './group-member.ts'
import { Ledger } from './ledger.ts'
import { type Load, NumberedProducer, numberIn } from './numbered-producer.ts'

const topic = 'numbers'
/**
 * The segments are small, so that a crash may also happen while the broker begins a new segment, or writes an
 * index or a producer snapshot.
 */
const topicSettings = { 'segment.bytes': '1048576', 'segment.index.bytes': '10240' }

const small: Load = { recordsPerBatch: 3, valueBytes: 100, pauseMs: 1 }
const single: Load = { recordsPerBatch: 1, valueBytes: 10, pauseMs: 0 }
/** Batches that are large enough to be written directly to the log instead of the journal. */
const large: Load = { recordsPerBatch: 200, valueBytes: 1_000, pauseMs: 60 }
const loads = [small, small, single, large]

export class Workload {
  readonly topic = topic
  readonly ledgers = loads.map((_, partition) => new Ledger(partition))
  readonly #endpoint: Endpoint
  readonly #producers: NumberedProducer[]
  readonly #members: GroupMember[]

  private constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint
    this.#producers = loads.map(
      (load, partition) =>
        new NumberedProducer(endpoint, { topic, partition }, this.ledgers[partition]!, load),
    )
    const [first, second, third, fourth] = this.ledgers
    this.#members = [
      new GroupMember(endpoint, 'followers-a', topic, [first!, fourth!]),
      new GroupMember(endpoint, 'followers-b', topic, [second!, third!]),
    ]
  }

  static async start(endpoint: Endpoint, settings: Record<string, string> = {}): Promise<Workload> {
    const connection = await Connection.open(endpoint.host, endpoint.port)
    const created = await createTopic(connection, topic, loads.length, { ...topicSettings, ...settings })
    if (created !== 0) throw new Error(`CreateTopics answered ${created}`)
    connection.close()
    const workload = new Workload(endpoint)
    for (const actor of [...workload.#producers, ...workload.#members]) actor.start()
    return workload
  }

  get acknowledged(): number {
    return this.ledgers.reduce((sum, ledger) => sum + ledger.acknowledged + 1, 0)
  }

  get commits(): number {
    return this.#members.reduce((sum, member) => sum + member.commits, 0)
  }

  get problems(): string[] {
    return [...this.#producers, ...this.#members].flatMap(({ problems }) => problems)
  }

  /**
   * Waits until every producer has written a batch and every group has committed an offset. This shows that
   * no client remains blocked after a crash.
   *
   * Also waits until all batches that were sent so far are acknowledged. After two crashes in a row, a broker
   * knows only the last batch of each producer, as in Kafka. It would refuse an earlier batch that the
   * producer sends for the third time.
   */
  async progress(timeoutMs = 30_000): Promise<void> {
    const acknowledged = this.ledgers.map(ledger => ledger.acknowledged)
    const sent = this.#producers.map(({ lastSent }) => lastSent)
    const commits = this.#members.map(member => member.commits)
    const hasMoved = () =>
      this.problems.length > 0 ||
      (this.ledgers.every(
        (ledger, index) => ledger.acknowledged > acknowledged[index]! && ledger.acknowledged >= sent[index]!,
      ) &&
        this.#members.every((member, index) => member.commits > commits[index]!))
    await until('progress of every producer and group', hasMoved, timeoutMs)
  }

  /**
   * Makes the next check require all records that have been acknowledged or read until now. Must be called
   * while the broker is stopped.
   */
  demand(): void {
    for (const ledger of this.ledgers) ledger.demand()
  }

  /** Checks the records that were added to the logs since the last check, and returns the problems. */
  async check(): Promise<string[]> {
    const connection = await Connection.open(this.#endpoint.host, this.#endpoint.port)
    const problems = [...this.problems]
    for (const ledger of this.ledgers)
      problems.push(...(await this.#checkPartition(connection, ledger)), ...ledger.finish())
    connection.close()
    return problems
  }

  async #checkPartition(connection: Connection, ledger: Ledger): Promise<string[]> {
    const target = { topic, partition: ledger.partition }
    const problems: string[] = []
    const end = await endOffset(connection, target)
    while (ledger.nextOffset < end) {
      const { errorCode, bytes } = await fetch(connection, target, ledger.nextOffset)
      if (errorCode !== 0) return [...problems, `partition ${ledger.partition}: Fetch answered ${errorCode}`]
      const fresh = readBatches(bytes).filter(({ offset }) => offset >= ledger.nextOffset && offset < end)
      if (fresh.length === 0)
        return [...problems, `partition ${ledger.partition}: nothing at ${ledger.nextOffset}`]
      problems.push(...ledger.take(fresh.map(({ offset, value }) => ({ offset, number: numberIn(value) }))))
    }
    return problems
  }

  /**
   * Stops the load after all batches have been acknowledged. Then checks every log from its start, and
   * returns the problems.
   */
  async finish(): Promise<string[]> {
    await this.stop()
    for (const ledger of this.ledgers) ledger.rewind()
    this.demand()
    return this.check()
  }

  /** Stops the load without waiting for responses, because the broker may no longer be running. */
  async abandon(): Promise<void> {
    for (const actor of [...this.#producers, ...this.#members]) actor.abandon()
    await this.stop()
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#producers, ...this.#members].map(actor => actor.stop()))
  }
}

async function endOffset(connection: Connection, target: TopicPartition): Promise<number> {
  for (let attempt = 0; ; attempt++) {
    const { errorCode, offset } = await listOffset(connection, target, -1)
    if (errorCode === 0) return offset
    if (attempt === 100)
      throw new Error(`ListOffsets answered ${errorCode} for partition ${target.partition}`)
    await sleep(100)
  }
}
