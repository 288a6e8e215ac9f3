/**
 * Tests of races between creating, extending, deleting and writing to topics, on a slow disk.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { PLAIN_RULES } from '../../test/support/fakes/partition-rules.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { type NodeOptions, type OneNode, openOneNode } from '../../test/support/fixtures/one-node.ts'
import { readWhole, replaceFile } from '../base/disk.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { KafkaError } from '../protocol/errors.ts'
import { buildBatch, readRecords } from '../protocol/record.ts'
import { batchPositions } from '../protocol/record-batch.ts'
import type { LogDirectory } from '../storage/directory/log-directory.ts'
import { DEFAULT_LOG_SETTINGS } from '../storage/log/log-settings.ts'
import type { TopicImage } from './metadata/metadata-image.ts'
import type { Partition } from './partitions/partition.ts'

const turn = () => new Promise<void>(resolve => setImmediate(resolve))

/** Returns a disk whose operations take a random number of event loop turns, up to `turnsMax`. */
function slowDisk(random: SeededRandom, turnsMax: number): MemoryDisk {
  const wait = (turns: number, run: () => void) => {
    if (turns === 0) run()
    else setImmediate(() => wait(turns - 1, run))
  }
  return new MemoryDisk({ folders: ['/a'], schedule: run => wait(random.below(turnsMax + 1), run) })
}

interface World extends OneNode {
  directory: LogDirectory
}

async function open(disk: MemoryDisk, settingsOf?: NodeOptions['settingsOf']): Promise<World> {
  const node = await openOneNode(disk, { roots: ['/a'], ...(settingsOf && { settingsOf }) })
  return { ...node, directory: node.directories[0]! }
}

async function create({ cluster }: World, name: string, partitions = 1): Promise<TopicImage | KafkaError> {
  const topic = { name, partitions, replicationFactor: 1, assignments: new Map(), configs: () => new Map() }
  return (await cluster.admin.createTopics([topic], false))[0]!
}

async function created(world: World, name: string, partitions = 1): Promise<TopicImage> {
  const topic = await create(world, name, partitions)
  if (topic instanceof KafkaError) throw topic
  return topic
}

async function append(partition: Partition, value: string): Promise<void> {
  const { done } = await partition.append(buildBatch([{ value, timestamp: 1 }]), null)
  await done
}

async function readAll(partition: Partition): Promise<string[]> {
  const values: string[] = []
  for (let offset = partition.logStartOffset; offset < partition.highWatermark;) {
    const slice = await partition.read(offset, 1 << 20, 0, true)
    for (const part of slice.parts) {
      for (const at of batchPositions(part)) {
        for (const { value } of readRecords(part, at)) values.push(String(value))
      }
    }
    offset = slice.nextOffset
  }
  return values
}

/**
 * Checks that the open logs are exactly those of the partitions in the metadata, and that each partition uses
 * its own log.
 */
function expectInLine({ cluster, directory }: World): void {
  const wanted: string[] = []
  for (const { name, topicId, partitions } of cluster.metadata.topics) {
    for (const index of partitions.keys()) {
      const partition = cluster.partitions.require(name, index)
      expect(partition.topicId).toBe(topicId)
      expect(cluster.partitions.findById(topicId, index)).toBe(partition)
      expect(directory.findLog(partition.log.identity)).toBe(partition.log)
      wanted.push(partition.log.folder)
    }
  }
  const present = [...directory.logs].map(log => log.folder).filter(name => !name.startsWith('__cluster'))
  expect(present.sort()).toEqual(wanted.sort())
  expect([...cluster.partitions]).toHaveLength(wanted.length)
}

const slow = (seed: number) => open(slowDisk(new SeededRandom(seed), 8))

