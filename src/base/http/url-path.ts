/** Writes the paths for the APIs of the registry and of the event bus. */

/** Escapes the values in a path, and removes a slash at its end: the scope '' leaves only `/config`. */
export function urlPath(
  texts: TemplateStringsArray,
  ...values: readonly (string | number | boolean)[]
): string {
  return String.raw(texts, ...values.map(value => encodeURIComponent(String(value).toWellFormed()))).replace(
    /\/(?=\?|$)/,
    '',
  )
}
