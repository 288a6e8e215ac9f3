/**
 * Refuses a URL where a local path is expected. The file system would take `s3://backups/kafka` for the
 * relative path `s3:/backups/kafka`, and the user would believe that the data is in a bucket.
 */

/** A scheme has at least two letters, unlike the drive in `C:/data`. `path.join` leaves only one slash. */
const SCHEME = /^\s*([a-z][a-z\d+.-]+):[/\\]/i

/** A path on another machine, as scp and rsync take it. */
const OVER_SSH = /^[^\s/\\:]+@[\w.-]+:(?!\d)/

/** Thrown for a URL in place of a local path. */
export class LocalPathError extends TypeError {
  override name = 'LocalPathError'
}

/** Returns the problem with a path that is a URL. It omits the rest of the URL, which may be a secret. */
export function validateLocalPath(path: string): string | undefined {
  if (OVER_SSH.test(path)) return 'paths on other machines are not supported: specify a local path'
  const scheme = SCHEME.exec(path)?.[1]
  return scheme && `${scheme}:// URLs are not supported here: specify a local path`
}

/** Throws if the path is a URL. `name` is the option or argument that it was given for. */
export function requireLocalPath(path: string, name?: string): void {
  const problem = validateLocalPath(path)
  if (problem) throw new LocalPathError(name === undefined ? problem : `${name}: ${problem}`)
}
