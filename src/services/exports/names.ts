/**
 * The names of volumes, snapshots, holders and file systems. They are parts of topics, of paths and of the
 * export names of NBD, so none has `/` or `@`.
 */

export const NAME_LENGTH_MAX = 63
/** A holder is usually a host. */
export const HOLDER_LENGTH_MAX = 253

export function isExportName(text: string, lengthMax = NAME_LENGTH_MAX): boolean {
  return text.length <= lengthMax && /^[a-z\d][\w.-]*$/i.test(text)
}
