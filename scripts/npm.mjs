/** Runs npm from a script, on every system. */
import { spawn, spawnSync } from 'node:child_process'

/** Runs npm and waits for its end. Takes the options of `spawnSync`, and returns its result. */
export const npm = (args, options) => launch(spawnSync, args, options)

/** Starts npm. Takes the options of `spawn`, and returns the child process. */
export const startNpm = (args, options) => launch(spawn, args, options)

function launch(start, args, options) {
  if (process.platform !== 'win32') return start('npm', args, options)
  // On Windows, npm is a batch file. Only a shell can start it, and Node does not quote arguments for a shell.
  return start(`npm ${args.map(arg => `"${arg}"`).join(' ')}`, { ...options, shell: true })
}
