/**
 * Keeps a folder locked while a program writes to it. This needs regular checks, because anyone can delete
 * the file `.lock`.
 *
 * The lock is lost if another process has locked the folder, or if the folder was moved away. If the program
 * kept writing to its open files, these writes would be missing after the next start.
 */
import { alignedDelay, type Clock, type Timer } from './clock.ts'
import { type DirectoryLock, hasCode, LockedError, type WriteGuard } from './disk.ts'

/**
 * The interval between two checks. Another process that finds no `.lock` file waits two seconds before it
 * takes the lock (`node/folder-lock`). The interval must be much shorter than two seconds, so that this
 * process can create and lock a new file first.
 */
const PERIOD_MS = 500

/** If the last check was earlier than this, the process was probably paused. */
const OVERDUE_MS = 1_500

/** Checks a lock regularly. `onLost` is called at every check that finds the lock lost. */
export class LockMonitor implements WriteGuard {
  readonly #clock: Clock
  readonly #lock: DirectoryLock
  readonly #onLost: (error: Error) => void
  /** Called after each regular check. Other regular looks at the folder then need no timer of their own. */
  onChecked: () => void = () => {}
  #timer: Timer | undefined
  #checkedAt: number
  #checking: Promise<void> | undefined
  #loss: Error | undefined
  #isStopped = false

  constructor(clock: Clock, lock: DirectoryLock, onLost: (error: Error) => void) {
    this.#clock = clock
    this.#lock = lock
    this.#onLost = onLost
    this.#checkedAt = clock.mono()
    this.#schedule()
  }

  /**
   * Returns a promise if a writer must wait for a check, because this process was paused. Another process may
   * have taken the lock meanwhile.
   */
  settle(): Promise<void> | undefined {
    return this.#clock.mono() - this.#checkedAt > OVERDUE_MS ? this.check() : undefined
  }

  /** Throws if a check has found the lock lost. */
  require(): void {
    if (this.#loss) throw this.#loss
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Checks the lock now. Checks never overlap, because one would take the other's lock for foreign. */
  async check(): Promise<void> {
    // A check that is under way may have looked at the lock before a pause, so its result does not count.
    await this.#checking
    this.#checking ??= this.#renew().finally(() => {
      this.#checking = undefined
    })
    await this.#checking
  }

  async #renew(): Promise<void> {
    const began = this.#clock.mono()
    await this.#lock.renew().catch(error => {
      // Errors such as a full disk or too many open files do not mean that the lock is lost. The next check
      // tries again.
      const isLost = error instanceof LockedError || hasCode(error, 'ENOENT')
      if (!isLost || this.#isStopped) return
      this.#loss = new Error(`its lock was lost: ${error.message}`)
      this.#onLost(this.#loss)
    })
    this.#checkedAt = began
  }

  #schedule(): void {
    if (this.#isStopped) return
    const checked = () => {
      if (!this.#isStopped) this.onChecked()
      this.#schedule()
    }
    this.#timer = this.#clock.after(
      alignedDelay(this.#clock, PERIOD_MS),
      () => void this.check().then(checked),
      'lock-watch',
    )
  }
}
