/**
 * @module-tag system
 */

import { expect, test, vi } from 'vitest'
import { ManualClock } from '../../../../../test/support/fakes/manual-clock.ts'
import { MemoryBucket } from '../../../../../test/support/fakes/memory-bucket.ts'
import { SeededRandom } from '../../../../../test/support/fakes/seeded-random.ts'
import type { WritePart } from '../../../../base/http/http.ts'
import { OwnerQuota } from '../../../../base/owner-quota.ts'
import { SchedulingGroup } from '../../../../base/scheduling/scheduling-group.ts'
import { chunkKey } from '../../state/keys.ts'
import type { BucketLog } from '../../state/machine.ts'
import { CHUNK_BYTES } from '../../state/model.ts'
import { BlobWriter } from '../../store/blob-writer.ts'
import type { S3Call } from '../operation.ts'
import { copyOperations } from './copies.ts'
import { downloadOperations } from './downloads.ts'

/** Stores an object. The bucket counts its views, and opens them when `gate` resolves. */
async function setUp(lostChunk?: number, chunks = 3) {
  const [memory, clock, gone] = [new MemoryBucket(), new ManualClock(), new AbortController()]
  const fixture = { views: 0, gate: Promise.resolve(), clock, gone, sent: '' }
  const open = async () => {
    await fixture.gate
    fixture.views++
    return { read: memory.read, close: () => fixture.views-- }
  }
  const bucket = { write: memory.write, open } as unknown as BucketLog
  const blobWriter = new BlobWriter(new SeededRandom(1))
  const { version } = await blobWriter.write(
    undefined,
    bucket,
    [Buffer.alloc(chunks * CHUNK_BYTES)],
    ({ data, ...blob }) =>
      bucket.write('putObject', {
        key: 'k',
        content: { ...blob, etag: '' },
        data,
        headers: {},
        via: 'Put',
        cause: {},
      }),
  )
  if (lostChunk !== undefined)
    memory.set(chunkKey(version.content.id, lostChunk).toString('latin1'), undefined)
  const call = {
    host: {
      clock,
      backgroundWork: new SchedulingGroup(clock, 'background'),
      auth: { accessKeys: { areNeeded: () => true } },
    },
    blobWriter,
    downloads: new OwnerQuota(),
    principal: { user: 'alice' },
    buckets: { find: async () => bucket },
    bucket: async () => bucket,
    hasRight: () => true,
    authorize: async () => {},
    key: 'k',
    query: new Map(),
    headers: new Map([['x-amz-copy-source', 'other/k']]),
    cause: {},
    signal: gone.signal,
  } as unknown as S3Call
  const write: WritePart = async part => {
    if (typeof part === 'string') fixture.sent += part
  }
  const drain = ({ body }: { body?: unknown }) => (body as (write: WritePart) => Promise<void>)(write)
  return Object.assign(fixture, { call, drain })
}

test('a download closes its view if a chunk is lost or its client goes, and fails early if it can', async () => {
  const [first, last, left] = [await setUp(0), await setUp(2), await setUp(2)]
  const get = downloadOperations[0]!.handle
  await expect(get(first.call)).rejects.toMatchObject({ code: 'InternalError' })
  await expect(last.drain(await get(last.call))).rejects.toMatchObject({ code: 'InternalError' })
  const response = await get(left.call)
  expect(left.views).toBe(1)
  left.gone.abort()
  await left.drain(response)
  expect([first.views, last.views, left.views]).toEqual([0, 0, 0])
})

test('beside many others, a download that nobody reads holds one chunk, and no shared memory', async () => {
  const { call } = await setUp(undefined, 5)
  const reads = vi.spyOn(await (await call.bucket()).open(), 'read')
  const bucket = { open: async () => ({ read: reads, close() {} }) } as unknown as BucketLog
  const readsOfStalled = async () => {
    const { body } = await downloadOperations[0]!.handle({ ...call, bucket: async () => bucket })
    reads.mockClear()
    const { promise, resolve } = Promise.withResolvers<unknown>()
    let parts = 0
    void (body as (write: WritePart) => Promise<void>)(async part => {
      if (++parts === 2) await new Promise(() => resolve(part))
    })
    expect(Buffer.isBuffer(await promise)).toBe(true)
    return reads.mock.calls.length
  }
  for (let i = 0; i < 32; i++) expect(await readsOfStalled()).toBe(3)
  expect(await readsOfStalled()).toBe(1)
})

test('a broker streams 1,000 downloads at a time', async () => {
  const { call, drain } = await setUp()
  call.downloads.add(undefined, 999)
  const get = () => downloadOperations[0]!.handle(call)
  const last = await get()
  await expect(get()).rejects.toMatchObject({ code: 'SlowDown' })
  await drain(last)
  expect(call.downloads.used).toBe(999)
})

test('a broker takes 1,000 uploads at a time', async () => {
  const { call } = await setUp()
  const [bucket, gate] = [await call.bucket(), Promise.withResolvers<void>()]
  const upload = () => call.blobWriter.write(undefined, bucket, [], () => gate.promise)
  const stalled = Array.from({ length: 1_000 }, upload)
  const refused = expect(upload()).rejects.toMatchObject({ code: 'SlowDown' })
  gate.resolve()
  await Promise.all([...stalled, refused])
  await upload()
})

test.each([
  ['result', undefined, 'CopyObjectResult'],
  ['error', 2, 'Error><Code>InternalError'],
])('a long copy sends status 200, then spaces, and then its %s', async (_, lostChunk, element) => {
  const fixture = await setUp(lostChunk)
  const gate = Promise.withResolvers<void>()
  fixture.gate = gate.promise
  const answering = copyOperations[0]!.handle(fixture.call)
  await fixture.clock.advance(20_000)
  expect((await answering).status).toBe(200)
  const draining = fixture.drain(await answering)
  await fixture.clock.advance(40_000)
  gate.resolve()
  await draining
  expect(fixture.sent).toMatch(RegExp(`^<\\?xml [^>]*> {2}\n<${element}`))
  expect([fixture.views, fixture.clock.timers]).toEqual([0, 0])
})

test('one user cannot take all downloads, or all uploads', async () => {
  const { call } = await setUp()
  const [bucket, gate] = [await call.bucket(), Promise.withResolvers<void>()]
  const get = (user: string) => downloadOperations[0]!.handle({ ...call, principal: { user, host: '' } })
  const upload = (user: string) => call.blobWriter.write(user, bucket, [], () => gate.promise)
  call.downloads.add('alice', 800)
  await expect(get('alice')).rejects.toMatchObject({ code: 'SlowDown' })
  expect((await get('bob')).status).toBe(200)
  const uploads = Promise.allSettled([...Array(801).fill('alice'), 'bob'].map(upload))
  gate.resolve()
  expect((await uploads).slice(-3).map(({ status }) => status)).toEqual([
    'fulfilled',
    'rejected',
    'fulfilled',
  ])
})
