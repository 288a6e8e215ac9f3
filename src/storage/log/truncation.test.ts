import { expect, test } from 'vitest'
import {
  FOLDER,
  linesOf,
  type OneLog,
  openOneLog,
  readAll,
  segmentFiles,
} from '../../../test/support/fixtures/one-log.ts'
import { replaceFile } from '../../base/disk.ts'
import { buildBatch } from '../../protocol/record.ts'
import { formatProducerSnapshot } from './producers/producer-snapshot.ts'
import { segmentName } from './segment-names.ts'

/** Opens a log whose records are committed only by `commitTo`, as if there were other replicas. */
async function openShared(options: { directBytes?: number; cacheBytes?: number } = {}): Promise<OneLog> {
  const one = await openOneLog({ segmentBytes: 400 }, options)
  one.log.onLanded = () => {}
  return one
}

function put({ log }: OneLog, key: string) {
  return log.append(buildBatch([{ key, value: 'x'.repeat(60) }]), log.term).flight
}

const keysOf = async ({ log }: OneLog) => (await readAll(log)).map(({ key }) => String(key))

test('the producer of a replaced record gets an error, even if another record is committed at its offset', async () => {
  const one = await openShared()
  const replaced = put(one, 'old')
  await replaced.landed
  const answer = replaced.committed.then(
    () => 'stored',
    () => 'refused',
  )
  await one.log.truncateTo(0)
  one.log.beginTerm(1)
  await put(one, 'new').landed
  one.log.commitTo(1)
  expect(await answer).toBe('refused')
  expect(await keysOf(one)).toEqual(['new'])
})

test.each([{}, { directBytes: 1 }, { cacheBytes: 1 << 20 }])(
  'readers never get a replaced record (with %j)',
  async options => {
    const one = await openShared(options)
    for (const key of ['a', 'b', 'c', 'd', 'e', 'f', 'g']) await put(one, key).landed
    one.log.commitTo(2)
    // Reads the committed part. The log then reads the following batches ahead.
    const slice = await one.log.read(0, 1, 2, true)
    for (const ref of slice.refs) ref.release()
    await one.log.truncateTo(2)
    expect(one.log.endOffset).toBe(2)
    one.log.beginTerm(one.log.term + 1)
    for (const key of ['C', 'D', 'E']) await put(one, key).landed
    one.log.commitTo(5)
    expect(await keysOf(one)).toEqual(['a', 'b', 'C', 'D', 'E'])
  },
)

test('a replaced record does not reappear after a power cut', async () => {
  const one = await openShared()
  for (const key of ['a', 'b', 'c', 'd', 'e']) await put(one, key).landed
  await one.log.truncateTo(3)
  const again = await openOneLog({}, { disk: one.disk.crash() })
  expect(again.log.damage).toBeUndefined()
  expect(linesOf(await readAll(again.log)).map(line => line.slice(0, 3))).toEqual(['0 a', '1 b', '2 c'])
})

test('committed records cannot be truncated', async () => {
  const one = await openShared()
  for (const key of ['a', 'b']) await put(one, key).landed
  one.log.commitTo(2)
  await expect(one.log.truncateTo(1)).rejects.toThrow('is committed up to 2')
})

test('only whole flights are committed, and never more than has landed', async () => {
  const one = await openShared()
  const flights = [put(one, 'a'), put(one, 'b')] // written together
  one.log.commitTo(2)
  expect(one.log.committedEnd).toBe(0)
  await Promise.all(flights.map(({ landed }) => landed))
  one.log.commitTo(1)
  expect(one.log.committedEnd).toBe(0)
  one.log.commitTo(9)
  expect(one.log.committedEnd).toBe(2)
})

test('a log that is removed while its truncation waits for the disk does no harm', async () => {
  const one = await openShared()
  for (const key of ['a', 'b', 'c']) await put(one, key).landed
  const write = Promise.withResolvers<void>()
  one.disk.fail({ on: 'write', path: 'journal', wait: () => write.promise })
  put(one, 'd').committed.catch(() => {})
  const truncated = one.log.truncateTo(1).catch((error: Error) => error.message)
  const removed = one.directory.removeLog(one.log.identity)
  write.resolve()
  await removed
  expect(await truncated).toContain('is closed')
  expect(one.directory.isOffline).toBe(false)
})

test.each(['.index', '.timeindex'])(
  'a truncation that finds no room for the %s can be repeated, and the directory stays online',
  async path => {
    const one = await openOneLog({ indexIntervalBytes: 1 })
    one.log.onLanded = () => {}
    for (const key of ['a', 'b', 'c']) await put(one, key).landed
    one.disk.fail({ on: 'write', path, code: 'ENOSPC' })
    await expect(one.log.truncateTo(2)).rejects.toThrow('ENOSPC')
    expect(one.directory.isOffline).toBe(false)
    await one.log.truncateTo(2)
    one.log.commitTo(2)
    expect(await keysOf(one)).toEqual(['a', 'b'])
  },
)

test.each([
  ['a truncation', (one: OneLog) => one.log.truncateTo(2).then(() => one.disk.crash())],
  [
    'a start',
    (one: OneLog) =>
      one.log.truncateTo(2).then(async () => {
        await writeSnapshots(one, [3])
        return (await openOneLog({}, { disk: one.disk.crash() })).disk.crash()
      }),
  ],
])('%s removes the producer snapshots beyond the end of the log for good', async (_, cut) => {
  const one = await openShared()
  for (const key of ['a', 'b', 'c']) await put(one, key).landed
  await one.log.sync()
  await writeSnapshots(one, [2, 3])
  const files = await segmentFiles(await cut(one))
  expect(files.filter(name => name.endsWith('.snapshot'))).toEqual(['2.snapshot'])
})

async function writeSnapshots({ disk }: OneLog, offsets: number[]): Promise<void> {
  for (const offset of offsets)
    await replaceFile(disk, `${FOLDER}/${segmentName(offset, '.snapshot')}`, formatProducerSnapshot([]))
}
