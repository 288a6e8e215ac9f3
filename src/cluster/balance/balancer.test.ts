/**
 * Tests what the balancer decides, on real metadata. The test plays the leaders of the partitions, so it can
 * hold moves up. `balancing.test.ts` has whole brokers.
 */

import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { strictTasks } from '../../../test/support/fakes/strict-tasks.ts'
import { silentLogger } from '../../base/logger.ts'
import { decode, encode } from '../../protocol/codec.ts'
import { BrokerMetadataValue } from '../../protocol/internal/cluster-metadata.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { nextReassignmentStep, reassign, replicaChangesOf } from '../controller/reassignment.ts'
import {
  ConfigResourceCode,
  DRAINED_BROKERS,
  drainedOf,
  MetadataImage,
  nodesOf,
  type TopicImage,
} from '../metadata/metadata-image.ts'
import {
  type MetadataChange,
  newPartition,
  type PartitionImage,
  PlacedBy,
} from '../metadata/metadata-records.ts'
import { Balancer, movingIn } from './balancer.ts'
import type { BalanceSettings } from './goal.ts'
import { Growth } from './growth.ts'

const SETTINGS: BalanceSettings = {
  mode: 'all',
  delayMs: 3_000,
  rebuildMs: 20_000,
  bytesPerSecond: 1,
  returnMs: null,
}
const EMPTY_BROKER = { directories: [ZERO_UUID], listeners: [], rack: null, features: [] }
const directoryOn = () => ZERO_UUID

/** Returns the brokers of partitions that go round a ring of brokers. */
const around = (brokers: number, partitions: number) =>
  Array.from({ length: partitions }, (_, index) => [0, 1, 2].map(step => 1 + ((index + step) % brokers)))

class World {
  readonly metadata = new MetadataImage()
  readonly clock = new ManualClock()
  readonly dead = new Set<number>()
  readonly reachedByOthers = new Set<number>()
  readonly disks = new Map<number, number>()
  readonly balancer: Balancer
  isController = true

  constructor(brokers: number, settings: Partial<BalanceSettings> = {}) {
    const { metadata, clock, dead } = this
    const value = decode(BrokerMetadataValue, 0, encode(BrokerMetadataValue, 0, EMPTY_BROKER))
    for (let nodeId = 1; nodeId <= brokers; nodeId++) this.apply([{ type: 'broker', nodeId, value }])
    const seen = (nodeId: number) => {
      const isDrained = drainedOf(metadata).includes(nodeId)
      return { nodeId, host: '', rack: null, isAlive: !dead.has(nodeId), isDrained }
    }
    this.balancer = new Balancer({
      metadata,
      clock,
      tasks: strictTasks(clock),
      logger: silentLogger,
      settings: () => ({ ...SETTINGS, ...settings }),
      isController: () => this.isController,
      isEverywhere: topic => topic === 'everywhere',
      growth: () => new Growth({ ofTopics: 3, ofLogs: new Map([['growing', 5]]) }, brokers),
      placement: () => ({ brokers: [...metadata.brokers.keys()].map(seen), directoryOn }),
      isUp: nodeId => this.reachedByOthers.has(nodeId),
      diskShareOf: nodeId => this.disks.get(nodeId),
      inSyncOf: (topic, index) => this.#inSyncOf(topic.partitions[index]!),
      isCorrupt: () => false,
      change: async decide => this.apply(decide()),
    })
    this.balancer.start()
  }

  apply(changes: readonly MetadataChange[]): void {
    this.metadata.replayAll(changes)
    this.metadata.place = { term: 1, offset: (this.metadata.place?.offset ?? 0) + changes.length }
  }

  create(name: string, placed: readonly number[][], placedBy: number = PlacedBy.CLUSTER): this {
    this.apply([{ type: 'topic', topicId: name, value: { name } }])
    for (const [index, ids] of placed.entries()) {
      const replicas = ids.map(nodeId => ({ nodeId, directoryId: ZERO_UUID }))
      this.set(name, index, newPartition(replicas, placedBy))
    }
    return this
  }

