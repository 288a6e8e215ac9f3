/**
 * Separates the tests that use a broker from a client's unit tests, which would pass against anything and
 * inflate the counts. Each test runs against a bare listener, and is stopped as soon as it connects.
 */
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { devNull } from 'node:os'
import { ensureCached } from '../../test/support/harness/cache-folder.ts'
import type { Command } from './client-suite.ts'
import { launchTest } from './runner.ts'

const TIMEOUT_MS = 300_000

/** Returns the tests that connect to one of the ports. The answer is kept in `cacheFile`. */
export async function findBrokerTests(
  cacheFile: string,
  tests: readonly string[],
  ports: readonly number[],
  commandOf: (test: string) => Command,
): Promise<string[]> {
  await ensureCached(cacheFile, async partial => {
    const found: string[] = []
    for (const test of tests) if (await connects(commandOf(test), ports)) found.push(test)
    await writeFile(partial, JSON.stringify(found))
  })
  return JSON.parse(await readFile(cacheFile, 'utf8'))
}

async function connects(command: Command, ports: readonly number[]): Promise<boolean> {
  const listeners = ports.map(port => createServer(socket => socket.destroy()).listen(port, '127.0.0.1'))
  await Promise.all(listeners.map(listener => once(listener, 'listening')))
  let hasConnected = false
  const test = launchTest(command, devNull, TIMEOUT_MS)
  for (const listener of listeners)
    listener.on('connection', () => {
      hasConnected = true
      test.kill('SIGKILL')
    })
  await test.ended
  await Promise.all(listeners.map(listener => once(listener.close(), 'close')))
  return hasConnected
}
