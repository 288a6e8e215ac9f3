import { expect, test } from 'vitest'
import { checkEvents, type EventVerdict } from './checker.ts'
import { type Delivery, type EventHistory, emptyHistory } from './history.ts'

const sent = (event: number, isAccepted = true): Delivery => ({
  event,
  webhookId: `id-${event}`,
  isSigned: true,
  isAccepted,
})

/** The events 0 to 3 are in one partition. The filter leaves out 1, and the sinks never accept 2. */
function goodHistory(): EventHistory {
  const log = [0, 1, 2, 3].map(event => ({ event, partition: 0, offset: event }))
  return {
    ...emptyHistory(),
    publishes: log.map(({ event, ...place }) => ({ event, matches: event !== 1, attempts: 1, place })),
    log,
    streams: [{ events: [0, 1, 2, 3], connections: 2 }],
    subscriptions: {
      unordered: { deliveries: [sent(3), sent(0, false), sent(2, false), sent(0)], letters: [2] },
      ordered: { deliveries: [sent(0, false), sent(0), sent(2, false), sent(3), sent(0)], letters: [2, 2] },
    },
    keys: { a: '2' },
    changes: [
      { key: 'b', value: '1', revision: 1 },
      { key: 'a', value: '2', revision: 2 },
      { key: 'b', value: null, revision: 2 },
    ],
  }
}

const brokenIn = (history: EventHistory) =>
  Object.entries(checkEvents(history)).flatMap(([promise, faults]) => (faults.length > 0 ? promise : []))

test('a history with retries, repeats and dead letters keeps every promise', () => {
  expect(brokenIn(goodHistory())).toEqual([])
})

test.each<[string, keyof EventVerdict, (history: EventHistory) => unknown]>([
  [
    'an event that is stored twice',
    'published',
    ({ log }) => log.push({ event: 1, partition: 0, offset: 4 }),
  ],
  ['an event at another offset', 'published', ({ log }) => Object.assign(log[3]!, { offset: 4 })],
  ['a gap in a stream', 'streams', ({ streams }) => streams[0]!.events.splice(1, 1)],
  ['a repeat in a stream', 'streams', ({ streams }) => streams[0]!.events.push(3)],
  ['a stream that ends early', 'streams', ({ streams }) => streams[0]!.events.pop()],
  ['a lost retry', 'delivered', ({ subscriptions }) => subscriptions.unordered.deliveries.pop()],
  ['a lost dead letter', 'delivered', ({ subscriptions }) => subscriptions.unordered.letters.pop()],
  ['an ignored filter', 'requests', ({ subscriptions }) => subscriptions.unordered.deliveries.push(sent(1))],
  [
    'a wrong signature',
    'requests',
    ({ subscriptions }) => subscriptions.ordered.deliveries.push({ ...sent(0), isSigned: false }),
  ],
  [
    'a new id for a retry',
    'requests',
    ({ subscriptions }) => subscriptions.ordered.deliveries.push({ ...sent(0), webhookId: 'new' }),
  ],
  [
    'an event that overtakes a retry',
    'order',
    ({ subscriptions }) => subscriptions.ordered.deliveries.splice(1, 1),
  ],
  ['a lost tombstone', 'mirror', ({ changes }) => changes.pop()],
  ['a repeated change', 'mirror', ({ changes }) => changes.push(changes[1]!)],
])('finds %s', (_, promise, spoil) => {
  const history = goodHistory()
  spoil(history)
  expect(brokenIn(history)).toEqual([promise])
})
