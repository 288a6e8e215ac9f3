/**
 * Installs the packages that only the benchmarks need: the storage engines that ours are compared with, and
 * kafkajs. They are not dependencies of the project. The first run installs the versions in
 * `peers/package-lock.json`. The packages include compiled binaries if they need any, so their install
 * scripts are not run.
 */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { installLocked } from '../../scripts/install-locked.ts'

const folder = fileURLToPath(new URL('peers', import.meta.url))
const requireFromPeers = createRequire(join(folder, 'package.json'))

export function requirePeer(name: string): unknown {
  return requireFromPeers(name)
}

export function installPeers(): void {
  if (!installLocked(folder, 'bench: installing the engines of others (once)'))
    throw new Error('`npm ci` failed; its message is above')
}

/**
 * Returns packages with their versions, such as `lmdb 3.2.1`. If no names are given, returns all packages.
 */
export function peerVersions(...names: readonly string[]): string[] {
  const { dependencies } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const chosen = Object.entries(dependencies).filter(([name]) => names.length === 0 || names.includes(name))
  return chosen.map(([name, version]) => `${name} ${version}`)
}
