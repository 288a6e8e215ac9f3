/** Provides the version of Loggerhead. It is part of the code, so it stays true after an upgrade. */
import manifest from '../../package.json' with { type: 'json' }

export const LOGGERHEAD_VERSION: string = manifest.version

/** Differs between builds of different sources, even if their version is the same. The bundler adds it. */
export const BUILD_ID: string = (manifest as { buildId?: string }).buildId ?? 'sources'

/**
 * Throws if a thread has loaded another build than the code that has started it. An application that embeds a
 * broker cannot pin its build, so an upgrade may have replaced the program of the thread.
 */
export function requireBuild(buildId: string): void {
  if (buildId !== BUILD_ID) throw new Error("Loggerhead's files have been replaced: restart this process")
}
