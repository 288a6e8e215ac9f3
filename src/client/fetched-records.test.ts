import { expect, test, vi } from 'vitest'
import { readOldMessages } from '../../test/support/fixtures/kafka-log.ts'
import { NodeClock } from '../base/node/node-clock.ts'
import { Decompressor } from '../protocol/decompressor.ts'
import { buildBatch } from '../protocol/record.ts'
import { stampCrc } from '../protocol/record-batch.ts'
import { buildEndTransactionMarker } from '../protocol/record-control.ts'
import { readFetched } from './fetched-records.ts'

async function read(...args: Parameters<typeof readFetched>) {
  const parts = await Array.fromAsync(readFetched(...args))
  return { records: parts.flatMap(({ records }) => records), nextOffset: parts.at(-1)!.nextOffset }
}

const values = async (...args: Parameters<typeof readFetched>) =>
  (await read(...args)).records.map(({ offset, value }) => `${offset} ${value}`)

const batch = (baseOffset: number, texts: string[], options = {}) =>
  buildBatch(
    texts.map(value => ({ value, timestamp: 1 })),
    { baseOffset, ...options },
  )

const transactional = (producerId: number) => ({
  producerId,
  producerEpoch: 0,
  baseSequence: 0,
  isTransactional: true,
})

const marker = (isCommit: boolean, producerId: number, baseOffset: number) =>
  buildEndTransactionMarker({ producerId, producerEpoch: 0, isCommit, coordinatorEpoch: 0 }, 1, {
    baseOffset,
  })

test('returns only records from the requested offset on', async () => {
  const bytes = Buffer.concat([batch(5, ['a', 'b', 'c'], { compression: 'lz4' }), batch(10, ['d'])])
  expect(await values(bytes, 6)).toEqual(['6 b', '7 c', '10 d'])
  expect((await read(bytes, 6)).nextOffset).toBe(11)
})

test('leaves an incomplete last batch for the next response', async () => {
  const whole = batch(0, ['a'])
  const bytes = Buffer.concat([whole, batch(1, ['b']).subarray(0, 65)])
  expect(await read(bytes, 0)).toMatchObject({ nextOffset: 1, records: [{ offset: 0 }] })
})

test('continues after a batch whose last records were removed by compaction', async () => {
  expect((await read(batch(0, ['a'], { lastOffset: 9 }), 0)).nextOffset).toBe(10)
})

test('skips aborted transactions and markers, but not the records of others between them', async () => {
  const bytes = Buffer.concat([
    batch(0, ['aborted'], transactional(7)),
    batch(1, ['committed'], transactional(8)),
    batch(2, ['plain']),
    marker(false, 7, 3),
    batch(4, ['later'], transactional(7)),
    marker(true, 8, 5),
  ])
  expect(await values(bytes, 0, [{ producerId: 7, firstOffset: 0 }])).toEqual([
    '1 committed',
    '2 plain',
    '4 later',
  ])
  expect(await values(bytes, 0)).toEqual(['0 aborted', '1 committed', '2 plain', '4 later'])
  expect((await read(bytes, 0)).nextOffset).toBe(6)
})

test('returns the records before an unreadable batch, and names that batch in the next error', async () => {
  const damaged = batch(1, ['abc', 'def'])
  damaged[damaged.length - 2]! ^= 1
  const deflated = batch(1, ['abc', 'def'], { compression: 'gzip' })
  deflated.fill(0, 70)
  stampCrc(deflated, 0)
  for (const unreadable of [damaged, deflated]) {
    const bytes = Buffer.concat([batch(0, ['good']), unreadable, batch(3, ['later'])])
    expect(await values(bytes, 0)).toEqual(['0 good'])
    expect((await read(bytes, 0)).nextOffset).toBe(1)
    await expect(read(bytes.subarray(batch(0, ['good']).length), 1)).rejects.toThrow(
      /^offsets 1 to 2 cannot be read: .*; reading can continue at 3$/,
    )
  }
})

test.each(['v0', 'v1'])('messages of format %s are refused, not skipped', async name => {
  await expect(read(readOldMessages(name), 0)).rejects.toThrow(new RegExp(`use format ${name}`))
})

test('records before messages of an old format are returned first', async () => {
  const bytes = readOldMessages('v2-then-v1')
  const { records, nextOffset } = await read(bytes, 0)
  expect(records).toHaveLength(3)
  await expect(read(bytes.subarray(109), nextOffset)).rejects.toThrow(/from offset 3 onwards use format v1/)
})

test('decodes many or large records in parts, each with the offset at which the next begins', async () => {
  const large = (offset: number) => batch(offset, ['x'.repeat(600_000)], { compression: 'zstd' })
  const many = batch(0, Array(5_000).fill(''), { compression: 'lz4' })
  const parts = await Array.fromAsync(
    readFetched(Buffer.concat([many, ...[5_000, 5_001, 5_002].map(large)]), 4),
  )
  expect(parts.map(({ records, nextOffset }) => [records[0]!.offset, records.length, nextOffset])).toEqual([
    [4, 4_096, 4_100],
    [4_100, 902, 5_002],
    [5_002, 1, 5_003],
  ])
})

test('decodes only the last headers of a record that has too many', async () => {
  const headers = [...'abc'].map(key => ({ key, value: key === 'a' ? null : key }))
  const { records } = await read(buildBatch([{ value: 'v', timestamp: 1, headers }]), 0, [], {
    headersMax: 2,
  })
  expect(records[0]!.headers.map(({ key, value }) => `${key}=${value}`)).toEqual(['b=b', 'c=c'])
})

test('readers that wait give up a huge batch, hold up nobody, and continue without a gap', async () => {
  const letters = [...'abcdefghij']
  const texts = letters.map(letter => letter.repeat(600_000))
  const bytes = Buffer.concat([batch(0, texts, { compression: 'zstd' }), batch(10, ['k'])])
  const decompressor = new Decompressor(new NodeClock())
  const readers = Array.from({ length: 4 }, () => readFetched(bytes, 0, [], { decompressor }))
  const [first] = await Promise.all(readers.map(reader => reader.next()))
  const open = vi.spyOn(decompressor, 'open')
  const records = [first!.value!, ...(await Array.fromAsync(readers[0]!))].flatMap(part => part.records)
  expect(records.map(({ value }) => value!.toString('utf8', 0, 1))).toEqual([...letters, 'k'])
  expect(Math.max(...records.map(({ value }) => value!.buffer.byteLength))).toBe(600_000)
  expect(open.mock.calls.map(([, at]) => at)).toContain(0)
  for (const reader of readers) await reader.return()
})
