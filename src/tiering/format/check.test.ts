import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryObjectStore } from '../../../test/support/fakes/memory-object-store.ts'
import { buildBatch } from '../../protocol/record.ts'
import { listStoredPartitions, listStoredTopics } from './catalog.ts'
import { checkRemotePartition } from './check.ts'
import { DeleteDelay } from './delete-delay.ts'
import type { RemoteManifest } from './manifest.ts'
import { ManifestBuilder } from './manifest-builder.ts'
import { pageName, pieceName, topicPrefix } from './names.ts'
import { PieceBuilder } from './piece.ts'
import { RemoteMetadataCache, RemotePartition } from './remote-partition.ts'
import { deleteDropped, sweepOrphans } from './sweep.ts'

const ID = 'A'.repeat(22)
const origin = {
  clusterId: '',
  topic: 'orders',
  topicId: ID,
  partition: 0,
  partitionCount: 1,
  configs: [],
  retention: [],
}

async function commit(draft: ManifestBuilder): Promise<RemoteManifest> {
  const manifest = await draft.write(origin)
  await draft.archive.putMark(manifest.id)
  return manifest
}

/** Writes a partition with one record in each piece. */
async function fill(pieces: number) {
  const store = new MemoryObjectStore(new ManualClock())
  const archive = new RemotePartition(store, topicPrefix('orders', ID), 0, new RemoteMetadataCache())
  const draft = new ManifestBuilder(archive, undefined, `1-${'0'.repeat(16)}`, () => 0)
  for (let baseOffset = 0; baseOffset < pieces; baseOffset++) {
    const built = new PieceBuilder(baseOffset)
    built.add(buildBatch([{ value: 'x', timestamp: 0 }], { baseOffset }))
    draft.append(await draft.put(built, []))
  }
  return { store, archive, manifest: await commit(draft) }
}

test('a missing piece is damage, unless a broker has dropped it during the check', async () => {
  const { store, archive, manifest } = await fill(3)
  const [expired, lost] = manifest.pieces
  const get = store.get.bind(store)
  store.get = async (name, range) => {
    if (name.endsWith(pieceName(expired!))) {
      const draft = new ManifestBuilder(archive, manifest, `2-${'0'.repeat(16)}`, () => 0)
      await draft.dropBelow(1)
      await commit(draft)
      await archive.delete(pieceName(expired!))
    }
    return get(name, range)
  }
  await archive.delete(pieceName(lost!))
  expect(await checkRemotePartition(archive, { isQuick: false, onBytes() {} })).toMatchObject([
    { kind: 'damage', span: { startOffset: 1, endOffset: 2 } },
  ])
})

test('a quick check follows the pages, and downloads no piece that has the right size', {
  tags: 'system',
}, async () => {
  const { store, archive, manifest } = await fill(1_200)
  await archive.delete(pieceName({ id: manifest.id, startOffset: 7 }))
  const findings = await checkRemotePartition(archive, { isQuick: true, onBytes() {} })
  expect(findings).toMatchObject([{ span: { startOffset: 7 } }])
  expect(store.requests.get).toBe(2) // the page, and the missing piece
})

test('a damaged page leaves the store with its pieces once its offsets are deleted', {
  tags: 'system',
}, async () => {
  const { store, archive, manifest } = await fill(1_100)
  await archive.put(pageName(manifest.pages[0]!), [Buffer.from('junk')])
  const draft = new ManifestBuilder(archive, manifest, `2-${'0'.repeat(16)}`, () => 0)
  await draft.dropBelow(1_000)
  const trimmed = await commit(draft)
  for (const dropped of trimmed.dropped) await deleteDropped(archive, dropped)
  const delay = new DeleteDelay(new ManualClock(), () => 0)
  await sweepOrphans(archive, trimmed, delay)
  await sweepOrphans(archive, trimmed, delay)
  expect([...store.objects.keys()].filter(name => name.endsWith('.log'))).toHaveLength(100)
})

test('a sweep deletes the orphans of its version, but no upload that waits to be accepted', async () => {
  const { store, archive, manifest } = await fill(1)
  const [orphan, upload] = [1, 2].map(version =>
    pieceName({ id: `${version}-${'f'.repeat(16)}`, startOffset: 1 }),
  )
  for (const name of [orphan!, upload!]) await archive.put(name, [Buffer.from('records')])
  const delay = new DeleteDelay(new ManualClock(), () => 0)
  await sweepOrphans(archive, manifest, delay)
  await sweepOrphans(archive, manifest, delay)
  const names = Array.from(store.objects.keys(), path => path.split('/').at(-1))
  expect(names).toContain(upload)
  expect(names).not.toContain(orphan)
})

test('finds topics and partitions with a number of requests that does not grow with the pieces', async () => {
  const requestsFor = async (pieces: number) => {
    const store = new MemoryObjectStore(new ManualClock())
    for (const topic of ['orders', 'orders-1'])
      for (const partition of [1, 10, 2])
        for (let i = 0; i < pieces; i++) await store.put(`${topicPrefix(topic, ID)}${partition}/${i}`, [])
    await store.put('topics/README', [])
    const topics = await listStoredTopics(store)
    expect(topics.map(({ name }) => name)).toEqual(['orders', 'orders-1'])
    const partitions = await listStoredPartitions(store, topics[0]!, new RemoteMetadataCache())
    expect(partitions.map(({ partition }) => partition)).toEqual([1, 2, 10])
    return store.requests.list
  }
  expect(await requestsFor(400)).toBe(await requestsFor(100))
})

test('a mark without its objects is damage, with a hint that a purge can leave one', async () => {
  const { store } = await fill(1)
  const archive = new RemotePartition(store, topicPrefix('orders', ID), 0, new RemoteMetadataCache())
  for (const name of store.objects.keys()) if (!name.includes('marks/')) store.objects.delete(name)
  expect(await checkRemotePartition(archive, { isQuick: true, onBytes() {} })).toMatchObject([
    { kind: 'damage', reason: expect.stringContaining('only its mark remains') },
  ])
})
