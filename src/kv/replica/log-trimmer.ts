/**
 * Keeps the log short: when it has grown enough, the leader writes a checkpoint, and deletes what comes
 * before.
 *
 * Between two checkpoints, the log grows by at least the size of the state. So the checkpoints cost no more
 * than the commands. A replica may ask for an earlier one, to get rid of forgotten values.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import { erasureRestMs } from '../../storage/engine/erasure-pacer.ts'
import { LogCheckpointWriter } from '../machine/checkpoint.ts'
import type { KvMachine } from '../machine/kv-machine.ts'
import { encodeState } from '../machine/machine-state.ts'
import type { RegionLog } from './region-log.ts'

export interface LogTrimmerOptions {
  log: RegionLog
  machine: KvMachine
  clock: Clock
  random: Random
  logger: Logger
  /** Number of bytes by which the log may always grow between two checkpoints. */
  logBytesMin: number
}

/** Time until the next attempt after a failure, such as a full disk. */
const RETRY_MS = 30_000
const ID_BYTES = 8
/** Nobody waits for the outcome of a checkpoint. */
const NOBODY = Buffer.alloc(0)

export class LogTrimmer {
  readonly #options: LogTrimmerOptions
  readonly #closing = Promise.withResolvers<never>()
  /** Number of bytes since the last checkpoint. After a start, it may count older bytes, too. */
  #grownBytes: number
  #running: Promise<void> | undefined
  #retry: Timer | undefined
  #restsUntil = -Infinity
  #isClosed = false

  constructor(options: LogTrimmerOptions) {
    this.#options = options
    this.#grownBytes = Math.max(0, options.log.sizeBytes - options.machine.checkpointBytes)
    this.#closing.promise.catch(() => {})
  }

  /** Notes that a command was applied. */
  onApplied(commandBytes: number, isEndOfCheckpoint: boolean): void {
    this.#grownBytes = isEndOfCheckpoint ? 0 : this.#grownBytes + commandBytes
  }

  /** Replaces the whole log by a checkpoint, because the log lacks commands that the state has. */
  replaceLog(): void {
    this.#grownBytes = Number.POSITIVE_INFINITY
    this.check()
  }

  /** Whether the last checkpoint is too recent for one that only erases values. */
  get isResting(): boolean {
    return this.#running !== undefined || this.#options.clock.mono() < this.#restsUntil
  }

  /** Begins to trim the log up to an offset that is applied, unless the running checkpoint does that. */
  async trimTo(end: number): Promise<void> {
    await this.#running
    if (this.#options.log.startOffset < end) this.replaceLog()
  }

  /** Begins to shorten the log if it has grown enough, and if this node leads the region. */
  check(): void {
    const { log, machine, logBytesMin, clock, logger } = this.#options
    if (this.#grownBytes < Math.max(logBytesMin, machine.checkpointBytes) || !log.isLeading) return
    if (this.#running || this.#retry || this.#isClosed) return
    this.#running = this.#run()
      .catch(error => {
        if (this.#isClosed || !log.isLeading) return
        const text = `the log of the key-value store cannot be trimmed now: ${String(error)}`
        logger.warn({ event: 'kv-not-trimmed', error: String(error) }, text)
        this.#retry = clock.after(RETRY_MS, () => (this.#retry = undefined), 'kv-trim')
      })
      .finally(() => {
        this.#running = undefined
      })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#retry?.cancel()
    this.#closing.reject(new Error('the broker is shutting down'))
    await this.#running
  }

  async #run(): Promise<void> {
    const { log, machine, clock, random, logger } = this.#options
    // A successor writes its own checkpoint. If the parts of both were mixed, neither could be restored.
    const { term } = log
    const end = await machine.atOnce(async (engine, state) => {
      const writer = new LogCheckpointWriter(random.bytes(ID_BYTES), engine, encodeState(state))
      const append = (command: Buffer) =>
        this.#isClosed ? undefined : log.append([{ origin: NOBODY, command }], term)
      try {
        // A commit can take long, so closing does not wait for it.
        while (!writer.isDone) await Promise.race([writer.next().then(append), this.#closing.promise])
      } finally {
        writer.close()
      }
      return state.appliedEnd
    })
    await log.trim(end)
    this.#restsUntil = clock.mono() + erasureRestMs(machine.checkpointBytes)
    const text = 'the log of the key-value store was trimmed'
    logger.debug({ event: 'kv-trimmed', offset: end, checkpointBytes: machine.checkpointBytes }, text)
  }
}
