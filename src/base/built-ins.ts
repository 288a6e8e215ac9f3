/**
 * Recognizes errors and promises without their classes.
 *
 * Test runners such as jest run a broker in a separate realm, with its own `Error`, `Promise` and `Object`.
 * Objects that Node creates belong to another realm, so `instanceof` returns false for them.
 * test/repository/architecture.test.ts forbids `instanceof` with built-in classes.
 */

/** Recognizes errors without a stack too. Bun's errors of asynchronous calls have none. */
export function isError(value: unknown): value is Error {
  // The tag comes first: reading the stack throws if the message is no text.
  if (Object.prototype.toString.call(value) === '[object Error]') return true
  return typeof (value as Error | null | undefined)?.stack === 'string'
}

export function errorMessageOf(thrown: unknown): string {
  return isError(thrown) ? thrown.message : String(thrown)
}

export function isPromise<T>(value: T | Promise<T>): value is Promise<T> {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function'
}
