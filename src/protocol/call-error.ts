/**
 * The errors of calls between brokers.
 *
 * Invariant: only a `NotAppliedError` proves that a handler has changed nothing. No error code does: a
 * controller or a coordinator that is deposed after its append says NOT_CONTROLLER or NOT_COORDINATOR too.
 */
import { type ErrorName, KafkaError } from './errors.ts'

export type CallOutcome = 'not-applied' | 'unknown'

/**
 * A failure as the caller sees it. If a handler passes on the failure of a call that it has made, its own
 * outcome is unknown, because it may have done something before.
 */
export class CallError extends KafkaError {
  readonly outcome: CallOutcome

  constructor(error: ErrorName, message: string | undefined, outcome: CallOutcome, cause?: unknown) {
    super(error, message, cause === undefined ? undefined : { cause })
    this.outcome = outcome
  }
}

/** Thrown by a handler that has changed nothing and never will, so that even a write may be sent again. */
export class NotAppliedError extends CallError {
  constructor(error: ErrorName = 'NOT_COORDINATOR', message?: string) {
    super(error, message, 'not-applied')
  }
}

/** The whole timeout has passed without a response. A closed link or a lost broker ends a call earlier. */
export class CallTimeoutError extends CallError {}

export function wasNotApplied(error: unknown): boolean {
  return error instanceof CallError && error.outcome === 'not-applied'
}

const FAILOVER_ERRORS: ReadonlySet<ErrorName> = new Set([
  'LEADER_NOT_AVAILABLE',
  'NOT_CONTROLLER',
  'NOT_COORDINATOR',
  'NOT_LEADER_OR_FOLLOWER',
  'REPLICA_NOT_AVAILABLE',
  'REQUEST_TIMED_OUT',
])

/** Returns whether an error means that a leader was lost or replaced. It says nothing about the outcome. */
export function isFailoverError(error: unknown): error is KafkaError {
  return error instanceof KafkaError && FAILOVER_ERRORS.has(error.error)
}

/** Rethrows the error of a step that precedes a handler's first change, so that the next leader is asked. */
export function rethrowAsNotApplied(error: unknown): never {
  throw isFailoverError(error) ? new NotAppliedError(error.error, error.message) : error
}
