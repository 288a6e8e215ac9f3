/**
 * Installs the dependencies in a package-lock.json if they are missing, incomplete or out of date. This uses
 * the machine's own Node and npm.
 */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { isInstalled } from './install-stamp.mjs'

/**
 * Installs the dependencies of a folder. If there is anything to install, `notice` is printed first. `options`
 * are flags for npm. Returns false if the installation fails; the reason has then been printed.
 */
export function installLocked(folder, notice, options = []) {
  if (isInstalled(folder)) return true
  console.error(notice)
  const args = [fileURLToPath(new URL('installer.mjs', import.meta.url)), folder, ...options]
  return spawnSync(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'] }).status === 0
}
