/** Writes the paths of the registry's REST API, for the command line and the console. */

/** Escapes the values in a path, and removes a slash at its end: the scope '' leaves only `/config`. */
export function path(texts: TemplateStringsArray, ...values: readonly (string | number | boolean)[]): string {
  return String.raw(texts, ...values.map(value => encodeURIComponent(String(value).toWellFormed()))).replace(
    /\/(?=\?|$)/,
    '',
  )
}
