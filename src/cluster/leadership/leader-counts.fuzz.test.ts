/**
 * Changes metadata and claims at random, and compares the kept counts with those of a look at everything.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { seedsOf } from '../../../test/support/harness/seeds.ts'
import type { Random } from '../../base/random.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { reassign } from '../controller/reassignment.ts'
import { LeaderTable } from '../links/leader-table.ts'
import { isReassigning, MetadataImage, nodesOf, replicasOf } from '../metadata/metadata-image.ts'
import { type MetadataChange, newPartition } from '../metadata/metadata-records.ts'
import { logIdentityOf } from '../partitions/partitions.ts'
import { LeaderCounts } from './leader-counts.ts'

const NODES = [1, 2, 3, 4]
const PARTITIONS_MAX = 4

function changeAtRandom(
  metadata: MetadataImage,
  leaders: LeaderTable,
  topicId: string,
  random: Random,
): void {
  const someNodes = () => NODES.filter((_, at) => at === 3 || random.below(2) === 0)
  const directoryId = `directory ${random.below(2)}`
  const count = metadata.findTopicById(topicId)?.partitions.length ?? 0
  const index = random.below(Math.min(count + 1, PARTITIONS_MAX))
  const image = newPartition(someNodes().map(nodeId => ({ nodeId, directoryId })))
  const partition = (value: typeof image): MetadataChange => ({ type: 'partition', topicId, index, value })
  const group = {
    topicId: Buffer.from(topicId, 'base64url'),
    partition: random.below(PARTITIONS_MAX),
    incarnation: 0,
  }
  const claim = { group, nodeId: 1 + random.below(4), term: random.below(3) }
  const moving = reassign(image, someNodes(), () => directoryId)
  const steps = [
    () => metadata.replay({ type: 'topic', topicId, value: { name: topicId, partitions: [image] } }),
    () => metadata.replay({ type: 'topic', topicId, value: null }),
    () => metadata.replay(partition(image)),
    () => metadata.replayAll([partition(image), partition(moving)]),
    () => leaders.claim({ ...claim, inSync: someNodes() }),
    () => leaders.claim({ ...claim, inSync: someNodes() }),
    () => leaders.claim({ ...claim, inSync: [] }),
    () => leaders.forget(claim.nodeId),
  ]
  steps[random.below(steps.length)]!()
}

function countAll(metadata: MetadataImage, leaders: LeaderTable) {
  const all = [...metadata.topics].flatMap(topic =>
    topic.partitions.map((image, index) => {
      return { image, name: `${topic.topicId} ${index}`, leader: leaders.find(logIdentityOf(topic, index)) }
    }),
  )
  const tally = <T>(keys: T[]) =>
    new Map(
      Array.from(
        Map.groupBy(keys, key => key),
        ([key, { length }]) => [key, length],
      ),
    )
  const replicas = all.flatMap(({ image }) => replicasOf(image))
  return {
    names: Array.from(metadata.topics, ({ name }) => name).sort(),
    partitions: all.length,
    isReplicated: all.some(({ image }) => image.voters.length > 1),
    byBroker: tally(all.flatMap(({ image }) => nodesOf(image))),
    byDirectory: tally(replicas.filter(({ nodeId }) => nodeId === 1).map(({ directoryId }) => directoryId)),
    moving: all.flatMap(({ image, name }) => (isReassigning(image) ? name : [])).sort(),
    leaderless: all.filter(({ leader }) => !leader).length,
    displaced: all.filter(({ leader, image }) => leader && leader.nodeId !== image.voters[0]!.nodeId).length,
  }
}

test.each(seedsOf(3))('the kept counts are always those of all partitions (seed %i)', seed => {
  const random = new SeededRandom(seed)
  const [metadata, leaders] = [new MetadataImage(), new LeaderTable()]
  const { counts } = metadata
  const leaderCounts = new LeaderCounts(metadata, leaders)
  const topicIds = [newUuid(random), newUuid(random), newUuid(random)]
  for (let step = 0; step < 300; step++) {
    changeAtRandom(metadata, leaders, topicIds[random.below(topicIds.length)]!, random)
    expect({
      names: [...metadata.topicNamesFrom('')],
      partitions: metadata.partitionCount,
      isReplicated: metadata.isReplicated,
      byBroker: counts.byBroker,
      byDirectory: counts.byDirectoryOf(1),
      moving: [...counts.moving]
        .flatMap(([id, indexes]) => Array.from(indexes, index => `${id} ${index}`))
        .sort(),
      ...leaderCounts,
    }).toEqual(countAll(metadata, leaders))
  }
})
