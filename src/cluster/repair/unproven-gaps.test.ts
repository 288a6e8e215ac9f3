/**
 * Damages the guards of compacted segments on whole brokers. Without its guard, a replica cannot tell whether
 * compaction removed the last batches of a segment, or whether they were lost.
 *
 * @module-tag system
 */
import { describe, expect, test, vi } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { keepBatches } from '../../../test/support/fixtures/damaged-partition.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { backUpHost, recoverHost } from '../../../test/support/fixtures/simulated-restore.ts'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { pause } from '../../base/clock.ts'
import { CorruptionError, type Disk, readWhole, replaceFile } from '../../base/disk.ts'
import { type Logger, silentLogger } from '../../base/logger.ts'
import { buildBatch } from '../../protocol/record.ts'
import { batchBytesOf, batchPositions } from '../../protocol/record-batch.ts'
import { recoverSwaps } from '../../storage/log/compaction/cleaner-swap.ts'
import { findOffsetAtTimestamp } from '../../storage/log/timestamp-search.ts'
import { METADATA_LOG } from '../metadata/metadata-log.ts'

interface Loss {
  losesBatch?: boolean
  losesFile?: string
}

const GUARD_FAULTS = [
  { fault: 'empty', spoil: (disk: Disk, path: string) => replaceFile(disk, path, Buffer.alloc(0)) },
  { fault: 'missing', spoil: (disk: Disk, path: string) => disk.remove(path) },
]
const HOUR_MS = 3_600_000
const SETTINGS = { 'cleanup.policy': 'compact', 'remote.storage.enable': false, 'min.compaction.lag.ms': 1e9 }

async function append(fixture: TierFixture, values: string[], ageMs = 0): Promise<void> {
  const timestamp = Math.floor(fixture.cluster.client.clock.wall()) - ageMs
  for (const value of values)
    await (await fixture.leader('t').append(buildBatch([{ key: value, value, timestamp }]), null)).done
  await fixture.cluster.pause(3_000)
}

/** Leaves a compacted segment with the batches `b` and `c` of `a` to `d`, and `e` in the next segment. */
async function fill(fixture: TierFixture): Promise<void> {
  const { cluster } = fixture
  await fixture.createTopic('t', SETTINGS)
  await cluster.until(() => fixture.replicas('t').some(({ replica }) => replica.isServing))
  await fixture.moveLeader('t', 1)
  await append(fixture, ['a', 'b'], 2 * HOUR_MS)
  await append(fixture, ['c', 'd'])
  for (const nodeId of cluster.nodes) await compact(cluster, nodeId, [1, 2])
  await append(fixture, ['e'])
}

/** Merges all records of a broker's replica into one closed segment, which keeps only these offsets. */
async function compact(cluster: SimulatedCluster, nodeId: number, offsets: number[]): Promise<void> {
  const { log } = cluster.partitionOn(nodeId)
  await log.rollEarly()
  await keepBatches(cluster, { nodeId, segments: log.segments.slice(0, -1) }, offsets)
  log.markCleaned(log.endOffset)
  await cluster.brokers.get(nodeId)!.context.directories[0]!.checkpoint()
}

/** Returns the values of a broker's replica, or the error of the read. */
const valuesOn = (cluster: SimulatedCluster, nodeId: number) =>
  entriesOf(cluster.partitionOn(nodeId)).then(entries => entries.map(({ value }) => value), String)

