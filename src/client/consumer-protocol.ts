/**
 * Encodes and decodes the subscriptions and assignments that members of protocol type `consumer` exchange
 * through the coordinator.
 *
 * Every subscription and every assignment begins with a version number. Newer versions than ours can have
 * additional fields at the end, which are ignored.
 */
import { decoderOf, encode } from '../protocol/codec.ts'
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
} from '../protocol/internal/consumer-protocol.ts'
import { Reader } from '../protocol/reader.ts'
import { numbersByTopic, type TopicPartition } from './topic-partition.ts'

export const CONSUMER_PROTOCOL = 'consumer'
const VERSION = 1

export function encodeSubscription(topics: readonly string[]): Buffer {
  return withVersion(encode(ConsumerProtocolSubscription, VERSION, { topics }))
}

export function decodeSubscription(bytes: Buffer): readonly string[] {
  const reader = new Reader(bytes)
  const version = Math.min(reader.int16('version'), ConsumerProtocolSubscription.versions[1])
  return decoderOf(ConsumerProtocolSubscription, version)(reader).topics
}

export function encodeAssignment(partitions: readonly TopicPartition[]): Buffer {
  const assignedPartitions = numbersByTopic(partitions).map(([topic, partitions]) => ({ topic, partitions }))
  return withVersion(encode(ConsumerProtocolAssignment, VERSION, { assignedPartitions }))
}

/** Decodes an assignment. Empty bytes mean that the member has no assignment, and result in an empty list. */
export function decodeAssignment(bytes: Buffer): TopicPartition[] {
  if (bytes.length === 0) return []
  const reader = new Reader(bytes)
  const version = Math.min(reader.int16('version'), ConsumerProtocolAssignment.versions[1])
  const { assignedPartitions } = decoderOf(ConsumerProtocolAssignment, version)(reader)
  return assignedPartitions.flatMap(({ topic, partitions }) =>
    partitions.map(partition => ({ topic, partition })),
  )
}

function withVersion(body: Buffer): Buffer {
  const bytes = Buffer.alloc(2 + body.length)
  bytes.writeInt16BE(VERSION)
  body.copy(bytes, 2)
  return bytes
}
