/**
 * Creates the load for crash tests, and checks the records after a crash.
 *
 * Idempotent producers write small and large batches, and consumer groups read them. After every crash, these
 * clients continue as applications would. All requests use the tests' own encoder, and none of our codec.
 */

import {
  createTopic,
  fetch,
  initProducerId,
  listOffset,
  produce,
  type TopicPartition,
} from '../support/clients/requests.ts'
import { Connection, readBatches } from '../support/clients/wire.ts'
import type { Endpoint } from '../support/harness/broker.ts'
import { sleep, until } from '../support/harness/process.ts'
import { RecordChecker } from '../workloads/records/checker.ts'
import { LogAudit } from '../workloads/records/partition-checker.ts'
import {
  type LeaderConnection,
  PipelinedProducer,
  type ProducerLoad,
} from '../workloads/records/pipelined-producer.ts'
import { entryOf } from '../workloads/records/values.ts'
import { GroupMember } from './group-member.ts'

const topic = 'numbers'
/**
 * The segments are small, so that a crash may also happen while the broker begins a new segment, or writes an
 * index or a producer snapshot.
 */
const topicSettings = { 'segment.bytes': '1048576', 'segment.index.bytes': '10240' }

const small: ProducerLoad = { recordsPerBatch: 3, valueBytes: 100, pauseMs: 1 }
const single: ProducerLoad = { recordsPerBatch: 1, valueBytes: 10, pauseMs: 0 }
/** Batches that are large enough to be written directly to the log instead of the journal. */
const large: ProducerLoad = { recordsPerBatch: 200, valueBytes: 1_000, pauseMs: 60 }
const loads = [small, small, single, large]

export class Workload {
  readonly topic = topic
  readonly partitions = loads.map((_, partition) => ({ topic, partition }))
  readonly checker = new RecordChecker()
  readonly #endpoint: Endpoint
  readonly #producers: PipelinedProducer[]
  readonly #members: GroupMember[]
  /** How far each partition has been checked. */
  readonly #audits = new Map<TopicPartition, LogAudit>()

  private constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint
    this.#producers = this.partitions.map(target => {
      const options = { ...loads[target.partition]!, connect: () => connectTo(endpoint, target), retryMs: 20 }
      return new PipelinedProducer(`p${target.partition}`, this.checker.addPartition(target), options)
    })
    const [first, second, third, fourth] = this.partitions
    this.#members = [
      new GroupMember(endpoint, 'followers-a', [first!, fourth!], this.checker),
      new GroupMember(endpoint, 'followers-b', [second!, third!], this.checker),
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
    return this.checker.acknowledged
  }

  get commits(): number {
    return this.#members.reduce((sum, member) => sum + member.commits, 0)
  }

  /**
   * Waits until every producer has written a batch and every group has committed an offset. This shows that
   * no client remains blocked after a crash.
   *
   * Also waits until all batches that were sent so far are acknowledged.
   */
  async progress(timeoutMs = 30_000): Promise<void> {
    const due = this.#producers.map(({ counts }) => Math.max(counts.sent, counts.acknowledged + 1))
    const commits = this.#members.map(member => member.commits)
    const hasMoved = () =>
      this.checker.violations.length > 0 ||
      (this.#producers.every(({ counts }, index) => counts.acknowledged >= due[index]!) &&
        this.#members.every((member, index) => member.commits > commits[index]!))
    await until('progress of every producer and group', hasMoved, timeoutMs)
  }

  /** Checks the records that were added to the logs since the last check. Returns all violations so far. */
  async check(): Promise<string[]> {
    const connection = await Connection.open(this.#endpoint.host, this.#endpoint.port)
    for (const target of this.partitions) await this.#checkPartition(connection, target)
    connection.close()
    return this.checker.violations
  }

  async #checkPartition(connection: Connection, target: TopicPartition): Promise<void> {
    const checker = this.checker.partition(target)
    const audit = this.#audits.get(target) ?? new LogAudit(checker)
    this.#audits.set(target, audit)
    const finish = audit.begin()
    const checkEnd = checker.askForEnd()
    const end = await endOffset(connection, target)
    checkEnd(end)
    while (audit.nextOffset < end) {
      const { errorCode, bytes } = await fetch(connection, target, audit.nextOffset)
      const fresh = readBatches(bytes).filter(({ offset }) => offset >= audit.nextOffset && offset < end)
      if (errorCode !== 0 || fresh.length === 0) {
        checker.report('errors', `nothing at ${audit.nextOffset}: Fetch answered ${errorCode}`)
        break
      }
      audit.take(fresh.map(entryOf))
    }
    finish()
  }

  /**
   * Stops the load after all batches have been acknowledged. Then checks every log from its start, and
   * returns the problems.
   */
  async finish(): Promise<string[]> {
    await this.stop()
    this.#audits.clear()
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

async function connectTo({ host, port }: Endpoint, target: TopicPartition): Promise<LeaderConnection> {
  const connection = await Connection.open(host, port)
  return {
    initProducerId: () => initProducerId(connection),
    produce: batch => produce(connection, target, batch),
    close: () => connection.close(),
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