test('a topic that is deleted while its partitions open is never served', async () => {
  const world = await slow(1)
  const { cluster } = world
  const creating = created(world, 't', 4)
  while (!cluster.metadata.findTopic('t')) await turn()
  expect(cluster.partitions.find('t', 0)).toBeUndefined()
  await cluster.admin.deleteTopic(cluster.metadata.findTopic('t')!)
  await creating
  expect(cluster.partitions.find('t', 0)).toBeUndefined()
  expectInLine(world)
})

test('the successor of a topic that was deleted while it opened keeps its acknowledged records', async () => {
  const world = await slow(2)
  const { cluster } = world
  const creating = created(world, 't')
  while (!cluster.metadata.findTopic('t')) await turn()
  const deleting = cluster.admin.deleteTopic(cluster.metadata.findTopic('t')!)
  while (cluster.metadata.findTopic('t')) await turn()
  await created(world, 't')
  await append(cluster.partitions.require('t', 0), 'kept')
  await Promise.all([creating, deleting])
  expectInLine(world)
  const again = await open(world.disk.crash())
  expect(await readAll(again.cluster.partitions.require('t', 0))).toEqual(['kept'])
})

test('partitions that two clients add at the same time are opened once', async () => {
  const world = await slow(3)
  const { cluster } = world
  const creating = created(world, 't')
  while (!cluster.metadata.findTopic('t')) await turn()
  const grow = async (count: number) => {
    await cluster.admin.createPartitions('t', count, null, false)
    for (let index = 0; index < count; index++)
      await append(cluster.partitions.require('t', index), `${count}`)
  }
  await Promise.all([creating, grow(3), grow(5)])
  expectInLine(world)
  for (let index = 0; index < 3; index++) {
    expect((await readAll(cluster.partitions.require('t', index))).sort()).toEqual(['3', '5'])
  }
})

test('a client that gets TOPIC_ALREADY_EXISTS can use the topic', async () => {
  const world = await slow(4)
  const creating = created(world, 't', 3)
  expect(await create(world, 't')).toMatchObject({ error: 'TOPIC_ALREADY_EXISTS' })
  await append(world.cluster.partitions.require('t', 2), 'a')
  await creating
})

test('whenUsable waits for all partitions, or until the topic is deleted', async () => {
  const world = await slow(5)
  const { cluster } = world
  const creating = created(world, 't', 3)
  while (!cluster.metadata.findTopic('t')) await turn()
  const topic = cluster.metadata.findTopic('t')!
  expect(await cluster.whenUsable(topic)).toBe(topic)
  expect(cluster.partitions.ofTopic('t')).toHaveLength(3)
  await creating
  const growing = cluster.admin.createPartitions('t', 6, null, false)
  while (cluster.metadata.findTopic('t')!.partitions.length === 3) await turn()
  const waiting = cluster.whenUsable(cluster.metadata.findTopic('t'))
  await cluster.admin.deleteTopic(topic)
  expect(await waiting).toBeUndefined()
  await growing
  expectInLine(world)
})

test('a partly opened topic is completed by the next request for it', async () => {
  const world = await slow(6)
  const { cluster, directory } = world
  const openLog = directory.openLog.bind(directory)
  let isBroken = true
  directory.openLog = (identity, ...rest) => {
    if (isBroken && identity.partition === 1) return Promise.reject(new KafkaError('KAFKA_STORAGE_ERROR'))
    return openLog(identity, ...rest)
  }
  expect(await create(world, 't', 3)).toMatchObject({ error: 'KAFKA_STORAGE_ERROR' })
  const topic = cluster.metadata.findTopic('t')
  expect(await cluster.whenUsable(topic)).toBe(topic)
  expect(cluster.partitions.ofTopic('t')).toEqual([])
  isBroken = false
  await cluster.whenUsable(topic)
  expectInLine(world)
  isBroken = true
  expect(await create(world, 'u', 3)).toMatchObject({ error: 'KAFKA_STORAGE_ERROR' })
  await cluster.admin.deleteTopic(cluster.metadata.findTopic('u')!)
  expectInLine(world)
})

