/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { Compression, type CompressionName, compress } from '../../src/protocol/compression.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { AlterConfigs } from '../../src/protocol/messages/alter-configs.ts'
import { GetTelemetrySubscriptions } from '../../src/protocol/messages/get-telemetry-subscriptions.ts'
import { PushTelemetry } from '../../src/protocol/messages/push-telemetry.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { ZERO_UUID } from '../../src/protocol/schema.ts'
import { hitsOf } from '../support/checkers/limit-hits.ts'
import { writeMetrics } from '../support/clients/otlp-writer.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { createTopic, produce, startLiveBroker } from '../support/fixtures/live-broker.ts'

const MIB = 1 << 20
const codecs = ['gzip', 'snappy', 'lz4', 'zstd'] as const satisfies readonly CompressionName[]

/**
 * Returns a batch with one record. Its value begins with some random bytes, which no codec can compress, and
 * continues with `bytes` zeros.
 */
function bomb(compression: CompressionName, bytes: number): Buffer {
  const value = Buffer.concat([new SeededRandom(1).bytes(8 << 10), Buffer.alloc(bytes)])
  return buildBatch([{ key: 'k', value, timestamp: Date.now() }], { compression })
}

test('a batch that is too large gets MESSAGE_TOO_LARGE', async () => {
  const { broker, client } = await startLiveBroker({ topics: ['t'], config: { 'message.max.bytes': 1_000 } })
  expect((await produce(client, 't', ['x'.repeat(900)])).errorCode).toBe(0)
  expect((await produce(client, 't', ['x'.repeat(1_000)])).errorCode).toBe(ErrorCode.MESSAGE_TOO_LARGE)
  expect(await hitsOf(broker, 'message.max.bytes')).toBe(1)
})

test.each(codecs)('a batch that %s decompresses to more than the limit gets INVALID_RECORD', async codec => {
  const config = { 'loggerhead.decompressed.batch.max.bytes': 2 * MIB }
  const { broker, client } = await startLiveBroker({ topics: ['t'], config })
  await createTopic(client, 'plain', {
    configs: { 'compression.type': 'uncompressed', 'max.message.bytes': '9000000' },
  })
  expect((await produce(client, 't', bomb(codec, MIB / 2))).errorCode).toBe(0)
  expect((await produce(client, 't', bomb(codec, 3 * MIB))).errorCode).toBe(ErrorCode.INVALID_RECORD)
  expect((await produce(client, 'plain', bomb(codec, 3 * MIB))).errorCode).toBe(ErrorCode.INVALID_RECORD)
  expect(await hitsOf(broker, 'loggerhead.decompressed.batch.max.bytes')).toBe(2)
})

test('a batch that decompresses to too many times its size gets INVALID_RECORD', async () => {
  const config = { 'loggerhead.decompressed.batch.max.ratio': 10 }
  const { broker, client } = await startLiveBroker({ config })
  await createTopic(client, 'latest', { configs: { 'cleanup.policy': 'compact' } })
  expect((await produce(client, 'latest', bomb('gzip', MIB / 2))).errorCode).toBe(0)
  expect((await produce(client, 'latest', bomb('gzip', 2 * MIB))).errorCode).toBe(ErrorCode.INVALID_RECORD)
  expect(await hitsOf(broker, 'loggerhead.decompressed.batch.max.ratio')).toBe(1)
  expect(await hitsOf(broker, 'loggerhead.decompressed.batch.max.bytes')).toBe(0)
})

test('a compressed record above the limit of its topic gets INVALID_RECORD', async () => {
  const { broker, client } = await startLiveBroker()
  await createTopic(client, 't', { configs: { 'max.decompressed.message.bytes': '10000' } })
  expect((await produce(client, 't', bomb('gzip', 1_000))).errorCode).toBe(0)
  expect((await produce(client, 't', bomb('gzip', 2_000))).errorCode).toBe(ErrorCode.INVALID_RECORD)
  expect(await hitsOf(broker, 'max.decompressed.message.bytes')).toBe(1)
})

test('pushed metrics are limited in size, decompressed size and number', async () => {
  const { broker, client, connect } = await startLiveBroker({
    config: {
      'telemetry.max.bytes': 2_000,
      'loggerhead.telemetry.series.max': 1,
    },
  })
  const configs = [{ name: 'metrics', value: '*' }]
  const resources = [{ resourceType: 16, resourceName: 'all', configs }]
  await client.request(AlterConfigs, 2, { resources, validateOnly: false })
  const push = async (metrics: Buffer, compressionType = 0) => {
    const peer = await connect()
    const asked = await peer.request(GetTelemetrySubscriptions, 0, { clientInstanceId: ZERO_UUID })
    const { clientInstanceId, subscriptionId } = asked
    const body = { clientInstanceId, subscriptionId, terminating: false, compressionType, metrics }
    return (await peer.request(PushTelemetry, 0, body)).errorCode
  }
  expect(await push(Buffer.alloc(2_001))).toBe(ErrorCode.TELEMETRY_TOO_LARGE)
  expect(await hitsOf(broker, 'telemetry.max.bytes')).toBe(1)
  const zeros = compress(Compression.zstd, Buffer.alloc(8_001))
  expect(await push(zeros, Compression.zstd)).toBe(ErrorCode.INVALID_RECORD)
  expect(await hitsOf(broker, 'telemetry.max.bytes')).toBe(2)
  const two = writeMetrics(['a', 'b'].map(name => ({ name, kind: 'gauge', points: [{ value: 1 }] })))
  expect(await push(two)).toBe(ErrorCode.NONE)
  expect(await hitsOf(broker, 'loggerhead.telemetry.series.max')).toBe(1)
})
