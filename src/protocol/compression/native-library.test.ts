import { expect, test } from 'vitest'
import { createTopic, produce, startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { Compression, decompress, decompressAsync } from '../compression.ts'
import { ErrorCode } from '../errors.ts'
import { buildBatch, withRecords } from '../record.ts'
import { BATCH_HEADER_BYTES } from '../record-batch.ts'

// If this variable is set, the packages for lz4 and snappy load their native library only from its path. The
// path does not exist, so the packages fail to load, as on a platform for which they have no native library.
process.env.NAPI_RS_NATIVE_LIBRARY_PATH = '/nowhere'

test.each(['lz4', 'snappy'] as const)(
  'without a library for %s, the broker runs and refuses batches that need it',
  async name => {
    const { client } = await startLiveBroker({ topics: ['plain'] })
    await createTopic(client, 'converted', { configs: { 'compression.type': name } })
    const sent = await produce(client, 'plain', storedBatch(name))
    expect(sent.errorCode).toBe(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
    expect(sent.errorMessage).toMatch(/cannot load the package (lz4-napi|snappy),/)
    const converted = await produce(client, 'converted', ['v'])
    expect(converted.errorCode).toBe(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
    expect((await produce(client, 'plain', ofOneRecord('zstd'))).errorCode).toBe(ErrorCode.NONE)
  },
)

test('without a library, decompressing in another thread fails with the same error', async () => {
  const block = Buffer.concat([Buffer.from([0x80, 0x40]), Buffer.alloc(8192)])
  expect(() => decompress(Compression.snappy, block)).toThrow('cannot load')
  await expect(decompressAsync(Compression.snappy, block)).rejects.toThrow('cannot load')
})

function ofOneRecord(compression: 'none' | 'zstd'): Buffer {
  return buildBatch([{ key: 'k', value: 'v', timestamp: Date.now() }], { compression })
}

/**
 * Builds a batch whose record has the format of lz4 or snappy, but is not compressed. So the codec's library
 * is not needed.
 */
function storedBatch(name: 'lz4' | 'snappy'): Buffer {
  const plain = ofOneRecord('none')
  const records = plain.subarray(BATCH_HEADER_BYTES)
  const { length } = records
  const around = {
    lz4: [
      Buffer.from(`04224d18604082${length.toString(16).padStart(2, '0')}000080`, 'hex'),
      records,
      Buffer.alloc(4),
    ],
    snappy: [Buffer.from([length, (length - 1) << 2]), records],
  }
  return withRecords(plain, Compression[name], Buffer.concat(around[name]))
}
