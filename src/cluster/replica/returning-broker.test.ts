/**
 * Tests what a broker learns after it was away, when the others have removed records in the meantime.
 *
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { listeningLogger } from '../../../test/support/fixtures/one-log.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { type BatchOptions, buildBatch } from '../../protocol/record.ts'

const LEADER = 1
const AWAY = 2
const OTHER = 3

const partitionOn = (cluster: SimulatedCluster, nodeId: number) =>
  cluster.brokers.get(nodeId)!.context.cluster.partitions.find('t', 0)

function moveTo(cluster: SimulatedCluster, replicas: number[]) {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }]
  return cluster.ask(LEADER, AlterPartitionReassignments, { timeoutMs: 1_000, topics })
}

/** Creates a partition that broker 1 leads. */
async function createPartition(cluster: SimulatedCluster) {
  await cluster.createTopic('t', [[LEADER, AWAY, OTHER]])
  await cluster.until(() => cluster.leadersOf('t', LEADER)[0] === LEADER)
  const on = (id: number) => partitionOn(cluster, id)!
  const append = async (id: number, key: string, value: string | null, options: BatchOptions = {}) => {
    const timestamp = cluster.client.clock.wall()
    const answer = await on(id).append(buildBatch([{ key, value, timestamp }], options), null)
    await answer.done
    return answer.baseOffset
  }
  /** Appends records, each to a segment of its own. */
  const fill = async (count: number) => {
    for (let number = 0; number < count; number++) {
      await append(LEADER, `${on(LEADER).log.endOffset}`, 'new')
      await cluster.pause(300)
    }
  }
  const leave = async () => {
    for (const id of [LEADER, OTHER]) cluster.simulation.network.cut(`broker-${AWAY}`, `broker-${id}`)
    await cluster.until(() => !on(LEADER).replica.inSync.includes(AWAY))
  }
  const comeBack = async () => {
    cluster.simulation.network.heal()
    await cluster.until(() => on(AWAY).log.committedEnd === on(LEADER).log.endOffset)
  }
  return { on, append, fill, leave, comeBack }
}

test('a key that was deleted in the meantime stays deleted', () =>
  SimulatedCluster.play(
    async cluster => {
      const { on, append, fill, leave, comeBack } = await createPartition(cluster)
      await append(LEADER, 'order', 'old')
      await cluster.until(() => on(AWAY).log.committedEnd === 1)
      await leave()
      await append(LEADER, 'order', null)
      await fill(10)
      await cluster.until(() => on(LEADER).log.cleanedTo >= 10)
      await comeBack()
      await fill(8)
      for (const id of [LEADER, AWAY]) {
        await cluster.until(() => on(id).log.cleanedTo >= 18)
        const kept = (await entriesOf(on(id))).map(({ offset }) => offset)
        expect(kept).toEqual(Array.from({ length: 18 }, (_, index) => index + 2))
      }
    },
    {
      'log.cleanup.policy': 'compact',
      'log.cleaner.backoff.ms': 100,
      'log.cleaner.delete.retention.ms': 100,
      'log.cleaner.min.cleanable.ratio': 0.01,
      'log.roll.ms': 100,
    },
  ))

test('a producer whose records were deleted in the meantime is still known', () =>
  SimulatedCluster.play(
    async cluster => {
      const { on, append, fill, leave, comeBack } = await createPartition(cluster)
      const batch = { producerId: 5, producerEpoch: 0, baseSequence: 0 }
      await leave()
      expect(await append(LEADER, 'order', 'once', batch)).toBe(0)
      await fill(3)
      await on(LEADER).deleteRecordsBefore(3)
      await comeBack()
      expect(on(AWAY).log.startOffset).toBe(3)

      cluster.hosts.get(LEADER)!.kill()
      await cluster.until(() => cluster.leadersOf('t', AWAY)[0] === AWAY)
      expect(await append(AWAY, 'order', 'once', batch)).toBe(0)
      expect(on(AWAY).log.endOffset).toBe(4)
    },
    { 'log.roll.ms': 100 },
  ))

