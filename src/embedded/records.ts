/** Reads and writes the records of the brokers in this process, without a client. */

import { formatChoices, rejectArgument } from '../base/arguments.ts'
import { partitionOfKey } from '../client/murmur2.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import {
  type EncodedRecord,
  encodeRecord,
  headersByName,
  listHeaders,
  type NewRecord,
} from '../protocol/new-record.ts'
import { ownTopicConfigsOf } from '../protocol/queue-topics.ts'
import { type BatchOptions, type BatchRecord, buildBatch } from '../protocol/record.ts'
import { findSchemaTag } from '../schemas/wire-format.ts'
import type { LiveNodes } from './live-nodes.ts'
import { awaitMarkers, ISOLATIONS, type ReadIsolation, visibleRecords } from './visible-records.ts'

/** The position of a record in its topic. */
export interface RecordMetadata {
  readonly partition: number
  readonly offset: number
}

/** A record read from a topic. Its key, headers and value are decoded as the `as` option specifies. */
export interface TopicRecord<Value = string | null, Text = string, Key = Text> extends RecordMetadata {
  readonly key: Key | null
  readonly value: Value
  /** The header values by name. Repeated headers have an array of values. */
  readonly headers: Readonly<Record<string, Text | null | readonly (Text | null)[]>>
  readonly timestamp: number
}

/** Selects the records to read. */
export interface ReadOptions {
  /** Reads only this partition. By default, all partitions are read. */
  partition?: number
  /** The first offset to read in each partition. */
  from?: number
  /**
   * With `read_committed` (the default), records of aborted transactions are skipped, and each partition is
   * read only up to its first open transaction. With `read_uncommitted`, all records are returned.
   */
  isolation?: 'read_committed' | 'read_uncommitted'
}

/** The values of the option `as`. */
export type ReadEncoding = 'text' | 'buffer' | 'json' | 'schema'

/** A record in any encoding. The overloads of `Contents.records` say which types each one gives. */
export type AnyRecord = TopicRecord<unknown, unknown>
type Parts = Pick<AnyRecord, 'key' | 'value'>

/** How a record is read: `text` converts its headers, and `parts` its key and its value. */
export interface ReadDecoder {
  text(bytes: Buffer): unknown
  parts(record: BatchRecord, partition: number): Parts | Promise<Parts>
}

export const asText: ReadDecoder = {
  text: bytes => bytes.toString(),
  parts: ({ key, value }) => ({ key: key?.toString() ?? null, value: value?.toString() ?? null }),
}

/** Copies the bytes, so that a record does not keep its whole batch in memory. */
export const asBuffers: ReadDecoder = {
  text: bytes => Buffer.from(bytes),
  parts: ({ key, value }) => ({ key: key && Buffer.from(key), value: value && Buffer.from(value) }),
}

export const asJson: ReadDecoder = {
  text: bytes => bytes.toString(),
  parts(record, partition) {
    const { key, value, offset } = record
    try {
      return { key: key?.toString() ?? null, value: value && JSON.parse(value.toString()) }
    } catch (error) {
      const advice = findSchemaTag(record, 'value')
        ? "it seems to have a schema, so read it with as: 'schema'"
        : "read it without as: 'json', or skip it with partition and from"
      throw new SyntaxError(
        `the value in partition ${partition} at offset ${offset} is not JSON (${(error as Error).message}): ${advice}`,
      )
    }
  },
}

/** Returns all records that consumers can read now, sorted by partition and offset. */
export async function readTopicRecords(
  nodes: LiveNodes,
  topic: string,
  { partition, from = 0, isolation = 'read_committed' }: ReadOptions,
  decode: ReadDecoder,
): Promise<AnyRecord[]> {
  if (!ISOLATIONS.includes(isolation)) rejectArgument('isolation', isolation, formatChoices(ISOLATIONS))
  const image = await nodes.requireTopic(topic)
  const wanted = partition === undefined ? image.partitions.keys() : [partition]
  const lists = await Promise.all(
    Array.from(wanted, index =>
      nodes.onLeader(image, index, async led => {
        if (isolation === 'read_committed') await awaitMarkers(nodes, led.partition)
        return readPartition(led.partition, from, isolation, decode)
      }),
    ),
  )
  return lists.flat()
}

/**
 * Appends records, as a producer with acks=all does. If the topic does not exist, it is created, provided
 * that the broker allows this.
 */
export async function appendRecords(
  nodes: LiveNodes,
  topic: string,
  given: readonly NewRecord[],
): Promise<RecordMetadata[]> {
  const records = given.map(encodeRecord)
  await createOnUse(nodes, topic)
  const image = await nodes.requireTopic(topic)
  const count = image.partitions.length
  let turn = 0
  const chosen = records.map(({ partition, key }) => {
    if (partition !== undefined) return partition
    return key === null ? turn++ % count : partitionOfKey(key, count)
  })
  const places: RecordMetadata[] = []
  const producer = await identify(nodes)
  const appends = [...new Set(chosen)].map(async index => {
    const own = records.flatMap((record, i) => (chosen[i] === index ? [{ record, i }] : []))
    const baseOffset = await nodes.onLeader(image, index, async ({ partition, context }) => {
      const batch = batchOf(
        own.map(({ record }) => record),
        context.clock.wall(),
        producer,
      )
      const { baseOffset, done } = await partition.append(batch, null)
      await done
      return baseOffset
    })
    for (const [delta, { i }] of own.entries()) places[i] = { partition: index, offset: baseOffset + delta }
  })
  await Promise.all(appends)
  return places
}

/**
 * Returns a new producer id. With it, a leader recognizes a batch that its predecessor has already stored. A
 * single broker needs none, because its answer cannot get lost.
 */
async function identify(nodes: LiveNodes): Promise<BatchOptions> {
  if (!nodes.isCluster) return {}
  const producerId = await nodes.onController(({ cluster }) => cluster.admin.takeProducerId())
  return { producerId, producerEpoch: 0, baseSequence: 0 }
}

async function createOnUse(nodes: LiveNodes, topic: string): Promise<void> {
  const { cluster, config } = nodes.newest
  if (cluster.metadata.findTopic(topic) || !config.value('auto.create.topics.enable')) return
  const configs = ownTopicConfigsOf(topic).map(([name, value]) => ({ name, value }))
  await nodes.onController(({ topicCreation }) => topicCreation.createOnUse(topic, { configs }))
}

function batchOf(records: readonly EncodedRecord[], nowMs: number, producer: BatchOptions): Buffer {
  return buildBatch(
    records.map(({ key, value, headers, timestamp = nowMs }) => ({
      key,
      value,
      timestamp,
      headers: listHeaders(headers),
    })),
    producer,
  )
}

async function readPartition(
  partition: Partition,
  from: number,
  isolation: ReadIsolation,
  decode: ReadDecoder,
): Promise<AnyRecord[]> {
  const found: AnyRecord[] = []
  for await (const { records } of visibleRecords(partition, from, isolation)) {
    for (const record of records) {
      const { offset, timestamp } = record
      const { key, value } = await decode.parts(record, partition.index)
      const headers = headersByName(record.headers, decode.text)
      found.push({ partition: partition.index, offset, key, value, headers, timestamp })
    }
  }
  return found
}
