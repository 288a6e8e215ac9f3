import { expect, test } from 'vitest'
import { SeededRandom } from '../../base/random.ts'
import { type PlaceableBroker, placeReplicas } from './placement.ts'

const broker = (nodeId: number, rack: string | null = null, isAlive = true): PlaceableBroker => {
  return { nodeId, rack, isAlive }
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
