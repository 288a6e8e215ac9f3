/**
 * Records that an installation is complete, in `node_modules/.loggerhead-setup`. The first line of the stamp
 * identifies the lock file and the platform. The other lines list the manifest and the programs of each
 * package, so the stamp also expires if `npm prune` or a cleaning tool removes one.
 */
import { createHash } from 'node:crypto'
import { existsSync, lstatSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const stampIn = folder => join(folder, 'node_modules', '.loggerhead-setup')
const readLock = folder => readFileSync(join(folder, 'package-lock.json'))

const headingOf = folder =>
  `locked ${createHash('sha256').update(readLock(folder)).digest('hex')} ${process.platform} ${process.arch}`

export function isInstalled(folder) {
  // A link leads to the dependencies of another checkout, and `npm ci` would delete them.
  if (lstatSync(join(folder, 'node_modules'), { throwIfNoEntry: false })?.isSymbolicLink()) return true
  try {
    const [heading, ...files] = readFileSync(stampIn(folder), 'utf8').split('\n')
    return heading === headingOf(folder) && files.every(file => existsSync(join(folder, file)))
  } catch (error) {
    if (error.code === 'ENOENT') return false
    throw error
  }
}

export function removeStamp(folder) {
  rmSync(stampIn(folder), { force: true })
}

export function writeStamp(folder) {
  const files = Object.entries(JSON.parse(readLock(folder)).packages)
    .filter(([path]) => path.includes('node_modules/'))
    .flatMap(([path, { bin = {} }]) => ['package.json', ...Object.values(bin)].map(file => `${path}/${file}`))
    // The lock file also has the packages of other platforms.
    .filter(file => existsSync(join(folder, file)))
  const stamp = stampIn(folder)
  writeFileSync(`${stamp}.new`, [headingOf(folder), ...files].join('\n'))
  renameSync(`${stamp}.new`, stamp)
}
