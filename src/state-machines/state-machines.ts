/**
 * Owns the internal topics whose descriptions have `open`: opens one state machine for each replica on this
 * broker, tells it whether the broker leads, and closes it.
 *
 * Invariants:
 * - A partition has one machine at a time. The next one opens after the last one has closed.
 * - The broker never waits for a machine, and no error of a machine stops it. The next use opens it again.
 */
import { assert } from '../base/assert.ts'
import type { Logger } from '../base/logger.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { StateMachine } from './internal-topic.ts'
import type { InternalTopics, TopicOwner } from './internal-topics.ts'
import type { PartitionReplicatedLog } from './partition-replicated-log.ts'

export interface StateMachinesOptions {
  readonly internalTopics: InternalTopics
  readonly cluster: Pick<Cluster, 'partitions' | 'metadata'>
  readonly logger: Logger
  /** Returns the reason why nothing may be appended to a partition now, such as a full disk. */
  readonly refusesAppends: (partition: Partition) => string | undefined
}

interface Entry {
  readonly log: PartitionReplicatedLog
  readonly machine: Promise<StateMachine>
  /** The term in which the machine was told that it leads; −1 if it was told that it follows. */
  toldTerm?: number
}

type Place = Pick<Partition, 'topic' | 'index'>

const keyOf = ({ topic, index }: Place) => `${topic}-${index}`

export class StateMachines implements TopicOwner {
  readonly #options: StateMachinesOptions
  readonly #entries = new Map<string, Entry>()
  /** Resolves when all machines that were told to close have done so. */
  #closing: Promise<unknown> = Promise.resolve()
  #isClosed = false

  constructor(options: StateMachinesOptions) {
    this.#options = options
  }

  /**
   * Returns this broker's machine for a partition, and creates the topic if necessary. Rejects with
   * REPLICA_NOT_AVAILABLE if this broker has no replica of it.
   */
  async of(topic: string, index: number): Promise<StateMachine> {
    await this.requireTopic(topic)
    const { cluster } = this.#options
    const place = { topic, index }
    const partition = cluster.partitions.find(topic, index)
    if (!partition)
      throw new KafkaError('REPLICA_NOT_AVAILABLE', `this broker has no replica of ${keyOf(place)}`)
    return this.#entryOf(partition).machine
  }

  /** Creates the topic of a state machine, unless it exists. */
  async requireTopic(topic: string): Promise<void> {
    const { internalTopics } = this.#options
    const description = internalTopics.find(topic)
    assert(description?.open, `${topic} must be the \`state\` of a service`)
    await internalTopics.require(description).catch(error => {
      // The error is about a request of the broker, so the caller must not take it for its own mistake.
      if (!(error instanceof KafkaError) || error.error === 'UNSUPPORTED_VERSION') throw error
      throw new KafkaError('COORDINATOR_NOT_AVAILABLE', `${topic} cannot be created now: ${error.message}`)
    })
  }

  /** Returns the machine of a partition of this broker. */
  async open(partition: Partition): Promise<StateMachine> {
    return this.#entryOf(partition).machine
  }

  lead(partition: Partition): void {
    if (!this.#isClosed) this.#tellRole(this.#entryOf(partition))
  }

  follow(partition: Partition): void {
    // A replica also steps down while it is removed.
    if (!partition.log.isClosed) this.lead(partition)
  }

  leave(place: Place): void {
    const entry = this.#entries.get(keyOf(place))
    if (!entry) return
    this.#entries.delete(keyOf(place))
    entry.log.close() // a machine that is still opening may wait for its log
    const close = async (machine: StateMachine) => {
      entry.log.close()
      await machine.close?.()
    }
    const closed = entry.machine.then(close, () => {}).catch(error => this.#report(place, error))
    this.#closing = Promise.all([this.#closing, closed]).then(() => {})
  }

  async openLog(partition: Partition): Promise<PartitionReplicatedLog> {
    const { log, machine } = this.#entryOf(partition)
    await machine
    return log
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const { log } of [...this.#entries.values()]) this.leave(log.partition)
    await this.#closing
  }

  #entryOf(partition: Partition): Entry {
    if (this.#isClosed) throw new KafkaError('NOT_COORDINATOR', 'the broker is shutting down')
    const known = this.#entries.get(keyOf(partition))
    if (known?.log.partition === partition) return known
    this.leave(partition)
    const { internalTopics } = this.#options
    const log = internalTopics.logOf(partition, { admit: batch => this.#admit(partition, batch) })
    const entry: Entry = {
      log,
      machine: this.#closing.then(() => internalTopics.find(partition.topic)!.open!(log)),
    }
    this.#entries.set(keyOf(partition), entry)
    entry.machine.catch(error => {
      if (this.#entries.get(keyOf(partition)) !== entry) return
      this.leave(partition)
      this.#report(partition, error)
    })
    this.#tellRole(entry)
    return entry
  }

  #tellRole(entry: Entry): void {
    const { log } = entry
    const tell = (machine: StateMachine) => {
      const term = log.isLeading ? log.term : -1
      if (term === entry.toldTerm || this.#entries.get(keyOf(log.partition)) !== entry) return
      entry.toldTerm = term
      if (log.isLeading) machine.lead?.()
      else machine.follow?.()
    }
    entry.machine.then(tell, () => {}).catch(error => this.#report(log.partition, error))
  }

  #admit(partition: Partition, batch: Buffer): void {
    const { batchBytesMax } = partition.rules
    if (batch.length > batchBytesMax) {
      const text = `the records are ${batch.length} bytes, but max.message.bytes for ${partition.topic} is ${batchBytesMax}`
      throw new KafkaError('MESSAGE_TOO_LARGE', text)
    }
    const refusal = this.#options.refusesAppends(partition)
    if (refusal) throw new KafkaError('KAFKA_STORAGE_ERROR', refusal)
  }

  #report(place: Place, error: unknown): void {
    const fields = {
      event: 'state-machine-failed',
      topic: place.topic,
      partition: place.index,
      error: String(error),
    }
    const text = `the state machine for ${keyOf(place)} failed: ${String(error)}`
    this.#options.logger.limited(`state-machine ${keyOf(place)}`, fields, text, 'error')
  }
}
