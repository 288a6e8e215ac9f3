/**
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import {
  append,
  FOLDER,
  openOneLog,
  ROOT,
  rollWith,
  writeIdentity,
} from '../../../test/support/fixtures/one-log.ts'
import { readWhole } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { buildEndTransactionMarker } from '../../protocol/record-control.ts'
import type { StorageFinding } from '../finding.ts'
import { segmentName } from '../log/segment-names.ts'
import { checkDirectory } from './check.ts'

const LOG = `${FOLDER}/${segmentName(0, '.log')}`
const SETTINGS = { indexIntervalBytes: 1 }

/**
 * Returns the disk of a log that was opened twice and closed cleanly. The log has two segments, their
 * indexes, two producers, an aborted transaction and two leader epochs.
 */
async function closedFolder(): Promise<MemoryDisk> {
  const first = await openOneLog(SETTINGS)
  await writeIdentity(first.disk)
  for (const key of ['a', 'b', 'c']) await append(first, [{ key, value: '1' }])
  await rollWith(first, { key: 'd', value: '1' })
  await first.close()
  const one = await openOneLog(SETTINGS, { disk: first.disk.crash(), clock: first.clock })
  await append(one, [{ key: 'e', value: '1' }], { producerId: 3, producerEpoch: 0, baseSequence: 0 })
  await append(one, [{ key: 'f', value: '1' }])
  const producer = { producerId: 4, producerEpoch: 0 }
  await append(one, [{ key: 'g', value: '1' }], { ...producer, baseSequence: 0, isTransactional: true })
  const marker = buildEndTransactionMarker(
    { ...producer, isCommit: false, coordinatorEpoch: 0 },
    one.clock.wall(),
  )
  await one.log.append(marker, one.log.term).flight.committed
  await one.close()
  return one.disk
}

async function findingsIn(disk: MemoryDisk): Promise<StorageFinding[]> {
  const findings: StorageFinding[] = []
  for await (const finding of checkDirectory(disk, ROOT)) findings.push(finding)
  return findings
}

test('a folder has no findings after a clean stop', async () => {
  expect(await findingsIn((await closedFolder()).crash())).toEqual([])
})

describe('a flipped bit', async () => {
  const whole = await closedFolder()
  const disk = whole.crash()
  const files = [`${ROOT}/loggerhead-checkpoint`]
  for (const name of await disk.list(FOLDER)) files.push(`${FOLDER}/${name}`)

  test.each(files)('anywhere in %s is found, and the file is reported', async path => {
    const size = (await readWhole(disk, path)).length
    for (let position = 0; position < size; position += size > 600 ? 5 : 1) {
      const rotten = whole.crash()
      rotten.flip(path, position, 1 << (position % 7))
      const findings = await findingsIn(rotten)
      const files = findings.filter(({ kind }) => kind === 'damage').map(({ file }) => file)
      // If the file of leader epochs contradicts the log, either file may be reported as damaged.
      const named = path.endsWith('leader-epoch-checkpoint') ? /leader-epoch|\.log$/ : new RegExp(`${path}$`)
      expect(files[0], `position ${position}`).toMatch(named)
    }
  })
})

test('the reported position is that of the batch', async () => {
  const disk = (await closedFolder()).crash()
  const bytes = (await readWhole(disk, LOG)).length / 3
  disk.flip(LOG, bytes + 65)
  expect(await findingsIn(disk)).toEqual([
    { kind: 'damage', file: LOG, position: bytes, reason: expect.stringMatching(/^CRC/) },
  ])
})

test('missing files are damage', async () => {
  const segment = (await closedFolder()).crash()
  await segment.remove(LOG)
  expect(await findingsIn(segment)).toContainEqual({
    kind: 'damage',
    file: `${FOLDER}/${segmentName(3, '.log')}`,
    position: 0,
    reason: 'the segment should start at offset 0',
  })
  const last = (await closedFolder()).crash()
  await last.remove(`${FOLDER}/${segmentName(3, '.log')}`)
  expect(await findingsIn(last)).toContainEqual({
    kind: 'damage',
    file: `${FOLDER}/${segmentName(3, '.log')}`,
    position: 0,
    reason: 'the segment is missing',
  })
  const folder = (await closedFolder()).crash()
  await folder.removeDirectory(FOLDER)
  expect(await findingsIn(folder)).toEqual([
    { kind: 'damage', file: FOLDER, position: 0, reason: 'the directory is missing' },
  ])
})

test('after a crash, a torn tail and batches that only the journal has are not damage', async () => {
  const one = await openOneLog({}, { directBytes: 1_000 })
  await writeIdentity(one.disk)
  await append(one, [{ key: 'a', value: '1' }])
  await append(one, [{ key: 'b', value: 'x'.repeat(1_000) }])
  const disk = one.disk.crash()
  const size = (await readWhole(disk, LOG)).length
  disk.flip(LOG, size - 1)
  expect(await findingsIn(disk)).toEqual([
    { kind: 'note', file: LOG, position: expect.any(Number), reason: expect.stringMatching(/torn tail/) },
  ])
})

test('a bad frame in the middle of the journal is damage', async () => {
  const one = await openOneLog()
  await writeIdentity(one.disk)
  for (const key of ['a', 'b', 'c']) await append(one, [{ key, value: '1' }])
  const disk = one.disk.crash()
  disk.flip(`${ROOT}/journal/00000000.journal`, 512 + 60)
  expect((await findingsIn(disk))[0]).toMatchObject({
    kind: 'damage',
    file: `${ROOT}/journal/00000000.journal`,
    position: 512,
  })
})

test('a check changes nothing', async () => {
  const disk = (await closedFolder()).crash()
  const before = disk.changes
  await findingsIn(disk)
  expect(disk.changes).toBe(before)
})

test('a folder without identity is refused', async () => {
  const { disk } = await openOneLog()
  await expect(findingsIn(disk)).rejects.toThrow(/its meta.properties is missing/)
  await expect(findingsIn(new MemoryDisk())).rejects.toThrow(/not a data directory/)
})
