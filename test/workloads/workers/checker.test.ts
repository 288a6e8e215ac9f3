import { expect, test } from 'vitest'
import { checkWorkers } from './checker.ts'
import { type Acknowledgement, type Delivery, emptyHistory, type WorkerHistory } from './history.ts'

const job = { partition: 0, offset: 5, value: 'job' }
const letter = { ...job, count: 3 }

/** A delivery whose fetch takes 1 ms. Its outcome is sent 1 ms later, and confirmed after another. */
function got(sentAt: number, count: number, outcome?: Acknowledgement['outcome'], more = {}): Delivery {
  const times = { sentAt, receivedAt: sentAt + 1, heldUntil: sentAt }
  const acknowledgement = outcome && { outcome, sentAt: sentAt + 2, confirmedAt: sentAt + 3 }
  return {
    ...job,
    ...times,
    worker: `w${sentAt}`,
    count,
    ...(acknowledgement && { acknowledgement }),
    ...more,
  }
}

function start(sentAt: number, offset: number, letters = 0) {
  return { partition: 0, offset, sentAt, receivedAt: sentAt + 1, letters }
}

const unanswered = (outcome: string, more = {}) => ({ acknowledgement: { outcome, sentAt: 12, ...more } })
const lastDeliveries = (...times: number[]) => ({
  deliveries: times.map(at => got(at, 3, undefined, { term: 1 })),
  letters: [letter],
})
const accepted = [got(10, 1, 'accept')]
const latest = { reset: 'latest', openedAt: { 0: 10 } } as const

type Case = [name: string, history: Partial<WorkerHistory>]

function brokenPromises(changes: Partial<WorkerHistory>): string[] {
  const verdict = checkWorkers({ ...emptyHistory(3, 'earliest'), jobs: [job], ...changes })
  return Object.entries(verdict).flatMap(([promise, violations]) => (violations.length > 0 ? promise : []))
}

test.each<Case>([
  ['a release and an acceptance', { deliveries: [got(10, 1, 'release'), got(20, 2, 'accept')] }],
  ['a delivery whose fetch was sent before the confirmation', { deliveries: [...accepted, got(12, 1)] }],
  [
    'a delivery after an unanswered acceptance',
    { deliveries: [got(10, 1, 'accept', unanswered('accept')), got(20, 1)] },
  ],
  [
    'two owners in different terms',
    { deliveries: [got(10, 1, undefined, { term: 1, heldUntil: 30 }), got(20, 1, 'accept', { term: 2 })] },
  ],
  [
    'a second owner after the lock may have ended',
    { deliveries: [got(10, 1, undefined, { term: 1, heldUntil: 21 }), got(20, 2, 'accept', { term: 1 })] },
  ],
  ['a last delivery that is repeated', lastDeliveries(10, 20)],
  ['a letter for a record whose deliveries were all lost', { letters: [letter] }],
  [
    'two letters for a rejected record',
    { deliveries: [got(10, 1, 'reject')], letters: [letter, { ...job, count: 1 }] },
  ],
  ['a start offset after an acceptance', { deliveries: accepted, starts: [start(0, 5), start(12, 6)] }],
  ['a start offset after a letter', { letters: [letter], starts: [start(0, 6, 1)] }],
  [
    'a record that was sent before the group began',
    { ...latest, sentAt: { job: 9 }, starts: [start(20, 6)] },
  ],
])('%s breaks no promise', (_, history) => {
  expect(brokenPromises(history)).toEqual([])
})

const broken: Record<string, Case[]> = {
  owners: [
    [
      'a second owner during a lock',
      { deliveries: [got(10, 1, undefined, { term: 1, heldUntil: 22 }), got(20, 2, 'accept', { term: 1 })] },
    ],
  ],
  finished: [
    ['a delivery after an acceptance', { deliveries: [...accepted, got(14, 2)] }],
    ['a delivery after a rejection', { deliveries: [got(10, 1, 'reject'), got(14, 2, 'accept')] }],
  ],
  counts: [
    ['a forgotten release', { deliveries: [got(10, 1, 'release'), got(20, 1, 'accept')] }],
    ['a count that falls', { deliveries: [got(10, 2), got(20, 1, 'accept')] }],
    ['a last delivery that is repeated twice', lastDeliveries(10, 20, 30)],
    ['a count above the limit', { deliveries: [got(10, 4, 'accept')] }],
    [
      'the same count twice in a term',
      { deliveries: [got(10, 1, undefined, { term: 1 }), got(20, 1, 'accept', { term: 1 })] },
    ],
  ],
  unfinished: [
    ['a record that nobody got', {}],
    ['a released record that never comes again', { deliveries: [got(10, 1, 'release')] }],
    ['a rejected record without a letter', { deliveries: [got(10, 1, 'reject')] }],
    ['an exhausted record without a letter', { deliveries: [got(10, 3, 'release')] }],
    [
      'a refused acceptance',
      { deliveries: [got(10, 1, 'accept', unanswered('accept', { isRefused: true }))] },
    ],
    ['a missed record that was sent after the group began', { ...latest, sentAt: { job: 11 } }],
  ],
  starts: [
    ['a start offset ahead of an acceptance', { deliveries: accepted, starts: [start(10, 6)] }],
    ['a start offset ahead of a letter', { letters: [letter], starts: [start(0, 6, 0)] }],
    ['a start offset that goes back', { deliveries: accepted, starts: [start(20, 6), start(30, 5)] }],
    [
      'a delivery below the start offset',
      { deliveries: accepted, letters: [letter], starts: [start(0, 6, 1)] },
    ],
    ['no start offset after a fetch', { ...latest, deliveries: accepted, starts: [start(11, -1)] }],
  ],
  letters: [
    ['a letter without a cause', { letters: [{ ...job, count: 2 }] }],
    ['a letter with another value', { letters: [{ ...letter, value: 'other' }] }],
  ],
  committed: [['the delivery of an aborted record', { deliveries: accepted, jobs: [] }]],
  errors: [['an unknown error', { deliveries: accepted, errors: ['UNKNOWN_SERVER_ERROR'] }]],
}

for (const [promise, cases] of Object.entries(broken))
  test.each(cases)(`%s breaks the promise “${promise}”`, (_, history) => {
    expect(brokenPromises(history)).toEqual([promise])
  })
