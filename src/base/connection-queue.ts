/**
 * Holds the connections that must wait for a limit. Many clients may share one address, as behind Docker's
 * proxy, so a limit for each address must slow them down instead of closing their connections.
 *
 * Invariants:
 * - The queue is bounded in connections, bytes and time. If it is full, the source with the most connections
 *   loses its oldest, so that one source cannot keep out the others.
 * - Sources take turns, and within each the newest connection is first. Nobody reads a waiting connection, so
 *   nobody sees its client give up. In the order of arrival, a burst would spend the limit on such clients.
 */
import type { Clock, Timer } from './clock.ts'

/** A connection that waits. Its functions must not throw. */
export interface QueuedConnection {
  /** Serves the connection and returns true, or returns false if it must go on waiting. */
  tryAdmit(): boolean
  drop(): void
  /** Returns how many bytes have been read from it. */
  heldBytes?(): number
}

type Entry = { readonly connection: QueuedConnection; readonly endMs: number }

/** As many as the backlog of a listener holds. */
export const QUEUED_CONNECTIONS_MAX = 4_096
const WAIT_MS = 60_000
const HELD_BYTES_MAX = 64 << 20
const CHECK_MS = 50
/** Keeps a turn of the event loop short. */
const ADMISSIONS_PER_CHECK = 100

export class ConnectionQueue {
  readonly #clock: Clock
  readonly #sizeMax: number
  /** The connections of each source, the oldest first. No list is empty. */
  readonly #bySource = new Map<string, Entry[]>()
  #size = 0
  #timer: Timer | undefined

  constructor(clock: Clock, sizeMax = QUEUED_CONNECTIONS_MAX) {
    this.#clock = clock
    this.#sizeMax = sizeMax
  }

  get size(): number {
    return this.#size
  }

  has(source: string): boolean {
    return this.#bySource.has(source)
  }

  /** Returns the function that removes the connection if it closes first. */
  add(source: string, connection: QueuedConnection): () => void {
    if (this.#size >= this.#sizeMax) {
      const [most, entries] = this.#bySource.entries().reduce((a, b) => (b[1].length > a[1].length ? b : a))
      this.#drop(most, entries[0]!)
    }
    const entry = { connection, endMs: this.#clock.mono() + WAIT_MS }
    this.#bySource.getOrInsertComputed(source, () => []).push(entry)
    this.#size++
    this.#schedule()
    return () => this.#remove(source, entry)
  }

  #schedule(): void {
    if (this.#size > 0) this.#timer ??= this.#clock.after(CHECK_MS, () => this.#check(), 'connection-queue')
  }

  #check(): void {
    this.#timer = undefined
    const nowMs = this.#clock.mono()
    let bytes = 0
    for (const [source, entries] of this.#bySource)
      for (const entry of entries.toReversed()) {
        const held = entry.connection.heldBytes?.() ?? 0
        if (entry.endMs <= nowMs || bytes + held > HELD_BYTES_MAX) this.#drop(source, entry)
        else bytes += held
      }
    let left = ADMISSIONS_PER_CHECK
    for (const [source, entries] of this.#bySource) {
      const newest = entries.at(-1)!
      if (!newest.connection.tryAdmit()) continue
      this.#remove(source, newest)
      // The source moves to the end of the map, where this loop or the next check finds it again.
      if (this.#bySource.delete(source)) this.#bySource.set(source, entries)
      if (--left === 0) break
    }
    this.#schedule()
  }

  #drop(source: string, entry: Entry): void {
    this.#remove(source, entry)
    entry.connection.drop()
  }

  #remove(source: string, entry: Entry): void {
    const entries = this.#bySource.get(source) ?? []
    const at = entries.lastIndexOf(entry)
    if (at < 0) return
    entries.splice(at, 1)
    if (entries.length === 0) this.#bySource.delete(source)
    if (--this.#size > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
  }
}
