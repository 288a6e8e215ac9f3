/** Attacks with record batches whose headers are wrong, or whose records decompress to enormous sizes. */
import { deflateRawSync, gzipSync, zstdCompressSync } from 'node:zlib'
import { crc32c } from '../../../src/base/crc32c.ts'
import { Compression, compress } from '../../../src/protocol/compression.ts'
import { ErrorCode, errorName } from '../../../src/protocol/errors.ts'
import { CreateTopics } from '../../../src/protocol/messages/create-topics.ts'
import { GetTelemetrySubscriptions } from '../../../src/protocol/messages/get-telemetry-subscriptions.ts'
import { IncrementalAlterConfigs } from '../../../src/protocol/messages/incremental-alter-configs.ts'
import { ListOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { Produce } from '../../../src/protocol/messages/produce.ts'
import { PushTelemetry } from '../../../src/protocol/messages/push-telemetry.ts'
import { buildBatch } from '../../../src/protocol/record.ts'
import { ATTRIBUTES_AT, BATCH_HEADER_BYTES, BATCH_LENGTH_AT } from '../../../src/protocol/record-batch.ts'
import type { RawClient } from '../../support/clients/raw-client.ts'
import { until } from '../../support/harness/process.ts'
import type { Attack } from '../attack.ts'
import type { Target } from '../target.ts'

const at = {
  baseOffset: 0,
  length: 8,
  leaderEpoch: 12,
  magic: 16,
  crc: 17,
  attributes: 21,
  lastOffsetDelta: 23,
  baseTimestamp: 27,
  maxTimestamp: 35,
  producerId: 43,
  producerEpoch: 51,
  baseSequence: 53,
  count: 57,
}

const hex = (digits: string) => Buffer.from(digits, 'hex')

const good = (count = 3) =>
  buildBatch(Array.from({ length: count }, (_, i) => ({ key: `${i}`, value: 'v', timestamp: Date.now() })))

function withCrc(batch: Buffer): Buffer {
  batch.writeUInt32BE(crc32c(batch, at.attributes, batch.length) >>> 0, at.crc)
  return batch
}

/**
 * Returns a valid batch in which the bytes at a position are replaced. The checksum matches the new bytes.
 */
function altered(position: number, digits: string): Buffer {
  const batch = good()
  hex(digits).copy(batch, position)
  return withCrc(batch)
}

function unaccounted(position: number, digits: string): Buffer {
  const batch = good()
  hex(digits).copy(batch, position)
  return batch
}

const { CORRUPT_MESSAGE, INVALID_RECORD, INVALID_TIMESTAMP, NONE } = ErrorCode
/** The error for a batch of a transaction if the request names no transactional id. */
const NO_TRANSACTION = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED

/** Returns altered batches, each with the error codes that the broker may return for it. */
const wrongBatches = (): [name: string, batch: Buffer, codes: number[]][] => [
  ['a wrong CRC', unaccounted(at.crc, '00000000'), [CORRUPT_MESSAGE]],
  ['a length that is too long', unaccounted(at.length, '7fffffff'), [INVALID_RECORD]],
  ['a length that is negative', unaccounted(at.length, 'ffffffff'), [CORRUPT_MESSAGE, INVALID_RECORD]],
  ['a length of nothing', unaccounted(at.length, '00000000'), [CORRUPT_MESSAGE, INVALID_RECORD]],
  ['a length that is too short', unaccounted(at.length, '00000032'), [CORRUPT_MESSAGE, INVALID_RECORD]],
  ['magic 0', unaccounted(at.magic, '00'), [INVALID_RECORD]],
  ['magic 1', unaccounted(at.magic, '01'), [INVALID_RECORD]],
  ['magic 3', unaccounted(at.magic, '03'), [CORRUPT_MESSAGE, INVALID_RECORD]],
  ['a control batch', altered(at.attributes, '0020'), [INVALID_RECORD]],
  ['a transactional control batch', altered(at.attributes, '0030'), [NO_TRANSACTION]],
  ['a transaction without a producer', altered(at.attributes, '0010'), [NO_TRANSACTION]],
  ['an unknown codec', altered(at.attributes, '0007'), [INVALID_RECORD]],
  ['unknown attributes', altered(at.attributes, '4000'), [INVALID_RECORD]],
  ['a delete horizon', altered(at.attributes, '0040'), [INVALID_RECORD]],
  ['the broker’s own time', altered(at.attributes, '0008'), [INVALID_TIMESTAMP]],
  ['a base offset', altered(at.baseOffset, '0000000000000005'), [INVALID_RECORD]],
  ['a negative base offset', altered(at.baseOffset, 'ffffffffffffffff'), [INVALID_RECORD]],
  ['a huge base offset', altered(at.baseOffset, '7fffffffffffffff'), [INVALID_RECORD]],
  ['no records', altered(at.count, '00000000'), [INVALID_RECORD]],
  ['more records than there are', altered(at.count, '00000004'), [INVALID_RECORD]],
  ['2^31-1 records', altered(at.count, '7fffffff'), [INVALID_RECORD]],
  ['fewer records than there are', altered(at.count, '00000002'), [INVALID_RECORD]],
  ['a negative count', altered(at.count, 'ffffffff'), [INVALID_RECORD]],
  ['a last offset that does not fit', altered(at.lastOffsetDelta, '00000009'), [INVALID_RECORD]],
  ['both, to leave a gap of 2^31', altered(at.lastOffsetDelta, '7fffffff'), [INVALID_RECORD]],
  [
    'the time of the year 292278994',
    altered(at.baseTimestamp, '7fffffffffffff00'),
    [INVALID_TIMESTAMP, INVALID_RECORD],
  ],
  [
    'a producer with a negative epoch',
    altered(at.producerId, '0000000000000007ffff00000000'),
    [INVALID_RECORD],
  ],
  ['a producer with a negative id', altered(at.producerId, 'fffffffffffffff0000000000000'), [INVALID_RECORD]],
  ['data that is not gzip', altered(at.attributes, '0001'), [INVALID_RECORD, CORRUPT_MESSAGE]],
  ['data that is not snappy', altered(at.attributes, '0002'), [INVALID_RECORD, CORRUPT_MESSAGE]],
  ['data that is not lz4', altered(at.attributes, '0003'), [INVALID_RECORD, CORRUPT_MESSAGE]],
  ['data that is not zstd', altered(at.attributes, '0004'), [INVALID_RECORD, CORRUPT_MESSAGE]],
  ['two batches', Buffer.concat([good(), good()]), [INVALID_RECORD]],
  ['a batch and a half', Buffer.concat([good(), good().subarray(0, 30)]), [INVALID_RECORD]],
  ['a header alone', good().subarray(0, BATCH_HEADER_BYTES), [INVALID_RECORD]],
  ['nothing', Buffer.alloc(0), [INVALID_RECORD]],
  // This batch is accepted, because the broker overwrites the leader epoch.
  ['a leader epoch', unaccounted(at.leaderEpoch, '7fffffff'), [NONE]],
]

async function create(client: RawClient, name: string, configs: Record<string, string> = {}): Promise<void> {
  const settings = Object.entries(configs).map(([key, value]) => ({ name: key, value }))
  const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: settings }]
  await client.request(CreateTopics, 5, { topics, timeoutMs: 5_000 })
}

