/**
 * DescribeQuorum: returns the nodes that vote on the metadata, and how far each of them is.
 *
 * From v1, the response contains timestamps. From v2, it also contains directory ids and the listeners of the
 * voters. A node that runs alone has no controller listener, so the response contains the listener that the
 * client is connected to.
 */
import type { MetadataReplica } from '../../cluster/membership/quorum.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { DescribeQuorum } from '../../protocol/messages/describe-quorum.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { handler } from '../dispatch/handler.ts'

export const describeQuorum = handler(DescribeQuorum, {
  versions: [0, 2],
  kind: 'query',
  isForController: true,
  notes: 'Describes the quorum of `__cluster_metadata` partition 0.',
  handle(request, { broker: { cluster, config }, session }) {
    if (!isAboutMetadata(request)) return unknown(request)
    const { term, highWatermark } = cluster.metadataLog
    const replicas = cluster.metadataReplicas
    const partition = {
      partitionIndex: 0,
      errorCode: ErrorCode.NONE,
      leaderId: cluster.nodeId,
      leaderEpoch: term,
      highWatermark,
      currentVoters: replicas.filter(({ isVoter }) => isVoter).map(stateOf),
      observers: replicas.filter(({ isVoter }) => !isVoter).map(stateOf),
    }
    // The Java client accepts a listener name only if it is in upper case.
    const name = (config.quorum?.listener.name ?? session.listenerName).toUpperCase()
    const nodes = replicas.map(({ nodeId, address = session.advertised }) => {
      return { nodeId, listeners: [{ name, host: address.host, port: address.port }] }
    })
    return {
      errorCode: ErrorCode.NONE,
      topics: [{ topicName: METADATA_TOPIC, partitions: [partition] }],
      nodes,
    }
  },
})

function stateOf({ nodeId, directoryId, endOffset, heardAt, caughtUpAt }: MetadataReplica) {
  return {
    replicaId: nodeId,
    replicaDirectoryId: directoryId,
    logEndOffset: endOffset,
    lastFetchTimestamp: heardAt,
    lastCaughtUpTimestamp: caughtUpAt,
  }
}

type Request = RequestOf<typeof DescribeQuorum>

function isAboutMetadata({ topics }: Request): boolean {
  const [topic] = topics
  if (topics.length !== 1 || topic?.topicName !== METADATA_TOPIC) return false
  return topic.partitions.length === 1 && topic.partitions[0]!.partitionIndex === 0
}

function unknown({ topics }: Request) {
  const nobody = { leaderId: 0, leaderEpoch: 0, highWatermark: 0, currentVoters: [], observers: [] }
  return {
    errorCode: ErrorCode.NONE,
    topics: topics.map(({ topicName, partitions }) => ({
      topicName,
      partitions: partitions.map(({ partitionIndex }) => ({
        partitionIndex,
        errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        errorMessage: 'Only partition 0 of __cluster_metadata has a quorum to describe.',
        ...nobody,
      })),
    })),
  }
}
