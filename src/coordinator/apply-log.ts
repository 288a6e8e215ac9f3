/** Brings the stored state of a coordinator up to date with its log. */
import { assert } from '../base/assert.ts'
import type { LoggedEntry } from '../protocol/logged-entry.ts'
import type { PartitionState } from '../storage/state/partition-state.ts'
import type { CoordinatorLog } from './coordinator-log.ts'
import type { CoordinatorLogger } from './coordinator-logger.ts'

/** The state that the records of a log amount to. */
export interface AppliedStore {
  readonly state: PartitionState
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
  for await (const entries of log.read(next)) {
    if (isStale()) return
    if (entries.length === 0) continue
    assert(entries.at(-1)!.offset >= next, 'the applied offset never goes back')
    // The start of the log has moved while it was read. A tombstone may have been among the skipped records.
    if (next < log.startOffset && next < entries[0]!.offset) await store.clear()
    next = entries.at(-1)!.offset + 1
    for (const apiKey of await store.apply(entries, next)) unknown.add(apiKey)
  }
  if (unknown.size > 0)
    logger.warn({ partition: partitionIndex, types: [...unknown] }, 'skipped records of unknown types')
}
