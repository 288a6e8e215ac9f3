import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { ConfigResourceCode, MetadataImage } from '../metadata/metadata-image.ts'
import { ReplicationThrottle } from './replication-throttle.ts'

const { TOPIC, BROKER } = ConfigResourceCode
const log = { topic: 't', identity: { topicId: Buffer.alloc(16), partition: 3, incarnation: 0 } }
const slice = { parts: [], refs: [], bytes: 1_000, nextOffset: 1 }

/** Lets broker 1 fill a replica on broker 2 for ten seconds, and returns how many thousand bytes it gets. */
async function fill(
  settings: readonly (readonly [type: number, name: string, setting: string, value: string])[],
) {
  const metadata = new MetadataImage()
  const clock = new ManualClock()
  for (const [resourceType, resourceName, setting, value] of settings) {
    const values = new Map([...metadata.configsOf(resourceType, resourceName), [setting, value]])
    metadata.replay({ type: 'config', resourceType, resourceName, value: values })
  }
  const throttle = new ReplicationThrottle({ nodeId: 1, metadata, clock, balancerRate: () => 1 })
  let reads = 0
  const readOn = async () => {
    while (reads < 1_000) await throttle.read(log, 2, async () => ({ ...slice, nextOffset: ++reads }))
  }
  const ended = Promise.all([readOn(), readOn()])
  await clock.advance(10_000)
  const count = reads
  throttle.close()
  reads = 1_000
  await clock.advance(1_000)
  await ended
  return count
}

const leaderRate = [BROKER, '1', 'leader.replication.throttled.rate', '20000'] as const
const followerRate = [BROKER, '2', 'follower.replication.throttled.rate', '10000'] as const
const leaders = (value: string) => [TOPIC, 't', 'leader.replication.throttled.replicas', value] as const
const followers = (value: string) => [TOPIC, 't', 'follower.replication.throttled.replicas', value] as const

test.each([
  { title: 'the rate of the leader', settings: [leaderRate, leaders('2:1,3:1')], thousands: 200 },
  { title: 'the rate of the other broker', settings: [followerRate, followers('3:2')], thousands: 100 },
  {
    title: 'the lower rate',
    settings: [leaderRate, followerRate, leaders('*'), followers('*')],
    thousands: 100,
  },
])('a new replica is filled at $title', async ({ settings, thousands }) => {
  const count = await fill(settings)
  expect(count).toBeGreaterThan(thousands * 0.9)
  expect(count).toBeLessThan(thousands * 1.1)
})

test.each([
  { title: 'no replica is listed', settings: [leaderRate, followerRate] },
  {
    title: 'other replicas are listed',
    settings: [leaderRate, followerRate, leaders('3:2,1:1'), followers('3:1')],
  },
  { title: 'no rate is set', settings: [leaders('*'), followers('*')] },
])('a new replica is filled without a limit if $title', async ({ settings }) => {
  expect(await fill(settings)).toBe(1_000)
})
