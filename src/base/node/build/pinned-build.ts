/**
 * Gives access to the build that this thread has pinned. `pin-build.ts` runs in a program of its own, before
 * this code is loaded, so the two meet in a global variable.
 */

export interface PinnedBuild {
  /** The descriptor of the build's archive. */
  readonly descriptor: number
  /** Returns a file by its path in `dist`, or undefined if the build has no such file. */
  read(path: string): Buffer | undefined
  /** Implements `World.findInstallationChange`. */
  findChange(): Promise<string | undefined>
  /**
   * Returns the URL of a module that pins this build in another thread or process. That one must have the
   * archive open as `descriptor`. Its export `dist` is the URL of the build's folder.
   */
  loaderFor(descriptor: number): string
}

const KEY = Symbol.for('loggerhead.pinned-build')
const holder = globalThis as { [KEY]?: PinnedBuild }

/** Returns undefined in an application, on Bun and Deno, and if the sources run directly. */
export function findPinnedBuild(): PinnedBuild | undefined {
  return holder[KEY]
}

export function setPinnedBuild(build: PinnedBuild): void {
  holder[KEY] = build
}
