/**
 * Damages segments of three whole brokers, and checks that they repair each other.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { loggedLines } from '../../../test/support/fakes/logged-lines.ts'
import {
  DamagedPartition,
  FIELDS,
  restartAfter,
  UNCACHED,
} from '../../../test/support/fixtures/damaged-partition.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import type { Voters } from '../raft/voters.ts'

const NODES = [1, 2, 3]
const END = 35
const NO_SCRUBBER = { ...UNCACHED, 'loggerhead.scrub.interval.ms': 0 }
const COMPACTED = {
  ...UNCACHED,
  'log.cleanup.policy': 'compact',
  'log.cleaner.backoff.ms': 500,
  'log.cleaner.min.cleanable.ratio': 0.01,
}

/** Waits until the files of all brokers have these bytes, and no broker reports damage. */
async function untilWhole(cluster: SimulatedCluster, partition: DamagedPartition, files: string) {
  await cluster.pause(2_000)
  await cluster.until(() => NODES.every(id => partition.on(id).log.damagedSegments.isEmpty))
  for (const id of NODES) expect((await partition.filesOf(id)) === files, `node ${id} is whole`).toBe(true)
}

test('a leader that finds damage hands over, patches its segment, and keeps its vote', () =>
  SimulatedCluster.play(async cluster => {
    const partition = await DamagedPartition.create(cluster)
    const [files, { voters }] = [await partition.filesOf(1), partition.on(1).replica]
    await partition.flip(1, 13)
    expect(await partition.consume(END)).toBeLessThan(1_000)
    expect(partition.leader).not.toBe(1)
    await untilWhole(cluster, partition, files)
    expect(partition.on(1).replica.voters).toEqual(voters)
    expect(await cluster.brokers.get(1)!.metrics()).toContain('loggerhead_patched_batches_total 1\n')
  }, NO_SCRUBBER))

/** Each segment has ten batches. Without `batchesLeft`, the file is removed. */
const LOSSES = [
  { loss: 'cut after a batch', batchesLeft: 5 },
  { loss: 'cut to nothing', batchesLeft: 0 },
  { loss: 'removed', batchesLeft: undefined },
]

/**
 * Cuts or removes the second segment of broker 1 while it is stopped. Returns the id that its replica had.
 */
async function loseSegment(cluster: SimulatedCluster, partition: DamagedPartition, batchesLeft?: number) {
  const { path, sizeBytes } = partition.on(1).log.segments[1]!
  const { id } = partition.on(1).replica
  const { disk } = cluster.hosts.get(1)!
  await cluster.brokers.get(1)!.close()
  if (batchesLeft === undefined) await disk.remove(path)
  else await (await disk.open(path, { mode: 'write' })).truncate((sizeBytes / 10) * batchesLeft)
  await cluster.start(1)
  return id
}

test.each(LOSSES)('no reader skips the records of an old segment that was $loss', ({ batchesLeft }) =>
  SimulatedCluster.play(async cluster => {
    const partition = await DamagedPartition.create(cluster)
    const id = await loseSegment(cluster, partition, batchesLeft)
    await expect(entriesOf(partition.on(1))).rejects.toThrow('is missing')
    await cluster.until(() => partition.isReplaced(1, id))
    expect(await entriesOf(partition.on(1))).toHaveLength(END)
  }, NO_SCRUBBER),
)

test.each(LOSSES)('the scrubber finds an old segment that was $loss', ({ batchesLeft }) =>
  SimulatedCluster.play(
    async cluster => {
      const partition = await DamagedPartition.create(cluster)
      const id = await loseSegment(cluster, partition, batchesLeft)
      await cluster.until(() => partition.isReplaced(1, id))
      expect(await entriesOf(partition.on(1))).toHaveLength(END)
    },
    { ...UNCACHED, 'loggerhead.scrub.interval.ms': 1_000 },
  ),
)

test.each([
  { where: 'different segments', offsets: [23, 13, 3], field: 'records' },
  { where: 'one segment', offsets: [11, 12, 13], field: 'length' },
  { where: 'the active segment', offsets: [32, 33, 34], field: 'offset' },
] as const)('three replicas with a wrong $field in $where all become whole', ({ offsets, field }) =>
  SimulatedCluster.play(async cluster => {
    const partition = await DamagedPartition.create(cluster)
    const files = await partition.filesOf(1)
    for (const id of NODES) await partition.flip(id, offsets[id - 1]!, FIELDS[field])
    expect(await partition.consume(END)).toBeLessThan(1_000)
    await untilWhole(cluster, partition, files)
  }, UNCACHED),
)

