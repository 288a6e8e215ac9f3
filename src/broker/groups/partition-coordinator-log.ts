/** Lets a coordinator use a replicated log for one term, with the transactions of its partition. */
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { CoordinatorLog } from '../../coordinator/coordinator-log.ts'
import type { KafkaError } from '../../protocol/errors.ts'
import type { LoggedEntry, StateRecord } from '../../protocol/logged-entry.ts'
import { buildBatch } from '../../protocol/record.ts'
import type { ProducerIdAndEpoch } from '../../protocol/record-batch.ts'
import type { TransactionEnd } from '../../protocol/record-control.ts'
import type { PartitionReplicatedLog } from '../../state-machines/partition-replicated-log.ts'

/** The partition log in which one coordinator stores its records. */
export class PartitionCoordinatorLog implements CoordinatorLog {
  readonly incarnation: string
  readonly term: number
  readonly #log: PartitionReplicatedLog
  readonly #partition: Partition

  constructor(log: PartitionReplicatedLog) {
    this.#log = log
    this.#partition = log.partition
    this.incarnation = log.incarnation
    this.term = log.term
  }

  get startOffset(): number {
    return this.#partition.logStartOffset
  }

  /** The largest size of a batch in bytes, according to the current settings of the topic and the broker. */
  get batchBytesMax(): number {
    return this.#partition.rules.batchBytesMax
  }

  get endOffset(): number {
    return this.#log.committedEnd
  }

  async *read(fromOffset: number): AsyncIterable<readonly LoggedEntry[]> {
    for await (const { entries } of this.#log.read(fromOffset)) yield entries
  }

  confirm(): Promise<void> | undefined {
    return this.#partition.replica.confirm()
  }

  jumpIfDue(jump: () => Promise<void>): Promise<void> {
    return this.#log.jumpWith(jump)
  }

  async append(records: readonly StateRecord[], producer?: ProducerIdAndEpoch): Promise<number> {
    const batch = buildBatch(records, {
      maxTimestamp: records.reduce((max, one) => Math.max(max, one.timestamp), 0),
      ...(producer && { ...producer, isTransactional: true }),
    })
    return this.#partition.appendOwn(batch, this.term)
  }

  appendEnd(end: TransactionEnd): Promise<number | undefined> {
    return this.#partition.endTransaction(end, this.term)
  }

  deleteBefore(offset: number): Promise<number> {
    return this.#partition.deleteRecordsBefore(offset, { ignoresPolicy: true })
  }

  validateAppend(entry: ProducerIdAndEpoch | TransactionEnd): KafkaError | undefined {
    return this.#partition.validateTransaction(entry)
  }
}
