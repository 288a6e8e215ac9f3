/**
 * @module-tag system
 */

import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { damageFile, damages } from '../../../test/support/fixtures/file-damages.ts'
import { append, type OneLog, openOneLog, ROOT, readAll } from '../../../test/support/fixtures/one-log.ts'
import { replaceFile } from '../../base/disk.ts'
import { forwardingFile } from '../../base/disks/forwarding-disk.ts'
import { systemError } from '../../base/memory/disk-faults.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { buildBatch } from '../../protocol/record.ts'
import { readDirectoryState } from '../directory/directory-state.ts'
import { FRAME_HEADER_BYTES } from '../frame.ts'
import { JournalEntryKind, journalEntriesOf, writeEntryHeader } from './journal-entry.ts'
import { readJournal } from './journal-recovery.ts'

const TAG = Buffer.from('12345678')
const IDENTITY = { topicId: Buffer.alloc(16, 7), partition: 3, incarnation: 1 }

async function fill(one: OneLog, count: number, bytes: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, i) => `k${i}`)
  for (const key of keys) await append(one, [{ key, value: 'v'.repeat(bytes) }])
  return keys
}

async function keysOf(one: OneLog): Promise<string[]> {
  return (await readAll(one.log)).map(({ key }) => String(key))
}

test('an entry has the fields and bytes that were written', () => {
  const frame = Buffer.alloc(512)
  const fields = { kind: JournalEntryKind.HARD_STATE, segment: 2 ** 40, position: 5, offset: -1, epoch: 9 }
  const at = writeEntryHeader(frame, FRAME_HEADER_BYTES, IDENTITY, fields, 3)
  frame.write('abc', at)
  const header = { payloadBytes: 64 + 3, entries: 1, sequence: 1, durable: 0 }
  expect([...journalEntriesOf(frame, 0, header)]).toEqual([
    { ...IDENTITY, ...fields, bytes: Buffer.from('abc') },
  ])
})

test('appends of the same turn share a frame', async () => {
  const one = await openOneLog()
  const { rounds } = one.directory.journal.counters
  const flights = ['a', 'b', 'c'].map(key => one.log.append(buildBatch([{ key }]), 0).flight)
  await Promise.all(flights.map(({ committed }) => committed))
  expect(one.directory.journal.counters).toMatchObject({ rounds: rounds + 1, flights: 1 })
})

test('other brokers get the appends of a round before the own disk does', async () => {
  const one = await openOneLog()
  const { journal } = one.directory
  const { rounds } = journal.counters
  const begun: number[] = []
  journal.onRound = () => begun.push(journal.counters.rounds - rounds)
  await fill(one, 2, 1)
  expect(begun).toEqual([0, 1])
})

test('counts the time that the disk needs for synced writes', async () => {
  const one = await openOneLog()
  const { counters, syncSeconds } = one.directory.journal
  const [{ syncedRounds }, { sum }] = [counters, syncSeconds]
  one.disk.beforeChange = () => one.clock.freeze(7)
  await append(one, [{ key: 'k', value: 'v' }])
  expect(counters.syncedRounds).toBe(syncedRounds + 1)
  expect(syncSeconds.sum).toBeCloseTo(sum + 0.007, 6)
})

test('a write consists of whole pages, and fills the last one with zeros', async () => {
  const one = await openOneLog()
  await fill(one, 1, 3_000) // leaves other bytes in the buffer of the frames
  await fill(one, 1, 5_000)
  const spies = Array.from(one.disk.openFiles, file => vi.spyOn(file, 'write'))
  await fill(one, 1, 1)
  const [position, [pages]] = spies.flatMap(({ mock }) => mock.calls)[0] as [number, [Buffer]]
  expect([position % 4_096, pages.length]).toEqual([0, 4_096])
  const rest = pages.subarray(one.directory.journal.counters.bytes - position)
  expect(rest.length).toBeGreaterThan(0)
  expect(rest).toEqual(Buffer.alloc(rest.length))
})

