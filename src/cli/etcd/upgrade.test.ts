import { expect, onTestFinished, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { startBroker } from '../../broker/broker.ts'
import { NEWEST_LEVEL, OWN_LEVELS } from '../../cluster/metadata/feature-level.ts'
import { brokerConfigOf } from '../../embedded/broker-options.ts'
import { upgradeCluster } from './upgrade.ts'

test.each([
  { isWanted: false, level: NEWEST_LEVEL },
  { isWanted: true, level: NEWEST_LEVEL + 1 },
])('the folder of an older build gets level $level if wanted is $isWanted', async ({ isWanted, level }) => {
  const config = brokerConfigOf({ dataDir: '/data', config: { listeners: 'PLAINTEXT://127.0.0.1:0' } })
  const options = { ...nodeWorld(), disk: new MemoryDisk(), config, logger: silentLogger }
  await (await startBroker(options)).close()
  const broker = await startBroker({ ...options, levels: { ...OWN_LEVELS, newest: NEWEST_LEVEL + 1 } })
  onTestFinished(() => broker.close())
  const { cluster } = broker.context
  const clock = new ManualClock()
  upgradeCluster({ cluster, clock, logger: silentLogger, isWanted })
  await clock.advance(5_000)
  await expect.poll(() => [cluster.metadata.featureLevel, clock.timers]).toEqual([level, 0])
})
