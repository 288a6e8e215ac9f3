import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { MemoryCoordinatorLog } from '../../test/support/fakes/memory-coordinator-log.ts'
import { KafkaError } from '../protocol/errors.ts'
import { isTransactionMarker, type KeyedRecord, type LoggedEntry } from '../protocol/logged-entry.ts'
import { RecordWriter } from './record-writer.ts'

function open(batchBytesMax = 1_000) {
  const clock = new ManualClock()
  const log = new MemoryCoordinatorLog()
  const applied: string[] = []
  const failures: unknown[] = []
  const apply = async (entries: readonly LoggedEntry[], next: number) => {
    applied.push(
      `${entries.map(entry => (isTransactionMarker(entry) ? 'end' : entry.key)).join(' ')} → ${next}`,
    )
    return []
  }
  const writer = new RecordWriter(
    { log, clock, fail: error => failures.push(error) },
    { apply },
    batchBytesMax,
  )
  return { clock, log, writer, applied, failures }
}

function records(...keys: string[]): KeyedRecord[] {
  return keys.map(key => ({ key: Buffer.from(key), value: Buffer.alloc(8) }))
}

test('records from one turn share a batch, and records that arrive during its append share the next one', async () => {
  const { clock, log, writer, applied } = open()
  log.hold()
  const first = [writer.append(records('a', 'b')), writer.append(records('c'))]
  await clock.settle()
  const second = [writer.append(records('d')), writer.append(records('e'))]
  log.release()
  await Promise.all([...first, ...second])
  expect(log.batches.map(batch => batch.length)).toEqual([3, 2])
  expect(applied).toEqual(['a b c → 3', 'd e → 5'])
})

test('keeps the records of one call in one batch', async () => {
  const { log, writer } = open(300)
  await Promise.all([writer.append(records('a', 'b', 'c')), writer.append(records('d', 'e', 'f'))])
  expect(log.batches.map(batch => batch.length)).toEqual([3, 3])
})

test('refuses records that are too large for a batch, and continues', async () => {
  const { log, writer, failures } = open(300)
  await expect(writer.append(records('a', 'b', 'c', 'd', 'e', 'f'))).rejects.toThrow('RECORD_LIST_TOO_LARGE')
  await writer.append(records('g'))
  expect([log.records.length, failures]).toEqual([1, []])
})

test('appends any number of records in order, in several batches if needed', async () => {
  const { log, writer } = open(300)
  const keys = Array.from({ length: 20 }, (_, i) => String(i))
  await writer.appendAll(records(...keys))
  await writer.appendAll([])
  expect(log.records.map(({ key }) => String(key))).toEqual(keys)
  expect(Math.max(...log.batches.map(batch => batch.length))).toBeLessThanOrEqual(5)
})

test('after a failed append all waiting calls are rejected and nothing more is written', async () => {
  const { clock, log, writer, failures } = open()
  log.failure = { error: new KafkaError('NOT_LEADER_OR_FOLLOWER'), writes: false }
  const first = Promise.allSettled([writer.append(records('a')), writer.appendAll(records('b', 'c'))])
  await clock.settle()
  const outcomes = [...(await first), ...(await Promise.allSettled([writer.append(records('d'))]))]
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected'])
  expect(failures).toHaveLength(1)
  expect(log.records).toEqual([])
})

test('a closed writer appends nothing more, and acknowledges nothing that it was storing', async () => {
  const clock = new ManualClock()
  const log = new MemoryCoordinatorLog()
  const slow = Promise.withResolvers<number[]>()
  const writer = new RecordWriter({ log, clock, fail() {} }, { apply: () => slow.promise })
  const outcomes = [Promise.allSettled([writer.append(records('a'))])]
  await clock.settle()
  outcomes.push(Promise.allSettled([writer.append(records('b'))]))
  writer.close()
  slow.resolve([])
  const [first, second] = (await Promise.all(outcomes)).flat()
  expect([first!.status, second!.status]).toEqual(['rejected', 'rejected'])
  expect(log.records.map(({ key }) => String(key))).toEqual(['a'])
})

test('a writer that is closed in the turn of an append does not store its records', async () => {
  const { log, writer } = open()
  const append = writer.append(records('a'))
  writer.close()
  await expect(append).rejects.toThrow('NOT_COORDINATOR')
  expect(log.records).toEqual([])
})

test('hasRoom is false while too many records wait', async () => {
  const { log, writer } = open(10_000_000)
  log.hold()
  const large = { key: Buffer.from('k'), value: Buffer.alloc(9_000_000) }
  const first = writer.append([large])
  expect(writer.hasRoom).toBe(true)
  const second = writer.append([large])
  expect(writer.hasRoom).toBe(false)
  await writerSettles(log, [first, second])
  expect(writer.hasRoom).toBe(true)
})

async function writerSettles(log: MemoryCoordinatorLog, appends: Promise<void>[]): Promise<void> {
  log.release()
  await Promise.all(appends)
}

test('records of a transaction have a batch of their own, and so has its end', async () => {
  const { log, writer, applied } = open()
  const producer = { producerId: 7, producerEpoch: 0 }
  const end = { ...producer, isCommit: true, coordinatorEpoch: 0, hasNewEpoch: false }
  await Promise.all([
    writer.append(records('a')),
    writer.append(records('b'), producer),
    writer.append(records('c')),
    writer.appendEnd(end),
    writer.append(records('d')),
  ])
  expect(log.batches.map(batch => batch.length)).toEqual([1, 1, 1, 1, 1])
  expect(applied).toEqual(['a → 1', 'b → 2', 'c → 3', 'end → 4', 'd → 5'])
})

test('applies the end of a transaction even if the log has it already', async () => {
  const { log, writer, applied } = open()
  await writer.append(records('a', 'b'))
  log.appendEnd = async () => undefined
  const producer = { producerId: 7, producerEpoch: 0 }
  await writer.appendEnd({ ...producer, isCommit: true, coordinatorEpoch: 0, hasNewEpoch: false })
  expect(applied).toEqual(['a b → 2', 'end → 2'])
})

test('a fenced producer is refused, and others go on', async () => {
  const { log, writer, failures } = open()
  log.fenced.add(7)
  const refused = writer.append(records('a'), { producerId: 7, producerEpoch: 0 })
  const others = writer.append(records('b'))
  await expect(refused).rejects.toThrow('INVALID_PRODUCER_EPOCH')
  await others
  expect([log.records.map(({ key }) => String(key)), failures]).toEqual([['b'], []])
  expect(writer.hasRoom).toBe(true)
})
