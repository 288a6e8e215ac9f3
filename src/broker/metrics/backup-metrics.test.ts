import { expect, test } from 'vitest'
import { gaugeOf } from '../../../test/support/checkers/limit-hits.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'

test('a backup that is expected ages from the start of the broker, not from the first scrape', () =>
  SimulatedCluster.playOn({ brokers: 1, settings: { 'loggerhead.backup.brokers': '1' } }, async cluster => {
    await cluster.pause(60_000)
    expect(await gaugeOf(cluster.brokers.get(1)!, 'loggerhead_backup_age_seconds')).toBeGreaterThanOrEqual(60)
  }))