  set(topicId: string, index: number, value: PartitionImage): void {
    this.apply([{ type: 'partition', topicId, index, value }])
  }

  drain(...ids: number[]): void {
    const value = new Map([[DRAINED_BROKERS, ids.join()]])
    this.apply([{ type: 'config', resourceType: ConfigResourceCode.BROKER, resourceName: '', value }])
  }

  get moving(): [TopicImage, number][] {
    return [...movingIn(this.metadata)]
  }

  placesOf(topic: string): number[][] {
    return this.metadata.findTopic(topic)!.partitions.map(nodesOf)
  }

  /** Returns the number of a topic's replicas on each broker. */
  countsOf(topic: string): number[] {
    const ids = this.placesOf(topic).flat()
    return [...this.metadata.brokers.keys()].map(id => ids.filter(one => one === id).length)
  }

  /** Lets time pass, in which all moves end that can. */
  async run(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 500) {
      await this.clock.advance(500)
      for (const [{ topicId, partitions }, index] of this.moving) {
        let image: PartitionImage | null = partitions[index]!
        const caughtUp = nodesOf(image).filter(id => !this.dead.has(id))
        const progress = { leaderId: -1, caughtUp, isLost: () => false, directoryOn }
        for (; image; image = nextReassignmentStep(image, progress)) this.set(topicId, index, image)
      }
    }
  }

  #inSyncOf({ voters }: PartitionImage): number[] {
    const alive = voters.map(({ nodeId }) => nodeId).filter(id => !this.dead.has(id))
    return alive.length * 2 > voters.length ? alive : []
  }
}

test('new brokers get their share of replicas and leaders, after the delay', async () => {
  const world = new World(6).create('t', around(3, 24)).create('everywhere', around(3, 6))
  await world.run(3_000)
  expect(world.balancer.counters.moves).toBe(0)
  await world.run(20_000)
  expect(world.countsOf('t')).toEqual([12, 12, 12, 12, 12, 12])
  const leaders = world.placesOf('t').map(([first]) => first)
  expect(leaders.sort().join('')).toBe('111122223333444455556666')
  expect(world.placesOf('everywhere')).toEqual(around(3, 6))
})

test('at most two moves go to or from a broker at a time', async () => {
  const world = new World(6).create('t', around(3, 24))
  await world.clock.advance(10_000)
  const involved = world.moving.flatMap(([topic, index]) =>
    Object.values(replicaChangesOf(topic.partitions[index]!)).flat(),
  )
  const counts = [1, 2, 3, 4, 5, 6].map(id => involved.filter(one => one === id).length)
  expect(Math.max(...counts)).toBe(2)
  expect(world.balancer.waitingCount).toBeGreaterThan(0)
})

test('a balanced cluster is planned once, and again only after a change', async () => {
  const world = new World(4).create('t', around(4, 8))
  await world.run(60_000)
  expect(world.balancer.counters).toEqual({ plans: 1, moves: 0 })
  world.create('u', around(4, 4))
  await world.run(60_000)
  expect(world.balancer.counters).toEqual({ plans: 2, moves: 0 })
})

test.each([
  ['in the mode off', () => new World(4, { mode: 'off' })],
  ['in the mode leaders', () => new World(4, { mode: 'leaders' })],
  ['on a broker that is not the controller', () => Object.assign(new World(4), { isController: false })],
])('nothing moves %s', async (_, make) => {
  const world = make().create('t', around(3, 8))
  await world.run(5_000)
  world.dead.add(1)
  await world.run(30_000)
  expect(world.balancer.counters).toEqual({ plans: 0, moves: 0 })
})

test("a dead broker's replicas are rebuilt after the time, and nothing moves before", async () => {
  const world = new World(5).create('t', around(4, 8))
  world.dead.add(1)
  await world.run(20_000)
  expect(world.placesOf('t')).toEqual(around(4, 8))
  await world.run(15_000)
  expect(world.countsOf('t')).toEqual([0, 6, 6, 6, 6])
  world.dead.clear()
  await world.run(15_000)
  expect(world.countsOf('t')[0]).toBeGreaterThan(3)
})