test.each(Object.keys(FIELDS) as (keyof typeof FIELDS)[])(
  'three replicas whose start finds a wrong %s stay voters, and become whole',
  field =>
    SimulatedCluster.play(async cluster => {
      const partition = await DamagedPartition.create(cluster, 37)
      const [files, { voters }] = [await partition.filesOf(1), partition.on(1).replica]
      // The start reads the batches from the last entry of the index on, which is at offset 34.
      await restartAfter(
        cluster,
        await Promise.all(NODES.map(id => partition.aimAt(id, 33 + id, FIELDS[field]))),
      )
      await cluster.until(() => partition.leader !== -1)
      expect(await partition.consume(37)).toBeLessThan(1_000)
      await untilWhole(cluster, partition, files)
      await partition.append('after')
      await partition.settle()
      await restartAfter(cluster, [])
      await cluster.until(() => partition.leader !== -1)
      for (const id of NODES) {
        expect(partition.on(id).replica.voters).toEqual(voters)
        expect(await partition.on(id).offsetAt(0, 0)).toMatchObject({ offset: 0 })
      }
      await partition.consume(38)
    }, UNCACHED),
)

test('a node with a new disk gets a partition whose other replicas are damaged', () =>
  SimulatedCluster.play(async cluster => {
    const partition = await DamagedPartition.create(cluster)
    const files = await partition.filesOf(1)
    await partition.flip(1, 3)
    await partition.flip(2, 23)
    cluster.hosts.get(3)!.kill()
    cluster.hosts.get(3)!.loseDisk()
    await cluster.start(3)
    await cluster.until(() => partition.on(3)?.log.committedEnd === END)
    await partition.settle()
    await untilWhole(cluster, partition, files)
  }, UNCACHED))

test('a search by time finds damage too', () =>
  SimulatedCluster.play(async cluster => {
    const partition = await DamagedPartition.create(cluster, 5)
    const files = await partition.filesOf(1)
    await partition.flip(1, 0)
    await expect(partition.on(1).offsetAt(0, 0)).rejects.toThrow('is corrupt')
    await untilWhole(cluster, partition, files)
  }, NO_SCRUBBER))

test('the scrubber finds the damage of a follower', () =>
  SimulatedCluster.play(
    async cluster => {
      const partition = await DamagedPartition.create(cluster, 15)
      const files = await partition.filesOf(1)
      await partition.flip(3, 4)
      await cluster.pause(2_000)
      await untilWhole(cluster, partition, files)
      expect(partition.leader).toBe(1)
    },
    { 'loggerhead.scrub.interval.ms': 1_000 },
  ))

test('without a good copy, the brokers say so, remove nothing, and wait calmly', () =>
  SimulatedCluster.play(async cluster => {
    const partition = await DamagedPartition.create(cluster)
    const files = await partition.filesOf(1)
    const flips = await Promise.all(NODES.map(id => partition.aimAt(id, 13)))
    const { lines, logger } = loggedLines()
    cluster.logger = logger
    await restartAfter(cluster, flips)
    const damagedFiles = await partition.filesOf(1)
    const knock = async (seconds: number) => {
      for (let tenth = 0; tenth < seconds * 10; tenth++) {
        expect(await partition.fetch(13)).toBe(13)
        await cluster.pause(100)
      }
    }
    await knock(10)
    const { term } = partition.on(1).replica
    await knock(20)
    expect(partition.on(1).replica.term).toBe(term)
    await partition.consume(END, 20)
    for (const id of NODES) expect((await partition.filesOf(id)) === damagedFiles).toBe(true)
    const of = (event: string) => lines.filter(line => line.startsWith(`error ${event}:`))
    expect(of('segment-damaged')).toHaveLength(3)
    expect(of('segment-damaged')[0]).toMatch(/t-0\/0+10\.log is corrupt at .*, within offsets 13 to 14/)
    expect(of('damage-unrepaired')).toHaveLength(3)
    const broker = cluster.brokers.get(1)!
    const reason = 'corrupt and not repaired yet: t-0'
    expect(broker.health()).toContainEqual({ name: 'segments', ok: true, reason })
    expect(await broker.metrics()).toContain('loggerhead_logs_damaged 1\n')

    flips[1]!() // one copy is good again
    await untilWhole(cluster, partition, files)
    expect(broker.health().map(({ name }) => name)).not.toContain('segments')
    expect(await broker.metrics()).toContain('loggerhead_logs_damaged 0\n')
  }, UNCACHED))

