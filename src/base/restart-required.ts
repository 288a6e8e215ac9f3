/** Defines the error of code that cannot be loaded, because an upgrade has replaced or removed its files. */

/** Its message has no path, so clients may see it. */
export class RestartRequiredError extends Error {
  override name = 'RestartRequiredError'
}

/** Use this in place of `instanceof`: the error comes from the build's loader, or from another thread. */
export function isRestartRequired(error: unknown): error is RestartRequiredError {
  return Error.isError(error) && error.name === 'RestartRequiredError'
}
