/** Runs `loggerhead demo` until the test ends. */
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished } from 'vitest'

const bin = fileURLToPath(new URL('../../../bin/loggerhead.js', import.meta.url))
const PATIENCE = { timeout: 40_000, interval: 300 }

/** Starts the demo on any free ports, and returns the addresses that it prints. */
export async function startDemo(TMPDIR: string) {
  const ports = ['kv', 'schemas'].flatMap(name => [
    '--set',
    `loggerhead.${name}.listeners=http://localhost:0`,
  ])
  const args = [bin, 'demo', '--port', '0', '--http-port', '0', ...ports]
  const child = spawn(process.execPath, args, { env: { TMPDIR }, stdio: ['ignore', 'pipe', 'inherit'] })
  onTestFinished(() => void child.kill('SIGTERM'))
  let output = ''
  child.stdout.on('data', text => {
    output += text
  })
  await expect.poll(() => output, PATIENCE).toContain('Ctrl-C')
  const [, url, brokers] = /Console: +(\S+)\s+Brokers: +(\S+)/.exec(output)!
  return { child, url: url!, brokers: brokers! }
}