test('a compacted replica votes until the others can do without it, and is then replaced', () =>
  SimulatedCluster.play(async cluster => {
    const partition = await DamagedPartition.create(cluster, END, 20)
    await cluster.until(() => NODES.every(id => partition.on(id).log.cleanedTo >= 20))
    await cluster.pause(1_000)
    const old = partition.on(1).replica.id
    await partition.flip(1, 15)
    await cluster.brokers.get(3)!.close()
    expect(await partition.consume(END)).toBeLessThan(1_000)
    await cluster.pause(10_000)
    expect(partition.on(1).replica.id).toBe(old) // the other replicas are no majority
    await partition.append('needs the vote of the damaged replica')

    await cluster.start(3)
    await cluster.until(() => partition.isReplaced(1, old))
    await partition.settle()
    expect((await entriesOf(partition.on(1))).at(-1)).toMatchObject({ offset: END })
    expect(partition.on(1).log.damagedSegments.isEmpty).toBe(true)
  }, COMPACTED))

test('a replica that no patch fits is replaced although it leads, and nobody reads', () =>
  SimulatedCluster.play(async cluster => {
    const partition = await DamagedPartition.create(cluster, END, 20)
    await cluster.until(() => NODES.every(id => partition.on(id).log.cleanedTo >= 20))
    await cluster.pause(1_000)
    const old = partition.on(1).replica.id
    await partition.flip(1, 15)
    await cluster.brokers.get(3)!.close()
    await partition.consume(END)
    await cluster.pause(5_000)
    partition.on(2).replica.transferLeadership(1)
    await cluster.until(() => partition.leader === 1)
    await cluster.start(3)
    await cluster.until(() => partition.isReplaced(1, old))
  }, COMPACTED))

test('damage in the metadata log is found and repaired', () =>
  SimulatedCluster.play(
    async cluster => {
      await DamagedPartition.create(cluster, 1)
      const broker = cluster.brokers.get(2)!
      const { log } = broker.context.cluster.metadataLog.replica
      await log.writeOut()
      cluster.hosts.get(2)!.disk.flip(log.segments[0]!.path, 100)
      await cluster.pause(4_000)
      expect(await broker.metrics()).toContain('loggerhead_patched_batches_total 1\n')
      expect(log.damagedSegments.isEmpty).toBe(true)
    },
    { 'loggerhead.scrub.interval.ms': 1_000 },
  ))

test('a metadata log with damage in a compacted segment is replaced', () =>
  SimulatedCluster.play(
    async cluster => {
      const replicaOn = (id: number) => cluster.brokers.get(id)!.context.cluster.metadataLog.replica
      const { log, id: old } = replicaOn(2)
      log.roll()
      await cluster.createTopic('t', [NODES])
      await cluster.until(() => log.cleanedTo > 0)
      cluster.hosts.get(2)!.disk.flip(log.segments[0]!.path, 100)
      const isReplaced = ({ members }: Voters) => members.length === 3 && !members.includes(old)
      await cluster.until(() => isReplaced(replicaOn(1).voters))
      await cluster.pause(6_000)
      expect(await cluster.brokers.get(2)!.metrics()).toContain('loggerhead_logs_damaged 0\n')
    },
    { 'loggerhead.scrub.interval.ms': 1_000, 'log.cleaner.backoff.ms': 500 },
  ))

test('health names a damaged copy that takes the room of its replacement, until there is room for both', () =>
  SimulatedCluster.play(
    async cluster => {
      const partition = await DamagedPartition.create(cluster)
      for (let count = 0; count < 8; count++) await partition.append('k'.repeat(500_000))
      await partition.settle()
      const { disk } = cluster.hosts.get(1)!
      const id = await loseSegment(cluster, partition)
      const { totalBytes, availableBytes } = await disk.space('/')
      disk.quotaBytes = totalBytes - availableBytes + (3 << 20)
      await expect(entriesOf(partition.on(1))).rejects.toThrow('is missing')
      await cluster.pause(30_000)
      expect(partition.isReplaced(1, id)).toBe(false)
      const broker = cluster.brokers.get(1)!
      const warning = () => broker.health().find(({ name }) => name === 'damaged copies')?.reason
      expect(warning()).toMatch(/Add disk space.*\/t-0\.\w{32}-broken$/)
      disk.quotaBytes = totalBytes
      await cluster.until(() => partition.isReplaced(1, id) && !warning())
    },
    {
      ...NO_SCRUBBER,
      'loggerhead.journal.bytes': 1 << 20,
      'loggerhead.disk.reserve.bytes': 2 << 20,
      'loggerhead.disk.reserve.ratio': 1,
    },
  ))
