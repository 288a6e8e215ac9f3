/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { type PlaceableBroker, placeReplicas } from './placement.ts'

const broker = (nodeId: number, rack: string | null = null, isAlive = true): PlaceableBroker => {
  return { nodeId, host: `host ${nodeId}`, rack, isAlive }
}
const place = (brokers: readonly PlaceableBroker[], factor: number) =>
  placeReplicas(brokers, 12, factor, new SeededRandom(1))
const countsOf = (nodes: readonly number[]) =>
  [...new Set(nodes)].sort().map(id => nodes.filter(node => node === id).length)

test('all brokers get the same number of leaders and replicas', () => {
  const placed = place(
    [1, 2, 3, 4].map(id => broker(id)),
    3,
  )
  expect(countsOf(placed.map(([leader]) => leader!))).toEqual([3, 3, 3, 3])
  expect(countsOf(placed.flat())).toEqual([9, 9, 9, 9])
  expect(placed.every(nodes => new Set(nodes).size === 3)).toBe(true)
})

test('the replicas of a partition are in different racks', () => {
  const racks = new Map([
    [1, 'a'],
    [2, 'a'],
    [3, 'b'],
    [4, 'b'],
  ])
  const placed = place(
    Array.from(racks, ([id, rack]) => broker(id, rack)),
    2,
  )
  expect(placed.every(nodes => new Set(nodes.map(id => racks.get(id))).size === 2)).toBe(true)
})

test('a broker that cannot be reached gets replicas only if the others are too few, and leads none', () => {
  const brokers = [broker(1, 'a'), broker(2, 'a'), broker(3, 'b', false)]
  expect(place(brokers, 2).flat()).not.toContain(3)
  expect(place(brokers, 3).map(nodes => nodes.indexOf(3))).toEqual(Array(12).fill(2))
})

/** Returns brokers from id 1 on. Neighbouring ids share a host, as those of `--workers` do. */
const workers = (hosts: number, each: number) =>
  Array.from({ length: hosts * each }, (_, at) => ({ ...broker(at + 1), host: `${Math.floor(at / each)}` }))

test('the replicas of a partition are on different hosts, even in one rack or if a host is down', () => {
  const hostsOf = (brokers: readonly PlaceableBroker[]) =>
    place(brokers, 3).map(nodes => new Set(nodes.map(id => brokers[id - 1]!.host)).size)
  const all = workers(3, 4)
  expect(hostsOf(all)).toEqual(Array(12).fill(3))
  expect(countsOf(place(all, 3).flat())).toEqual(Array(12).fill(3))
  expect(hostsOf(all.map(one => ({ ...one, rack: `${one.nodeId % 2}` })))).toEqual(Array(12).fill(3))
  expect(hostsOf(all.map(one => ({ ...one, isAlive: one.host !== '0' })))).toEqual(Array(12).fill(3))
  expect(hostsOf(workers(2, 4))).toEqual(Array(12).fill(2))
  expect(place(workers(1, 4), 3).every(nodes => new Set(nodes).size === 3)).toBe(true)
})

test.each([
  ['hosts of their own', workers(100, 1)],
  ['three racks', workers(99, 1).map(one => ({ ...one, rack: `${one.nodeId % 3}` }))],
  ['eight on each host', workers(12, 8)],
])('a broker has at most 18 partners, and 8 of them are its successors: %s', (_, brokers) => {
  const random = new SeededRandom(1)
  const placed = Array.from({ length: 150 }, () => placeReplicas(brokers, 100, 3, random)).flat()
  const partners = new Set(placed.filter(nodes => nodes.includes(1)).flat())
  expect(partners.size - 1).toBeLessThanOrEqual(18)
  const successors = placed.filter(([leader]) => leader === 1).map(([, next]) => next!)
  expect(countsOf(successors)).toHaveLength(8)
  expect(Math.max(...countsOf(successors))).toBeLessThan(successors.length / 4)
})

test('the brokers are looked at no more often for many partitions than for few', () => {
  const looksFor = (partitions: number) => {
    let looks = 0
    const counted = workers(20, 1).map(
      one => new Proxy(one, { get: (...read) => ++looks && Reflect.get(...read) }),
    )
    placeReplicas(counted, partitions, 3, new SeededRandom(1))
    return looks
  }
  expect(looksFor(10_000)).toBe(looksFor(100))
})