function ignore(): void {}

/** Runs random operations concurrently. Returns the acknowledged values by topic id and partition. */
async function play(world: World, random: SeededRandom): Promise<Map<string, string[]>> {
  const { cluster } = world
  const acknowledged = new Map<string, string[]>()
  let count = 0
  const names = ['a', 'b']
  const steps: ((name: string) => Promise<unknown>)[] = [
    name => create(world, name, 1 + random.below(3)),
    async name => {
      const topic = cluster.metadata.findTopic(name)
      if (topic) await cluster.admin.deleteTopic(topic)
    },
    name => cluster.admin.createPartitions(name, 1 + random.below(8), null, false),
    async name => {
      const topic = cluster.metadata.findTopic(name)
      const usable = await cluster.whenUsable(topic)
      if (usable) expect(cluster.partitions.find(name, 0)?.topicId).toBe(usable.topicId)
    },
    ...Array.from({ length: 4 }, () => async (name: string) => {
      const partition = cluster.partitions.require(name, random.below(4))
      const key = `${partition.topicId} ${partition.index}`
      expect(cluster.metadata.findTopicById(partition.topicId)).toBeDefined()
      const value = `${++count}`
      await append(partition, value)
      acknowledged.set(key, [...(acknowledged.get(key) ?? []), value])
    }),
  ]
  const running: Promise<void>[] = []
  for (let step = 0; step < 150; step++) {
    const run = steps[random.below(steps.length)]!
    const name = names[random.below(names.length)]!
    running.push(
      run(name).then(ignore, error => {
        if (!(error instanceof KafkaError)) throw error
      }),
    )
    for (let turns = random.below(4); turns > 0; turns--) await turn()
  }
  await Promise.all(running)
  return acknowledged
}

/** Checks that no acknowledged record of an existing topic was lost. */
async function expectKept({ cluster }: World, acknowledged: Map<string, string[]>): Promise<void> {
  for (const [key, values] of acknowledged) {
    const [topicId, index] = key.split(' ')
    if (!cluster.metadata.findTopicById(topicId!)) continue
    const found = await readAll(cluster.partitions.requireById(topicId!, Number(index)))
    expect(found).toEqual(expect.arrayContaining(values))
  }
}

test.each(Array.from({ length: 20 }, (_, seed) => [seed]))(
  'concurrent operations lose no acknowledged record and leave no other log open (seed %i)',
  async seed => {
    const random = new SeededRandom(seed)
    const world = await open(slowDisk(random, 3))
    const acknowledged = await play(world, random)
    expectInLine(world)
    await expectKept(world, acknowledged)
    const again = await open(world.disk.crash())
    expectInLine(again)
    await expectKept(again, acknowledged)
  },
)

test('a change of settings reaches a topic that is being opened', async () => {
  let segmentBytes = 1_000
  let asked = 0
  const world = await open(slowDisk(new SeededRandom(1), 3), () => {
    asked++
    return { log: { ...DEFAULT_LOG_SETTINGS, segmentBytes }, rules: PLAIN_RULES }
  })
  const creating = created(world, 't', 3)
  while (asked === 0) await turn()
  segmentBytes = 2_000
  world.cluster.partitions.reconfigureAll()
  await creating
  const settings = world.cluster.partitions.ofTopic('t').map(({ log }) => log.settings.segmentBytes)
  expect(settings).toEqual([2_000, 2_000, 2_000])
})

