/**
 * Runs a broker and an image of its disk on one bucket. Neither can tell that it is a copy.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { SimulatedHost } from '../../../test/support/harness/simulation/simulation.ts'
import { deleteTopics } from '../../client/topics.ts'
import { buildBatch } from '../../protocol/record.ts'

const CONFLICT = expect.stringContaining('another cluster')
const UNREADABLE = { error: 'KAFKA_STORAGE_ERROR' }
const COMPACTED = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0 }

async function begin(fixture: TierFixture, settings = {}): Promise<void> {
  await fixture.createTopic('t', settings)
  await fixture.upload('t', 'a', 'b')
}

/** Lets a clone run while the original is stopped, by default for longer than the delay. Returns its disk. */
async function runClone(fixture: TierFixture, work: () => Promise<unknown>, ms = 8_000) {
  const original = await fixture.swapDisk(fixture.cloneDisk())
  await work()
  await fixture.cluster.pause(ms)
  return fixture.swapDisk(original)
}

/** Starts a clone on another machine, which the clients do not know. */
async function startBeside(fixture: TierFixture) {
  const { cluster } = fixture
  cluster.hosts.set(
    2,
    Object.assign(new SimulatedHost(cluster.simulation, 'broker-2'), { disk: fixture.cloneDisk() }),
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
    TierFixture.play(async fixture => {
      await begin(fixture)
      await runClone(fixture, () => fixture.upload('t', ...Array(count).fill('clone')))
      if (count > 1)
        expect((await fixture.markedManifest('t'))!.pieces[0]!.endOffset, 'merged').toBeGreaterThan(2)
      await fixture.produce('t', ['c'])
      expect(await fixture.consume('t')).toEqual(['a', 'b', 'c'])
      await fixture.cluster.pause(1_000)
      expect(fixture.problemOf()).toEqual(CONFLICT)
      expect(await fixture.adopt()).toEqual([expect.stringContaining('refused: ')])

      expect(await fixture.adopt({ discards: true })).toEqual([expect.stringContaining('are discarded')])
      await fixture.upload('t', 'd')
      await fixture.cluster.pause(12_000)
      await fixture.swapDisk(fixture.cloneDisk())
      expect(await fixture.consume('t')).toEqual(['a', 'b', 'c', 'd'])
      expect(fixture.problemOf()).toBeUndefined()
    }),
)

const REMOVALS = {
  deleted: { settings: {}, remove: (fixture: TierFixture) => fixture.leader('t').deleteRecordsBefore(1) },
  compacted: { settings: COMPACTED, remove: (fixture: TierFixture) => fixture.upload('t', 'a of the clone') },
}

test.each(Object.entries(REMOVALS))(
  'a record that a clone has %s is never skipped silently',
  (_, { settings, remove }) =>
    TierFixture.play(async fixture => {
      await begin(fixture, settings)
      await runClone(fixture, () => remove(fixture))
      expect(await fixture.consume('t', 1)).toEqual(['b'])
      await expect(fixture.leader('t').read(0, 1_000, 0, true)).rejects.toMatchObject(UNREADABLE)
      await expect(fixture.leader('t').offsetAt(0, 0)).rejects.toMatchObject(UNREADABLE)
      expect(fixture.problemOf()).toContain('another cluster has deleted or compacted the offsets before 1')
    }),
)

const dropped = { settings: {}, remove: ({ cluster }: TierFixture) => deleteTopics(cluster.client, ['t']) }

test.each(Object.entries({ ...REMOVALS, 'dropped with its topic': dropped }))(
  'a record that a clone has %s stays if the original runs within the delay',
  (_, { settings, remove }) =>
    TierFixture.play(async fixture => {
      await begin(fixture, settings)
      const clone = await runClone(fixture, () => remove(fixture), 2_000)
      await fixture.cluster.until(() => fixture.problemOf() !== undefined)
      const original = await fixture.swapDisk(clone)
      await fixture.cluster.pause(12_000)
      expect(fixture.problemOf()).toEqual(CONFLICT)
      await fixture.swapDisk(original)
      await fixture.adopt({ discards: true })
      await fixture.cluster.pause(12_000)
      expect(await fixture.consume('t')).toEqual(['a', 'b'])
      expect(fixture.problemOf()).toBeUndefined()
    }),
)

test('an old image that deletes a topic purges nothing that the original has continued', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('t')
    const image = fixture.cloneDisk()
    await fixture.upload('t', 'a')
    const original = await fixture.swapDisk(image)
    await dropped.remove(fixture)
    await fixture.cluster.pause(12_000)
    expect(fixture.problemOf()).toEqual(CONFLICT)
    await fixture.swapDisk(original)
    expect(await fixture.consume('t')).toEqual(['a'])
  }))

test('two clusters that write the same version at once both keep their records, and report it', () =>
  TierFixture.play(async fixture => {
    const { cluster, bucket } = fixture
    await begin(fixture)
    const clone = await startBeside(fixture)
    bucket.latencyMs = ({ method, caller }) => (method !== 'put' ? 0 : caller === 'broker-1' ? 500 : 1_000)
    clone.partition.append(
      buildBatch([{ key: null, value: 'clone', timestamp: cluster.client.clock.wall() }]),
      null,
    )
    await fixture.produce('t', ['c'])
    await cluster.pause(20_000)
    expect(clone.partition.tier!.record.version).toBe(fixture.leader('t').tier!.record.version)
    expect([fixture.problemOf(), clone.tiering.problem]).toEqual([CONFLICT, CONFLICT])
    expect(clone.partition.log.startOffset).toBe(2)

    cluster.hosts.get(2)!.kill()
    expect(await fixture.adopt()).toEqual([expect.stringContaining('refused: ')])
    await fixture.adopt({ discards: true })
    await fixture.upload('t', 'd')
    expect(await fixture.consume('t')).toEqual(['a', 'b', 'c', 'd'])
  }))

test('an idle original notices a clone that deletes beside it before the delay is over', () =>
  TierFixture.play(
    async fixture => {
      const passMinutes = async (minutes: number) => {
        for (let passed = 0; passed < minutes; passed += 20) {
          await fixture.cluster.pause(1_000)
          fixture.cluster.simulation.schedule.skip(1_200_000)
        }
      }
      await begin(fixture)
      await passMinutes(100)
      const clone = await startBeside(fixture)
      await fixture.cluster.pause(1_000)
      await clone.partition.deleteRecordsBefore(2)
      await passMinutes(120)
      expect([fixture.problemOf(), clone.tiering.problem]).toEqual([CONFLICT, CONFLICT])
      expect(await fixture.consume('t')).toEqual(['a', 'b'])
    },
    { settings: { 'loggerhead.remote.delete.delay.ms': 3_600_000 } },
  ))
