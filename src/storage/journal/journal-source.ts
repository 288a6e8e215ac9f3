/**
 * The interface between the journal and the log of one partition, whose appends the journal writes. A flight
 * is a group of appends that are written together.
 */
import type { Flight } from './flight.ts'
import type { LogIdentity } from './journal-entry.ts'

export interface JournalSource {
  readonly identity: LogIdentity
  /**
   * Called when a round begins. Returns the flights (groups of appends) that the journal must write. The log
   * writes all other flights to its segment itself.
   *
   * If `mayWriteNow` is true, the log may write flights synchronously.
   */
  takeFlights(mayWriteNow: boolean): readonly Flight[]
  /**
   * Called after a flight (a group of appends) was written to the journal. If the flight requires a sync, it
   * is already durable.
   */
  landed(flight: Flight): void
  /** Called if the disk had no room for these flights (groups of appends). No part of them was written. */
  refused(flights: readonly Flight[], error: Error): void
  /** Called if the journal has failed. Rejects all waiting flights (groups of appends). */
  abandon(error: Error): void
}
