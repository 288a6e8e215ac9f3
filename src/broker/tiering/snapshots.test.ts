import { expect, test } from 'vitest'
import { TierScene } from '../../../test/support/tier-scene.ts'
import { listSnapshots } from '../../storage/remote/cluster-snapshot.ts'

const settings = { 'loggerhead.remote.snapshot.interval.ms': 2_000 }

test('health names snapshots that keep failing, but not a single failure', () =>
  TierScene.play(
    async scene => {
      const { bucket, cluster } = scene
      let failures = 0
      bucket.fault = ({ method, name }) => {
        if (method !== 'put' || name.includes('probes/')) return undefined
        failures++
        return 'refuses'
      }
      await scene.createTopic('orders', { 'remote.storage.enable': false })
      await cluster.until(() => failures === 1)
      await cluster.pause(1_000)
      expect(scene.problemOf()).toBeUndefined()
      await cluster.pause(2_000)
      expect(scene.problemOf()).toMatch(/^snapshots of the cluster: /)
      bucket.fault = undefined
      await cluster.pause(2_000)
      expect(scene.problemOf()).toBeUndefined()
    },
    { settings },
  ))

test('a snapshot that is no longer among the last six waits for the delete delay', () =>
  TierScene.play(
    async scene => {
      const count = async () => (await listSnapshots(scene.bucket.open({ prefix: 'history' }))).length
      for (let topic = 0; topic < 7; topic++) {
        await scene.createTopic(`topic-${topic}`, { 'remote.storage.enable': false })
        await scene.cluster.pause(2_500)
      }
      expect(await count()).toBe(7)
      await scene.cluster.pause(6_000)
      expect(await count()).toBe(6)
    },
    { settings },
  ))
