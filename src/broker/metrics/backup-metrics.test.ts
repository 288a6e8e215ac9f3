import { expect, test } from 'vitest'
import { gaugeOf } from '../../../test/support/checkers/limit-hits.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'

test('a backup that is expected ages from the start of the broker, not from the first scrape', () =>
  SimulatedCluster.playOn({ brokers: 1, settings: { 'loggerhead.backup.brokers': '1' } }, async cluster => {
    await cluster.pause(60_000)
    expect(await gaugeOf(cluster.brokers.get(1)!, 'loggerhead_backup_age_seconds')).toBeGreaterThanOrEqual(60)
  }))

test('a backup is also expected of a broker with a partition that no listed broker has', () =>
  SimulatedCluster.playOn({ brokers: 3, settings: { 'loggerhead.backup.brokers': '1' } }, async cluster => {
    const expected = () =>
      Promise.all([1, 2, 3].map(id => gaugeOf(cluster.brokers.get(id)!, 'loggerhead_backup_scheduled')))
    await cluster.createTopic('covered', [[2, 1, 3]])
    await cluster.pause(1_000)
    expect(await expected()).toEqual([1, 0, 0])
    await cluster.createTopic('missed', [[3]])
    await cluster.pause(60_000)
    expect(await expected()).toEqual([1, 0, 1])
    expect(await gaugeOf(cluster.brokers.get(3)!, 'loggerhead_backup_age_seconds')).toBeGreaterThanOrEqual(60)
  }))
