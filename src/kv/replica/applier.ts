/**
 * Applies the committed commands of a log to the machine of a replica, in their order.
 *
 * If the log no longer has the next command, or the engine was lost, the state first comes from a checkpoint
 * in the log.
 */

import { assert } from '../../base/assert.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { hasCode } from '../../base/disk.ts'
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { LogCheckpointLoader } from '../machine/checkpoint.ts'
import { decodeCommand, type KvCommand } from '../machine/command.ts'
import type { AppliedCommand, KvMachine } from '../machine/kv-machine.ts'
import type { LoggedCommand, LogPart, RegionLog } from './region-log.ts'

export interface KvApplierOptions {
  log: RegionLog
  machine: KvMachine
  clock: Clock
  /** A log in memory is read without a turn of the event loop. */
  work: SchedulingGroup
  onApplied: (command: KvCommand, outcome: AppliedCommand, logged: LoggedCommand) => void
  /** Called when the machine has written a part of a large command. */
  onPart: (logged: LoggedCommand) => void
  /** Called when the machine has applied a part of the log. */
  onProgress: () => void
  /** Called when the machine has another state than that of the commands before. */
  onRestored: () => Promise<void>
  /** Called when the engine fails. */
  onFailed: (error: Error) => void
}

/** Time until the next attempt if the disk was full, or if the log could not be read. */
const RETRY_MS = 200

export class KvApplier {
  readonly #options: KvApplierOptions
  #isRunning = false
  #isClosed = false
  #retry: Timer | undefined
  /** Exists while the machine gets its state from a checkpoint. */
  #restoration: LogCheckpointLoader | undefined
  /** The offset from which on the restoration needs the log. */
  #restoredEnd = 0

  constructor(options: KvApplierOptions) {
    this.#options = options
  }

  /** Applies what is committed, unless that happens already. */
  run(): void {
    if (!this.#isRunning) this.#continue()
  }

  #continue(): void {
    if (this.#isClosed) return
    this.#isRunning = true
    this.#apply().then(
      hasRead => {
        this.#isRunning = false
        if (this.#options.log.committedEnd <= this.#position) this.#findLoss()
        else if (hasRead) this.#continue()
        else this.#runLater()
      },
      error => {
        this.#isRunning = false
        // If the disk is full, nothing of the command was applied.
        if (hasCode(error, 'ENOSPC')) this.#runLater()
        else this.#options.onFailed(error)
      },
    )
  }

  /** Fails if everything is read, and there is no state. A follower may still get it from its leader. */
  #findLoss(): void {
    const { log, onFailed } = this.#options
    if (this.#restoration && log.isLeading)
      onFailed(new Error('its state is lost, and the log has no complete copy; restore a backup'))
  }

  #runLater(): void {
    if (this.#isClosed) return
    this.#retry = this.#options.clock.after(RETRY_MS, () => this.run(), 'kv-retry')
  }

  close(): void {
    this.#isClosed = true
    this.#retry?.cancel()
  }

  /** Offset of the next command that is needed. */
  get #position(): number {
    return this.#restoration ? this.#restoredEnd : this.#options.machine.appliedEnd
  }

  /** Resolves with false if the log had nothing to read, although more is committed. */
  async #apply(): Promise<boolean> {
    const { log } = this.#options
    // The log may begin where its commits end. Then the checkpoint is still to come.
    if (log.startOffset > this.#position) await this.#beginRestoration(log.startOffset)
    let hasRead = false
    for await (const part of log.read(this.#position)) {
      if (this.#isClosed) break
      hasRead = true
      if (part.start > this.#position) await this.#beginRestoration(part.start)
      const isDone = this.#restoration ? await this.#restore(part) : await this.#applyPart(part)
      if (isDone) break
      await this.#options.work.pause()
    }
    return hasRead
  }

  async #beginRestoration(start: number): Promise<void> {
    this.#restoration = await LogCheckpointLoader.begin(this.#options.machine, start)
    this.#restoredEnd = start
  }

  /**
   * Applies the commands of a part, and writes many of them together. Resolves with true if the applier was
   * closed.
   */
  async #applyPart({ commands, start, end }: LogPart): Promise<boolean> {
    const { machine, onApplied, onPart, onProgress } = this.#options
    assert(start === machine.appliedEnd, 'no command is skipped or applied twice')
    let applied: Parameters<KvApplierOptions['onApplied']>[] = []
    const report = () => {
      // If the disk is full, the machine may have written only the first commands. They are not repeated.
      for (const one of applied) if (one[2].offset < machine.appliedEnd) onApplied(...one)
      applied = []
    }
    let present: LoggedCommand
    machine.beforePart = () => {
      report() // or watchers would hear of a large deletion before they hear of what came before
      onPart(present)
    }
    try {
      for (const logged of commands) {
        if (this.#isClosed) return true
        present = logged
        // The outcome may have parts of the command, and is used longer than the buffers of the log.
        const command = decodeCommand(Buffer.from(logged.command))
        const outcome = await machine.apply(command, logged.offset) // may call `report`
        applied.push([command, outcome, logged])
        const resting = this.#options.work.pause()
        if (resting) await resting
        // Deferred reads need the store as it is now.
        if (!machine.isBatchFull && outcome.reads.length === 0) continue
        await machine.flush()
        report()
      }
      await machine.flush()
    } finally {
      report()
    }
    machine.skipTo(end)
    onProgress()
    return false
  }

  /** Resolves with true if the machine has its state now. The next command may come earlier in the log. */
  async #restore({ commands, end }: LogPart): Promise<boolean> {
    for (const { command } of commands) {
      const { checkpoint } = decodeCommand(command)
      if (!checkpoint || !(await this.#restoration!.take(checkpoint))) continue
      this.#restoration = undefined
      await this.#options.onRestored()
      return true
    }
    this.#restoredEnd = end
    return false
  }
}
