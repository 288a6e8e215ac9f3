/**
 * Handles everything that asks a broker to stop. While the broker is starting, such a request ends the
 * process immediately. Once the broker runs, the first one stops it gracefully: `first` resolves, and the
 * caller then closes the broker.
 *
 * - Only a second SIGINT or SIGTERM cuts a graceful stop short. Other requests often come in pairs without
 *   anybody being impatient: a closed terminal and its shell both send SIGHUP, and systemd signals a node at
 *   the same time as its supervisor stops it.
 * - SIGHUP counts only for a process on a terminal. Others have run under `nohup`, whose choice to ignore the
 *   signal Node does not keep, or get it from a tool that rotates logs.
 * - In a container, this process has the id 1. The kernel ignores signals for which process 1 has no handler,
 *   so the handlers are installed before the broker starts.
 */
import type { Logger } from '../../base/logger.ts'
import { hasTerminal } from '../../base/node/terminal/standard-streams.ts'
import { interruptListener } from './interrupts.ts'

export class StopSignals {
  readonly #first = Promise.withResolvers<undefined>()
  /** Undefined while the broker is starting. */
  #logger: Logger | undefined
  #isStopping = false

  /**
   * `isSupervised` tells whether another process keeps this one running (`loggerhead start --nodes`). The end
   * of the channel to that process then has the effect of a signal.
   */
  constructor({ isSupervised = false } = {}) {
    const interrupted = interruptListener(
      signal => this.request(signal, '; send it again to stop immediately'),
      () => process.exit(1),
    )
    process.on('SIGTERM', interrupted).on('SIGINT', interrupted)
    const hadTerminal = hasTerminal()
    process.on('SIGHUP', () => (hadTerminal ? this.request('SIGHUP') : this.#ignoreHangUp()))
    // Windows sends this signal for Ctrl-Break. Other systems do not know it.
    process.on('SIGBREAK', () => this.request('SIGBREAK'))
    if (!isSupervised) return
    process.once('disconnect', () => this.request())
    // Without this, the channel would keep a process alive that has nothing left to do.
    process.channel?.unref()
    if (process.connected === false) process.exit(1)
  }

  /** Resolves when the first request arrives. */
  first(logger: Logger): Promise<undefined> {
    this.#logger = logger
    return this.#first.promise
  }

  /**
   * Stops the broker. If the request has a `signal`, which may be the name of a command, the log names it.
   */
  request(signal?: string, advice = ''): void {
    if (!this.#logger) process.exit(1)
    if (this.#isStopping) return
    this.#isStopping = true
    if (signal !== undefined) this.#logger.info({ event: 'stopping', signal }, `${signal}: stopping${advice}`)
    this.#first.resolve(undefined)
  }

  #ignoreHangUp(): void {
    const text = 'SIGHUP is ignored without a terminal; SIGTERM stops the broker'
    this.#logger?.info({ event: 'signal-ignored', signal: 'SIGHUP' }, text)
  }
}
