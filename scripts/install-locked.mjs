/**
 * Installs the dependencies in a package-lock.json if they are missing or out of date. This uses the
 * machine's own Node and npm.
 */
import { createHash } from 'node:crypto'
import { existsSync, lstatSync, readFileSync, writeFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { npm } from './npm.mjs'

/**
 * Installs the dependencies of a folder. If there is anything to install, `notice` is printed first. Returns
 * false if npm fails; it has then printed the reason.
 */
export function installLocked(folder, notice, options = []) {
  const modules = join(folder, 'node_modules')
  // A link leads to the dependencies of another checkout, and `npm ci` would delete them.
  if (lstatSync(modules, { throwIfNoEntry: false })?.isSymbolicLink()) return true
  const stamp = join(modules, '.loggerhead-setup')
  const lock = createHash('sha256')
    .update(readFileSync(join(folder, 'package-lock.json')))
    .digest('hex')
  const wanted = `${lock} ${process.platform} ${process.arch}`
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return true
  console.error(notice)
  // `npm ci` empties the folder first. Windows cannot delete a program that runs, such as this Node.
  const isInUse = process.platform === 'win32' && process.execPath.startsWith(modules + sep)
  const command = isInUse ? ['install', '--no-save'] : ['ci']
  // An npm that has started this script passes on its own options, as those of `npm pack --dry-run`.
  const flags = ['--no-dry-run', '--no-global', '--no-audit', '--no-fund', '--loglevel=error', ...options]
  const { status } = npm([...command, ...flags], { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] })
  if (status !== 0) return false
  writeFileSync(stamp, wanted)
  return true
}
