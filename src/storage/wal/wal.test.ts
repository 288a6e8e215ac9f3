import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { CASE_STEP } from '../../../test/support/harness/effort.ts'
import { CorruptionError, readWhole } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { UnknownVersionError } from '../sealed-file.ts'
import { WalGapError } from './reader.ts'
import { openWal, type Wal, WalFailedError, type WalOptions } from './wal.ts'

const FOLDER = '/data/wal'

interface World {
  disk: MemoryDisk
  wal: Wal
  replayed: string[]
  clock: ManualClock
  checkpoint: string | undefined
  cut: { file: string; position: number; sequence: number } | undefined
}

async function open(options: Partial<WalOptions> & { disk?: MemoryDisk } = {}): Promise<World> {
  const disk = options.disk ?? new MemoryDisk({ folders: ['/data'] })
  const clock = new ManualClock()
  const replayed: string[] = []
  const { wal, checkpoint, cut } = await openWal(
    { clock, folder: FOLDER, segmentBytes: 4_096, ...options, disk },
    (sequence, bytes) => replayed.push(`${sequence}=${bytes}`),
  )
  return { disk, wal, replayed, clock, checkpoint: checkpoint?.state.toString(), cut }
}

function append(wal: Wal, text: string, durable = false): Promise<number> {
  return wal.append([Buffer.from(text)], { durable })
}

async function read(wal: Wal, from: number): Promise<string[]> {
  return (await Array.fromAsync(wal.read(from))).map(({ sequence, bytes }) => `${sequence}=${bytes}`)
}

async function fill(wal: Wal, count: number, bytes = 100): Promise<string[]> {
  const lines: string[] = []
  for (let i = 0; i < count; i++) {
    const text = `${wal.end}`.padEnd(bytes, '.')
    lines.push(`${await append(wal, text, i % 3 === 0)}=${text}`)
  }
  return lines
}

test('numbers entries from 0, and replays them when it is opened again', async () => {
  const { wal, disk } = await open()
  expect(await append(wal, 'a')).toBe(0)
  expect(await wal.append([Buffer.from('b'), Buffer.alloc(0), Buffer.from('c')], { durable: true })).toBe(1)
  expect(await append(wal, '')).toBe(2)
  await wal.close()
  const again = await open({ disk })
  expect(again.replayed).toEqual(['0=a', '1=bc', '2='])
  expect(again.wal.end).toBe(3)
})

test('a power cut takes what was not synced, and nothing that was', async () => {
  const { wal, disk } = await open()
  await append(wal, 'kept', true)
  await append(wal, 'also kept')
  await append(wal, 'synced', true)
  await append(wal, 'lost')
  expect(wal.durableEnd).toBe(3)
  const again = await open({ disk: disk.crash() })
  expect(again.replayed).toEqual(['0=kept', '1=also kept', '2=synced'])
  expect(await append(again.wal, 'next', true)).toBe(3)
  expect((await open({ disk: again.disk.crash() })).replayed.at(-1)).toBe('3=next')
})

test('appends of the same turn share a frame and a sync', async () => {
  const { wal } = await open()
  const sequences = await Promise.all(['a', 'b', 'c', 'd'].map(text => append(wal, text, text === 'c')))
  expect(sequences).toEqual([0, 1, 2, 3])
  expect(wal.counters).toMatchObject({ rounds: 1, syncs: 1, entries: 4 })
  expect(wal.durableEnd).toBe(4)
})

test('a caller that appends again and again leaves time for others on the event loop', async () => {
  const { wal } = await open()
  let turns = 0
  const count = () => {
    turns++
    if (wal.end < 1_000) setImmediate(count)
  }
  setImmediate(count)
  for (let i = 0; i < 1_000; i++) await append(wal, 'a')
  expect(turns).toBeGreaterThan(10)
})

test('while another file is synced, the event loop is not blocked by a write', async () => {
  const { wal, disk, clock } = await open()
  const other = await disk.open('/data/other', { mode: 'create' })
  const gate = Promise.withResolvers<void>()
  disk.fail({ on: ['sync', 'write'], times: 2, wait: () => gate.promise })
  const synced = other.sync()
  const appended = append(wal, 'a')
  await clock.settle()
  expect(wal.end).toBe(0)
  gate.resolve()
  expect(await appended).toBe(0)
  await synced
})

