import { expect, test } from 'vitest'
import { TierFixture } from '../../test/support/fixtures/tier-fixture.ts'
import { listClusterSnapshots, readClusterSnapshot } from './format/cluster-snapshot.ts'

const settings = { 'loggerhead.remote.snapshot.interval.ms': 2_000 }

test('health names snapshots that keep failing, but not a single failure', () =>
  TierFixture.play(
    async fixture => {
      const { bucket, cluster } = fixture
      let failures = 0
      bucket.fault = ({ method, name }) => {
        if (method !== 'put' || name.includes('probes/')) return undefined
        failures++
        return 'refuses'
      }
      await fixture.createTopic('orders', { 'remote.storage.enable': false })
      await cluster.until(() => failures === 1)
      await cluster.pause(1_000)
      expect(fixture.problemOf()).toBeUndefined()
      await cluster.pause(2_000)
      expect(fixture.problemOf()).toMatch(/^snapshots of the cluster: /)
      bucket.fault = undefined
      await cluster.pause(2_000)
      expect(fixture.problemOf()).toBeUndefined()
    },
    { settings },
  ))

test('a snapshot that is no longer among the last six waits for the delete delay', () =>
  TierFixture.play(
    async fixture => {
      const count = async () =>
        (await listClusterSnapshots(fixture.bucket.open({ prefix: 'history' }))).length
      for (let topic = 0; topic < 7; topic++) {
        await fixture.createTopic(`topic-${topic}`, { 'remote.storage.enable': false })
        await fixture.cluster.pause(2_500)
      }
      expect(await count()).toBe(7)
      await fixture.cluster.pause(6_000)
      expect(await count()).toBe(6)
    },
    { settings },
  ))

test('after a clock was ahead, snapshots have the right time again, and a late one replaces nothing', () =>
  TierFixture.play(
    async fixture => {
      const { bucket, cluster } = fixture
      const { clock } = cluster.hosts.get(1)!
      const store = bucket.open({ prefix: 'history' })
      const create = async (topic: string) => {
        await fixture.createTopic(topic, { 'remote.storage.enable': false })
        await cluster.pause(2_500)
      }
      clock.leap(86_400_000)
      await create('a')
      clock.leap(-86_400_000)
      bucket.delayMs = 10_000
      bucket.fault = ({ method, name }) =>
        method === 'put' && name.includes('clusters/') ? 'delays' : undefined
      await create('b')
      bucket.fault = undefined
      await create('c')
      await cluster.pause(bucket.delayMs)
      const [newest] = await listClusterSnapshots(store)
      expect([...bucket.overwritten]).toEqual([])
      expect(newest!.timeMs).toBeLessThan(clock.wall())
      expect((await readClusterSnapshot(store, newest!.name)).topics).toHaveLength(3)
    },
    { settings },
  ))

test('snapshots without an id come after those with one, whatever their time', () =>
  TierFixture.play(async ({ bucket }) => {
    const store = bucket.open({ prefix: 'other' })
    const nameOf = (year: number, id = '') => `clusters/c/${year}0101T000000Z.${'u'.repeat(22)}${id}`
    const names = [nameOf(2001, '.10-ab'), nameOf(2002, '.9-cd'), nameOf(2004), nameOf(2003)]
    for (const name of names) await store.put(name, [])
    expect((await listClusterSnapshots(store)).map(({ name }) => name)).toEqual(names)
  }))