describe('on a disk that ignores case', () => {
  const values = async ({ cluster }: World, topic: string) => readAll(cluster.partitions.require(topic, 0))
  const ignoring = () => new MemoryDisk({ folders: ['/a'], ignoresCase: true })

  test('refuses a topic whose name differs only in case, and keeps serving the existing one', async () => {
    const world = await open(ignoring())
    await created(world, 'orders')
    await append(world.cluster.partitions.require('orders', 0), 'mine')
    expect(await create(world, 'Orders')).toMatchObject({
      error: 'INVALID_TOPIC_EXCEPTION',
      message: expect.stringMatching(/collides with existing topic: orders.*case-insensitive/),
    })
    expect(await create(world, '__Cluster_Metadata')).toMatchObject({ error: 'INVALID_TOPIC_EXCEPTION' })
    expect([...world.cluster.metadata.topics].map(({ name }) => name)).toEqual(['orders'])
    await world.directory.close()
    const again = await open(world.disk.crash())
    expect(await values(again, 'orders')).toEqual(['mine'])
    expect(await create(again, 'ORDERS')).toMatchObject({ error: 'INVALID_TOPIC_EXCEPTION' })
  })

  test('the name is free once the other topic is deleted', async () => {
    const world = await open(ignoring())
    const first = await created(world, 'orders')
    await append(world.cluster.partitions.require('orders', 0), 'old')
    const deleting = world.cluster.admin.deleteTopic(first)
    while (world.cluster.metadata.findTopic('orders')) await turn()
    await created(world, 'Orders')
    await append(world.cluster.partitions.require('Orders', 0), 'new')
    await deleting
    await world.directory.close()
    const again = await open(world.disk.crash())
    expect(await values(again, 'Orders')).toEqual(['new'])
    expect((await again.disk.list('/a')).filter(name => /^orders/i.test(name))).toEqual(['Orders-0'])
  })

  /**
   * Returns a disk that ignores case. Its data folder was copied from a disk that distinguishes case, and has
   * the topics `orders` and `Orders`.
   */
  async function copied(order: readonly string[], written: readonly string[]): Promise<MemoryDisk> {
    const before = await open(new MemoryDisk({ folders: ['/a'] }))
    for (const topic of order) await created(before, topic)
    for (const topic of written) await append(before.cluster.partitions.require(topic, 0), topic)
    await before.directory.close()
    const disk = ignoring()
    await copyFolder(before.disk, disk, '/a')
    return disk
  }

  test.each([
    { order: ['orders', 'Orders'], written: ['orders'] },
    { order: ['Orders', 'orders'], written: ['orders'] },
    { order: ['Orders', 'orders'], written: ['Orders', 'orders'] },
  ])('serves one of two topics $order that were copied from another disk', async ({ order, written }) => {
    const world = await open(await copied(order, written))
    const [kept, refused] = written.includes('Orders') ? ['Orders', 'orders'] : ['orders', 'Orders']
    expect(await values(world, kept!)).toEqual([kept])
    await expect(append(world.cluster.partitions.require(refused!, 0), 'x')).rejects.toThrow(
      /case-insensitive/,
    )
    await world.cluster.admin.deleteTopic(world.cluster.metadata.findTopic(refused!)!)
    await world.directory.close()
    const again = await open(world.disk.crash())
    expect(await values(again, kept!)).toEqual([kept])
  })

  test('of two topics without records, the first to be written to is served', async () => {
    const { cluster } = await open(await copied(['orders', 'Orders'], []))
    const attempts = ['orders', 'Orders'].map(topic => append(cluster.partitions.require(topic, 0), topic))
    const outcomes = (await Promise.allSettled(attempts)).map(({ status }) => status)
    expect(outcomes.sort()).toEqual(['fulfilled', 'rejected'])
  })
})

/**
 * Copies a folder as a user would. If two names differ only in case and the target disk ignores case, only
 * the first one is copied.
 */
async function copyFolder(from: MemoryDisk, to: MemoryDisk, path: string): Promise<void> {
  for (const name of await from.list(path)) {
    const child = `${path}/${name}`
    if (await to.exists(child)) continue
    const bytes = await readWhole(from, child).catch(() => undefined)
    if (bytes) await replaceFile(to, child, bytes)
    else {
      await to.makeDirectory(child)
      await copyFolder(from, to, child)
    }
  }
  await to.syncDirectory(path)
}
