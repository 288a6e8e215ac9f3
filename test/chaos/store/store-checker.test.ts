/** Shows that the checker accepts a correct history, and finds each kind of fault in a changed copy. */
import { expect, test } from 'vitest'
import { checkStore, type StoreFault } from './store-checker.ts'
import type { Change, LeaseLife, OldRead, StoreHistory, StoreOperation } from './store-history.ts'

type Known = Partial<StoreOperation> & Pick<StoreOperation, 'calledAt' | 'seen' | 'written'>

const operation = (known: Known): StoreOperation => {
  return { client: 'client1', group: '0', answeredAt: known.calledAt + 5, revision: undefined, ...known }
}
const oldRead = (known: Partial<OldRead>): OldRead => {
  return {
    calledAt: 45,
    answeredAt: 46,
    revision: 2,
    seen: {},
    minRevision: 0,
    seesUntil: -Infinity,
    ...known,
  }
}
const change = (revision: number, key: string, value: string | null): Change => {
  return { revision, key, value, heardAt: revision * 10 }
}

/** A key is written, replaced together with another one, read and deleted. One write has no answer. */
function history(): StoreHistory {
  const changes = [
    change(2, '0/a', 'one'),
    change(3, '0/a', 'two'),
    change(3, '0/b', 'three'),
    change(4, '0/b', 'lost'),
    change(5, '0/a', null),
    change(600, 'leased/x', ''),
    change(1_000, 'leased/x', null),
  ]
  const operations = [
    operation({ calledAt: 10, seen: { '0/a': null }, written: { '0/a': 'one' }, revision: 2 }),
    operation({
      calledAt: 20,
      seen: { '0/a': 'one' },
      written: { '0/a': 'two', '0/b': 'three' },
      revision: 3,
    }),
    operation({ calledAt: 30, seen: {}, written: { '0/b': 'lost' }, answeredAt: Infinity }),
    operation({ calledAt: 40, seen: { '0/a': 'two', '0/b': 'lost' }, written: {}, revision: 4 }),
    operation({ calledAt: 50, seen: { '0/a': 'two' }, written: { '0/a': null }, revision: 5 }),
    operation({ calledAt: 60, seen: { '0/a': null }, written: { '0/a': null }, revision: 5 }),
  ]
  return {
    operations,
    oldReads: [oldRead({ seen: { '0/a': 'one', '0/b': null } })],
    watches: [
      { watcher: 'watcher 1', changes },
      { watcher: 'watcher 2', changes: [...changes] },
    ],
    leases: [{ key: 'leased/x', ttlMs: 2_000, renewals: [5_900, 7_900] }],
    audits: [{ revision: 5, sum: 0 }],
    hashes: [
      { node: 'node 1', hash: 7 },
      { node: 'node 2', hash: 7 },
    ],
    refusals: [],
  }
}

const faultsOf = (checked: StoreHistory) =>
  Object.entries(checkStore(checked)).flatMap(([kind, problems]) => (problems.length > 0 ? [kind] : []))

test('a correct history has no faults', () => {
  expect(faultsOf(history())).toEqual([])
})

test('finds a read that sees half of a transfer', () => {
  expect(faultsOf({ ...history(), audits: [{ revision: 5, sum: -30 }] })).toEqual(['transfers'])
})

const replace = <T>(list: T[], index: number, changed: Partial<T>) => {
  list[index] = { ...list[index]!, ...changed }
}
const renewed = (leases: LeaseLife[], ...times: number[]) => replace(leases, 0, { renewals: times })

const cases: [string, StoreFault[], (seen: StoreHistory) => void][] = [
  [
    'a read that misses an earlier write',
    ['linearizable', 'fresh'],
    ({ operations }) => replace(operations, 3, { seen: { '0/a': 'one' } }),
  ],
  [
    'half of a transaction',
    ['linearizable', 'fresh'],
    ({ operations }) => replace(operations, 3, { seen: { '0/a': 'two', '0/b': null } }),
  ],
  [
    'an answer with a revision from before the request',
    ['fresh'],
    ({ operations }) => operations.push(operation({ calledAt: 70, seen: {}, written: {}, revision: 4 })),
  ],
  ['an old read that is too old', ['fresh'], ({ oldReads }) => oldReads.push(oldRead({ seesUntil: 30 }))],
  [
    'an old read before its revision',
    ['fresh'],
    ({ oldReads }) => oldReads.push(oldRead({ minRevision: 3 })),
  ],
  [
    'an old read of a value from another time',
    ['fresh'],
    ({ oldReads }) => oldReads.push(oldRead({ seen: { '0/a': 'two' } })),
  ],
  [
    'a write that is carried out twice',
    ['writes'],
    ({ watches }) => watches.forEach(({ changes }) => void changes.splice(5, 0, change(6, '0/b', 'lost'))),
  ],
  [
    'an acknowledged write that is missing',
    ['writes'],
    ({ operations }) =>
      operations.push(operation({ calledAt: 80, seen: {}, written: { '0/c': 'gone' }, revision: 7 })),
  ],
  [
    'a write that nobody has sent',
    ['writes'],
    ({ watches }) => watches.forEach(({ changes }) => void changes.splice(5, 0, change(6, '0/b', 'strange'))),
  ],
  ['a change that a watcher has missed', ['watches'], ({ watches }) => watches[1]!.changes.splice(2, 1)],
  [
    'a change that a watcher hears of twice',
    ['watches'],
    ({ watches }) => watches[1]!.changes.splice(2, 0, change(3, '0/a', 'two')),
  ],
  [
    'changes in the wrong order',
    ['watches'],
    ({ watches }) => watches[1]!.changes.push(watches[1]!.changes.shift()!),
  ],
  ['a lease that ends too early', ['leases'], ({ leases }) => renewed(leases, 8_100)],
  ['a lease that is renewed after its end', ['leases'], ({ leases }) => renewed(leases, 7_900, 10_100)],
  [
    'a lease that is said to have ended too early',
    ['leases'],
    ({ leases }) => replace(leases, 0, { endedAt: 9_000 }),
  ],
  ['nodes with different keys', ['replicas'], ({ hashes }) => replace(hashes, 1, { hash: 8 })],
  ['a wrong error', ['refusals'], ({ refusals }) => refusals.push('client1: internal error')],
]

test.each(cases)('finds %s', (_, kinds, damage) => {
  const damaged = history()
  damage(damaged)
  expect(faultsOf(damaged)).toEqual(kinds)
})
