/**
 * @module-tag system
 */
import { execFileSync } from 'node:child_process'
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { PLAIN_RULES } from '../../../test/support/fakes/partition-rules.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { batchOfHeaders, countWalkedItems } from '../../../test/support/fixtures/dense-batches.ts'
import {
  compressedZstdBlock,
  EXACT_STREAM,
  huffmanBlock,
  ONE_BIT_TREE,
  rawZstdBlock,
  zstdFrameOf,
} from '../../../test/support/fixtures/zstd-blocks.ts'
import {
  Compression,
  type CompressionName,
  compress,
  DECOMPRESSION_LIMITS,
} from '../../protocol/compression.ts'
import { buildBatch, readRecords, withRecords } from '../../protocol/record.ts'
import { codecOf, maxTimestampOf, RECORD_COUNT_AT, stampCrc } from '../../protocol/record-batch.ts'
import { findCorruption } from '../../protocol/record-batch-check.ts'
import type { RecordInput } from '../../protocol/record-writer.ts'
import { BatchValidator, type StorageRules } from './batch-validator.ts'
import { ProduceBudget } from './produce-budget.ts'

const NOW = 1_700_000_000_000
const compressions = (Object.keys(Compression) as CompressionName[]).filter(name => name !== 'none')

/**
 * The records of test batches. A compressed `small` batch is decompressed on the event loop, and a `large`
 * one by another thread. For a `medium` one, that depends on the codec.
 */
const sizes = {
  small: records(3, 10),
  medium: records(400, 1_000),
  large: records(400, 100).map(record => ({ ...record, key: Buffer.alloc(11_000) })),
}

function records(count: number, bytes: number): RecordInput[] {
  const random = new SeededRandom(count)
  return Array.from({ length: count }, (_, i) => ({ timestamp: NOW + i, value: random.bytes(bytes) }))
}

const validate = (batch: Buffer, rules: Partial<StorageRules> = {}) =>
  new BatchValidator(new ManualClock()).validate(
    batch,
    { ...PLAIN_RULES, ...rules },
    DECOMPRESSION_LIMITS,
    NOW,
  )

describe.each(compressions)('%s:', compression => {
  test.each(Object.entries(sizes))('corrects a wrong largest timestamp in a %s batch', async (_, given) => {
    for (const wrong of [-1, 5, NOW * 2]) {
      const batch = await validate(buildBatch(given, { compression, maxTimestamp: wrong }))
      expect(maxTimestampOf(batch, 0)).toBe(NOW + given.length - 1)
      expect(findCorruption(batch, 0, batch.length)).toBeUndefined()
      expect(readRecords(batch)).toHaveLength(given.length)
    }
  })

  test.each(Object.entries(sizes))('refuses an unreadable %s batch', async (_, given) => {
    const good = buildBatch(given, { compression })
    const payload = good.subarray(61)
    const broken: [string, Buffer][] = [
      ['no compressed bytes at all', withRecords(good, codecOf(good, 0), Buffer.alloc(0))],
      ['bytes of something else', withRecords(good, codecOf(good, 0), Buffer.alloc(payload.length, 'x'))],
      ['bytes that are cut short', withRecords(good, codecOf(good, 0), payload.subarray(0, -9))],
      ['one record too few', withCount(good, given.length + 1)],
      ['one record too many', withCount(good, given.length - 1)],
      [
        'records of wrong lengths',
        withRecords(good, codecOf(good, 0), compress(codecOf(good, 0), Buffer.alloc(900, 7))),
      ],
    ]
    for (const [what, batch] of broken) {
      const outcome = await settle(() => validate(batch))
      expect(outcome, what).toMatchObject({ error: 'INVALID_RECORD' })
    }
  })

  test('limits the size of each record, and not that of all together', async () => {
    // A record has 7 bytes besides its value.
    const batch = buildBatch([...records(5, 10), ...records(1, 100)], { compression })
    expect(await validate(batch, { decompressedRecordBytesMax: 107 })).toBe(batch)
    const outcome = await settle(() => validate(batch, { decompressedRecordBytesMax: 106 }))
    expect(outcome).toMatchObject({ error: 'INVALID_RECORD' })
  })

  test('checks the timestamps of the records, whatever the header says', async () => {
    const rules = { timestampAfterMaxMs: 1_000 }
    for (const given of Object.values(sizes)) {
      const late = given.map((record, i) => (i === 1 ? { ...record, timestamp: NOW + 5_000 } : record))
      const batch = buildBatch(late, { compression, maxTimestamp: NOW })
      expect(await settle(() => validate(batch, rules))).toMatchObject({ error: 'INVALID_TIMESTAMP' })
    }
  })

  test('converts a batch to the codec of the topic', async () => {
    for (const given of Object.values(sizes)) {
      for (const codec of Object.values(Compression)) {
        const batch = await validate(buildBatch(given, { compression }), { codec, batchBytesMax: 8 << 20 })
        expect(codecOf(batch, 0)).toBe(codec)
        expect(readRecords(batch).map(({ value }) => value)).toEqual(given.map(({ value }) => value))
      }
    }
  })
})

