import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { MetadataImage, nodesOf } from '../metadata/metadata-image.ts'
import { newPartition } from '../metadata/metadata-records.ts'
import { Controller, type Placement } from './controller.ts'
import { reassign, replaceLost } from './reassignment.ts'

const settings = {
  nodeId: 1,
  defaultPartitions: 1,
  defaultReplicationFactor: () => 3,
  topicsMax: 10,
  partitionsMax: 10,
}
const directoryOn = (nodeId: number) => `directory ${nodeId}`
const place: Placement = {
  brokers: [1, 2, 3].map(nodeId => ({ nodeId, host: '', rack: null, isAlive: true })),
  directoryOn,
}

test('new partitions have as many replicas as the others, even while some replicas are replaced', () => {
  const first = newPartition([1, 2, 3].map(nodeId => ({ nodeId, directoryId: directoryOn(nodeId) })))
  const { voters, ...rest } = replaceLost(first)
  const metadata = new MetadataImage()
  const controller = new Controller(metadata, settings, new SeededRandom(1))
  const factorOf = (partition: typeof first) => {
    const topic = { name: 't', topicId: 'id', partitions: [partition] }
    const [change] = controller.createPartitions(topic, 2, null, place)
    return change?.type === 'partition' && change.value && nodesOf(change.value).length
  }
  expect(factorOf(first)).toBe(3)
  expect(factorOf({ ...rest, voters: voters.slice(1) })).toBe(3)
  expect(factorOf(reassign(first, [1, 2], directoryOn))).toBe(2)
})
