/**
 * A round of the journal is one write. It contains appends to many logs, and notes about logs, such as a
 * vote.
 */
import type { Flight } from './flight.ts'
import type { JournalEntryFields, LogIdentity } from './journal-entry.ts'
import type { JournalSource } from './journal-source.ts'

/** An entry of the journal that contains no records, but a fact about a log, such as a vote. */
export interface JournalNote {
  identity: LogIdentity
  fields: JournalEntryFields
  bytes: Buffer
  /** True if the note waits for free space when the disk is full. False if the note is then rejected. */
  waitsForRoom: boolean
  /** True if `done` does not wait for a sync. */
  isUnsynced?: boolean
  /** Callbacks for a caller that waits until the note is durable. Undefined if no caller waits. */
  done?: { resolve: () => void; reject: (error: Error) => void }
}

export interface JournalRound {
  flights: { source: JournalSource; flight: Flight }[]
  notes: JournalNote[]
  /** Total length of all entries in bytes, including their headers. */
  payloadBytes: number
  /** True if a caller waits until the entries are durable. */
  sync: boolean
}

/**
 * Returns the notes of a round that wait for free space, so that a later round can write them. Rejects the
 * other notes. Called if the disk had no room for the round.
 */
export function waitingNotes({ notes }: JournalRound, error: Error): JournalNote[] {
  for (const note of notes) if (!note.waitsForRoom) note.done?.reject(error)
  return notes.filter(note => note.waitsForRoom)
}

/** Rejects all appends and notes of a round. */
export function failEntries({ flights, notes }: JournalRound, error: Error): void {
  for (const { flight } of flights) flight.fail(error)
  for (const note of notes) note.done?.reject(error)
}