test('validates small batches at once, and large ones in another thread', () => {
  for (const compression of compressions) {
    expect(validate(buildBatch(sizes.small, { compression }))).toBeInstanceOf(Buffer)
    const medium = validate(buildBatch(sizes.medium, { compression }))
    expect(medium).toBeInstanceOf(compression === 'gzip' ? Promise : Buffer)
    expect(validate(buildBatch(sizes.large, { compression }))).toBeInstanceOf(Promise)
  }
  const zeros = buildBatch([{ value: Buffer.alloc(900_000) }], { compression: 'zstd' })
  expect(zeros.length).toBeLessThan(1_000)
  expect(validate(zeros)).toBeInstanceOf(Promise)
})

test.each(['snappy', 'lz4', 'zstd'] as const)(
  '%s: a medium batch is validated at once unless its topic must compress it',
  compression => {
    const batch = buildBatch(sizes.medium, { compression })
    expect(validate(batch, { codec: Compression[compression] }) === batch).toBe(true)
    expect(validate(batch, { checkRecords: () => undefined }) === batch).toBe(true)
    expect(validate(batch, { codec: Compression.none })).toBeInstanceOf(Buffer)
  },
)

test.each([10, 40])("the time of a topic's check ends the turn for %i small batches", async count => {
  const clock = new ManualClock()
  const checkRecords = vi.fn(() => undefined)
  vi.spyOn(clock, 'mono').mockImplementation(() => 3 * checkRecords.mock.calls.length)
  const validator = new BatchValidator(clock)
  const batch = buildBatch(sizes.small)
  const all = Array.from({ length: count }, () =>
    validator.validate(batch, { ...PLAIN_RULES, checkRecords }, DECOMPRESSION_LIMITS, NOW),
  )
  expect(checkRecords).toHaveBeenCalledTimes(3)
  for (const valid of all) expect(await valid).toBe(batch)
})

test.each(compressions)(
  "%s: a topic's check keeps its records while other batches are validated",
  compression => {
    const kept: Buffer[] = []
    const checkRecords = (seen: Buffer) => void kept.push(seen)
    void validate(buildBatch(sizes.small, { compression }), { checkRecords })
    void validate(buildBatch(records(5, 20), { compression }))
    expect(kept).toEqual([buildBatch(sizes.small).subarray(61)])
  },
)

test.each(Object.entries(sizes))(
  'lz4: a %s batch with linked blocks is stored with independent ones, which Java can read',
  async (_, given) => {
    const independent = buildBatch(given, { compression: 'lz4' })
    const frame = Buffer.concat([Buffer.from('04224d184040c0', 'hex'), independent.subarray(61 + 7)])
    for (const codec of [undefined, Compression.lz4]) {
      const stored = await validate(withRecords(independent, Compression.lz4, frame), { codec })
      expect(stored.equals(independent)).toBe(true)
    }
  },
)

test.each(Object.entries(sizes))('zstd: refuses a %s batch with bytes after its frame', async (_, given) => {
  const good = buildBatch(given, { compression: 'zstd' })
  for (const extra of [1, 12]) {
    const padded = withRecords(
      good,
      Compression.zstd,
      Buffer.concat([good.subarray(61), Buffer.alloc(extra)]),
    )
    for (const codec of [undefined, Compression.none]) {
      const outcome = await settle(() => validate(padded, { codec }))
      expect(Buffer.isBuffer(outcome)).toBe(false)
      expect(outcome).toMatchObject({ error: 'INVALID_RECORD' })
    }
  }
})

