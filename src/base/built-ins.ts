/**
 * Recognizes errors and promises without their classes.
 *
 * Test runners such as jest run a broker in a separate realm, with its own `Error`, `Promise` and `Object`.
 * Objects that Node creates belong to another realm, so `instanceof` returns false for them.
 * test/repository/architecture.test.ts forbids `instanceof` with built-in classes; use `Error.isError`.
 */

export function errorMessageOf(thrown: unknown): string {
  return Error.isError(thrown) ? thrown.message : String(thrown)
}

/** Goes by the name alone, because `Error.isError` is false for the reason of an aborted signal in Bun. */
export function isAbortError(thrown: unknown): boolean {
  return (thrown as Error | null | undefined)?.name === 'AbortError'
}

export function isPromise<T>(value: T | Promise<T>): value is Promise<T> {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function'
}
