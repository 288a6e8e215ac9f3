/**
 * Runs `npm ci` in a folder, unless its lock file is already installed. The user's settings for npm, such as
 * `NODE_ENV=production`, do not change what is installed. No package runs an install script.
 */
import { hash } from 'node:crypto'
import { existsSync, lstatSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { npm } from './npm.ts'

const FLAGS = [
  ...['--include=dev', '--include=optional', '--include=peer', '--bin-links', '--ignore-scripts'],
  // An npm that has started this script passes on its own options, as those of `npm pack --dry-run`.
  ...['--no-dry-run', '--no-global', '--no-package-lock-only'],
  ...['--no-audit', '--no-fund', '--loglevel=error'],
]
const STAMP = 'node_modules/.loggerhead-setup'
const LOCK_WAIT_MS = 30 * 60_000

/**
 * If there is anything to install, `notice` is printed first. `flags` go to npm. Returns false if the
 * installation fails; the reason has then been printed.
 */
export function installLocked(folder: string, notice: string, flags: readonly string[] = []): boolean {
  const read = (name: string) => (existsSync(join(folder, name)) ? readFileSync(join(folder, name)) : '')
  // npm lists what it has installed in a lock file of its own, so `npm prune` changes this hash too.
  const locks = () => ['package-lock.json', 'node_modules/.package-lock.json'].map(read)
  const state = () => hash('sha256', [process.platform, process.arch, ...locks()].join())
  const isInstalled = () => String(read(STAMP)) === state()
  // A link leads to the dependencies of another checkout, and `npm ci` would delete them.
  const isLink = lstatSync(join(folder, 'node_modules'), { throwIfNoEntry: false })?.isSymbolicLink()
  if (isLink || isInstalled()) return true
  console.error(notice)
  try {
    // `npm start` and `npm test` may begin at once. The system releases SQLite's lock even after a kill.
    const { DatabaseSync } = process.getBuiltinModule('node:sqlite')
    using lock = new DatabaseSync(join(folder, '.installing'), { timeout: LOCK_WAIT_MS })
    lock.exec('PRAGMA journal_mode = OFF; BEGIN EXCLUSIVE')
    if (isInstalled()) return true
    const { status } = npm(['ci', ...FLAGS, ...flags], {
      cwd: folder,
      stdio: ['ignore', 'ignore', 'inherit'],
    })
    if (status !== 0) throw new Error('npm has failed; its message is above')
    writeFileSync(join(folder, STAMP), state())
    return true
  } catch (error) {
    console.error(`cannot install the dependencies in ${folder}: ${(error as Error).message}`)
    return false
  }
}