test.each(['gzip', 'snappy'] as const)(
  '%s: refuses a batch in two parts, which librdkafka cannot read',
  async name => {
    for (const given of Object.values(sizes)) {
      const plain = buildBatch(given)
      const parts = [plain.subarray(61, 70), plain.subarray(70)].map(part =>
        compress(Compression[name], part),
      )
      const outcome = await settle(() =>
        validate(withRecords(plain, Compression[name], Buffer.concat(parts))),
      )
      expect(Buffer.isBuffer(outcome)).toBe(false)
      expect(outcome).toMatchObject({ error: 'INVALID_RECORD' })
    }
  },
)

test.each([2, 8])(
  'zstd: a consumer can read %i copies of a record that lie beyond the window',
  async count => {
    const value = new SeededRandom(1).bytes(600_000)
    const plain = buildBatch(Array.from({ length: count }, () => ({ timestamp: NOW, value })))
    const frame = zstdCompressSync(plain.subarray(61), { params: { [constants.ZSTD_c_contentSizeFlag]: 0 } })
    frame[5] = 0x38 // 128 KiB
    expect(() => zstdDecompressSync(frame)).toThrow()
    const stored = await validate(withRecords(plain, Compression.zstd, frame))
    expect(findCorruption(stored, 0, stored.length)).toBeUndefined()
    expect(zstdDecompressSync(stored.subarray(61)).equals(plain.subarray(61))).toBe(true)
  },
)

test.each(Object.entries(sizes))(
  'gzip: a %s batch cannot hide other bytes around its member',
  async (_, given) => {
    const good = buildBatch(given, { compression: 'gzip' })
    const member = good.subarray(61)
    const afterEmpty = [compress(Compression.gzip, Buffer.alloc(0)), member]
    const withForgedEnd = [member, Buffer.alloc(1), member.subarray(-8)]
    for (const parts of [afterEmpty, withForgedEnd]) {
      const outcome = await settle(() => validate(withRecords(good, Compression.gzip, Buffer.concat(parts))))
      expect(Buffer.isBuffer(outcome)).toBe(false)
      expect(outcome).toMatchObject({ error: 'INVALID_RECORD' })
    }
  },
)

test.each([
  ['name', 8],
  ['comment', 16],
])('gzip: refuses a %s that is too long for Go', async (_, flag) => {
  for (const given of Object.values(sizes)) {
    const good = buildBatch(given, { compression: 'gzip' })
    const withText = (length: number) => {
      const text = Buffer.from(`${'a'.repeat(length)}\0`)
      const member = Buffer.concat([good.subarray(61, 71), text, good.subarray(71)])
      member[3] = flag
      return settle(() => validate(withRecords(good, Compression.gzip, member)))
    }
    expect(Buffer.isBuffer(await withText(511))).toBe(true)
    const outcome = await withText(512)
    expect(Buffer.isBuffer(outcome)).toBe(false)
    expect(outcome).toMatchObject({ error: 'INVALID_RECORD' })
  }
})

test('lz4: refuses a last token with a match length, which Go cannot read', async () => {
  const plain = buildBatch([{ timestamp: NOW, value: Buffer.from('a') }])
  const withToken = (token: string) => {
    const frame = Buffer.from(`04224d1860408209000000${token}${plain.toString('hex', 61)}00000000`, 'hex')
    return settle(() => validate(withRecords(plain, Compression.lz4, frame)))
  }
  expect(Buffer.isBuffer(await withToken('80'))).toBe(true)
  expect(await withToken('81')).toMatchObject({ error: 'INVALID_RECORD' })
})

test('gzip: a record may itself contain gzip members', async () => {
  const empty = compress(Compression.gzip, Buffer.alloc(0))
  const plain = buildBatch([{ timestamp: NOW, value: Buffer.concat([empty, empty]) }])
  const batch = withRecords(plain, Compression.gzip, compress(Compression.gzip, plain.subarray(61), 0))
  expect(await validate(batch)).toBe(batch)
})

test('zstd: accepts a skippable frame after the records', async () => {
  const good = buildBatch(sizes.small, { compression: 'zstd' })
  const frames = Buffer.concat([good.subarray(61), Buffer.from('502a4d1801000000ff', 'hex')])
  const batch = withRecords(good, Compression.zstd, frames)
  expect(await validate(batch)).toBe(batch)
})

test('a batch that comes too late for its turn gets the same verdict in a later one', async () => {
  const validator = new BatchValidator(new ManualClock())
  const batch = buildBatch(sizes.medium, { compression: 'lz4' })
  const check = (rules: StorageRules) => validator.validate(batch, rules, DECOMPRESSION_LIMITS, NOW)
  const all = Array.from({ length: 12 }, () => check(PLAIN_RULES))
  expect(all.at(-1)).toBeInstanceOf(Promise)
  await expect(check({ ...PLAIN_RULES, requireKeys: true })).rejects.toThrow('key')
  for (const valid of all) expect(await valid).toBe(batch)
})