test('sync covers what was appended before it in the same turn', async () => {
  const { wal, disk } = await open()
  void append(wal, 'a')
  expect(await wal.sync()).toBe(1)
  expect((await open({ disk: disk.crash() })).replayed).toEqual(['0=a'])
})

test('sync covers appends that need several rounds', async () => {
  const { wal } = await open()
  const large = Buffer.alloc(3 << 20)
  const appended = Promise.all([1, 2, 3].map(() => wal.append([large])))
  expect(await wal.sync()).toBe(3)
  await appended
  expect(wal.counters.rounds).toBe(2)
})

test.each([
  [{ when: 'always' } as const, 3, 4],
  [{ when: 'each' } as const, 6, 4],
  [{ when: 'entries', count: 4 } as const, 1, 4],
  [{ when: 'asked' } as const, 0, 0],
])(
  'policy %o syncs %i times for 2 rounds of 2 and 3 appends, and at least %i of them survive a power cut',
  async (sync, syncs, safe) => {
    const { wal, disk } = await open({ sync })
    await Promise.all([append(wal, 'a'), append(wal, 'b')])
    await Promise.all([append(wal, 'c'), append(wal, 'd'), append(wal, 'e')])
    if (sync.when === 'always') await append(wal, 'f')
    if (sync.when === 'each') await append(wal, 'f')
    expect(wal.counters.syncs).toBe(syncs)
    expect((await open({ disk: disk.crash() })).replayed.length).toBeGreaterThanOrEqual(safe)
  },
)

test('with an interval, entries are synced when it has passed', async () => {
  const { wal, disk, clock } = await open({ sync: { when: 'interval', ms: 50 } })
  await append(wal, 'a')
  expect(wal.durableEnd).toBe(0)
  await clock.advance(50)
  expect(wal.durableEnd).toBe(1)
  expect((await open({ disk: disk.crash() })).replayed).toEqual(['0=a'])
})

test('a full segment is followed by a new one, and all are replayed', async () => {
  const { wal, disk } = await open()
  const lines = await fill(wal, 200)
  await wal.close()
  const names = (await disk.list(FOLDER)).filter(name => name.endsWith('.wal'))
  expect(names.length).toBeGreaterThan(5)
  expect((await open({ disk })).replayed).toEqual(lines)
})

test('an entry larger than a segment gets one of its own', async () => {
  const { wal, disk } = await open()
  const texts = ['small', 'x'.repeat(10_000), 'small again']
  for (const text of texts) await append(wal, text, true)
  expect((await open({ disk: disk.crash() })).replayed).toEqual(texts.map((text, i) => `${i}=${text}`))
})

test('a reader gets the entries from any sequence up to the newest one when it began, while others append', async () => {
  const { wal } = await open()
  const lines = await fill(wal, 120)
  for (const from of [0, 1, 37, 119]) expect(await read(wal, from)).toEqual(lines.slice(from))
  expect(await read(wal, 120)).toEqual([])
  const seen: string[] = []
  for await (const { sequence, bytes } of wal.read(110)) {
    seen.push(`${sequence}=${bytes}`)
    await append(wal, 'meanwhile')
  }
  expect(seen).toEqual(lines.slice(110))
})

test('reading works with the index of a segment, and without it when it is damaged', async () => {
  const { wal, disk } = await open({ segmentBytes: 400_000 })
  const lines = await fill(wal, 60, 9_000)
  await wal.close()
  const [index] = (await disk.list(FOLDER)).filter(name => name.endsWith('.windex'))
  const again = await open({ disk, segmentBytes: 400_000 })
  expect(await read(again.wal, 30)).toEqual(lines.slice(30))
  disk.flip(`${FOLDER}/${index}`, 20)
  expect(await read(again.wal, 30)).toEqual(lines.slice(30))
})

test('a checkpoint replaces the entries below it', async () => {
  const { wal, disk } = await open()
  const lines = await fill(wal, 150)
  const before = (await disk.list(FOLDER)).length
  await wal.checkpoint(100, Buffer.from('state at 100'))
  expect((await disk.list(FOLDER)).length).toBeLessThan(before)
  await expect(read(wal, 0)).rejects.toThrow(WalGapError)
  expect(await read(wal, 100)).toEqual(lines.slice(100))
  await wal.checkpoint(120, Buffer.from('state at 120'))
  const again = await open({ disk: disk.crash() })
  expect(again.checkpoint).toBe('state at 120')
  // The last appends were not synced, so the crash may have lost them.
  expect(again.replayed).toEqual(lines.slice(120, 120 + again.replayed.length))
  expect(again.replayed.length).toBeGreaterThan(25)
})

