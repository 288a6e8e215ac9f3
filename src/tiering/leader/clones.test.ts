/**
 * Runs a broker and an image of its disk on one bucket. Neither can tell that it is a copy.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import { SimulatedHost } from '../../../test/support/harness/simulation/simulation.ts'
import { deleteTopics } from '../../client/topics.ts'
import { buildBatch } from '../../protocol/record.ts'

const CONFLICT = expect.stringContaining('another cluster')
const UNREADABLE = { error: 'KAFKA_STORAGE_ERROR' }
const COMPACTED = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0 }

async function begin(scene: TierScene, settings = {}): Promise<void> {
  await scene.createTopic('t', settings)
  await scene.upload('t', 'a', 'b')
}

/** Lets a clone run while the original is stopped, by default for longer than the delay. Returns its disk. */
async function runClone(scene: TierScene, work: () => Promise<unknown>, ms = 8_000) {
  const original = await scene.swapDisk(scene.cloneDisk())
  await work()
  await scene.cluster.pause(ms)
  return scene.swapDisk(original)
}

/** Starts a clone on another machine, which the clients do not know. */
async function startBeside(scene: TierScene) {
  const { cluster } = scene
  cluster.hosts.set(
    2,
    Object.assign(new SimulatedHost(cluster.simulation, 'broker-2'), { disk: scene.cloneDisk() }),
  )
  const broker = await cluster.start(2, { 'node.id': 1, 'controller.quorum.voters': '1@broker-2:9093' })
  cluster.brokers.delete(2)
  const partition = broker.context.cluster.partitions.require('t', 0)
  await cluster.until(() => partition.replica.isServing)
  return { partition, tiering: broker.tiering.running! }
}

test.each([1, 9])(
  'the original reads its own records after a clone has written %i, and can discard those',
  count =>
    TierScene.play(async scene => {
      await begin(scene)
      await runClone(scene, () => scene.upload('t', ...Array(count).fill('clone')))
      if (count > 1)
        expect((await scene.markedManifest('t'))!.pieces[0]!.endOffset, 'merged').toBeGreaterThan(2)
      await scene.produce('t', ['c'])
      expect(await scene.consume('t')).toEqual(['a', 'b', 'c'])
      await scene.cluster.pause(1_000)
      expect(scene.problemOf()).toEqual(CONFLICT)
      expect(await scene.adopt()).toEqual([expect.stringContaining('refused: ')])

      expect(await scene.adopt({ discards: true })).toEqual([expect.stringContaining('are discarded')])
      await scene.upload('t', 'd')
      await scene.cluster.pause(12_000)
      await scene.swapDisk(scene.cloneDisk())
      expect(await scene.consume('t')).toEqual(['a', 'b', 'c', 'd'])
      expect(scene.problemOf()).toBeUndefined()
    }),
)

const REMOVALS = {
  deleted: { settings: {}, remove: (scene: TierScene) => scene.leader('t').deleteRecordsBefore(1) },
  compacted: { settings: COMPACTED, remove: (scene: TierScene) => scene.upload('t', 'a of the clone') },
}

test.each(Object.entries(REMOVALS))(
  'a record that a clone has %s is never skipped silently',
  (_, { settings, remove }) =>
    TierScene.play(async scene => {
      await begin(scene, settings)
      await runClone(scene, () => remove(scene))
      expect(await scene.consume('t', 1)).toEqual(['b'])
      await expect(scene.leader('t').read(0, 1_000, 0, true)).rejects.toMatchObject(UNREADABLE)
      await expect(scene.leader('t').offsetAt(0, 0)).rejects.toMatchObject(UNREADABLE)
      expect(scene.problemOf()).toContain('another cluster has deleted or compacted the offsets below 1')
    }),
)

const dropped = { settings: {}, remove: ({ cluster }: TierScene) => deleteTopics(cluster.client, ['t']) }

test.each(Object.entries({ ...REMOVALS, 'dropped with its topic': dropped }))(
  'a record that a clone has %s stays if the original runs within the delay',
  (_, { settings, remove }) =>
    TierScene.play(async scene => {
      await begin(scene, settings)
      const clone = await runClone(scene, () => remove(scene), 2_000)
      await scene.cluster.until(() => scene.problemOf() !== undefined)
      const original = await scene.swapDisk(clone)
      await scene.cluster.pause(12_000)
      expect(scene.problemOf()).toEqual(CONFLICT)
      await scene.swapDisk(original)
      await scene.adopt({ discards: true })
      await scene.cluster.pause(12_000)
      expect(await scene.consume('t')).toEqual(['a', 'b'])
      expect(scene.problemOf()).toBeUndefined()
    }),
)

test('an old image that deletes a topic purges nothing that the original has continued', () =>
  TierScene.play(async scene => {
    await scene.createTopic('t')
    const image = scene.cloneDisk()
    await scene.upload('t', 'a')
    const original = await scene.swapDisk(image)
    await dropped.remove(scene)
    await scene.cluster.pause(12_000)
    expect(scene.problemOf()).toEqual(CONFLICT)
    await scene.swapDisk(original)
    expect(await scene.consume('t')).toEqual(['a'])
  }))

test('two clusters that write the same version at once both keep their records, and report it', () =>
  TierScene.play(async scene => {
    const { cluster, bucket } = scene
    await begin(scene)
    const clone = await startBeside(scene)
    bucket.latencyMs = ({ method, caller }) => (method !== 'put' ? 0 : caller === 'broker-1' ? 500 : 1_000)
    clone.partition.append(
      buildBatch([{ key: null, value: 'clone', timestamp: cluster.client.clock.wall() }]),
      null,
    )
    await scene.produce('t', ['c'])
    await cluster.pause(20_000)
    expect(clone.partition.tier!.record.version).toBe(scene.leader('t').tier!.record.version)
    expect([scene.problemOf(), clone.tiering.problem]).toEqual([CONFLICT, CONFLICT])
    expect(clone.partition.log.startOffset).toBe(2)

    cluster.hosts.get(2)!.kill()
    expect(await scene.adopt()).toEqual([expect.stringContaining('refused: ')])
    await scene.adopt({ discards: true })
    await scene.upload('t', 'd')
    expect(await scene.consume('t')).toEqual(['a', 'b', 'c', 'd'])
  }))

test('an idle original notices a clone that deletes beside it before the delay is over', () =>
  TierScene.play(
    async scene => {
      const passMinutes = async (minutes: number) => {
        for (let passed = 0; passed < minutes; passed += 20) {
          await scene.cluster.pause(1_000)
          scene.cluster.simulation.schedule.skip(1_200_000)
        }
      }
      await begin(scene)
      await passMinutes(100)
      const clone = await startBeside(scene)
      await scene.cluster.pause(1_000)
      await clone.partition.deleteRecordsBefore(2)
      await passMinutes(120)
      expect([scene.problemOf(), clone.tiering.problem]).toEqual([CONFLICT, CONFLICT])
      expect(await scene.consume('t')).toEqual(['a', 'b'])
    },
    { settings: { 'loggerhead.remote.delete.delay.ms': 3_600_000 } },
  ))
