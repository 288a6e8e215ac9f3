/**
 * Reads and writes the subscriptions and assignments that classic consumers put into JoinGroup and SyncGroup.
 * A classic group passes them on unread. A consumer group must understand them, because it assigns.
 */
import { decodeLeading, encode } from '../../../protocol/codec.ts'
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
} from '../../../protocol/internal/consumer-protocol.ts'
import { DecodeError, Reader } from '../../../protocol/reader.ts'
import type { Decoded, Encodable, Fields, Message } from '../../../protocol/schema.ts'
import { type ItemSet, itemListsOf, type TargetAssignment, targetFrom } from '../heartbeat/assignment.ts'
import type { TopicDirectory } from '../topic-directory.ts'

export interface NamedPartitions {
  readonly topic: string
  readonly partitions: readonly number[]
}

/** Returns undefined if the bytes are no subscription. */
export function readClassicSubscription(bytes: Buffer) {
  // Old versions of kafkajs write version 1, but only the fields of version 0.
  return read(ConsumerProtocolSubscription, bytes) ?? read(ConsumerProtocolSubscription, bytes, 0)
}

/** Returns undefined if the bytes are no assignment. No bytes at all are an empty assignment. */
export function readClassicAssignment(bytes: Buffer) {
  return bytes.length === 0
    ? { assignedPartitions: [], userData: null }
    : read(ConsumerProtocolAssignment, bytes)
}

export function writeClassicSubscription(topics: readonly string[]): Buffer {
  return write(ConsumerProtocolSubscription, 0, { topics })
}

/** Encodes an assignment in the version of a member's subscription, which the member surely knows. */
export function writeClassicAssignment(
  assignedPartitions: readonly NamedPartitions[],
  subscription?: Buffer,
): Buffer {
  const version = subscription ? versionOf(ConsumerProtocolAssignment, subscription) : 0
  return write(ConsumerProtocolAssignment, version, { assignedPartitions })
}

/** Replaces topic ids by names. Leaves deleted topics out. */
export function withTopicNames(items: ItemSet, topics: TopicDirectory): NamedPartitions[] {
  return itemListsOf(items).flatMap(({ key, partitions }) => {
    const topic = topics.findTopicName(key)
    return topic === undefined ? [] : { topic, partitions }
  })
}

/** Replaces topic names by ids. Leaves out the partitions that do not exist. */
export function withTopicIds(named: readonly NamedPartitions[], topics: TopicDirectory): TargetAssignment {
  return targetFrom(
    named.flatMap(({ topic, partitions }) => {
      const found = topics.findTopic(topic)
      if (!found) return []
      return { key: found.topicId, partitions: partitions.filter(n => n >= 0 && n < found.partitions) }
    }),
  )
}

/** Later versions only add fields at the end, so they are read as the last one that is known. */
function versionOf<F extends Fields>({ versions: [, last] }: Message<F>, bytes: Buffer): number {
  return bytes.length < 2 ? 0 : Math.min(Math.max(bytes.readInt16BE(0), 0), last)
}

function read<F extends Fields>(
  message: Message<F>,
  bytes: Buffer,
  version = versionOf(message, bytes),
): Decoded<F> | undefined {
  try {
    return decodeLeading(new Reader(bytes.subarray(2)), message, version)
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}

function write<F extends Fields>(message: Message<F>, version: number, value: Encodable<F>): Buffer {
  return Buffer.concat([Buffer.of(0, version), encode(message, version, value)])
}
