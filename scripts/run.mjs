/**
 * Installs the dependencies if needed, and then runs a program with the Node that is one of them:
 *
 *     node scripts/run.mjs bin/loggerhead.js start
 *
 * The npm scripts begin with this file, because `node` and a relative path mean the same in sh and in cmd.exe.
 * In a fresh clone it runs on the machine's Node, which may be as old as version 18. The caller sees the
 * program's exit code, or the signal that ended it.
 */
import './setup.mjs'
import { spawn } from 'node:child_process'
import { ownNode } from './own-node.mjs'

const args = process.argv.slice(2)
const isWindows = process.platform === 'win32'

// Where this process can become the program, nothing has to be passed on, and no memory is spent on waiting.
if (process.execve && !isWindows) process.execve(ownNode, [ownNode, ...args], process.env)

const child = spawn(ownNode, args, { stdio: 'inherit' })
// Windows sends Ctrl+C to every process of the console, and `kill` would end the program without a shutdown.
const forward = signal => isWindows || child.kill(signal)
const signals = ['SIGINT', 'SIGTERM', 'SIGHUP', isWindows ? 'SIGBREAK' : 'SIGQUIT']
for (const signal of signals) process.on(signal, forward)

child.on('exit', (code, signal) => {
  for (const one of signals) process.off(one, forward)
  process.exitCode = code ?? 1
  if (signal) process.kill(process.pid, signal)
})
