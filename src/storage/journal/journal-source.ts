/**
 * The interface between the journal and the log of one partition, whose appends the journal writes. A flight
 * is a group of appends that are written together.
 */
import type { BufferRef } from '../../base/buffer-pool.ts'
import type { Flight } from './flight.ts'
import type { LogIdentity } from './journal-entry.ts'

export interface JournalSource {
  readonly identity: LogIdentity
  /**
   * Called when a round begins. Returns the flights (groups of appends) that the journal must write. The log
   * writes all other flights to its segment itself.
   *
   * If `mayWriteNow` is true, the log may write flights synchronously. `allocate` returns memory for a copy
   * of their batches, and the log must release the reference on this memory.
   */
  takeFlights(mayWriteNow: boolean, allocate: (bytes: number) => Place): readonly Flight[]
  /**
   * Called after a flight (a group of appends) was written to the journal. If the flight requires a sync, it
   * is already durable. `bytes` is the journal's copy of the batches, and `ref` keeps this copy in memory.
   */
  landed(flight: Flight, bytes: Buffer, ref: BufferRef): void
  /** Called if the disk had no room for these flights (groups of appends). No part of them was written. */
  refused(flights: readonly Flight[], error: Error): void
  /** Called if the journal has failed. Rejects all waiting flights (groups of appends). */
  abandon(error: Error): void
}

/** The start of a part of a buffer. Other parts of the same buffer may have other users. */
export interface Place {
  ref: BufferRef
  start: number
}