/** Lets `around` run each write to a file of the journal. */
function interceptWrites(
  around: (
    write: () => Promise<void>,
    call: { path: string; isDirect: boolean; ends: number[] },
  ) => Promise<void>,
): MemoryDisk {
  const disk = new MemoryDisk({ folders: [ROOT] })
  const open = disk.open.bind(disk)
  disk.open = async (path, options) => {
    const file = await open(path, options)
    if (!path.endsWith('.journal')) return file
    const isDirect = options.direct === true
    return forwardingFile(file, {
      write: (at, parts) =>
        around(() => file.write(at, parts), { path, isDirect, ends: [at, at + parts[0]!.length] }),
    })
  }
  return disk
}

test('a direct write has whole pages, and never meets a witness in its file', async () => {
  const random = new SeededRandom(1)
  const underWay = new Set<{ path: string; isDirect: boolean }>()
  let directWrites = 0
  const disk = interceptWrites(async (write, call) => {
    const others = [...underWay].filter(({ path }) => path === call.path)
    expect(others.filter(other => other.isDirect || call.isDirect)).toEqual([])
    if (call.isDirect) {
      expect(call.ends.map(end => end % 4_096)).toEqual([0, 0])
      directWrites++
    }
    underWay.add(call)
    for (let turns = random.below(4); turns > 0; turns--) await setImmediate()
    await write()
    underWay.delete(call)
  })
  const one = await openOneLog({}, { disk })
  const { journal } = one.directory
  for (let round = 0; round < 300; round++) {
    const witnessed = (round % 2 === 0 ? setImmediate().then(() => setImmediate()) : Promise.resolve()).then(
      () => journal.witness(),
    )
    await Promise.all([fill(one, 1, random.below(3_000)), witnessed])
  }
  expect(one.failures).toEqual([])
  expect(directWrites).toBeGreaterThan(50)
  expect(await keysOf(await openOneLog({}, { disk: disk.crash() }))).toHaveLength(300)
})

test('a disk that refuses direct writes gets ordinary synced ones', async () => {
  let refusals = 0
  const disk = interceptWrites(async (write, { path, isDirect }) => {
    if (!isDirect) return write()
    refusals++
    throw systemError('EINVAL', 'write', path)
  })
  const keys = await fill(await openOneLog({}, { disk }), 20, 10_000)
  expect(refusals).toBe(1)
  expect(await keysOf(await openOneLog({}, { disk: disk.crash() }))).toEqual(keys)
})

test('synced appends never write on the event loop, where a hanging disk would stop all requests', async () => {
  const one = await openOneLog({}, { directBytes: 10_000 })
  await fill(one, 1, 20_000)
  const { rounds } = one.directory.journal.counters
  const spies = Array.from(one.disk.openFiles, file => vi.spyOn(file, 'writeNow'))
  await fill(one, 3, 20_000) // each leaves a mark for the next round, which contains nothing else
  expect(one.directory.journal.counters.rounds).toBeGreaterThan(rounds)
  expect(spies.flatMap(({ mock }) => mock.calls)).toHaveLength(0)
})

test('files are reused many times, and no record is lost', async () => {
  const one = await openOneLog()
  const keys = await fill(one, 60, 60_000) // writes more than three times the total size of the files
  expect(one.directory.journal.bytes).toBeLessThanOrEqual(1 << 20)
  expect(await keysOf(await openOneLog({}, { disk: one.disk.crash() }))).toEqual(keys)
})

test('a frame that is larger than any file gets a file of its own size', async () => {
  const one = await openOneLog({}, { directBytes: 8 << 20 })
  await fill(one, 9, 100_000) // one frame more than the 8 journal files can hold
  const keys = await fill(one, 4, 300_000)
  const reopened = await openOneLog({}, { disk: one.disk.crash() })
  expect((await keysOf(reopened)).slice(9)).toEqual(keys)
})

