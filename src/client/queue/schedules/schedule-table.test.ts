import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { buildBatch, iterateRecords } from '../../../protocol/record.ts'
import type { OutgoingRecord } from '../../producer.ts'
import { cancelRecord, jobRecord, parseScheduleEvent } from './schedule-record.ts'
import { byTime, ScheduleTable } from './schedule-table.ts'

const HOURLY = { cron: '0 * * * *', timeZone: 'UTC' }
const DAILY = { cron: '0 0 * * *', timeZone: 'UTC' }

/** A partition. A compacted record leaves a hole. */
class Partition {
  readonly records: (OutgoingRecord | undefined)[] = []

  add(id: string, at: number, repetition?: typeof HOURLY): void {
    const content = { key: null, value: null, headers: [] }
    this.records.push(jobRecord({ id, version: `v${this.records.length}` }, { at, repetition }, content, 0))
  }

  cancel(id: string): void {
    this.records.push(cancelRecord({ id, version: `v${this.records.length}` }, 0))
  }

  /** Keeps the last record of each key before `end`, and no tombstones. */
  compact(end = this.records.length): void {
    const last = new Map(this.records.slice(0, end).map((record, offset) => [String(record?.key), offset]))
    for (const [offset, record] of this.records.slice(0, end).entries())
      if (last.get(String(record?.key)) !== offset || record?.value === null) this.records[offset] = undefined
  }

  replay(table = new ScheduleTable(), from = 0): ScheduleTable {
    for (const [offset, record] of this.records.entries()) {
      if (!record || offset < from) continue
      const [stored] = iterateRecords(buildBatch([record]), 0)
      const event = parseScheduleEvent(stored!)
      if (event) table.apply(event, offset, record.timestamp)
    }
    return table
  }

  get jobs(): string[] {
    const jobs = this.replay().list().sort(byTime)
    return jobs.map(({ id, at }) => `${id}@${at}`)
  }
}

test('jobs are ready in the order of their times, and none before its time', () => {
  const partition = new Partition()
  for (const [id, at] of Object.entries({ c: 30, a: 10, b: 10, d: 31 })) partition.add(id, at)
  const table = partition.replay()
  expect([table.readyAt, [...table.ready(9)], [...table.ready(30)]]).toEqual([10, [], ['a', 'b', 'c']])
  partition.records.push(...['a', 'b', 'c'].flatMap(id => table.marksFor(id, undefined, 0)))
  expect(partition.replay(table, 4).readyAt).toBe(31)
})

test('a job stays ready until its marks are replayed, also after a round that took only some jobs', () => {
  const partition = new Partition()
  for (const id of ['a', 'b', 'c']) partition.add(id, 10)
  const table = partition.replay()
  expect([...table.ready(10).take(2)]).toEqual(['a', 'b'])
  expect([table.readyAt, [...table.ready(10)]]).toEqual([10, ['a', 'b', 'c']])
})

test('the mark of a delivered job does not erase a newer one that the worker had not seen', () => {
  const partition = new Partition()
  partition.add('reminder', 10)
  const marks = partition.replay().marksFor('reminder', undefined, 0)
  partition.add('reminder', 99)
  partition.records.push(...marks)
  partition.compact()
  expect(partition.jobs).toEqual(['reminder@99'])
})

test('the next run of a job does not undo a cancellation that the worker had not seen', () => {
  const partition = new Partition()
  partition.add('report', 10, HOURLY)
  const marks = partition.replay().marksFor('report', 20, 0)
  partition.cancel('report')
  partition.records.push(...marks)
  partition.compact()
  expect(partition.jobs).toEqual([])
})

test('adding a repeating job again keeps its next run, unless it has another pattern or was cancelled', () => {
  const partition = new Partition()
  partition.add('report', 10, HOURLY)
  partition.add('report', 50, HOURLY)
  expect(partition.jobs).toEqual(['report@10'])
  partition.records.push(...partition.replay().marksFor('report', 60, 0))
  partition.add('report', 50, HOURLY)
  expect(partition.jobs).toEqual(['report@60'])
  partition.add('report', 70, DAILY)
  expect(partition.jobs).toEqual(['report@70'])
  partition.cancel('report')
  partition.add('report', 80, DAILY)
  expect(partition.jobs).toEqual(['report@80'])
})

test('a refused job waits longer after each failure, until it is replaced', () => {
  const partition = new Partition()
  partition.add('large', 10)
  const table = partition.replay()
  expect([table.postpone('large', 10), table.postpone('large', 1_010), table.readyAt]).toEqual([
    1e3, 4e3, 5_010,
  ])
  partition.add('large', 500)
  expect(partition.replay(table, 1).readyAt).toBe(500)
})

test('a job whose record was stored twice is not taken for its own predecessor', () => {
  const partition = new Partition()
  partition.add('a', 5_000)
  partition.records.push(partition.records[0])
  partition.records.push(...partition.replay().marksFor('a', 5_000, 0))
  partition.compact()
  expect(partition.jobs).toEqual(['a@5000'])
})

test('the jobs before the start of the partition are forgotten', () => {
  const partition = new Partition()
  for (const id of ['a', 'b', 'a']) partition.add(id, 10)
  const table = partition.replay()
  table.dropBefore(2)
  expect([...table.ready(10)]).toEqual(['a'])
})

test('compaction never changes the jobs, and leaves nothing of those that are done', () => {
  const step = fc.record({
    action: fc.constantFrom('once', 'hourly', 'daily', 'cancel', 'read', 'deliver', 'tidy', 'compact'),
    id: fc.constantFrom('a', 'b'),
    number: fc.nat(40),
  })
  const holds = fc.property(fc.array(step, { maxLength: 40, size: 'max' }), steps => {
    const [compacted, whole] = [new Partition(), new Partition()]
    // The worker decides on what it has last read, and always reads its own marks first.
    let seen: ScheduleTable | undefined
    for (const { action, id, number } of steps) {
      const job = seen?.find(id)
      const nextAt = action === 'tidy' ? job?.at : job?.repetition && job.at + 1
      const marks = job && (action === 'deliver' || action === 'tidy') ? seen!.marksFor(id, nextAt, 0) : []
      for (const partition of [compacted, whole]) {
        if (action === 'cancel') partition.cancel(id)
        if (action === 'once') partition.add(id, number)
        if (action === 'hourly' || action === 'daily')
          partition.add(id, number, action === 'daily' ? DAILY : HOURLY)
        partition.records.push(...marks)
      }
      if (action === 'compact') compacted.compact(number)
      if (action === 'read' || marks.length > 0) seen = compacted.replay()
      expect(compacted.jobs).toEqual(whole.jobs)
    }
    const table = compacted.replay()
    for (const id of table.ready(1e9)) compacted.records.push(...table.marksFor(id, undefined, 0))
    compacted.compact()
    expect(compacted.records.filter(Boolean)).toEqual([])
  })
  fc.assert(holds, { numRuns: 60, seed: 1 })
})
