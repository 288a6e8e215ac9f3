import { expect, onTestFinished, test } from 'vitest'
import { loggedLines } from '../../../test/support/logged-lines.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { FeatureLevel } from '../../cluster/metadata/feature-level.ts'
import { startBroker } from '../broker.ts'
import { loadConfig } from '../settings/load.ts'

test('a broker whose cluster has an older feature level is not ready, and logs what to do', async () => {
  const { logger, lines } = loggedLines()
  const source = { 'loggerhead.certificates.source': 'cluster', 'loggerhead.certificates.passphrase': 'x' }
  const broker = await startBroker({
    ...nodeWorld(),
    config: loadConfig({ overrides: { listeners: 'SSL://localhost:0', 'log.dirs': '/data', ...source } }),
    disk: new MemoryDisk({ folders: ['/data'] }),
    levels: { oldest: FeatureLevel.FIRST, newest: FeatureLevel.CERTIFICATES - 1 },
    logger,
  })
  onTestFinished(() => broker.close())
  const advice = 'run: loggerhead cluster upgrade'
  expect(lines.find(line => line.startsWith('error certificates-stuck'))).toContain(advice)
  expect(broker.health()).toContainEqual({
    name: 'certificates',
    ok: false,
    reason: expect.stringContaining(advice),
  })
})
