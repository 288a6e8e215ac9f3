import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { readWhole, replaceFile } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { processTerminal } from '../terminal.ts'
import { ProgressLine } from './progress.ts'
import { ReadProgress } from './read-progress.ts'
import { recordsText } from './table.ts'

function screen(columns = 80) {
  const lines: string[] = []
  const terminal = Object.create(processTerminal(), {
    progressColumns: { value: columns },
    progress: { value: (line: string) => lines.push(line) },
  })
  const clock = new ManualClock()
  const progress = new ProgressLine(terminal, clock)
  const showAfter = async (ms: number, done: number, total?: number, name = 'reading') => {
    await clock.advance(ms)
    progress.show(() => ({ name, done, total, amountText: recordsText }))
  }
  return { lines, terminal, clock, showAfter }
}

test('shows a bar after a moment, and the remaining time after a second', async () => {
  const { lines, showAfter } = screen()
  await showAfter(100, 5, 1_000)
  await showAfter(100, 100, 1_000)
  await showAfter(2_000, 300, 1_000)
  expect(lines).toEqual([
    'reading ██░░░░░░░░░░░░░░░░░░ 10 %  100 of 1000 records',
    'reading ██████░░░░░░░░░░░░░░ 30 %  300 of 1000 records, 7 s left',
  ])
})

test('the speed of one step says nothing about the next one', async () => {
  const { lines, showAfter } = screen()
  await showAfter(200, 0, 1_000)
  await showAfter(5_000, 10, 1_000, 'checking')
  await showAfter(60_000, 20, 1_000, 'checking')
  expect(lines.map(line => line.split(', ')[1])).toEqual([undefined, undefined, '98 min left'])
})

test('without a total it counts, and it never passes a total that was too small', async () => {
  const { lines, showAfter } = screen()
  await showAfter(200, 5)
  await showAfter(2_000, 12, 10)
  expect(lines).toEqual(['reading 5 records', 'reading ████████████████████ 100 %  10 of 10 records'])
})

test('a narrow terminal gets the figures without the bar', async () => {
  const { lines, showAfter } = screen(30)
  await showAfter(200, 500, 1_000)
  expect(lines).toEqual(['reading 50 %  500 of 1000 rec'])
})

test('work on a folder counts each byte of its records once, and nothing of the journal', async () => {
  const { lines, terminal, clock } = screen()
  const disk = new MemoryDisk({ folders: ['/data/a-0', '/data/journal', '/data-2'] })
  const sizes = { 'data/a-0/0.log': 100, 'data/a-0/1.log': 300, 'data/journal/0': 900, 'data-2/0.log': 900 }
  for (const [path, size] of Object.entries(sizes)) await replaceFile(disk, `/${path}`, Buffer.alloc(size))
  const progress = new ReadProgress(disk, terminal, clock)
  await progress.begin('checking', ['/data'])
  for (const path of ['/data/journal/0', '/data-2/0.log', '/data/a-0/0.log'])
    await readWhole(progress.disk, path)
  await clock.advance(200)
  await readWhole(progress.disk, '/data/a-0/0.log')
  expect(lines).toEqual(['checking █████░░░░░░░░░░░░░░░ 25 %  100 of 400 B'])
})

test('work that reads everything a second time gets a second bar', async () => {
  const { lines, terminal, clock } = screen()
  const disk = new MemoryDisk({ folders: ['/data'] })
  for (const name of ['0.log', '1.log']) await replaceFile(disk, `/data/${name}`, Buffer.alloc(1 << 20))
  const progress = new ReadProgress(disk, terminal, clock)
  await progress.begin('reading', ['/data'])
  for (const name of ['0.log', '1.log']) await readWhole(progress.disk, `/data/${name}`)
  await clock.advance(200)
  await readWhole(progress.disk, '/data/0.log')
  expect(lines).toEqual(['reading, pass 2 ██████████░░░░░░░░░░ 50 %  1.0 of 2.0 MiB'])
})
