/** The variables and files that placeholders in the settings can name. They are read before a start. */

export interface SecretSources {
  readonly env: Readonly<Record<string, string | undefined>>
  /** Throws the error of the operating system. */
  readText(path: string): string
  /** Returns an absolute path with slashes and without links. Throws the error of the operating system. */
  realPath(path: string): string
}
