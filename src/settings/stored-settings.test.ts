import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'
import { alterConfigs } from '../client/admin/configs.ts'
import { ConfigResourceCode, MetadataImage } from '../cluster/metadata/metadata-image.ts'
import { RENAMED_STORED_SETTINGS } from '../cluster/metadata/renamed-settings.ts'
import { SettingsAgreement } from './agreement.ts'
import { settingsTable } from './broker-settings.ts'
import { EffectiveSettings } from './effective-settings.ts'

test('every former name leads to a setting', () => {
  expect([...RENAMED_STORED_SETTINGS.values()].filter(name => !settingsTable.has(name))).toEqual([])
})

test('settings that were stored under former names keep their effect, and can be deleted', () =>
  SimulatedCluster.playOn({ brokers: 1 }, async cluster => {
    const stored = new Map([
      ['loggerhead.balance', 'off'],
      ['loggerhead.balance.rebuild.ms', '5000'],
      ['loggerhead.readiness.ignore.lost.partitions', 'true'],
    ])
    const context = () => cluster.brokers.get(1)!.context
    await context().cluster.admin.alterConfigs(ConfigResourceCode.BROKER, '', () => stored, false)
    await cluster.brokers.get(1)!.close()
    await cluster.start(1)
    await cluster.pause(500)
    const { settings } = context()
    expect(settings.value('loggerhead.balance.mode')).toBe('off')
    expect(settings.value('loggerhead.balance.rebuild.delay.ms')).toBe(5000)
    expect(settings.value('loggerhead.readiness.lost.partitions.ignored')).toBe(true)

    const change = { operation: 'delete', name: 'loggerhead.balance.mode', value: null } as const
    expect(await alterConfigs(cluster.client, { type: 'broker', name: '' }, [change])).toBeUndefined()
    expect(settings.value('loggerhead.balance.mode')).toBeNull()
  }))

test('a broker that has registered former names agrees with the others', () =>
  SimulatedCluster.playOn(
    { brokers: 3, settings: { 'loggerhead.kv.regions.mode': 'auto' } },
    async cluster => {
      const { config, cluster: node } = cluster.brokers.get(1)!.context
      const image = new MetadataImage()
      const agreement = new SettingsAgreement(new EffectiveSettings(config, image), image)
      for (const [nodeId, broker] of node.metadata.brokers) {
        const settings = broker.settings!.map(({ name, value }) => ({
          name: name.replace(/\.mode$/, ''),
          value,
        }))
        image.replay({ type: 'broker', nodeId, value: { ...broker, settings } })
      }
      expect(agreement.all.length).toBeGreaterThan(1)
      expect(agreement.problem).toBeUndefined()
    },
  ))