async function send(client: RawClient, name: string, records: Buffer): Promise<number> {
  const topicData = [{ name, partitionData: [{ index: 0, records }] }]
  const answer = await client.request(Produce, 9, { acks: -1, timeoutMs: 5_000, topicData })
  return answer.responses[0]!.partitionResponses[0]!.errorCode
}

async function offsetAt(client: RawClient, name: string, timestamp: number) {
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp }] }]
  const answer = await client.request(ListOffsets, 7, { replicaId: -1, topics })
  return answer.topics[0]!.partitions[0]!
}

async function sendWrongBatches(
  target: Target,
  topic: string,
  configs: Record<string, string>,
): Promise<string[]> {
  const problems: string[] = []
  const client = await target.client()
  await create(client, topic, configs)
  let end = (await offsetAt(client, topic, -1)).offset
  for (const [name, batch, codes] of wrongBatches()) {
    const code = await send(client, topic, batch)
    if (!codes.includes(code)) problems.push(`${name}: ${errorName(code)}`)
    const now = (await offsetAt(client, topic, -1)).offset
    if (code !== NONE && now !== end) problems.push(`${name}: refused, but the log has grown`)
    end = now
  }
  await client.close()
  return problems
}

const MEBIBYTE = 1 << 20

type Bombs = ReadonlyMap<keyof typeof Compression, readonly Buffer[]>
let built: Bombs | undefined

