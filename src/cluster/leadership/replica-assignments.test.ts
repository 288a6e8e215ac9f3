/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { newPartition, type PartitionImage } from '../metadata/metadata-records.ts'

test('a registration looks at no partition, unless a replica is lost; then it finds all that are', () =>
  SimulatedCluster.play(async cluster => {
    const nodeOf = (nodeId: number) => cluster.brokers.get(nodeId)!.context.cluster
    const { metadata, nodeId } = nodeOf(nodeOf(1).controllerId)
    const other = (nodeId % 3) + 1
    await cluster.createTopic('first', [[1, 2, 3]])
    // These partitions fill more than one turn. Only the controller knows them.
    const image = newPartition([4, 5].map(nodeId => ({ nodeId, directoryId: ZERO_UUID })))
    const value = { name: 'elsewhere', partitions: new Array<PartitionImage>(1_500).fill(image) }
    metadata.replay({ type: 'topic', topicId: newUuid(cluster.simulation.random), value })
    await cluster.createTopic('last', [[1, 2, 3]])
    let looks = 0
    const isDamaged = metadata.isDamaged.bind(metadata)
    metadata.isDamaged = (...args) => ++looks > 0 && isDamaged(...args)

    cluster.hosts.get(other)!.kill()
    await cluster.start(other)
    await cluster.pause(500)
    expect(looks).toBeLessThan(100)

    cluster.hosts.get(other)!.loseDisk()
    await cluster.start(other)
    const isReplaced = (name: string) =>
      metadata
        .findTopic(name)!
        .partitions[0]!.voters.some(one => one.nodeId === other && one.joinedVersion > 0)
    await cluster.until(() => ['first', 'last'].every(isReplaced))
    expect(looks).toBeGreaterThan(1_500)
  }))
