/**
 * Confines an exception to the connection whose handling has thrown it: the fault is reported, and the
 * connection is closed.
 *
 * Invariants:
 * - An `InvariantError` is never confined.
 * - After a fault in its events, the owner of a connection gets no more data, but still gets `close`.
 */
import { InvariantError } from './assert.ts'
import type { Clock, Timer } from './clock.ts'
import { FifoQueue } from './fifo-queue.ts'
import type { Logger } from './logger.ts'
import type { Connection, ConnectionEvents } from './network.ts'

export type OnFault = (error: unknown) => void

export class ConnectionFault extends Error {
  override name = 'ConnectionFault'

  /** Returns the fault for an exception, or throws the exception again if it must stop the broker. */
  static from(cause: unknown): ConnectionFault {
    if (cause instanceof InvariantError) throw cause
    return new ConnectionFault(`the connection was closed after an exception: ${cause}`, { cause })
  }
}

/** Logs an exception, and what the broker does about it. Throws it again if it must stop the broker. */
export function logDefect(logger: Pick<Logger, 'limited'>, error: unknown, action: string): void {
  if (error instanceof InvariantError) throw error
  const fields = { event: 'unknown-error', stack: stackOf(error) }
  logger.limited(action, fields, `${action} because of a bug in the broker`, 'error')
}

function stackOf(error: unknown): string {
  return (Error.isError(error) && error.stack) || String(error)
}

/** Logs what a listener reports: a `ConnectionFault`, or why it could not accept a connection. */
export function logListenerError(logger: Logger, error: Error): void {
  if (error instanceof ConnectionFault) {
    logDefect(logger, error.cause, 'closing a connection')
  } else {
    logger.limited(
      'accept',
      { event: 'accept-failed', error: error.message },
      `could not accept a connection: ${error.message}`,
    )
  }
}

/** Closes a connection after an exception. In memory, throws it again, so that a simulation fails. */
export function failConnection(connection: Pick<Connection, 'fail'>, error: unknown): void {
  if (!connection.fail) throw error
  connection.fail(error)
}

/** Returns the events that `begin` creates. What it or they throw goes to `onFault`. */
export function guardEvents(begin: () => ConnectionEvents, onFault: OnFault): ConnectionEvents {
  let events: ConnectionEvents | undefined
  let hasFailed = false
  const guard =
    <Argument = void>(run: (argument: Argument) => unknown) =>
    (argument?: Argument) => {
      try {
        run(argument!)
      } catch (error) {
        hasFailed = true
        onFault(error)
      }
    }
  guard(() => (events = begin()))()
  return {
    secured: guard(() => hasFailed || events?.secured?.()),
    data: guard((bytes: Buffer) => hasFailed || events?.data(bytes)),
    drain: guard(() => hasFailed || events?.drain()),
    close: guard((reason: Error | undefined) => events?.close(reason)),
  }
}

/**
 * Returns a function that schedules callbacks as `schedule` does, and passes their exceptions to `onFault`.
 * Hot path: `schedule` keeps their order, so a queue saves a closure for each.
 */
export function guardScheduler(
  schedule: (run: () => void) => void,
  onFault: OnFault,
): (run: () => void) => void {
  const due = new FifoQueue<() => void>()
  const runNext = () => runGuarded(due.shift()!, onFault)
  return run => {
    due.push(run)
    schedule(runNext)
  }
}

export function runGuarded(run: () => void, onFault: OnFault): void {
  try {
    run()
  } catch (error) {
    onFault(error)
  }
}

/** The clock for the deferred work of one connection. */
export class ConnectionClock implements Clock {
  readonly soon: Clock['soon']
  readonly #clock: Clock
  readonly #onFault: OnFault

  constructor(clock: Clock, onFault: OnFault) {
    this.soon = guardScheduler(run => clock.soon(run), onFault)
    this.#clock = clock
    this.#onFault = onFault
  }

  get scheduler(): Clock['scheduler'] {
    return this.#clock.scheduler
  }

  get timers(): number {
    return this.#clock.timers
  }

  mono(): number {
    return this.#clock.mono()
  }

  wall(): number {
    return this.#clock.wall()
  }

  after(delayMs: number, run: () => void, tag: string): Timer {
    return this.#clock.after(delayMs, () => runGuarded(run, this.#onFault), tag)
  }
}

/**
 * Runs `listener` when the signal is aborted, and returns a function that stops listening. Node would turn
 * the exception of a plain listener into an uncaught one, whatever guards the call of `abort`. The work has
 * ended anyway, so it is only reported, as a warning of the process: most listeners have no logger.
 */
export function onAbort(signal: AbortSignal, listener: () => unknown): () => void {
  const guarded = async () => {
    try {
      await listener()
    } catch (error) {
      process.emitWarning(ConnectionFault.from(error).message, {
        type: 'ConnectionFault',
        detail: stackOf(error),
      })
    }
  }
  signal.addEventListener('abort', guarded)
  return () => signal.removeEventListener('abort', guarded)
}