test('a checkpoint first syncs what it covers, and is refused for entries that do not exist', async () => {
  const { wal, disk } = await open()
  await append(wal, 'a')
  await wal.checkpoint(1, Buffer.from('a'))
  expect(await open({ disk: disk.crash() })).toMatchObject({ checkpoint: 'a', replayed: [] })
  const other = await open()
  await expect(other.wal.checkpoint(1, Buffer.alloc(0))).rejects.toThrow(RangeError)
})

test('a log begins where its owner needs it, even if a crash took the entries before that', async () => {
  const { wal, disk } = await open()
  await append(wal, 'a', true)
  await append(wal, 'b')
  const again = await open({ disk: disk.crash(), start: 2 })
  expect(again.replayed).toEqual([])
  expect(await append(again.wal, 'c', true)).toBe(2)
  expect((await open({ disk: again.disk.crash(), start: 2 })).replayed).toEqual(['2=c'])
})

test('a torn last write is removed, reported and replaced', async () => {
  const { wal, disk: first } = await open()
  await append(wal, 'whole', true)
  await append(wal, 'torn')
  const disk = first.kill()
  const path = `${FOLDER}/00000000000000000000.wal`
  disk.flip(path, 512 + 53)
  const again = await open({ disk })
  expect(again.replayed).toEqual(['0=whole'])
  expect(again.cut).toEqual({ file: path, position: 64, sequence: 1 })
  expect(await append(again.wal, 'new', true)).toBe(1)
  expect((await open({ disk: disk.crash() })).replayed).toEqual(['0=whole', '1=new'])
})

test('frames after a torn write do not reappear when new ones are written in its place', async () => {
  const { wal, disk } = await open()
  await append(wal, 'whole', true)
  await append(wal, 'torn'.padEnd(460)) // a frame of 512 bytes
  await append(wal, 'after')
  disk.flip(`${FOLDER}/00000000000000000000.wal`, 600)
  const again = await open({ disk: disk.kill() })
  expect(again.replayed).toEqual(['0=whole'])
  await append(again.wal, 'new'.padEnd(460))
  const { replayed } = await open({ disk: again.disk.kill() })
  expect(replayed.map(line => line.trim())).toEqual(['0=whole', '1=new'])
})

test('corruption of a durable entry is refused, with file and position', async () => {
  const { wal, disk } = await open()
  await fill(wal, 100)
  await wal.close()
  disk.flip(`${FOLDER}/00000000000000000000.wal`, 60)
  const refusal = open({ disk })
  await expect(refusal).rejects.toThrow(CorruptionError)
  await expect(refusal).rejects.toThrow(
    /sequence 0 is unreadable, and the frame at .* shows that it was durable/,
  )
})

test('corruption is also detected by later frames of the same segment', async () => {
  const { wal, disk } = await open({ segmentBytes: 1 << 20 })
  await fill(wal, 6)
  await wal.close()
  disk.flip(`${FOLDER}/00000000000000000000.wal`, 60)
  await expect(open({ disk })).rejects.toThrow(/sequence 0 is unreadable, and the frame at/)
})

test('a missing segment is refused', async () => {
  const { wal, disk } = await open()
  await fill(wal, 100)
  await wal.close()
  const names = (await disk.list(FOLDER)).filter(name => name.endsWith('.wal'))
  await disk.rename(`${FOLDER}/${names[1]}`, '/data/aside')
  await expect(open({ disk })).rejects.toThrow(/is unreadable, and the frame at/)
  await disk.remove(`${FOLDER}/${names[0]}`)
  await expect(open({ disk })).rejects.toThrow(/are in no segment and no checkpoint/)
})

test('a damaged checkpoint is refused', async () => {
  const { wal, disk } = await open()
  await append(wal, 'a')
  await wal.checkpoint(1, Buffer.from('state'))
  await wal.close()
  disk.flip(`${FOLDER}/00000000000000000001.checkpoint`, 18)
  await expect(open({ disk })).rejects.toThrow(CorruptionError)
})

