/**
 * Tests what a real broker logs about its certificates.
 *
 * @module-tag system
 */
import { expect, onTestFinished, test } from 'vitest'
import { useInstantCrypto } from '../../test/support/fakes/instant-crypto.ts'
import { loggedLines } from '../../test/support/fakes/logged-lines.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import { loadConfig } from '../settings/load.ts'
import { startBroker } from './broker.ts'

const PASSPHRASE = 'loggerhead.certificates.passphrase'

async function start(settings: object, disk = new MemoryDisk({ folders: ['/data'] })) {
  const { logger, lines } = loggedLines()
  const overrides = { listeners: 'SSL://localhost:0', 'log.dirs': '/data', [PASSPHRASE]: 'a', ...settings }
  const broker = await startBroker({ ...nodeWorld(), config: loadConfig({ overrides }), disk, logger })
  onTestFinished(() => broker.close())
  return { broker, disk, logged: (event: string) => lines.filter(line => line.includes(` ${event}:`)) }
}

test('a broker that has no name for ACME logs what to set', async () => {
  const { logged } = await start({
    'loggerhead.certificates.source': 'acme',
    'loggerhead.acme.terms.accepted': true,
  })
  await expect
    .poll(() => logged('certificates-stuck').join(), { timeout: 5_000 })
    .toContain('set advertised.listeners')
})

test('a broker that is told of a lost passphrase does not ask for it', async () => {
  useInstantCrypto()
  const source = { 'loggerhead.certificates.source': 'cluster' }
  const { broker, disk } = await start(source)
  await broker.close()
  const changed = { ...source, [PASSPHRASE]: 'b' }
  const [, id] = /lost=(\w+)/.exec(String(await start(changed, disk).catch(String)))!
  const { logged } = await start({ ...changed, [`${PASSPHRASE}.lost`]: id }, disk)
  expect([logged('keys-discarded').length, logged('certificates-stuck')]).toEqual([1, []])
})
