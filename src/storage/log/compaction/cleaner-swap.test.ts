import { expect, test } from 'vitest'
import { FOLDER, ROOT, segmentFiles } from '../../../../test/support/fixtures/one-log.ts'
import { type DiskChange, MemoryDisk } from '../../../base/memory/memory-disk.ts'
import { buildBatch } from '../../../protocol/record.ts'
import { commitSwap, finishSwap, recoverSwaps } from './cleaner-swap.ts'

async function folderWith(files: Record<string, Buffer>): Promise<MemoryDisk> {
  const disk = new MemoryDisk({ folders: [ROOT, FOLDER] })
  for (const [name, bytes] of Object.entries(files)) {
    const file = await disk.open(`${FOLDER}/${name.padStart(20 + name.length - name.indexOf('.'), '0')}`, {
      mode: 'create',
    })
    await file.write(0, [bytes])
    await file.close()
  }
  return disk
}

async function recovered(files: Record<string, Buffer>): Promise<string[]> {
  const disk = await folderWith(files)
  await recoverSwaps(disk, FOLDER)
  return segmentFiles(disk)
}

const none = Buffer.alloc(0)
const upTo = (baseOffset: number, lastOffset: number) =>
  buildBatch([{ key: 'k', value: 'v' }], { baseOffset, lastOffset })

test('renames the log only when the names of its indexes are durable', async () => {
  const disk = await folderWith({
    '0.log': none,
    '5.log': none,
    '0.log.cleaned': upTo(0, 8),
    '0.index.cleaned': none,
  })
  const steps: string[] = []
  disk.beforeChange = ({ kind, path }: DiskChange) => {
    steps.push(`${kind} ${path.replace(/^.*\/0*(?=\d)/, '').replace(FOLDER, '')}`.trim())
  }
  await commitSwap(disk, FOLDER, 0)
  await finishSwap(disk, FOLDER, 0, 9)
  expect(steps).toEqual([
    'rename 0.index.cleaned',
    'syncDirectory',
    'rename 0.log.cleaned',
    'syncDirectory',
    'remove 5.log',
    'rename 0.index.swap',
    'syncDirectory',
    'rename 0.log.swap',
    'syncDirectory',
  ])
})

test('finishes a swap that Kafka has begun, and removes the segments that it covers', async () => {
  const files = {
    '0.log': none,
    '0.index': none,
    '5.log': none,
    '5.index': none,
    '5.snapshot': none,
    '9.log': none,
    '9.snapshot': none,
    '0.log.swap': upTo(0, 8),
    '0.index.swap': none,
    '0.timeindex.swap': none,
  }
  expect(await recovered(files)).toEqual(['0.index', '0.log', '0.timeindex', '9.log', '9.snapshot'])
})

test('a swap without records replaces only its first segment', async () => {
  const files = { '0.log': none, '5.log': none, '0.log.swap': none }
  expect(await recovered(files)).toEqual(['0.log', '5.log'])
})

test('removes compacted files if the log was not renamed to .swap', async () => {
  const files = { '0.log': none, '0.log.cleaned': upTo(0, 3), '0.index.swap': none, '0.guard.cleaned': none }
  expect(await recovered(files)).toEqual(['0.log'])
})

test('removes a swap after an incomplete compacted file, as Kafka does', async () => {
  const files = { '0.log': none, '5.log': none, '0.log.cleaned': none, '5.log.swap': upTo(5, 6) }
  expect(await recovered(files)).toEqual(['0.log', '5.log'])
})

test('changes nothing in a folder without swaps', async () => {
  const disk = await folderWith({ '0.log': none, '5.log': none })
  const { changes } = disk
  await recoverSwaps(disk, FOLDER)
  expect(disk.changes).toBe(changes)
})

test('reports a damaged .swap file, and does not use it', async () => {
  await expect(recovered({ '0.log': none, '0.log.swap': Buffer.alloc(100) })).rejects.toThrow(
    /no record batch/,
  )
})