test('a newer format is refused', async () => {
  const { wal, disk } = await open()
  await append(wal, 'a', true)
  await wal.close()
  disk.flip(`${FOLDER}/00000000000000000000.wal`, 3, 3)
  await expect(open({ disk })).rejects.toThrow(/format version 2/)
})

test('a newer format after frames of this one is refused, and not removed', async () => {
  const { wal, disk } = await open()
  await append(wal, 'a', true)
  await append(wal, 'b', true)
  await wal.close()
  const path = `${FOLDER}/00000000000000000000.wal`
  const before = await readWhole(disk, path)
  const second = before.indexOf('LHJ1', 4)
  expect(second).toBeGreaterThan(0)
  disk.flip(path, second + 3, 3)
  await expect(open({ disk })).rejects.toThrow(/format version 2/)
  expect(await readWhole(disk, path)).toHaveLength(before.length)
})

test('after a failed sync nothing is acknowledged until the log is opened again, and nothing is lost', async () => {
  const { wal, disk } = await open()
  await append(wal, 'before', true)
  disk.fail({ on: ['sync', 'write'], path: '.wal', code: 'EIO' })
  await expect(append(wal, 'failed', true)).rejects.toThrow(WalFailedError)
  await expect(append(wal, 'after', true)).rejects.toThrow(WalFailedError)
  await expect(wal.sync()).rejects.toThrow(WalFailedError)
  await wal.close()
  const again = await open({ disk: disk.crash() })
  expect(again.replayed).toEqual(['0=before'])
})

test('frames that a failed sync may have lost are written again at the next start', async () => {
  const { wal, disk } = await open()
  await append(wal, 'a')
  disk.fail({ on: 'sync', path: '.wal', code: 'EIO' })
  await expect(wal.sync()).rejects.toThrow(WalFailedError)
  // After the failed sync, the operating system still returns the data from its cache, but never writes it to
  // the disk.
  const again = await open({ disk: disk.kill() })
  expect(again.replayed).toEqual(['0=a'])
  expect((await open({ disk: again.disk.crash() })).replayed).toEqual(['0=a'])
})

test('appends are refused while the disk is full, and accepted when there is room again', async () => {
  const { wal, disk } = await open()
  await append(wal, 'a', true)
  const quota = disk.quotaBytes
  disk.quotaBytes = 5_000
  await expect(append(wal, 'x'.repeat(6_000), true)).rejects.toMatchObject({ code: 'ENOSPC' })
  await expect(append(wal, 'x'.repeat(6_000))).rejects.toMatchObject({ code: 'ENOSPC' })
  disk.quotaBytes = quota
  expect(await append(wal, 'b', true)).toBe(1)
  expect((await open({ disk: disk.crash() })).replayed).toEqual(['0=a', '1=b'])
})

test('a flipped byte in a closed log is harmless or refused, and never returned as data', {
  tags: 'system',
}, async () => {
  const { wal, disk } = await open({ segmentBytes: 1_024 })
  const lines = await fill(wal, 24, 60)
  await wal.checkpoint(5, Buffer.from('state'))
  await wal.close()
  const outcomes = { refused: 0, harmless: 0 }
  for (const name of await disk.list(FOLDER)) {
    const path = `${FOLDER}/${name}`
    const size = await (await disk.open(path, { mode: 'read' })).size()
    for (let position = 0; position < size; position += CASE_STEP) {
      const copy = disk.afterCrash({ keep: 'all' })
      copy.flip(path, position, 1 << (position % 8))
      const {
        replayed,
        checkpoint,
        wal: again,
      } = await open({ disk: copy, segmentBytes: 1_024 }).catch(refuse)
      if (!again) {
        outcomes.refused++
        continue
      }
      expect(checkpoint).toBe('state')
      expect(replayed).toEqual(lines.slice(5))
      outcomes.harmless++
      const served = await read(again, again.start).catch(refuse)
      if (Array.isArray(served)) expect(served).toEqual(lines.slice(again.start, 5 + replayed!.length))
    }
  }
  expect(outcomes.refused).toBeGreaterThan(500 / CASE_STEP)
  expect(outcomes.harmless).toBeGreaterThan(500 / CASE_STEP)
})

function refuse(error: unknown): Partial<World> {
  if (error instanceof CorruptionError || error instanceof UnknownVersionError) return {}
  throw error
}