/**
 * Returns decompression bombs for each codec. A bomb is a small amount of data that decompresses to an
 * enormous size, or announces such a size.
 */
function bombs(): Bombs {
  built ??= buildBombs()
  return built
}

function buildBombs(): Bombs {
  const zeros = Buffer.alloc(64 * MEBIBYTE)
  return new Map([
    ['gzip', [gzipSync(zeros), compress(Compression.gzip, zeros.subarray(0, 30 * MEBIBYTE)), hugeGzip()]],
    ['snappy', [lyingSnappy(), compress(Compression.snappy, zeros.subarray(0, 20 * MEBIBYTE))]],
    ['lz4', [lyingLz4(), compress(Compression.lz4, zeros.subarray(0, 60 * MEBIBYTE))]],
    [
      'zstd',
      [zstdCompressSync(zeros), lyingZstd(), compress(Compression.zstd, zeros.subarray(0, 31 * MEBIBYTE))],
    ],
  ])
}

/**
 * Returns 768 MiB of zeros in gzip format. The data consists of a deflate block for 64 MiB that is repeated
 * 12 times.
 */
function hugeGzip(): Buffer {
  const part = deflateRawSync(Buffer.alloc(64 * MEBIBYTE), { finishFlush: 2 })
  return Buffer.concat([hex('1f8b0800000000000003'), ...Array(12).fill(part), hex('0300'), Buffer.alloc(8)])
}

/** Returns a few bytes that announce 4 GiB of decompressed data. */
function lyingSnappy(): Buffer {
  return Buffer.concat([hex('ffffffff0f'), hex('00'), Buffer.from('x')])
}

/** Returns an LZ4 frame that announces 2^60 bytes of decompressed data. */
function lyingLz4(): Buffer {
  return Buffer.concat([hex('04224d1868400000000000000010'), hex('00'), hex('ffffff7f'), Buffer.alloc(64)])
}

/** Returns a zstd frame that announces 2^62 bytes of decompressed data, in a single segment. */
function lyingZstd(): Buffer {
  return hex('28b52ffde00000000000000040010000')
}

/**
 * Returns a batch whose records are the given bytes. Its header says that the records are compressed with the
 * given codec.
 */
function batchAround(codec: keyof typeof Compression, bytes: Buffer, count = 1): Buffer {
  const head = Buffer.from(good(1).subarray(0, BATCH_HEADER_BYTES))
  const batch = Buffer.concat([head, bytes])
  batch.writeInt32BE(batch.length - 12, BATCH_LENGTH_AT)
  batch.writeInt16BE(Compression[codec], ATTRIBUTES_AT)
  batch.writeInt32BE(count, at.count)
  batch.writeInt32BE(count - 1, at.lastOffsetDelta)
  return withCrc(batch)
}

const shelters: Record<string, Record<string, string>> = {
  'bombs-plain': {},
  'bombs-compacted': { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'segment.ms': '1' },
  'bombs-recompressed': { 'compression.type': 'lz4' },
  'bombs-stamped': { 'message.timestamp.type': 'LogAppendTime' },
}

/**
 * Sends all decompression bombs to topics with different settings. The broker must refuse each bomb.
 * Afterwards it must still find offsets by timestamp, and compact the topics.
 */
