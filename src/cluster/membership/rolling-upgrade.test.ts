/**
 * Tests clusters of two builds, with whole brokers in virtual time.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { NEXT_BUILD, NEXT_LEVEL } from '../../../test/support/other-builds.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { UpdateFeatures } from '../../protocol/messages/update-features.ts'
import { buildBatch } from '../../protocol/record.ts'
import { LEVEL_FEATURE, NEWEST_LEVEL, OWN_LEVELS } from '../metadata/feature-level.ts'

const NODES = [1, 2, 3]

const onAll = (level: number) => NODES.map(() => level)
const nodeOn = (cluster: SimulatedCluster, id: number) => cluster.brokers.get(id)!.context.cluster
const levelsOf = (cluster: SimulatedCluster) =>
  Array.from(cluster.brokers.values(), ({ context }) => context.cluster.metadata.featureLevel)

async function stop(cluster: SimulatedCluster, id: number): Promise<void> {
  await cluster.brokers.get(id)!.close()
  cluster.brokers.delete(id)
  cluster.hosts.get(id)!.kill()
}

async function restart(cluster: SimulatedCluster, id: number, levels: SimulatedCluster['levels']) {
  await stop(cluster, id)
  cluster.levels = levels
  await cluster.start(id)
}

async function raise(cluster: SimulatedCluster, level: number, validateOnly = false) {
  const featureUpdates = [{ feature: LEVEL_FEATURE, maxVersionLevel: level }]
  return cluster.ask(1, UpdateFeatures, { featureUpdates, validateOnly })
}

/** Appends numbered records until the test stops it. Returns the values that were acknowledged. */
function write(cluster: SimulatedCluster) {
  const acknowledged: string[] = []
  let isOver = false
  const run = async () => {
    for (let i = 0; !isOver; i++) {
      await cluster.pause(20)
      const batch = buildBatch([{ key: null, value: `${i}`, timestamp: 1 }])
      const partitions = [...cluster.brokers.values()].map(one => one.context.cluster.partitions.find('t', 0))
      const leader = partitions.find(one => one?.replica.isServing)
      try {
        await (await leader!.append(batch, null)).done
        acknowledged.push(`${i}`)
      } catch {
        // The leader has changed. What was not acknowledged may be lost.
      }
    }
  }
  const running = run()
  return async () => {
    isOver = true
    await running
    return acknowledged
  }
}

test('a cluster is upgraded one broker after another, and one goes back, without losing a record', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [NODES])
    const end = write(cluster)
    for (const id of NODES) await restart(cluster, id, NEXT_BUILD)
    expect(levelsOf(cluster)).toEqual(onAll(NEWEST_LEVEL))

    await restart(cluster, 2, OWN_LEVELS)
    expect(await raise(cluster, NEXT_LEVEL)).toMatchObject({
      errorCode: ErrorCode.INVALID_UPDATE_VERSION,
      errorMessage: expect.stringContaining(`broker 2 (up to ${NEWEST_LEVEL})`),
    })
    await stop(cluster, 2)
    expect(await raise(cluster, NEXT_LEVEL)).toMatchObject({ errorCode: ErrorCode.INVALID_UPDATE_VERSION })
    cluster.levels = NEXT_BUILD
    await cluster.start(2)

    expect(await raise(cluster, NEXT_LEVEL, true)).toMatchObject({ errorCode: ErrorCode.NONE })
    expect(levelsOf(cluster)).toEqual(onAll(NEWEST_LEVEL))
    expect(await raise(cluster, NEXT_LEVEL)).toMatchObject({ errorCode: ErrorCode.NONE })
    expect(levelsOf(cluster)).toEqual(onAll(NEXT_LEVEL))
    expect(await raise(cluster, NEWEST_LEVEL)).toMatchObject({ errorCode: ErrorCode.INVALID_UPDATE_VERSION })

    const acknowledged = await end()
    expect(acknowledged.length).toBeGreaterThan(50)
    for (const id of NODES) {
      const partition = nodeOn(cluster, id).partitions.find('t', 0)!
      await cluster.until(() => partition.log.committedEnd >= acknowledged.length)
      const values = (await entriesOf(partition)).map(({ value }) => value)
      expect(values).toEqual(expect.arrayContaining(acknowledged))
    }
  }))

test('what needs a higher level is refused until the level is raised, on all nodes at once', () =>
  SimulatedCluster.play(async cluster => {
    const useOn = (id: number) => () => nodeOn(cluster, id).metadata.requireLevel(NEXT_LEVEL)
    const finalized = () =>
      Promise.all(
        NODES.map(async id => {
          const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
          const { finalizedFeatures } = await cluster.ask(id, ApiVersions, software)
          return finalizedFeatures.find(({ name }) => name === LEVEL_FEATURE)?.maxVersionLevel
        }),
      )
    for (const id of NODES) await restart(cluster, id, NEXT_BUILD)
    for (const id of NODES) expect(useOn(id)).toThrow('loggerhead cluster upgrade')
    expect(await finalized()).toEqual(onAll(NEWEST_LEVEL))
    expect(await raise(cluster, NEXT_LEVEL)).toMatchObject({ errorCode: ErrorCode.NONE })
    expect(await finalized()).toEqual(onAll(NEXT_LEVEL))
    for (const id of NODES) expect(useOn(id)).not.toThrow()
  }))

test('a build that is too old for the cluster does not start, and changes no file', () =>
  SimulatedCluster.playOn({ brokers: 3, levels: NEXT_BUILD }, async cluster => {
    await cluster.createTopic('t', [NODES])
    await stop(cluster, 3)
    const changed: string[] = []
    cluster.hosts.get(3)!.beforeChange = path => changed.push(path)
    cluster.levels = OWN_LEVELS
    await expect(cluster.start(3)).rejects.toThrow(/too old.* Upgrade it/)
    expect(changed.filter(path => path !== '/data')).toEqual([])
  }))

test('a broker that was down when the level was raised learns it from the others', () =>
  SimulatedCluster.play(async cluster => {
    for (const id of NODES) await restart(cluster, id, NEXT_BUILD)
    await stop(cluster, 3)
    expect(await raise(cluster, NEXT_LEVEL)).toMatchObject({ errorCode: ErrorCode.NONE })
    cluster.levels = OWN_LEVELS
    await expect(cluster.start(3)).rejects.toThrow(/cannot join.* too old.* Upgrade it/)
    cluster.hosts.get(3)!.kill()
    cluster.levels = NEXT_BUILD
    await cluster.start(3)
    expect(levelsOf(cluster)).toEqual(onAll(NEXT_LEVEL))
  }))

test('a new cluster of two builds begins with the level that both know', () =>
  SimulatedCluster.play(async cluster => {
    for (const id of NODES) {
      await stop(cluster, id)
      cluster.hosts.get(id)!.disk = new MemoryDisk()
    }
    const starting = NODES.map(id => {
      cluster.levels = id === 3 ? OWN_LEVELS : NEXT_BUILD
      return cluster.start(id)
    })
    await Promise.all(starting)
    expect(levelsOf(cluster)).toEqual(onAll(NEWEST_LEVEL))
  }))
