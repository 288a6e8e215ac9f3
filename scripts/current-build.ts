/**
 * Provides a build of the sources in this checkout, and makes one if the sources have changed. The
 * `loggerhead` command runs this build, so `npm start` and all tests that start a broker get the program that
 * users install.
 *
 *     .build/FINGERPRINT/package.json, dist/    a package without type declarations
 *     .build/FINGERPRINT/users/PID              a process that runs this build
 *
 * Invariants:
 * - A build never changes, and gets its name only when it is complete. Several processes may build at once.
 * - A build stays as long as a process runs it, because a broker loads some of its files only on demand.
 */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import fs from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'

const root = dirname(import.meta.dirname)

/** The files outside of `src` and `ui` that determine a build. */
const recipe = [
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'scripts/build-archive.ts',
  'scripts/bundle.ts',
  'scripts/bundle-console.ts',
  'scripts/entry-points.ts',
  'scripts/bundled-packages.ts',
]

/**
 * Returns the folder `dist` of a build of the current sources. The folder remains until this process ends.
 * Throws if the sources do not compile, or if this user may not write to the checkout.
 */
export function currentBuild(): string {
  const builds = join(root, '.build')
  const build = join(builds, fingerprint())
  if (!isComplete(build)) {
    create(build)
    removeUnused(builds, build)
  }
  hold(build)
  return join(build, 'dist')
}

/** Returns false if a build is missing, or if a cleaning tool or a power cut has emptied it. */
function isComplete(build: string): boolean {
  const hasContent = (path: string) => fs.statSync(join(build, 'dist', path), { throwIfNoEntry: false })?.size
  return ['cli/main.js', 'archive-name'].every(hasContent) && fs.existsSync(join(build, 'users'))
}

function hold(build: string): void {
  const user = join(build, 'users', String(process.pid))
  try {
    fs.writeFileSync(user, '')
    process.once('exit', () => release(user))
  } catch (error) {
    // A user who may only read the checkout can still run its build.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') throw error
  }
}

function release(user: string): void {
  try {
    fs.rmSync(user, { force: true })
  } catch {
    // The process may have given up root's rights. The file of a process that has ended holds no build.
  }
}

/** Hashes the names, sizes and times of the sources. Reading their contents would delay every start. */
function fingerprint(): string {
  const lines = [
    ...recipe.map(name => join(root, name)),
    ...['src', 'ui'].flatMap(name => sourcesIn(join(root, name))),
  ].map(path => {
    // Programs can set the time of the last modification back, but not that of the last change.
    const { size, mtimeMs, ctimeMs } = fs.statSync(path)
    return `${path} ${size} ${mtimeMs} ${ctimeMs}`
  })
  return createHash('sha256').update(lines.join('\n')).digest('hex').slice(0, 16)
}

/** Returns the files in a folder that can be part of a build. */
export function sourcesIn(folder: string): string[] {
  return fs.readdirSync(folder, { withFileTypes: true }).flatMap(entry => {
    const path = `${folder}/${entry.name}`
    if (entry.isDirectory()) return entry.name === 'testdata' ? [] : sourcesIn(path)
    return /^[^.].*(?<!\.test|\.contract)\.(?:tsx?|css|svg|html)$/.test(entry.name) ? [path] : []
  })
}

function create(build: string): void {
  const partial = `${build}.${process.pid}`
  fs.mkdirSync(join(partial, 'users'), { recursive: true })
  try {
    fs.copyFileSync(join(root, 'package.json'), join(partial, 'package.json'))
    // The bundler has a process of its own. Otherwise the broker would keep the bundler's memory.
    const args = [join(root, 'scripts', 'bundle.ts'), join(partial, 'dist')]
    // A module that NODE_OPTIONS preloads may ask for the build itself, and would start the next bundler.
    const env = { ...process.env, NODE_OPTIONS: '' }
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', env })
    if (status !== 0) throw new Error(stripVTControlCharacters(stderr).trim() || 'the bundler was ended')
    if (fs.existsSync(build) && !isComplete(build)) fs.rmSync(build, { recursive: true })
    fs.renameSync(partial, build)
  } catch (error) {
    fs.rmSync(partial, { recursive: true, force: true })
    // If the build is there now, another process was faster.
    if (!isComplete(build)) throw error
  }
}

function removeUnused(builds: string, current: string): void {
  for (const name of fs.readdirSync(builds)) {
    if (name === basename(current)) continue
    const folder = join(builds, name)
    const [, builder] = name.split('.')
    try {
      const users = builder ? [builder] : fs.readdirSync(join(folder, 'users'))
      if (!users.some(isRunning)) fs.rmSync(folder, { recursive: true, force: true })
    } catch {
      // Another process is removing the folder, or it belongs to another user. An old build does no harm.
    }
  }
}

function isRunning(pid: string): boolean {
  try {
    return process.kill(Number(pid), 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
