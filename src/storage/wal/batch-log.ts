/**
 * The log to which an engine appends its batches. It is either a write-ahead log, which keeps a batch until
 * the engine's own files contain it, or a `NoLog`, which keeps nothing.
 *
 * An engine needs no log if the code that uses the engine can write lost batches again. Without a log, a
 * batch is durable only when it is in the engine's own files. After a crash, all batches after the last
 * durable one have to be written again.
 */

export interface BatchLog {
  /** False if the log does not store its entries, so that they are lost when the process ends. */
  readonly isKept: boolean
  readonly counters: { readonly bytes: number }
  /** Appends an entry that consists of the given parts. Resolves with the sequence number of the entry. */
  append(parts: readonly Uint8Array[], options?: { durable?: boolean }): Promise<number>
  sync(): Promise<unknown>
  /** Begins a new file, so that `release` can remove all entries whose appends have resolved. */
  endSegment(): Promise<void>
  /**
   * Allows the log to remove all entries below this sequence number. The caller guarantees that the batches
   * in these entries are durable in the engine's own files.
   */
  release(sequence: number): Promise<void>
  close(): Promise<void>
}

/**
 * A log that only assigns sequence numbers to batches, and stores nothing. The first batch gets the number
 * `start`.
 */
export class NoLog implements BatchLog {
  readonly isKept = false
  readonly counters = { bytes: 0 }
  #next: number

  constructor(start: number) {
    this.#next = start
  }

  append(): Promise<number> {
    return Promise.resolve(this.#next++)
  }

  sync(): Promise<void> {
    return Promise.resolve()
  }

  endSegment(): Promise<void> {
    return Promise.resolve()
  }

  release(): Promise<void> {
    return Promise.resolve()
  }

  close(): Promise<void> {
    return Promise.resolve()
  }
}
