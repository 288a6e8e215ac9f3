/**
 * Pins a process to the build with which it has started. A broker loads much of its code on demand, possibly
 * weeks after an upgrade has replaced its files. Module hooks therefore take that code from the build's
 * archive, which stays open. docs/decisions/operations.md has the alternatives.
 *
 * Invariants:
 * - All of our own code in a process, in its threads and in its supervised children is of one build.
 * - Once the installation has changed, a library is loaded only in the version that this build requires.
 * - An import that cannot be served throws a `RestartRequiredError`.
 */
import { fstatSync, openSync, readFileSync, type Stats, stat, statSync } from 'node:fs'
import { type ResolveFnOutput, registerHooks } from 'node:module'
import { RestartRequiredError } from '../../restart-required.ts'
import { BuildArchive } from './build-archive.ts'
import { loadAddonsFromCopies } from './native-addons.ts'
import { setPinnedBuild } from './pinned-build.ts'

/** What a thread or a child process inherits. */
interface Pin {
  /** The URL of the folder `dist`, with a final slash. */
  readonly dist: string
  readonly descriptor: number
  /** The archive's mtime at the start. */
  readonly modifiedMs: number
  /** The state of `WATCHED` at the start. */
  readonly fingerprint: string
}

/** Installing, copying or removing a build changes at least one of these. They are relative to `dist`. */
const WATCHED = ['../package.json', '../node_modules', 'archive-name', 'parts', 'console']

/** Pins the build in the folder with the URL `dist`. Throws if its archive is missing or damaged. */
export function pinBuild(dist: string): void {
  const fingerprint = readFingerprintSync(dist)
  const name = readFileSync(new URL('archive-name', dist), 'utf8')
  const descriptor = openSync(new URL(name, dist), 'r')
  inheritBuild({ dist, descriptor, modifiedMs: fstatSync(descriptor).mtimeMs, fingerprint })
}

/** Pins the build of the parent thread or process. */
export function inheritBuild(pin: Pin): void {
  const { dist, descriptor, fingerprint } = pin
  const archive = new BuildArchive(descriptor, pin.modifiedMs)
  const isArchived = (url: string) => url.startsWith(dist) && archive.has(url.slice(dist.length))
  /** Node keeps a loaded library in memory, so its later imports do not depend on the disk. */
  const resolutions = new Map<string, ResolveFnOutput>()
  const loaded = new Set<string>()
  let firstFailure: string | undefined

  function orAskForRestart<Result>(what: string, load: () => Result): Result {
    try {
      return load()
    } catch (cause) {
      const failure = `cannot load ${what}, because Loggerhead's installed files have changed`
      firstFailure ??= failure
      throw new RestartRequiredError(`${failure}. Finish the installation and restart the broker`, {
        cause,
      })
    }
  }

  const read = (path: string) => orAskForRestart(path, () => archive.read(path))

  function requireVersion(library: string, resolved: ResolveFnOutput): ResolveFnOutput {
    // In an unchanged installation, another version is the user's choice, such as a security fix.
    if (readFingerprintSync(dist) === fingerprint) return resolved
    const folder = `/node_modules/${library}/`
    const manifest = new URL(
      `${resolved.url.slice(0, resolved.url.lastIndexOf(folder))}${folder}package.json`,
    )
    const { version } = JSON.parse(readFileSync(manifest, 'utf8'))
    if (version !== archive.libraries[library]) throw new Error(`version ${version} is installed`)
    return resolved
  }

  registerHooks({
    resolve(specifier, context, next) {
      const parent = context.parentURL ?? ''
      const url =
        specifier.startsWith('.') && isArchived(parent) ? new URL(specifier, parent).href : specifier
      if (isArchived(url)) return { url, format: 'module', shortCircuit: true }
      const [library = ''] = /^(?:@[^/]+\/)?[^/]+/.exec(specifier) ?? []
      if (!isArchived(parent) || !Object.hasOwn(archive.libraries, library)) return next(specifier, context)
      const key = `${specifier} ${context.conditions.includes('require')}`
      const known = resolutions.get(key)
      if (known && loaded.has(known.url)) return { ...known, shortCircuit: true }
      const resolved = orAskForRestart(`${library} ${archive.libraries[library]}`, () =>
        requireVersion(library, next(specifier, context)),
      )
      resolutions.set(key, resolved)
      return resolved
    },
    load(url, context, next) {
      if (isArchived(url))
        return { format: 'module', source: read(url.slice(dist.length)), shortCircuit: true }
      const result = next(url, context)
      loaded.add(url)
      return result
    },
  })
  loadAddonsFromCopies()
  setPinnedBuild({
    descriptor,
    read: path => (archive.has(path) ? read(path) : undefined),
    async findChange() {
      if (firstFailure) return firstFailure
      const isSame = (await readFingerprint(dist)) === fingerprint
      return isSame ? undefined : "Loggerhead's installed files have changed since startup"
    },
    loaderFor(descriptor) {
      const code = `${read('build-loader.js')}
        inheritBuild(${JSON.stringify({ ...pin, descriptor })})
        export const dist = ${JSON.stringify(dist)}
        //# sourceURL=${dist}build-loader.js`
      return `data:text/javascript;base64,${Buffer.from(code).toString('base64')}`
    },
  })
}

function readFingerprintSync(dist: string): string {
  const find = (path: string) => {
    try {
      return statSync(new URL(path, dist), { throwIfNoEntry: false })
    } catch {
      return undefined
    }
  }
  return fingerprintOf(WATCHED.map(find))
}

/** Does not block, because the installation may be on a network file system. */
async function readFingerprint(dist: string): Promise<string> {
  const find = (path: string) =>
    new Promise<Stats | undefined>(resolve => stat(new URL(path, dist), (_, stats) => resolve(stats)))
  return fingerprintOf(await Promise.all(WATCHED.map(find)))
}

/** Leaves out inode numbers, which an overlay file system does not keep, and ctime, which `chown` changes. */
function fingerprintOf(files: readonly (Stats | undefined)[]): string {
  return files.map(stats => stats && `${stats.mtimeMs}/${stats.size}`).join()
}
