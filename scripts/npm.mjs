/** Runs npm from a script, on every system. */
import { spawnSync } from 'node:child_process'

/** Runs npm and waits for its end. Takes the options of `spawnSync`, and returns its result. */
export function npm(args, options) {
  if (process.platform !== 'win32') return spawnSync('npm', args, options)
  // On Windows, npm is a batch file. Only a shell can start it, and Node does not quote arguments for a shell.
  return spawnSync(`npm ${args.map(arg => `"${arg}"`).join(' ')}`, { ...options, shell: true })
}
