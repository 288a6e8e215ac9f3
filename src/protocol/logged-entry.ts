/** The records of internal topics as their state machines see them: without the batches around them. */
import type { TransactionEnd } from './record-control.ts'

export interface KeyedRecord {
  key: Buffer
  /** Null for a tombstone. */
  value: Buffer | null
}

export interface StateRecord extends KeyedRecord {
  timestamp: number
}

export interface LoggedRecord extends KeyedRecord {
  offset: number
  /** Id of the producer to whose transaction the record belongs. Undefined if it belongs to none. */
  producerId?: number | undefined
}

/** The end of a transaction in the log. */
export interface LoggedMarker extends Pick<TransactionEnd, 'producerId' | 'isCommit'> {
  offset: number
}

export type LoggedEntry = LoggedRecord | LoggedMarker

export function isTransactionMarker(entry: LoggedEntry): entry is LoggedMarker {
  return 'isCommit' in entry
}