test('a broker that only the controller misses keeps its replicas', async () => {
  const world = new World(4).create('t', around(4, 8))
  world.dead.add(1)
  world.reachedByOthers.add(1)
  await world.run(35_000)
  expect(world.balancer.counters.moves).toBe(0)
})

test('the time of a dead broker begins again when it returns for a moment', async () => {
  const world = new World(4).create('t', around(4, 8))
  for (const _ of [1, 2]) {
    world.dead.add(1)
    await world.run(15_000)
    world.dead.clear()
    await world.run(2_000)
  }
  expect(world.balancer.counters.moves).toBe(0)
})

test.each([
  [9, true],
  [10, false],
])('two dead brokers of %i keep their replicas: %s', async (brokers, keep) => {
  const world = new World(brokers).create('t', around(brokers, brokers))
  world.dead.add(1).add(5)
  await world.run(35_000)
  expect([world.countsOf('t')[0], world.countsOf('t')[4]]).toEqual(keep ? [3, 3] : [0, 0])
})

test('a dead broker keeps its replicas if no other broker can take them', async () => {
  const world = new World(3).create('t', around(3, 3))
  world.dead.add(1)
  await world.run(35_000)
  expect(world.placesOf('t')).toEqual(around(3, 3))
})

test('partitions that a person has placed stay, unless their broker is drained', async () => {
  const world = new World(5).create('t', around(3, 6), PlacedBy.PERSON)
  await world.run(10_000)
  world.dead.add(1)
  await world.run(35_000)
  expect(world.placesOf('t')).toEqual(around(3, 6))
  world.drain(1)
  await world.run(10_000)
  expect(world.countsOf('t')[0]).toBe(0)
})

test('a drained broker is emptied in every mode, and nothing else moves', async () => {
  const world = new World(5, { mode: 'off' }).create('t', around(4, 8))
  world.drain(2)
  await world.run(10_000)
  expect(world.countsOf('t')[1]).toBe(0)
  expect(world.balancer.counters.moves).toBe(6)
})

test('a partition with fewer replicas than the rest of its topic gets more', async () => {
  const world = new World(3).create('t', [[1], ...around(3, 2)]).create('single', [[1], [2], [3]])
  await world.run(10_000)
  expect(world.countsOf('t')).toEqual([3, 3, 3])
  expect(world.countsOf('single')).toEqual([1, 1, 1])
})

test("the balancer waits for somebody else's move, unless that cannot go on", async () => {
  const world = new World(5).create('t', [[1], [1], [1], [2, 3, 4]], PlacedBy.PERSON)
  world.create('u', around(3, 6))
  world.set('t', 3, reassign(world.metadata.findTopic('t')!.partitions[3]!, [2, 3, 5], directoryOn))
  world.drain(1)
  await world.clock.advance(10_000)
  expect(world.balancer.counters.moves).toBe(0)
  world.dead.add(5)
  await world.clock.advance(5_000)
  expect(world.balancer.counters.moves).toBeGreaterThan(0)
})

test('a move to a broker that dies ends on another one', async () => {
  const world = new World(5).create('t', around(3, 10))
  await world.clock.advance(6_000)
  expect(world.countsOf('t')[4]).toBeGreaterThan(0)
  world.dead.add(5)
  await world.run(40_000)
  expect(world.moving).toEqual([])
  expect(world.countsOf('t').sort()).toEqual([0, 7, 7, 8, 8])
})

test('a move that is given up still rebuilds a replica that was lost meanwhile', async () => {
  const world = new World(4).create('t', [[1, 2, 3]])
  const image = () => world.metadata.findTopic('t')!.partitions[0]!
  world.set('t', 0, { ...reassign(image(), [1, 2, 4], directoryOn), placedBy: PlacedBy.BALANCER })
  const lostReplicas = [{ topicId: 't', partition: 0, joinedVersion: 0, isVoting: false }]
  world.apply([{ type: 'broker', nodeId: 2, value: { ...world.metadata.findBroker(2)!, lostReplicas } }])
  world.dead.add(4)
  await world.clock.advance(30_000)
  expect(image()).toMatchObject({ wanted: [1, 2, 3], learners: [] })
})