test('a file that a crash left unfinished is removed', async () => {
  const one = await openOneLog()
  await fill(one, 1, 10)
  const disk = one.disk.crash()
  await (await disk.open(`${ROOT}/journal/00000001.journal`, { mode: 'create' })).write(0, [
    Buffer.alloc(700),
  ])
  const reopened = await openOneLog({}, { disk })
  expect(await disk.list(`${ROOT}/journal`)).toEqual(['00000000.journal'])
  expect(await keysOf(reopened)).toEqual(['k0'])
})

test.each(damages)('the newest file is damaged if it is %s', async damage => {
  const one = await openOneLog()
  await fill(one, 3, 60_000) // the last frame is the first one in the second file
  const [disk, file] = [one.disk.crash(), `${ROOT}/journal/00000001.journal`]
  await damageFile(disk, file, damage)
  await expect(openOneLog({}, { disk })).rejects.toMatchObject({ name: 'CorruptionError', file })
})

test('after half a second, damage to the last frame no longer looks like a torn write', async () => {
  const one = await openOneLog()
  await fill(one, 1, 10_000)
  await one.clock.advance(500)
  const disk = one.disk.crash()
  disk.flip(`${ROOT}/journal/00000000.journal`, 5_000)
  await expect(openOneLog({}, { disk })).rejects.toThrow('shows that it was durable')
})

test.each([Infinity, 600_000])(
  'no power cut looks like damage while files are added and grow (%d bytes of disk)',
  async quotaBytes => {
    const one = await openOneLog({}, { directBytes: 8 << 20 })
    const random = new SeededRandom(1)
    const disks: MemoryDisk[] = []
    one.disk.quotaBytes = quotaBytes
    one.disk.beforeChange = ({ path }) => {
      if (/journal|loggerhead-checkpoint|^.data$/.test(path)) disks.push(one.disk.afterCrash({ random }))
    }
    for (let i = 0; i < 9; i++) await fill(one, 1, 132_000 + i * 1_000).catch(() => {})
    for (const disk of disks)
      expect(await readDirectoryState(disk, ROOT, Buffer.alloc(16, 1))).toMatchObject({ lacksFrames: false })
  },
)

test('on a full disk a note that must not wait is refused, and the journal goes on', async () => {
  const one = await openOneLog()
  const { disk, directory, log } = one
  disk.quotaBytes = 2 ** 50 - (await disk.space('/')).availableBytes
  const fields = { kind: JournalEntryKind.HARD_STATE, segment: 0, position: 0, offset: -1, epoch: 0 }
  const large = Buffer.alloc(200_000) // larger than any journal file
  const refused = directory.journal.write(log.identity, fields, large, false)
  await expect(refused).rejects.toMatchObject({ code: 'ENOSPC' })
  expect(directory.isOffline).toBe(false)
  disk.quotaBytes = Number.POSITIVE_INFINITY
  const keys = await fill(one, 2, 10)
  expect(await keysOf(await openOneLog({}, { disk: disk.crash() }))).toEqual(keys)
})

test('an empty or missing folder is an empty journal', async () => {
  const { disk } = await openOneLog()
  for (const folder of ['/nowhere', ROOT]) {
    expect(await readJournal(disk, folder, TAG, { sequence: 5 })).toMatchObject({
      frames: 0,
      lastSequence: 5,
      highestSequence: 5,
    })
  }
})

test.each([
  ['are cut short', 'x'],
  ['have an unknown version', 'LHJ9'],
])('of several files that %s, the first is named even if it is read last', async (_, content) => {
  const disk = new MemoryDisk({ folders: [ROOT] })
  const journalFiles = { '00000000.journal': 4096, '00000001.journal': 4096 }
  for (const name of Object.keys(journalFiles))
    await replaceFile(disk, `${ROOT}/${name}`, Buffer.from(content))
  disk.fail({ on: 'read', path: '00000000.journal', wait: () => setImmediate() })
  const reading = readJournal(disk, ROOT, TAG, { sequence: 0, journalFiles })
  expect(await reading.then(({ damage }) => String(damage), String)).toContain('00000000.journal')
})
