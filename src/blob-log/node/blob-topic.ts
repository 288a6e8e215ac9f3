/**
 * Describes the topics of one kind of blob logs. Every start loads this file, and no other of this folder.
 */
import { growsLikeTopics } from '../../state-machines/broker-topics.ts'
import type { InternalTopic } from '../../state-machines/internal-topic.ts'

export function blobTopicOf(
  { prefix }: { readonly prefix: string },
  open: NonNullable<InternalTopic['open']>,
): InternalTopic {
  return {
    name: prefix,
    isBlobLog: true,
    placement: 'some brokers',
    clients: 'administrators',
    // Each replica applies a record soon after it was written. Uploads must not evict what consumers need.
    tailBytesMax: 16 << 20,
    growsWithVoters: growsLikeTopics,
    create: (config, _hosts, brokers) => ({
      partitions: 1,
      replicationFactor: Math.min(3, brokers),
      configs: {
        'cleanup.policy': 'compact',
        'compression.type': 'producer',
        'segment.bytes': config.value('loggerhead.blobs.segment.bytes'),
      },
    }),
    open,
  }
}