test.each([8, 40])('%i dense batches of a request span turns, however fast the machine is', async length => {
  const validator = new BatchValidator(new ManualClock())
  const batch = batchOfHeaders(125_000)
  const budget = new ProduceBudget(length * batch.length)
  const check = () => validator.validate(batch, PLAIN_RULES, DECOMPRESSION_LIMITS, Date.now(), budget)
  const { items, itemsMax } = await countWalkedItems(() => Promise.all(Array.from({ length }, check)))
  expect(items).toBeGreaterThan(length * 125_000)
  expect(itemsMax).toBeLessThan(5 * 125_000)
})

test('batches that still wait when their client disconnects are not decompressed', async () => {
  const validator = new BatchValidator(new ManualClock())
  const batch = batchOfHeaders(400_000)
  const client = { isClosed: false }
  const { items } = await countWalkedItems(async () => {
    const all = Array.from({ length: 50 }, () =>
      validator.validate(
        batch,
        PLAIN_RULES,
        DECOMPRESSION_LIMITS,
        Date.now(),
        new ProduceBudget(batch.length, client),
      ),
    )
    await Promise.race(all)
    client.isClosed = true
    await Promise.allSettled(all)
  })
  expect(items).toBeLessThan(5 * 400_000)
})

test('an error for a batch that decompresses beyond the limit names the limit', async () => {
  const bomb = buildBatch([{ value: Buffer.alloc(3 << 20) }], { compression: 'zstd' })
  const limits = { ...DECOMPRESSION_LIMITS, outputBytesMax: 1 << 20 }
  const outcome = await settle(() =>
    new BatchValidator(new ManualClock()).validate(bomb, PLAIN_RULES, limits, NOW),
  )
  expect(outcome).toMatchObject({ error: 'INVALID_RECORD' })
  expect(String(outcome)).toContain('loggerhead.decompressed.batch.max.bytes')
})

test('refuses a batch that is too large in the codec of the topic', async () => {
  const batch = buildBatch([{ value: Buffer.alloc(900_000) }], { compression: 'zstd' })
  const rules = { codec: Compression.none, batchBytesMax: 100_000 }
  expect(await settle(() => validate(batch, rules))).toMatchObject({ error: 'MESSAGE_TOO_LARGE' })
})

test('refuses such a batch before it copies the records', async () => {
  const batch = buildBatch(sizes.large, { compression: 'zstd' })
  const { length } = buildBatch(sizes.large)
  const convert = (batchBytesMax: number) => validate(batch, { codec: Compression.none, batchBytesMax })
  const allocate = vi.spyOn(Buffer, 'allocUnsafeSlow')
  onTestFinished(() => allocate.mockRestore())
  await expect(convert(length - 1)).rejects.toMatchObject({ error: 'MESSAGE_TOO_LARGE' })
  expect(allocate).not.toHaveBeenCalledWith(length)
  await convert(length)
  expect(allocate).toHaveBeenCalledWith(length)
})

function withCount(batch: Buffer, count: number): Buffer {
  const changed = Buffer.from(batch)
  changed.writeInt32BE(count, RECORD_COUNT_AT)
  stampCrc(changed, 0)
  return changed
}

/** Returns the result of `run`, or the error that it throws or rejects with. */
async function settle(run: () => unknown): Promise<unknown> {
  try {
    return await run()
  } catch (error) {
    return error
  }
}

/** Uses another process, because the checker is loaded once. `--jitless` could not load TypeScript. */
function validateWithoutWebAssembly(batch: Buffer, checksRecords: boolean): Buffer {
  const urlOf = (path: string) => JSON.stringify(new URL(path, import.meta.url))
  const script = `
    import { buffer } from 'node:stream/consumers'
    import { ManualClock } from ${urlOf('../../../test/support/fakes/manual-clock.ts')}
    import { PLAIN_RULES } from ${urlOf('../../../test/support/fakes/partition-rules.ts')}
    import { DECOMPRESSION_LIMITS } from ${urlOf('../../protocol/compression.ts')}
    import { BatchValidator } from ${urlOf('./batch-validator.ts')}
    delete globalThis.WebAssembly
    const rules = { ...PLAIN_RULES, checkRecords: ${checksRecords} ? () => {} : undefined }
    const batch = await buffer(process.stdin)
    const validator = new BatchValidator(new ManualClock())
    process.stdout.write(await validator.validate(batch, rules, DECOMPRESSION_LIMITS, ${NOW}))`
  return execFileSync(process.execPath, ['--input-type=module', '--eval', script], { input: batch })
}

