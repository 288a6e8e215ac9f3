/** ListPartitionReassignments: lists the partitions that move to other brokers. */
import { replicaChangesOf } from '../../cluster/controller/reassignment.ts'
import { type MetadataImage, nodesOf, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { ListPartitionReassignments } from '../../protocol/messages/list-partition-reassignments.ts'
import { handler } from '../dispatch/handler.ts'

export const listPartitionReassignments = handler(ListPartitionReassignments, {
  versions: [0, 0],
  kind: 'query',
  isForController: true,
  handle({ topics: wanted }, { broker }) {
    const { metadata } = broker.cluster
    // Partitions that do not exist cause no error, as in Kafka.
    const topics = wanted
      ? wanted.flatMap(({ name, partitionIndexes }) =>
          reassigned(metadata, metadata.findTopic(name), partitionIndexes),
        )
      : [...metadata.counts.moving.keys()].flatMap(topicId =>
          reassigned(metadata, metadata.findTopicById(topicId)),
        )
    return { errorCode: 0, errorMessage: null, topics }
  },
})

function reassigned({ counts }: MetadataImage, topic: TopicImage | undefined, indexes?: readonly number[]) {
  if (!topic) return []
  const moving = counts.moving.get(topic.topicId)
  const partitions = [...new Set(indexes ?? moving)]
    .filter(index => moving?.has(index))
    .sort((a, b) => a - b)
    .map(partitionIndex => {
      const image = topic.partitions[partitionIndex]!
      const replicas = nodesOf(image)
      // Clients take all other replicas for the target. So one that an earlier target has added counts too.
      const removingReplicas = replicas.filter(id => !image.wanted.includes(id))
      return { partitionIndex, replicas, addingReplicas: replicaChangesOf(image).adding, removingReplicas }
    })
  return partitions.length > 0 ? [{ name: topic.name, partitions }] : []
}