test('a broker that is killed while a removed replica returns does not report corruption', () =>
  SimulatedCluster.playOn({ brokers: 3, services: [] }, async cluster => {
    const { on } = await createPartition(cluster)
    await cluster.produce('t', ['a'])
    await cluster.until(() => on(AWAY).log.committedEnd === 1)
    const { identity } = on(AWAY).log
    const directory = cluster.brokers.get(AWAY)!.context.directories[0]!
    await directory.checkpoint()
    await moveTo(cluster, [LEADER, OTHER])
    await cluster.until(() => !directory.holds(identity))
    vi.spyOn(directory, 'openLog').mockReturnValueOnce(new Promise(() => {}))
    await moveTo(cluster, [LEADER, OTHER, AWAY])
    // The replica of this topic proves to the next start that the metadata before it is committed.
    await cluster.createTopic('later', [[AWAY]])
    cluster.hosts.get(AWAY)!.kill()
    const { logger, lines } = listeningLogger()
    cluster.logger = logger
    await cluster.start(AWAY)
    await cluster.until(() => on(AWAY)?.log.committedEnd === 1 && on(LEADER).replica.inSync.includes(AWAY))
    expect(lines.filter(line => /^(log-damaged|replicas-lost)/.test(line))).toEqual([])
  }))

test.each(['kill', 'cutPower'] as const)(
  'the only replica survives %s if a checkpoint has run during the removal of its predecessor',
  crash =>
    SimulatedCluster.playOn({ brokers: 3, services: [] }, async cluster => {
      await cluster.createTopic('t', [[AWAY]])
      await cluster.produce('t', ['a'])
      const { log } = partitionOn(cluster, AWAY)!
      await log.rollEarly() // the successor has other segments
      await cluster.produce('t', ['b'])
      const directory = cluster.brokers.get(AWAY)!.context.directories[0]!
      await directory.checkpoint()
      const host = cluster.hosts.get(AWAY)!
      const rename = host.disk.rename.bind(host.disk)
      host.disk.rename = async (from, to) => {
        if (from === log.path) await directory.checkpoint()
        return rename(from, to)
      }
      const isServing = () => partitionOn(cluster, AWAY)?.replica.isServing === true
      await moveTo(cluster, [LEADER])
      await cluster.until(() => !directory.holds(log.identity))
      await cluster.pause(5_000)
      await moveTo(cluster, [AWAY])
      await cluster.until(() => isServing() && !partitionOn(cluster, LEADER))
      await cluster.produce('t', ['c'])
      await cluster.pause(60_000)
      host[crash]()
      await cluster.start(AWAY)
      await cluster.until(isServing)
      const entries = await entriesOf(partitionOn(cluster, AWAY)!)
      expect(entries.map(({ value }) => `${value}`)).toEqual(['a', 'b', 'c'])
    }),
)

test.each([0, 40, 80, 120, 160])(
  'a replica that returns %i ms after a write does not vote because its predecessor was in sync',
  ms =>
    SimulatedCluster.playOn({ brokers: 3, services: [] }, async cluster => {
      await cluster.createTopic('t', [[LEADER, OTHER]])
      await cluster.produce('t', ['a'])
      await cluster.pause(ms)
      const { metadata } = cluster.brokers.get(LEADER)!.context.cluster
      const voters = () => metadata.findTopic('t')!.partitions[0]!.voters.map(({ nodeId }) => nodeId)
      cluster.brokers.get(OTHER)!.context.directories[0]!.openLog = () => new Promise(() => {})
      await moveTo(cluster, [LEADER])
      await cluster.until(() => voters().length === 1)
      await moveTo(cluster, [LEADER, OTHER])
      await cluster.pause(5_000)
      expect(voters()).toEqual([LEADER])
    }),
)
