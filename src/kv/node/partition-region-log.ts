/** Lets a region of the key-value store use a replicated log, with the store's own records and errors. */

import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isTransactionMarker, type LoggedRecord } from '../../protocol/logged-entry.ts'
import { buildBatch } from '../../protocol/record.ts'
import type { PartitionReplicatedLog } from '../../state-machines/partition-replicated-log.ts'
import { KvError } from '../errors.ts'
import type { LoggedCommand, LogPart, RegionLog } from '../replica/region-log.ts'

export class PartitionRegionLog implements RegionLog {
  readonly incarnation: string
  readonly #log: PartitionReplicatedLog

  constructor(log: PartitionReplicatedLog) {
    this.#log = log
    this.incarnation = log.incarnation
  }

  get startOffset(): number {
    return this.#log.startOffset
  }

  get committedEnd(): number {
    return this.#log.committedEnd
  }

  get sizeBytes(): number {
    return this.#log.sizeBytes
  }

  get isLeading(): boolean {
    return this.#log.isLeading
  }

  get term(): number {
    return this.#log.term
  }

  async *read(fromOffset: number): AsyncIterable<LogPart> {
    for await (const { start, end, entries } of this.#log.read(fromOffset)) {
      const records = entries.filter((entry): entry is LoggedRecord => !isTransactionMarker(entry))
      const commands = records.map(({ offset, key, value }) => ({ offset, origin: key, command: value! }))
      yield { start, end, commands }
    }
  }

  watch(notify: () => void): void {
    this.#log.watch(notify)
  }

  append(commands: readonly Omit<LoggedCommand, 'offset'>[], term?: number): Promise<void> {
    const records = commands.map(({ origin: key, command: value }) => ({ key, value }))
    return this.#log.append(records, term).then(nothing, term === undefined ? fail : undefined)
  }

  async trim(offset: number): Promise<void> {
    await this.#log.partition.deleteRecordsBefore(offset, { ignoresPolicy: true })
  }

  async extendTo(offset: number): Promise<boolean> {
    const { partition } = this.#log
    const missing = offset - partition.log.endOffset
    if (missing <= 0) return false
    await partition.appendOwn(buildBatch([], { lastOffset: missing - 1 }), this.term)
    return true
  }

  readIndex(byLease: boolean): Promise<number> {
    return this.#log.readIndex(byLease).catch(fail)
  }

  callLeader(question: Buffer): Promise<Buffer> {
    return this.#log.callLeader(question).catch(fail)
  }
}

const nothing = () => {}

/** Throws the error that clients of the store get if a request to the leader has failed. */
function fail(error: unknown): never {
  const code = errorCodeOf(error)
  if (code === ErrorCode.LEADER_NOT_AVAILABLE) throw new KvError('NO_LEADER')
  if (code === ErrorCode.REQUEST_TIMED_OUT) throw new KvError('TIMED_OUT')
  if (code === ErrorCode.MESSAGE_TOO_LARGE) throw new KvError('REQUEST_TOO_LARGE')
  throw new KvError(code === ErrorCode.KAFKA_STORAGE_ERROR ? 'NO_SPACE' : 'LEADER_CHANGED')
}
