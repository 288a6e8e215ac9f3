/** @module-tag system */
import { expect, test } from 'vitest'
import { backUpHost, restoreHost } from '../../../test/support/simulated-restore.ts'
import { TierScene } from '../../../test/support/tier-scene.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { findOriginal } from './newer-groups.ts'
import { findNewerSettings } from './newer-settings.ts'

test('the settings with which a copy would lose records are found, and the newer ones keep all', () =>
  TierScene.play(
    async scene => {
      const { cluster } = scene
      const { client } = cluster
      const changes = [
        ['late', 'remote.storage.enable', false, true],
        ['longer', 'retention.ms', 1_000, -1],
        ['shorter', 'retention.ms', -1, 3_600_000],
        ['whole', 'cleanup.policy', 'compact', 'delete'],
      ] as const
      for (const [topic, name, before] of changes) await scene.createTopic(topic, { [name]: before })
      await scene.createTopic('unlimited', { 'retention.bytes': 1 })
      const backup = await backUpHost(cluster.hosts.get(1)!, ['/data'])
      const change = async () => {
        for (const [topic, name, , after] of changes) await scene.alter(topic, { [name]: after })
        const removal = { operation: 'delete', name: 'retention.bytes', value: null } as const
        await alterConfigs(client, { type: 'topic', name: 'unlimited' }, [removal])
      }
      await change()
      for (const [topic] of changes) await scene.upload(topic, 'a1', 'a2')
      await restoreHost(cluster.hosts.get(1)!, backup)
      await cluster.start(1)
      await cluster.pause(3_000)

      const snapshot = (await findOriginal(client, scene.bucket.open({ prefix: 'history' })))!
      expect(await findNewerSettings(client, snapshot)).toEqual([
        'loggerhead topic alter late --set remote.storage.enable=true',
        'loggerhead topic alter longer --set retention.ms=-1',
        'loggerhead topic alter unlimited --delete retention.bytes',
        'loggerhead topic alter whole --set cleanup.policy=delete',
      ])
      await change()
      expect(await findNewerSettings(client, snapshot)).toEqual([])
      await scene.adopt()
      await cluster.pause(3_000)
      for (const [topic] of changes) expect(await scene.consume(topic)).toEqual(['a1', 'a2'])
    },
    { settings: { 'loggerhead.remote.snapshot.interval.ms': 2_000 } },
  ))
