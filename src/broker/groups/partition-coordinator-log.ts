/** Lets a coordinator use a partition of an internal topic as its log. */
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { CoordinatorLog, LoggedEntry, NewRecord } from '../../coordinator/coordinator-log.ts'
import type { KafkaError } from '../../protocol/errors.ts'
import { buildBatch } from '../../protocol/record.ts'
import type { Producer } from '../../protocol/record-batch.ts'
import type { TransactionEnd } from '../../protocol/record-control.ts'
import { readCommitted } from '../../cluster/partitions/committed-records.ts'

/** The partition log in which one coordinator stores its records. */
export class PartitionCoordinatorLog implements CoordinatorLog {
  readonly incarnation: string
  readonly term: number
  readonly #partition: Partition

  constructor(partition: Partition) {
    this.#partition = partition
    this.incarnation = partition.incarnation
    this.term = partition.leaderEpoch
  }

  get startOffset(): number {
    return this.#partition.logStartOffset
  }

  /** The largest size of a batch in bytes, according to the current settings of the topic and the broker. */
  get batchBytesMax(): number {
    return this.#partition.rules.batchBytesMax
  }

  get endOffset(): number {
    return this.#partition.log.committedEnd
  }

  async *read(fromOffset: number): AsyncIterable<readonly LoggedEntry[]> {
    for await (const { entries } of readCommitted(this.#partition, fromOffset)) yield entries
  }

  confirm(): Promise<void> | undefined {
    return this.#partition.replica.confirm()
  }

  async jumpIfDue(jump: () => Promise<void>): Promise<void> {
    const { replica } = this.#partition
    const due = replica.jump
    if (!due) return
    await jump()
    if (replica.jump === due) replica.endJump()
  }

  async append(records: readonly NewRecord[], producer?: Producer): Promise<number> {
    const batch = buildBatch(records, {
      maxTimestamp: records.reduce((max, one) => Math.max(max, one.timestamp), 0),
      ...(producer && { ...producer, isTransactional: true }),
    })
    return this.#partition.appendOwn(batch, this.term)
  }

  appendEnd(end: TransactionEnd): Promise<number | undefined> {
    return this.#partition.endTransaction(end, this.term)
  }

  findFault(entry: Producer | TransactionEnd): KafkaError | undefined {
    return this.#partition.findTransactionFault(entry)
  }
}