describe.each(GUARD_FAULTS)('with a guard that is $fault,', ({ spoil }) => {
  /** Restarts some brokers without their guards. With `losesBatch`, they also lose `c`. */
  async function restart(fixture: TierFixture, nodeIds: number[], { losesBatch, losesFile }: Loss) {
    const { cluster } = fixture
    const segment = fixture.leader('t').log.segments[0]!
    await Promise.all(nodeIds.map(nodeId => cluster.brokers.get(nodeId)!.close()))
    for (const { disk } of nodeIds.map(nodeId => cluster.hosts.get(nodeId)!)) {
      await spoil(disk, segment.file('.guard'))
      const bytes = await readWhole(disk, segment.path)
      if (losesBatch) await replaceFile(disk, segment.path, bytes.subarray(0, batchBytesOf(bytes, 0)))
      if (losesFile) await disk.remove(losesFile)
    }
    await Promise.all(nodeIds.map(nodeId => cluster.start(nodeId)))
  }

  /** Works like `restart`, and then lets broker 1 lead. */
  async function damage(fixture: TierFixture, nodeIds: number[], loss: Loss = {}): Promise<void> {
    await restart(fixture, nodeIds, loss)
    await fixture.cluster.pause(2_000)
    await fixture.moveLeader('t', 1)
  }

  const play = (brokers: number, scenario: (fixture: TierFixture, warnings: string[]) => Promise<void>) => {
    const warnings: string[] = []
    const logger: Logger = { ...silentLogger, warn: ({ event }) => void warnings.push(event) }
    return TierFixture.play(
      async fixture => {
        await fill(fixture)
        await scenario(fixture, warnings)
      },
      { brokers, logger, settings: { 'loggerhead.retention.initial.delay.ms': 0 } },
    )
  }

  test.each([
    ['a leader that has lost a batch skips nothing, and is', [1], 3],
    ['two replicas that have lost a batch skip nothing, and are', [1, 2], 3],
    ['one of two replicas that has lost a batch skips nothing, and is', [1], 2],
  ])('%s rebuilt from a good copy', (_, nodeIds, brokers) =>
    play(brokers, async fixture => {
      const { cluster } = fixture
      const old = nodeIds.map(nodeId => cluster.partitionOn(nodeId).replica.id)
      await damage(fixture, nodeIds, { losesBatch: true })
      for (const nodeId of nodeIds)
        await expect(entriesOf(cluster.partitionOn(nodeId))).rejects.toThrow('no guard explains')
      await cluster.until(() => {
        const { members } = cluster.partitionOn(brokers).replica.voters
        return members.length === brokers && !members.some(id => old.includes(id))
      }, 60_000)
      await fixture.moveLeader('t', 1)
      expect(await fixture.consume('t')).toEqual(['b', 'c', 'e'])
    }),
  )

  test.each([2, 3])('a leader of %i replicas does not make its loss the content of the bucket', brokers =>
    play(brokers, async fixture => {
      await damage(fixture, [1], { losesBatch: true })
      await fixture.alter('t', { 'remote.storage.enable': true })
      await fixture.cluster.pause(25_000)
      await fixture.untilRemote('t')
      await fixture.moveLeader('t', 2)
      expect(await fixture.consume('t')).toEqual(['b', 'c', 'e'])
    }),
  )

  test('a leader that has lost its newest batch does not let retention delete the good copies', () =>
    play(3, async fixture => {
      await damage(fixture, [1], { losesBatch: true })
      await fixture.alter('t', { 'cleanup.policy': 'compact,delete', 'retention.ms': HOUR_MS })
      await fixture.cluster.pause(60_000)
      expect(await fixture.consume('t')).toEqual(['b', 'c', 'e'])
    }))

  test('a leader that has lost a batch does not answer a search by time with a later one', () =>
    play(3, async fixture => {
      await damage(fixture, [1], { losesBatch: true })
      const { log } = fixture.cluster.partitionOn(1)
      const search = findOffsetAtTimestamp(
        log,
        fixture.cluster.client.clock.wall() - HOUR_MS,
        log.committedEnd,
      )
      await expect(search).rejects.toThrow(CorruptionError)
    }))

  test.each([
    ['a running', false],
    ['a stopped', true],
  ])('a backup of %s node that has lost a batch reports the partition as corrupt', (_, isStopped) =>
    play(3, async fixture => {
      const { cluster } = fixture
      await damage(fixture, [1], { losesBatch: true })
      if (isStopped) await cluster.brokers.get(1)!.close()
      const { damaged } = await backUpHost(cluster.hosts.get(1)!, ['/data'])
      expect(damaged).toMatchObject([{ name: 't-0', missing: [{ from: 2, to: 4 }] }])
      expect((await backUpHost(cluster.hosts.get(2)!, ['/data'])).damaged).toEqual([])
    }),
  )

  test('a replica that has lost a tombstone, which the others have dropped, does not revive the value', () =>
    play(3, async fixture => {
      const { cluster } = fixture
      const tombstones = ['b', 'e'].map(key => ({ key, value: null, timestamp: 1 }))
      await (await fixture.leader('t').append(buildBatch(tombstones), null)).done
      await cluster.pause(3_000)
      for (const nodeId of [2, 3]) await compact(cluster, nodeId, [2])
      const { log } = cluster.partitionOn(1)
      await log.rollEarly()
      await append(fixture, ['f'])
      await damage(fixture, [1], { losesFile: log.segments[1]!.path })
      await valuesOn(cluster, 1)
      await cluster.pause(30_000)
      expect(await valuesOn(cluster, 1)).toEqual(['c', 'f'])
    }))

  test('the only voter is rebuilt if a learner has the batch that it has lost', () =>
    play(3, async fixture => {
      const { cluster } = fixture
      await cluster.reassign('t', [1])
      await fixture.alter('t', { 'min.insync.replicas': 1 })
      await cluster.until(() => cluster.findPartition(2) === undefined)
      await append(fixture, Array(12).fill('x'.repeat(450_000)))
      await cluster.reassign('t', [1, 2])
      while ((cluster.findPartition(2)?.log.durableEnd ?? 0) < 5) await cluster.pause(1)
      expect(cluster.partitionOn(1).replica.voters.learners).toHaveLength(1)
      await restart(fixture, [1], { losesBatch: true })
      await valuesOn(cluster, 1)
      await cluster.pause(30_000)
      expect((await valuesOn(cluster, 1)).slice(0, 3)).toEqual(['b', 'c', 'e'])
    }))

  test('a replica that has lost a batch is rebuilt, even if no replica has a guard', () =>
    play(3, async fixture => {
      const { cluster } = fixture
      await damage(fixture, [1, 2])
      await damage(fixture, [3], { losesBatch: true })
      for (const nodeId of cluster.nodes) await valuesOn(cluster, nodeId)
      await cluster.pause(30_000)
      for (const nodeId of cluster.nodes) expect(await valuesOn(cluster, nodeId)).toEqual(['b', 'c', 'e'])
    }))

  test.each([
    ['a single broker', [1], 1],
    ['one of two replicas', [1], 2],
    ['two of three replicas', [1, 2], 3],
    ['all three replicas', [1, 2, 3], 3],
  ])('a gap that compaction has left on %s causes no rebuild', (_, nodeIds, brokers) =>
    play(brokers, async (fixture, warnings) => {
      const { cluster } = fixture
      const { voters } = fixture.leader('t').replica
      await damage(fixture, nodeIds)
      await valuesOn(cluster, 1)
      await cluster.pause(10_000)
      for (const nodeId of nodeIds) expect(await valuesOn(cluster, nodeId)).toEqual(['b', 'c', 'e'])
      expect(fixture.replicas('t').filter(({ log }) => !log.damagedSegments.isEmpty)).toEqual([])
      expect(fixture.leader('t').replica.voters).toEqual(voters)
      if (brokers > 1) expect(warnings.includes('gap-unproven')).toBe(nodeIds.length === brokers)
    }),
  )
})

