/**
 * Builds the package when npm installs it from a git URL, for which npm runs `prepare` but not `prepack`. npm
 * also runs `prepare` for `npm install` and `npx loggerhead` in a clone, which need no `dist`.
 */
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'

const { npm_command, npm_config_global, npm_config_global_prefix, npm_package_resolved = '' } = process.env

// npm names the folder only when it is about to pack it. For these two commands, `prepack` has built it.
if (isAbsolute(npm_package_resolved) && npm_command !== 'pack' && npm_command !== 'publish') {
  if (npm_config_global === 'true') removeLinkToClone(npm_config_global_prefix!)
  if (!existsSync('node_modules')) await import('./setup.ts')
  await import('./build.ts')
}

/**
 * To install the tools for the build, npm runs a second npm in its temporary clone. That one inherits `-g`,
 * so it replaces the package's folder with a link to the clone, and the installation would vanish with the
 * clone.
 *
 * It would also delete the dependencies that were unpacked by then. So package.json bundles one dependency,
 * which makes npm unpack the package before all the others.
 */
function removeLinkToClone(prefix: string): void {
  const folder = join(prefix, process.platform === 'win32' ? '' : 'lib', 'node_modules', 'loggerhead')
  const isLink = lstatSync(folder, { throwIfNoEntry: false })?.isSymbolicLink()
  if (!isLink || realpathSync(folder) !== dirname(import.meta.dirname)) return
  unlinkSync(folder)
  mkdirSync(folder)
}
