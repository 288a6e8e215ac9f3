/** Brings the stored state of a coordinator up to date with its log. */

import { decode } from '../protocol/codec.ts'
import { type RecordTypes, readRecordValue } from '../protocol/internal/coordinator-records.ts'
import { isEnd, type LoggedEntry } from '../protocol/logged-entry.ts'
import { DecodeError } from '../protocol/reader.ts'
import type { PartitionState } from '../storage/state/partition-state.ts'
import type { CoordinatorLog } from './coordinator-log.ts'
import type { CoordinatorLogger } from './coordinator-logger.ts'

/** The state that the records of a log amount to. */
export interface AppliedStore {
  readonly state: PartitionState
  readonly recordTypes: RecordTypes
  /** Stores committed entries. Returns the types of the records that this version does not know. */
  apply(entries: readonly LoggedEntry[], nextOffset: number): Promise<number[]>
  clear(): Promise<void>
}

export interface AppliedLog {
  readonly log: CoordinatorLog
  readonly partitionIndex: number
  readonly logger: CoordinatorLogger
  /** Returns whether the state is no longer needed. */
  readonly isStale: () => boolean
}

/**
 * Applies the entries of a log that are not in the store yet. Stops when `isStale` returns true.
 *
 * The store is rebuilt from the whole log in two cases: if it contains records after the end of the log, or
 * if the log has lost the records that come next for the store.
 */
export async function applyLog(
  { log, partitionIndex, logger, isStale }: AppliedLog,
  store: AppliedStore,
): Promise<void> {
  let next = store.state.applied ?? log.startOffset
  if (next > log.endOffset || next < log.startOffset) {
    await store.clear()
    next = log.startOffset
  }
  const unknown = new Set<number>()
  const isReadable = readabilityOf(store.recordTypes, partitionIndex, logger)
  for await (const entries of log.read(next)) {
    if (isStale()) return
    if (entries.length === 0) continue
    // The start of the log has moved while it was read. A tombstone may have been among the skipped records.
    if (next < log.startOffset && next < entries[0]!.offset) await store.clear()
    next = entries.at(-1)!.offset + 1
    for (const apiKey of await store.apply(entries.filter(isReadable), next)) unknown.add(apiKey)
  }
  if (unknown.size > 0)
    logger.warn({ partition: partitionIndex, types: [...unknown] }, 'skipped records of unknown types')
}

/**
 * Returns a filter that drops and logs the records of known types that cannot be decoded. An imported log may
 * have them, from a later Kafka or from a client. One of them would keep its whole partition from loading.
 */
function readabilityOf(types: RecordTypes, partition: number, logger: CoordinatorLogger) {
  const byNumber = new Map(Object.values(types).map(type => [type.number, type]))
  return (entry: LoggedEntry): boolean => {
    if (isEnd(entry) || entry.key.length < 2) return true
    const type = byNumber.get(entry.key.readInt16BE(0))
    if (!type) return true
    try {
      decode(type.key, 0, entry.key.subarray(2))
      if (entry.value) readRecordValue(type, entry.value)
      return true
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      const text = `skipped a record that cannot be read: ${error.message}`
      logger.limited(`unreadable ${type.key.name} ${partition}`, { partition, offset: entry.offset }, text)
      return false
    }
  }
}