test('no power cut while compaction merges two segments leaves one of them without its guard', () =>
  TierFixture.play(async fixture => {
    await fill(fixture)
    const { log } = fixture.leader('t')
    await log.rollEarly()
    const second = log.segments[1]!
    await keepBatches(fixture.cluster, { nodeId: 1, segments: [second] }, [])
    await fixture.cluster.brokers.get(1)!.context.directories[0]!.checkpoint()
    const { disk } = fixture.cluster.hosts.get(1)!
    const random = new SeededRandom(1)
    const images: Disk[] = []
    disk.beforeChange = () => {
      for (let count = 0; count < 30; count++) images.push(disk.afterCrash({ random, order: 'weak' }))
    }
    await keepBatches(fixture.cluster, { nodeId: 1, segments: log.segments.slice(0, 2) }, [1, 2])
    disk.beforeChange = undefined
    for (const image of images) {
      await recoverSwaps(image, log.path)
      if (await image.exists(second.path)) expect(await image.exists(second.file('.guard'))).toBe(true)
    }
  }))

describe('a compacted segment of the metadata log', () => {
  const replicaOn = ({ brokers }: SimulatedCluster, nodeId: number) =>
    brokers.get(nodeId)!.context.cluster.metadataLog.replica

  /** The topic `t` on broker 2 is the last change in the first segment, which is compacted. */
  const play = (scenario: (cluster: SimulatedCluster) => Promise<void>, settings = {}) =>
    SimulatedCluster.playOn(
      {
        brokers: 3,
        services: [],
        logger: silentLogger,
        settings: { 'log.cleaner.backoff.ms': 500, ...settings },
      },
      async cluster => {
        await cluster.pause(2_000)
        await cluster.createTopic('t', [[2]])
        await cluster.produce('t', ['a'])
        await cluster.pause(500)
        const logs = cluster.nodes.map(nodeId => replicaOn(cluster, nodeId).log)
        for (const log of logs) log.roll()
        await cluster.createTopic('later', [[1]])
        await cluster.until(() => logs.every(log => log.cleanedTo > 0))
        await scenario(cluster)
      },
    )

  /** Stops a broker, empties the guard, and cuts the segment before the topic `t`. */
  async function loseEnd(cluster: SimulatedCluster, nodeId: number): Promise<void> {
    const segment = replicaOn(cluster, nodeId).log.segments[0]!
    const { disk } = cluster.hosts.get(nodeId)!
    const topicId = cluster.brokers.get(nodeId)!.context.cluster.metadata.findTopic('t')!.topicId
    await cluster.brokers.get(nodeId)!.close()
    const bytes = await readWhole(disk, segment.path)
    const topicAt = bytes.indexOf(Buffer.from(topicId, 'base64url'))
    expect(topicAt).toBeGreaterThan(0)
    const end = [...batchPositions(bytes)].findLast(at => at <= topicAt)
    await replaceFile(disk, segment.path, bytes.subarray(0, end))
    await replaceFile(disk, segment.file('.guard'), Buffer.alloc(0))
  }

  test('that has lost a topic does not make the start delete its records', () =>
    play(async cluster => {
      await loseEnd(cluster, 2)
      await cluster.start(2)
      await cluster.until(() => cluster.findPartition(2) !== undefined)
      expect(await valuesOn(cluster, 2)).toEqual(['a'])
    }))

  test('that has a gap on all nodes is used after a forced recovery', () =>
    play(async cluster => {
      for (const nodeId of cluster.nodes) await loseEnd(cluster, nodeId)
      for (const nodeId of cluster.nodes) cluster.start(nodeId).catch(() => {})
      await cluster.pause(5_000)
      for (const host of cluster.hosts.values()) host.kill()
      await recoverHost(cluster.hosts.get(1)!, ['/data'])
      const { context } = await cluster.start(1)
      expect(context.cluster.isController).toBe(true)
      expect(context.cluster.metadata.findTopic('later')).toBeDefined()
    }))

  test('that has a gap on the only voter is recovered from an observer', () =>
    play(
      async cluster => {
        await loseEnd(cluster, 1)
        await expect(cluster.start(1)).rejects.toThrow('no guard explains')
        for (const host of cluster.hosts.values()) host.kill()
        await recoverHost(cluster.hosts.get(2)!, ['/data'])
        const { context } = await cluster.start(2)
        expect(context.cluster.isController).toBe(true)
        expect(context.cluster.metadata.findTopic('t')).toBeDefined()
      },
      { 'loggerhead.metadata.voters': '1' },
    ))

  const followersOf = (cluster: SimulatedCluster) =>
    cluster.nodes.filter(nodeId => !replicaOn(cluster, nodeId).isServing)

  /** Corrupts the segment on some nodes, and waits until each of them votes with a new copy. */
  async function corruptUntilReplaced(cluster: SimulatedCluster, nodeIds: number[]): Promise<void> {
    const old = nodeIds.map(nodeId => replicaOn(cluster, nodeId).id)
    for (const nodeId of nodeIds) {
      const { log } = replicaOn(cluster, nodeId)
      cluster.hosts.get(nodeId)!.disk.flip(log.segments[0]!.path, 70)
      log.damagedSegments.add(log.segments[0]!)
    }
    await cluster.until(() => {
      const { members } = replicaOn(cluster, 1).voters
      return members.length === 3 && !members.some(id => old.includes(id))
    })
  }

  test('that is corrupt on both followers is replaced on one after the other', () =>
    play(cluster => corruptUntilReplaced(cluster, followersOf(cluster))))

  test('that is corrupt on a new controller stays there while the leave of another node may be late', () =>
    play(async cluster => {
      const followers = followersOf(cluster)
      const leader = cluster.nodes.find(nodeId => !followers.includes(nodeId))!
      const quorumOf = (nodeId: number) => cluster.brokers.get(nodeId)!.context.cluster.quorum!
      let isDelayed = false
      let hasStayed = false
      for (const nodeId of followers) {
        const { peers } = quorumOf(nodeId)
        const call = peers.call.bind(peers)
        vi.spyOn(peers, 'call').mockImplementation(async (to, method, ...rest) => {
          const answer = await call(to, method, ...rest)
          if (method.name !== 'repair.mayLeave' || !answer || isDelayed) return answer
          isDelayed = true
          const { transfers, leaders } = quorumOf(leader).replicas
          const successor = followers.find(other => other !== nodeId)!
          transfers.ask([leaders.find(METADATA_LOG)!], successor)
          await pause(cluster.client.clock, 400, 'late-leave')
          hasStayed = replicaOn(cluster, successor).isServing
          return answer
        })
      }
      await corruptUntilReplaced(cluster, followers)
      expect(hasStayed).toBe(true)
    }))
})
