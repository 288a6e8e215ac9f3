/** ListPartitionReassignments: lists the partitions that move to other brokers. */

import { differenceOf } from '../../cluster/controller/reassignment.ts'
import { isReassigning, nodesOf, type TopicImage } from '../../cluster/metadata/metadata.ts'
import { ListPartitionReassignments } from '../../protocol/messages/list-partition-reassignments.ts'
import { handler } from '../requests/handler.ts'

export const listPartitionReassignments = handler(ListPartitionReassignments, {
  versions: [0, 0],
  isForController: true,
  handle({ topics: wanted }, { broker }) {
    const { metadata } = broker.cluster
    // Partitions that do not exist cause no error, as in Kafka.
    const topics = wanted
      ? wanted.flatMap(({ name, partitionIndexes }) => reassigned(metadata.findTopic(name), partitionIndexes))
      : [...metadata.topics].flatMap(topic => reassigned(topic))
    return { errorCode: 0, errorMessage: null, topics }
  },
})

function reassigned(topic: TopicImage | undefined, indexes?: readonly number[]) {
  const partitions = [...(topic?.partitions.entries() ?? [])]
    .filter(([index, image]) => isReassigning(image) && (indexes?.includes(index) ?? true))
    .map(([partitionIndex, image]) => {
      const { adding, removing } = differenceOf(image)
      const replicas = nodesOf(image)
      return { partitionIndex, replicas, addingReplicas: adding, removingReplicas: removing }
    })
  return topic && partitions.length > 0 ? [{ name: topic.name, partitions }] : []
}
