/**
 * Connects a process that serves a data folder with those who start, watch and stop it: signals,
 * `loggerhead status` and `loggerhead stop`, the command that has started it, and systemd.
 *
 * Invariant: nobody hears that the process is ready before `loggerhead status` says so too.
 */
import type { Clock } from '../../base/clock.ts'
import type { Disk } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import { type ProcessRecord, watchForStop, writeProcessRecord } from './process-files.ts'
import { StopSignals } from './stop-signals.ts'
import { notifySystemd } from './systemd.ts'

/** The message with which a process tells the command that has started it that it is ready. */
export interface ReadyMessage extends Pick<ProcessRecord, 'listeners' | 'http' | 'ports'> {
  /** The text of the ready line. */
  readonly text: string
}

export class Lifecycle {
  readonly #signals: StopSignals
  #record: ProcessRecord
  #write: ((record: ProcessRecord) => Promise<void>) | undefined
  /** The last write of the record. Writes run one after another. */
  #written: Promise<void> = Promise.resolve()

  /** Installs the handlers for signals, so a command calls this first. */
  constructor(role: Pick<ProcessRecord, 'log' | 'nodes' | 'isSupervised'> = {}) {
    this.#signals = new StopSignals({ isSupervised: role.isSupervised ?? false })
    this.#record = { pid: process.pid, state: 'starting', ...role }
  }

  /** Begins to answer `loggerhead status` and `loggerhead stop`. This process must have locked the folder. */
  serve({ disk, clock }: { disk: Disk; clock: Clock }, folder: string): void {
    // A broker must also start on a full disk, where these two commands know less.
    const ignore = () => {}
    this.#write = record => writeProcessRecord(disk, folder, record).catch(ignore)
    const stop = () => this.#signals.request('loggerhead stop')
    this.#written = watchForStop(disk, clock, folder, stop).catch(ignore)
    void this.#update({})
  }

  /** Tells everybody who waits that clients can connect. `log` writes the ready line. */
  async ready(message: ReadyMessage, logger: Logger, log: () => void): Promise<void> {
    const { listeners = [], http = [], ports = {} } = message
    if (this.#record.state === 'starting') await this.#update({ state: 'ready', listeners, http, ports })
    log()
    const { isSupervised, log: logFile } = this.#record
    // The command that has started this process may be gone, or may close the channel at any moment.
    if ((isSupervised || logFile) && process.connected) process.send?.(message, () => {})
    if (!isSupervised) await notifySystemd(process.env, logger)
  }

  /** Resolves when somebody asks the process to stop. Before this call, such a request ends it at once. */
  async stopRequested(logger: Logger): Promise<undefined> {
    await this.#signals.first(logger)
    void this.#update({ state: 'stopping' })
  }

  #update(changes: Partial<ProcessRecord>): Promise<void> {
    const record = { ...this.#record, ...changes }
    this.#record = record
    this.#written = this.#written.then(() => this.#write?.(record))
    return this.#written
  }
}
