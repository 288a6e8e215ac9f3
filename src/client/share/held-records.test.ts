import { expect, test } from 'vitest'
import { KafkaError } from '../../protocol/errors.ts'
import { buildBatch, readRecords } from '../../protocol/record.ts'
import { HeldRecords, type ShareDelivery } from './held-records.ts'

const TYPES = ['gap', 'accept', 'release', 'reject', 'renew']
const refused = new KafkaError('INVALID_RECORD_STATE')

/** Locks the offsets from 0 to 4 until the time 1,000. */
function lockFive() {
  const events: string[] = []
  const held = new HeldRecords(
    { topic: 't', topicId: 'id', partition: 0 },
    {
      confirmed: ({ record }, outcome) => events.push(`${record.offset} ${outcome}`),
      lost: ({ record }) => events.push(`${record.offset} lost`),
    },
    () => {},
  )
  const batch = buildBatch(Array.from({ length: 5 }, () => ({ value: null })))
  const acquire = (firstOffset: number, lastOffset: number) => {
    const deliveries: ShareDelivery[] = []
    const records = readRecords(batch).slice(firstOffset, lastOffset + 1)
    held.acquire(
      records.map(record => ({ record, deliveryCount: 1 })),
      1_000,
      deliveries,
    )
    return deliveries
  }
  const take = () =>
    held.takeBatches().map(one => `${one.firstOffset}-${one.lastOffset} ${TYPES[one.acknowledgeTypes[0]]}`)
  return { held, events, acquire, take, deliveries: acquire(0, 4) }
}

test('acknowledgements are sorted, and equal neighbours are joined', () => {
  const { held, deliveries, take, events } = lockFive()
  for (const offset of [4, 1, 0]) deliveries[offset]!.acknowledge('accept')
  deliveries[2]!.acknowledge('reject')
  deliveries[2]!.acknowledge('accept')
  expect(take()).toEqual(['0-1 accept', '2-2 reject', '4-4 accept'])
  expect(events).toEqual([])
  held.answered(undefined, 0)
  expect(events).toEqual(['0 accept', '1 accept', '2 reject', '4 accept'])
})

test('one expired lock does not cost the others their acknowledgements', () => {
  const { held, deliveries, take, events } = lockFive()
  for (const delivery of deliveries.slice(0, 3)) delivery.acknowledge('accept')
  take()
  held.answered(refused, 0)
  while (held.hasUnsent) held.answered(take().join() === '1-1 accept' ? refused : undefined, 0)
  expect(events.sort()).toEqual(['0 accept', '1 lost', '2 accept'])
})

test('the outcome of an old delivery does not count for a new one of the same offset', () => {
  const { deliveries, acquire, take, events } = lockFive()
  deliveries[0]!.acknowledge('accept')
  acquire(0, 1)
  deliveries[1]!.acknowledge('accept')
  expect(take()).toEqual([])
  expect(events).toEqual(['0 lost', '1 lost'])
})

test('an outcome replaces a renewal that is not sent yet, and only renewed locks outlive their time', () => {
  const { held, deliveries, take, events } = lockFive()
  held.checkLocks(600, 1_100)
  deliveries[0]!.acknowledge('release')
  expect(take()).toEqual(['0-0 release', '1-4 renew'])
  held.answered(undefined, 1_500)
  held.checkLocks(1_000, 1_400)
  expect(events).toEqual(['0 release'])
  held.checkLocks(1_500, 2_000)
  expect(events.slice(1)).toEqual(['1 lost', '2 lost', '3 lost', '4 lost'])
  expect(held.isEmpty).toBe(true)
})
