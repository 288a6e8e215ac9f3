import { expect, test } from 'vitest'
import { TierScene } from '../../../test/support/tier-scene.ts'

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
