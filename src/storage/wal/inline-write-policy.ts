/**
 * Decides whether the log writes a group of entries synchronously, on the event loop. This is allowed only if
 * the entries need no sync. If they are short, a synchronous write is cheaper than a write in the thread
 * pool.
 *
 * But while any process syncs a file, the file system may block such a write, and with it the whole event
 * loop. So the log does not write synchronously while this process is syncing a file. After a slow
 * synchronous write, the log also uses the thread pool for a hundred times as long as that write took. So
 * slow writes block the event loop for at most about one percent of the time.
 *
 * After a synchronous write, the caller of `append` continues in the same turn of the event loop, and may
 * append again immediately. A caller that does this in a loop would keep all other work waiting. So the log
 * ends the turn after a few milliseconds, or after many synchronous writes.
 */
import type { Clock } from '../../base/clock.ts'
import type { Disk } from '../../base/disk.ts'

const BYTES_MAX = 64 << 10
const SLOW_MS = 5
/**
 * After a slow synchronous write, the log uses the thread pool for some time. This time is the duration of
 * the slow write, multiplied by this factor.
 */
const BUSY_FACTOR = 100
const TURN_MS = 4
const TURN_ROUNDS = 64

export class InlineWritePolicy {
  readonly #disk: Disk
  readonly #clock: Clock
  #busyUntil = Number.NEGATIVE_INFINITY
  #turnBegan = 0
  /** Number of synchronous writes in this turn of the event loop. */
  #rounds = 0

  constructor(disk: Disk, clock: Clock) {
    this.#disk = disk
    this.#clock = clock
  }

  mayWrite(bytes: number): boolean {
    const disk = this.#disk
    return bytes <= BYTES_MAX && !disk.isSyncing && !disk.isHeld && this.#clock.mono() >= this.#busyUntil
  }

  run(write: () => void): void {
    const began = this.#clock.mono()
    write()
    const now = this.#clock.mono()
    if (now - began > SLOW_MS) this.#busyUntil = now + (now - began) * BUSY_FACTOR
    if (this.#rounds++ === 0) this.#turnBegan = began
  }

  get isTurnOver(): boolean {
    if (this.#rounds === 0) return false
    return this.#rounds >= TURN_ROUNDS || this.#clock.mono() - this.#turnBegan >= TURN_MS
  }

  nextTurn(): Promise<void> {
    return new Promise(resolve =>
      this.#clock.soon(() => {
        this.#rounds = 0
        resolve()
      }),
    )
  }
}
