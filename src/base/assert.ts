/**
 * Checks assumptions about our own code: conditions that are always true unless it has a bug. If invalid
 * input or a failing disk can cause the problem, throw a typed error instead.
 */

/** Fails the request or the connection that has met the bug. The broker goes on. */
export class AssertionError extends Error {
  override name = 'AssertionError'
}

/**
 * Thrown if storage or consensus is in a state that must not exist. Going on could lose or corrupt data, so
 * the broker stops (fail-stop). Clients never receive this error.
 */
export class InvariantError extends Error {
  override name = 'InvariantError'
}

export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionError(message)
}

/** Stops the broker if the condition is false. Only storage and consensus may use it. */
export function invariant(condition: unknown, message: string): asserts condition {
  if (!condition) throw new InvariantError(message)
}
