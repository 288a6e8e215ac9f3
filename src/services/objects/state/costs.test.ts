/**
 * Counts the work of a bucket's operations at two sizes. It must not grow with what they do not show.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { MemoryBucket } from '../../../../test/support/fakes/memory-bucket.ts'
import { readContent } from '../store/blob-reader.ts'
import { CHUNK_BYTES } from './model.ts'

const idOf = (number: number) => number.toString(16).padStart(32, '0')
const blobOf = (number: number) => ({
  content: { id: idOf(number), size: 1, etag: '' },
  data: Buffer.of(number),
})
const object = { key: 'a', cause: { user: 'ann' }, headers: {}, via: 'Put' } as const

async function withParts(count: number) {
  const bucket = new MemoryBucket()
  const address = { key: 'a', uploadId: idOf(0) }
  await bucket.write('createUpload', { ...address, headers: {}, initiator: 'ann' })
  for (let partNumber = 1; partNumber <= count; partNumber++)
    await bucket.write('putPart', { ...address, ...blobOf(partNumber), partNumber })
  const blobIds = Array.from({ length: count }, (_, at) => idOf(at + 1))
  const { version } = await bucket.write('completeUpload', { ...object, ...address, etag: '', blobIds })
  return { bucket, content: version.content }
}

test('a page of 100 prefixes costs the same above 1,000 and above 100,000 keys', async () => {
  const costOf = (count: number) => {
    const bucket = new MemoryBucket()
    const value = Buffer.from('{}')
    for (let at = 0; at < count; at++)
      bucket.set(`c${100 + Math.floor((at * 100) / count)}/${1e6 + at}`, value)
    const list = () => bucket.read('listObjects', { delimiter: '/', max: 1_000 })
    return bucket.count(async () => expect((await list()).prefixes).toHaveLength(100))
  }
  expect(await costOf(100_000)).toEqual(await costOf(1_000))
})

test('a PUT and the deletion of the newest version cost the same with 10 and with 10,000 versions', async () => {
  const costOf = async (count: number) => {
    const bucket = new MemoryBucket()
    await bucket.write('configure', { kind: 'versioning', value: 'Enabled' })
    for (let at = 0; at < count; at++) await bucket.write('putObject', { ...object, ...blobOf(at) })
    return bucket.count(async () => {
      const { versionId } = await bucket.write('putObject', { ...object, ...blobOf(count) })
      await bucket.write('deleteObject', { ...object, versionId })
    })
  }
  expect(await costOf(10_000)).toEqual(await costOf(10))
})

test('a range and a deletion cost the same with 10 and with 10,000 parts, and the sweep takes small steps', async () => {
  const costOf = async (count: number) => {
    const { bucket, content } = await withParts(count)
    const cost = await bucket.count(async () => {
      const range = await Array.fromAsync(readContent(bucket, content, count - 3, count - 1))
      expect(range).toEqual([Buffer.of(count - 2), Buffer.of(count - 1)])
      await bucket.write('deleteObject', object)
    })
    await expectSmallSweeps(bucket)
    return cost
  }
  expect(await costOf(10_000)).toEqual(await costOf(10))
})

test('the deletion of an object of 5,000 chunks writes two records, and the sweep takes small steps', async () => {
  const bucket = new MemoryBucket()
  const { content, data } = blobOf(1)
  for (let chunk = 0; chunk < 4_999; chunk++)
    await bucket.write('writeChunk', { id: content.id, chunk, data })
  await bucket.write('putObject', { ...object, content: { ...content, size: 5_000 * CHUNK_BYTES }, data })
  expect(await bucket.count(() => bucket.write('deleteObject', object))).toMatchObject({ records: 2 })
  await expectSmallSweeps(bucket)
})

async function expectSmallSweeps(bucket: MemoryBucket): Promise<void> {
  while (bucket.keys.length > 0) {
    const { records, entries } = await bucket.count(() => bucket.write('sweep', {}))
    expect(records).toBeGreaterThan(0)
    expect(Math.max(records, entries)).toBeLessThan(600)
  }
}
