import type { CoordinatorLog } from '../../../src/coordinator/coordinator-log.ts'
import { KafkaError } from '../../../src/protocol/errors.ts'
import {
  isTransactionMarker,
  type LoggedEntry,
  type LoggedRecord,
  type StateRecord,
} from '../../../src/protocol/logged-entry.ts'
import type { ProducerIdAndEpoch } from '../../../src/protocol/record-batch.ts'
import type { TransactionEnd } from '../../../src/protocol/record-control.ts'

/** A coordinator's log in memory. Tests can delay its appends or make them fail. */
export class MemoryCoordinatorLog implements CoordinatorLog {
  readonly incarnation: string
  startOffset = 0
  readonly term = 0
  readonly batches: LoggedEntry[][] = []
  /** The producers whose epochs are fenced. */
  readonly fenced = new Set<number>()
  /**
   * The error with which the next append fails. If `writes` is true, the append stores its records anyway.
   */
  failure: { error: unknown; writes: boolean } | null = null
  #held: (() => void)[] | null = null
  #endOffset = 0

  constructor(incarnation = 'first') {
    this.incarnation = incarnation
  }

  get endOffset(): number {
    return this.#endOffset
  }

  get records(): LoggedRecord[] {
    return this.batches.flat().filter((entry): entry is LoggedRecord => !isTransactionMarker(entry))
  }

  async *read(fromOffset: number): AsyncIterable<readonly LoggedEntry[]> {
    for (const batch of [...this.batches]) {
      const records = batch.filter(({ offset }) => offset >= Math.max(fromOffset, this.startOffset))
      if (records.length > 0) yield records
    }
  }

  async append(records: readonly StateRecord[], producer?: ProducerIdAndEpoch): Promise<number> {
    if (this.#held !== null) await new Promise<void>(resolve => this.#held?.push(resolve))
    const { failure } = this
    this.failure = null
    if (failure !== null && !failure.writes) throw failure.error
    const first = this.#endOffset
    this.batches.push(
      records.map(({ key, value }, i) => ({
        offset: first + i,
        key: copy(key),
        value: value && copy(value),
        producerId: producer?.producerId,
      })),
    )
    this.#endOffset += records.length
    if (failure !== null) throw failure.error
    return first
  }

  async appendEnd({ producerId, isCommit }: TransactionEnd): Promise<number | undefined> {
    const offset = this.#endOffset++
    this.batches.push([{ offset, producerId, isCommit }])
    return offset
  }

  async deleteBefore(offset: number): Promise<void> {
    this.startOffset = offset
  }

  validateAppend({ producerId }: ProducerIdAndEpoch): KafkaError | undefined {
    return this.fenced.has(producerId) ? new KafkaError('INVALID_PRODUCER_EPOCH') : undefined
  }

  /** Delays all appends until `release` is called. */
  hold(): void {
    this.#held ??= []
  }

  release(): void {
    const held = this.#held ?? []
    this.#held = null
    for (const resume of held) resume()
  }
}

function copy(bytes: Buffer): Buffer {
  return Buffer.from(bytes)
}