test('a drained broker is emptied although the target of a move dies, in every mode', async () => {
  const world = new World(5, { mode: 'off' }).create('t', [[1, 2, 3]])
  world.drain(3)
  await world.clock.advance(3_000)
  expect(world.placesOf('t')).toEqual([[1, 2, 4, 3]])
  world.dead.add(4)
  await world.run(30_000)
  expect(world.placesOf('t')).toEqual([[1, 2, 5]])
})

test('a rebuild stops at disks that are almost out of space, until there is room', async () => {
  const world = new World(4).create('t', around(4, 16))
  world.dead.add(1)
  await world.clock.advance(25_000)
  const begun = world.moving.length
  for (const id of [2, 3, 4]) world.disks.set(id, 0.91)
  await world.run(20_000)
  expect([begun, world.countsOf('t')[0]]).toEqual([6, 6])
  world.disks.clear()
  await world.run(10_000)
  expect(world.countsOf('t')[0]).toBe(0)
})

test('brokers that share a disk which is almost out of space are still evened out and emptied', async () => {
  const world = new World(4).create('t', around(3, 8))
  for (const id of [1, 2, 3, 4]) world.disks.set(id, 0.95)
  await world.run(10_000)
  expect(world.countsOf('t')).toEqual([6, 6, 6, 6])
  world.dead.add(1)
  world.disks.delete(1)
  world.drain(1)
  await world.run(10_000)
  expect(world.countsOf('t')).toEqual([0, 8, 8, 8])
})

test('a move that only evens out is given up when it fills its target, and is not tried again', async () => {
  const world = new World(2).create('t', [[1], [1]])
  await world.clock.advance(6_000)
  expect(world.placesOf('t')).toEqual([[2, 1], [1]])
  world.disks.set(2, 0.91)
  await world.clock.advance(2_000)
  world.disks.clear()
  await world.run(10_000)
  expect(world.placesOf('t')).toEqual([[1], [2]])
})

test('a partition that fills any disk does not go to and fro', async () => {
  const world = new World(3).create('t', [[1], [2], [3]])
  const holders = new Set<number>()
  for (let count = 0; count < 80; count++) {
    const holder = world.placesOf('t')[0]![0]!
    holders.add(holder)
    world.disks.clear()
    world.disks.set(holder, 0.85)
    await world.run(500)
  }
  expect(holders.size).toBe(2)
  expect(world.balancer.counters.moves).toBeLessThanOrEqual(3)
})

test('a broker loses replicas while its disk is full', async () => {
  const world = new World(4).create('t', around(4, 16))
  await world.run(10_000)
  world.disks.set(1, 0.85)
  while (world.countsOf('t')[0]! > 8 && world.clock.mono() < 60_000) await world.run(500)
  world.disks.set(1, 0.75)
  await world.run(20_000)
  expect(world.countsOf('t')[0]).toBe(8)
})

test('a topic grows to its least factor without the delay, even if the first plan is dropped', async () => {
  const world = new World(5, { delayMs: 60_000 }).create('growing', around(3, 12))
  await world.run(3_000)
  world.disks.set(1, 0.75)
  await world.run(10_000)
  expect(world.countsOf('growing')).toEqual([12, 12, 12, 12, 12])
})

test('a topic stops growing when its new replica fills a disk, and does not begin again', async () => {
  const world = new World(5).create('growing', [[1, 2, 3]])
  for (let second = 0; second < 5; second++) await world.clock.advance(1_000)
  expect(world.moving).toHaveLength(1)
  world.disks.set(5, 0.95)
  await world.clock.advance(2_000)
  world.disks.set(5, 0.1)
  await world.run(20_000)
  expect(world.countsOf('growing')).toEqual([1, 1, 1, 1, 0])
})
