import { expect, test } from 'vitest'
import { clientCells } from '../../benchmarks/kafka/matrix/cells.ts'
import { Compression } from '../../src/protocol/compression.ts'
import { codecOf } from '../../src/protocol/record-batch.ts'
import { readCapture } from './captured-requests.ts'
import { compare } from './costs.ts'
import { countCalls } from './system-calls.ts'

const recorded = { systemCalls: 3, syncs: 0.2, frames: 0, allocatedBytes: 20_000, pageFaults: 10 }

test('a cost that has grown by less than a tenth passes', () => {
  const now = { ...recorded, systemCalls: 3.29, allocatedBytes: 18_100 }
  expect(compare(recorded, now)).toEqual({ grown: [], fallen: [] })
})

test('names each cost that has changed by a tenth, also one that was zero', () => {
  expect(
    compare(recorded, { ...recorded, systemCalls: 3.3, syncs: 0.22, frames: 0.1, allocatedBytes: 18_000 }),
  ).toEqual({
    grown: [
      '3.3 system calls for each request instead of 3',
      '0.22 syncs for each request instead of 0.2',
      '0.1 frames between brokers for each request instead of 0',
    ],
    fallen: ['18000 allocated bytes for each request instead of 20000'],
  })
})

test('a few more page faults pass, but those of a megabyte do not', () => {
  expect(compare(recorded, { ...recorded, pageFaults: 40 }).grown).toEqual([])
  expect(compare(recorded, { ...recorded, pageFaults: 266 }).grown).toEqual([
    '266 page faults for each request instead of 10',
  ])
})

test('each client of the benchmarks has captured batches in each of its codecs', () => {
  for (const { id, load } of clientCells) {
    const partitions = readCapture(id).produce.body.topicData.flatMap(({ partitionData }) => partitionData)
    expect(new Set(partitions.map(({ records }) => codecOf(records!, 0))), id).toEqual(
      new Set([Compression[load.codec]]),
    )
  }
})

test('a write counts as a sync only while its file is open with O_DSYNC', () => {
  const trace = `
11 openat(AT_FDCWD</>, "/journal", O_RDWR|O_DSYNC|O_CLOEXEC) = 20</journal>
12 pwrite64(20</journal>, ""..., 512, 0) = 512
11 close(20</journal>) = 0
11 openat(AT_FDCWD</>, "/segment", O_RDWR|O_CLOEXEC) = 20</segment>
12 pwrite64(20</segment>, ""..., 512, 0) = 512
12 fdatasync(20</segment>) = 0`
  expect(countCalls(trace)).toEqual({ systemCalls: 6, syncs: 2 })
})

test('the calls with which threads wait, wake each other up and map memory do not count', () => {
  const trace = `
11 epoll_pwait(9<anon_inode:[eventpoll]>, [...], 1024, -1, NULL, 8) = 1
12 write(12<anon_inode:[eventfd]>, ""..., 8) = 8
11 mmap(NULL, 4096, PROT_NONE, MAP_PRIVATE|MAP_ANONYMOUS, -1, 0) = 0x7f00
11 read(21<socket:[7]>, 0x7f00, 65536) = -1 EAGAIN (Resource temporarily unavailable)`
  expect(countCalls(trace)).toEqual({ systemCalls: 1, syncs: 0 })
})
