/** Runs npm from a script, on every system. */
import { type SpawnSyncOptions, type SpawnSyncReturns, spawnSync } from 'node:child_process'

export function npm(args: readonly string[], options: SpawnSyncOptions): SpawnSyncReturns<string | Buffer> {
  if (process.platform !== 'win32') return spawnSync('npm', args, options)
  // On Windows, npm is a batch file. Only a shell can start it, and Node does not quote arguments for a
  // shell.
  return spawnSync(`npm ${args.map(arg => `"${arg}"`).join(' ')}`, { ...options, shell: true })
}