async function throwBombs(target: Target): Promise<string[]> {
  const problems: string[] = []
  const client = await target.client()
  for (const [topic, configs] of Object.entries(shelters)) {
    await create(client, topic, { ...configs, 'max.message.bytes': `${4 * MEBIBYTE}` })
    for (const [codec, all] of bombs()) {
      for (const [index, bomb] of all.entries()) {
        const code = await send(client, topic, batchAround(codec, bomb, 1 + (index % 2) * 999))
        const isRefused =
          code === INVALID_RECORD || code === CORRUPT_MESSAGE || code === ErrorCode.MESSAGE_TOO_LARGE
        if (!isRefused) problems.push(`${codec} ${index} to ${topic}: ${errorName(code)}`)
      }
    }
    for (const timestamp of [0, 1, Date.now() - 1_000, Date.now() + 60_000]) {
      const { errorCode } = await offsetAt(client, topic, timestamp)
      if (errorCode === ErrorCode.UNKNOWN_SERVER_ERROR) problems.push(`ListOffsets of ${topic} by time`)
    }
    // This change makes the broker compact the topic, including the records that it already contains.
    const change = { name: 'cleanup.policy', configOperation: 0, value: 'compact' }
    const resources = [{ resourceType: 2, resourceName: topic, configs: [change] }]
    await client.request(IncrementalAlterConfigs, 1, { resources, validateOnly: false })
  }
  // A record in a new segment allows the cleaner to compact the previous ones.
  for (const topic of Object.keys(shelters)) await send(client, topic, good())
  await until('the cleaner', () => new Promise<boolean>(resolve => setTimeout(() => resolve(true), 2_000)))
  await client.close()
  return problems
}

/**
 * Sends decompression bombs as the values of records. The broker must accept them, because it does not
 * decompress values.
 */
async function nestedBombs(target: Target): Promise<string[]> {
  const client = await target.client()
  await create(client, 'bombs-nested', { 'max.message.bytes': `${4 * MEBIBYTE}`, 'compression.type': 'gzip' })
  const problems: string[] = []
  const inner = gzipSync(gzipSync(Buffer.alloc(64 * MEBIBYTE)))
  for (const compression of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
    const batch = buildBatch([{ key: 'k', value: inner, timestamp: Date.now() }], { compression })
    const code = await send(client, 'bombs-nested', batch)
    if (code !== NONE) problems.push(`a nested ${compression}: ${errorName(code)}`)
  }
  await client.close()
  return problems
}

async function pushBombs(target: Target): Promise<string[]> {
  const problems: string[] = []
  const client = await target.client()
  const subscription = { name: 'metrics', configOperation: 0, value: '*' }
  const resources = [{ resourceType: 16, resourceName: 'bombs', configs: [subscription] }]
  await client.request(IncrementalAlterConfigs, 1, { resources, validateOnly: false })
  for (const [codec, all] of bombs()) {
    for (const [index, bomb] of all.entries()) {
      const asked = await client.request(GetTelemetrySubscriptions, 0, {
        clientInstanceId: 'AAAAAAAAAAAAAAAAAAAAAA',
      })
      const { clientInstanceId, subscriptionId } = asked
      const { errorCode } = await client.request(PushTelemetry, 0, {
        clientInstanceId,
        subscriptionId,
        terminating: false,
        compressionType: Compression[codec],
        metrics: bomb,
      })
      if (errorCode === NONE || errorCode === ErrorCode.UNKNOWN_SERVER_ERROR) {
        problems.push(`${codec} ${index}: ${errorName(errorCode)}`)
      }
    }
  }
  await client.close()
  return problems
}

/** The name of the attack for which the broker needs the most memory to compress and decompress records. */
export const HEAVIEST = 'bombs in produce, ListOffsets and compaction'

export const batches: readonly Attack[] = [
  { name: 'batches with wrong headers', play: target => sendWrongBatches(target, 'wrong-batches', {}) },
  {
    name: 'batches with wrong headers for a topic that compresses',
    play: target => sendWrongBatches(target, 'wrong-batches-compressed', { 'compression.type': 'zstd' }),
  },
  { name: HEAVIEST, play: throwBombs },
  { name: 'bombs as values of records', play: nestedBombs },
  { name: 'bombs in pushed metrics', play: pushBombs },
]