describe.each([
  ['in shared memory', 0, {}],
  ["for a topic's check", 0, { checkRecords: () => undefined }],
  ['in steps', 200, {}],
])('zstd blocks that are validated %s:', (_, paddingBlocks, rules) => {
  /** Returns a batch of one record, whose value ends with the content of some blocks. */
  function batchWith(blocks: string, contentBytes: number): Buffer {
    const value = Buffer.alloc(paddingBlocks * 500 + contentBytes)
    const plain = buildBatch([{ timestamp: NOW, key: Buffer.alloc(60_000), value }])
    const head = rawZstdBlock(plain.subarray(61, -value.length - 1))
    const padding = rawZstdBlock(Buffer.alloc(500)).repeat(paddingBlocks)
    const frame = zstdFrameOf(head + padding + blocks + rawZstdBlock(plain.subarray(-1)), plain.length - 61)
    return withRecords(plain, Compression.zstd, frame)
  }
  const streams = Array<string>(4).fill(EXACT_STREAM)
  const withLastByte = (stream: number, byte: string, tree = ONE_BIT_TREE) =>
    huffmanBlock(512, tree, streams.with(stream, EXACT_STREAM.slice(0, -2) + byte))
  const intact = withLastByte(0, '01')

  async function expectRefused(batch: Buffer): Promise<void> {
    const outcome = await settle(() => validate(batch, rules))
    expect(Buffer.isBuffer(outcome)).toBe(false)
    expect(outcome).toMatchObject({ error: 'INVALID_RECORD', message: expect.stringContaining('zstd: ') })
  }

  test('accepts Huffman streams that end with their last literal', async () => {
    const batch = batchWith(
      intact + huffmanBlock(512, '', streams) + huffmanBlock(128, '', [EXACT_STREAM]),
      1_152,
    )
    expect(await validate(batch, rules)).toBe(batch)
  })

  test('recompresses a batch if WebAssembly is not there to check its streams', async () => {
    const batch = batchWith(withLastByte(0, '02'), 512)
    const stored = validateWithoutWebAssembly(batch, 'checkRecords' in rules)
    expect(readRecords(stored)).toEqual(readRecords(batch))
    expect(codecOf(stored, 0)).toBe(Compression.zstd)
    expect(await validate(stored)).toBe(stored)
  })

  test('refuses a block that expands beyond 128 KiB, as some consumers and Node 26.15 do', async () => {
    await expectRefused(batchWith(compressedZstdBlock('00 02 54 00 00 34 0000000001'), 131_078))
  })

  test.each([
    ['a spare bit in the first stream', withLastByte(0, '02'), 512],
    ['a spare bit in the second stream', withLastByte(1, '02'), 512],
    ['a spare bit in the third stream', withLastByte(2, '02'), 512],
    ['a spare bit in the fourth stream', withLastByte(3, '02'), 512],
    ['a stream that lacks bits', withLastByte(1, ''), 512],
    ['a stream without an end mark', withLastByte(2, '00'), 512],
    ['a spare bit in a block that reuses a tree', intact + withLastByte(0, '02', ''), 1_024],
    ['weights that end within a symbol', huffmanBlock(19, '05 f039b25805', ['bcf62f03']), 19],
    ['a code of 12 bits', huffmanBlock(1, '8b cba987654321', ['03']), 1],
    ['an FSE table of one symbol', compressedZstdBlock('00 01 94 f003 00 00 20'), 3],
    ['an FSE table in the last three bytes', compressedZstdBlock('00 01 58 00 00 103f 20'), 3],
    ['a count of no sequences in two bytes', compressedZstdBlock('00 8000'), 0],
    ['a compressed block of two bytes', compressedZstdBlock('00 00'), 0],
    ['a compressed block of 128 KiB', compressedZstdBlock(`ccff1f ${'61'.repeat(131_068)} 00`), 131_068],
  ])('refuses %s, as some consumers do, but reads it once stored', async (_, blocks, contentBytes) => {
    const batch = batchWith(blocks, contentBytes)
    expect(readRecords(batch)).toHaveLength(1)
    await expectRefused(batch)
  })
})
