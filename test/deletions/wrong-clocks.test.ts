/**
 * A clock is wrong by 40 days, and everything expires after 30.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { playS3, type SendS3 } from '../support/fixtures/s3-fixture.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

const WRONG_MS = 40 * 86_400_000
const TRUSTED_MS = 17 * 60_000
const RULES =
  '<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter></Filter><Expiration><Days>30</Days></Expiration>' +
  '<NoncurrentVersionExpiration><NoncurrentDays>30</NoncurrentDays></NoncurrentVersionExpiration>' +
  '<AbortIncompleteMultipartUpload><DaysAfterInitiation>30</DaysAfterInitiation></AbortIncompleteMultipartUpload>' +
  '</Rule></LifecycleConfiguration>'
const ALL = { objects: 1, versions: 2, uploads: 1 }
const settings = { 'controller.quorum.voters': '', 'log.retention.hours': 30 * 24 }

/** Starts a broker whose clock is wrong from its first reading on. */
async function startAt(cluster: SimulatedCluster, nodeId: number, aheadMs: number) {
  cluster.hosts.get(nodeId)?.kill()
  const host = cluster.hostFor(nodeId)
  const { boot } = host
  host.boot = () => {
    const world = boot.call(host)
    host.clock.leap(aheadMs)
    return world
  }
  await cluster.start(nodeId)
  host.boot = boot
  await cluster.pause(5_000)
}

async function fill(s3: SendS3) {
  await s3('PUT /photos')
  const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
  await s3('PUT /photos?versioning', { body })
  for (const request of ['PUT /photos/a', 'PUT /photos/a', 'POST /photos/b?uploads']) await s3(request)
  expect((await s3('PUT /photos?lifecycle', { body: RULES })).status).toBe(200)
}

const count = async (s3: SendS3) => ({
  objects: (await s3('GET /photos')).all('Contents').length,
  versions: (await s3('GET /photos?versions')).all('Version').length,
  uploads: (await s3('GET /photos?uploads')).all('Upload').length,
})

const reasonOf = (cluster: SimulatedCluster, nodeId: number) =>
  cluster.brokers
    .get(nodeId)!
    .health()
    .find(({ name }) => name === 'clock')?.reason

test('a start with the clock ahead expires no object, version or upload until the time is confirmed', () =>
  playS3(
    async (s3, { cluster }) => {
      await fill(s3)
      await startAt(cluster, 1, WRONG_MS)
      expect(await count(s3)).toEqual(ALL)
      expect(reasonOf(cluster, 1)).toContain('ahead of the expected time')
      await cluster.pause(TRUSTED_MS)
      expect(await count(s3)).toEqual({ objects: 0, versions: 1, uploads: 0 })
    },
    { settings },
  ))

test('what was written while the clock was behind is not old after the next start', () =>
  playS3(
    async (s3, { cluster }) => {
      await startAt(cluster, 1, -WRONG_MS)
      await fill(s3)
      await cluster.createTopic('t', [[1]])
      await cluster.produce('t', ['a'])
      await startAt(cluster, 1, 0)
      await cluster.pause(TRUSTED_MS)
      const { logStartOffset } = cluster.partitionOn(1)
      expect([await count(s3), logStartOffset, reasonOf(cluster, 1)]).toEqual([ALL, 0, undefined])
    },
    { settings: { ...settings, 'log.message.timestamp.type': 'LogAppendTime' } },
  ))

test('a broker that joins with its clock ahead deletes nothing, and health says so', () =>
  SimulatedCluster.play(
    async cluster => {
      await startAt(cluster, 4, WRONG_MS)
      await cluster.createTopic('t', [[4, 1, 2]])
      await cluster.produce('t', ['a'])
      await cluster.pause(2_000)
      expect(cluster.partitionOn(4).logStartOffset).toBe(0)
      expect(reasonOf(cluster, 4)).toMatch(/the clock on node 1, 2, 3 is up to \d+ min behind/)
      cluster.hosts.get(4)!.clock.leap(-WRONG_MS)
      await cluster.until(() => reasonOf(cluster, 4) === undefined)
    },
    { 'log.retention.check.interval.ms': 500 },
  ))
