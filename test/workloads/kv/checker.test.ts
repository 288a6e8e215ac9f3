/** Shows that the checker accepts a correct history, and finds each broken rule in a changed copy. */
import { expect, test } from 'vitest'
import { checkKvHistory, findViolation, type KvPromise, kvPromises } from './checker.ts'
import type { Call, KvHistory, OldRead, RegisterOperation } from './history.ts'
import { ALL_KEYS, type Answer, type Change, type Entry, type Request } from './model.ts'

const entry = (key: string, value: string, mod: number, more: Partial<Entry> = {}): Entry => ({
  key,
  value,
  create: mod,
  mod,
  version: 1,
  lease: 0,
  ...more,
})
const change = (entry: Entry, previous?: Entry): Change => ({
  revision: entry.mod,
  key: entry.key,
  entry,
  previous,
})
const put = (key: string, value: string, lease = 0) => ({ put: { key, value, lease } })
const sent = (request: Request, more: Partial<Call> = {}): Call => ({
  request,
  floor: 0,
  compacted: 0,
  ...more,
})
const answered = (request: Request, revision: number, answer: Answer, more: Partial<Call> = {}) =>
  sent(request, { reply: { revision, answer }, ...more })
const found = (...entries: Entry[]): Answer => ({ entries, count: entries.length, more: false })
const operation = (
  calledAt: number,
  revision: number,
  more: Partial<RegisterOperation> = {},
): RegisterOperation => ({
  client: 'client1',
  group: '0',
  calledAt,
  answeredAt: calledAt + 5,
  revision,
  seen: {},
  written: {},
  ...more,
})
const oldRead = (more: Partial<OldRead> = {}): OldRead => ({
  calledAt: 45,
  answeredAt: 46,
  revision: 2,
  minRevision: 0,
  seesUntil: -Infinity,
  ...more,
})

const [debit, credit] = [entry('x', '-5', 3), entry('y', '5', 3)]
const [first, second] = [entry('a', 'first', 2), entry('a', 'second', 4, { create: 2, version: 2 })]
const leased = entry('b', '', 5, { lease: 7 })
const written: Answer = { previous: [] }
const read = { range: { key: 'a' } }
const readPast = { range: { key: 'a', revision: 2 } }
const keepLease = (key: string) => ({ put: { key, value: '', keepsLease: true } })

/** A put, a transfer, a put without an answer, a lease that ends, two reads, and three justified errors. */
function history(): KvHistory {
  const changes = [
    change(first),
    change(debit),
    change(credit),
    change(second, first),
    change(leased),
    { revision: 6, key: 'b', entry: undefined, previous: leased },
  ]
  const txn = { compare: [], success: [put('x', '-5'), put('y', '5')], failure: [] }
  const deliveries = Array.from(
    Map.groupBy(changes, ({ revision }) => revision),
    ([revision, changes]) => ({ revision, changes }),
  )
  return {
    accounts: ['x', 'y'],
    calls: [
      answered(put('a', 'first'), 2, written),
      answered({ txn }, 3, { succeeded: true, answers: [written, written] }),
      sent(put('a', 'second')),
      answered(put('b', '', 7), 5, written),
      answered({ revoke: 7 }, 6, {}),
      answered(read, 6, found(second), { floor: 6 }),
      answered(readPast, 6, found(first)),
      sent(readPast, { error: 'COMPACTED', compacting: 3 }),
      sent(keepLease('c'), { error: 'KEY_NOT_FOUND' }),
      sent(put('c', '', 7), { error: 'LEASE_NOT_FOUND' }),
    ],
    changes,
    watches: [{ keys: ALL_KEYS, start: 2, begunAt: 0, deliveries, compacting: 0, isComplete: true }],
    operations: [
      operation(10, 2, { written: { a: 'first' } }),
      operation(20, 3, { written: { x: '-5', y: '5' } }),
      operation(30, 0, { written: { a: 'second' }, answeredAt: Infinity, revision: undefined }),
      operation(40, 6, { seen: { a: 'second' } }),
    ],
    oldReads: [oldRead()],
    leases: [{ key: 'b', ttlMs: 10, renewals: [15, 25], endedAt: 38 }],
    hashes: [{ node: 'node 1', hash: 7 }],
    refusals: [],
  }
}

type Damage = (history: KvHistory) => unknown

const withCall =
  (call: Call): Damage =>
  ({ calls }) =>
    calls.push(call)
const withChange =
  (added: Change, ...causes: Call[]): Damage =>
  ({ calls, changes, watches }) => {
    calls.push(...causes)
    changes.push(added)
    watches[0]!.deliveries.push({ revision: added.revision, changes: [added] })
  }
const ifFirst = {
  compare: [{ key: 'a', field: 'value', is: '=', operand: 'first' }],
  success: [],
  failure: [],
} as const

const damages: Record<KvPromise, Record<string, Damage>> = {
  linearizable: {
    'a read that misses an earlier write': ({ operations }) =>
      operations.push(operation(50, 6, { seen: { a: 'first' } })),
    'half of a transaction': ({ operations }) =>
      operations.push(operation(21, 3, { seen: { x: '-5', y: null } })),
  },
  answers: {
    'a read of a value from another time': withCall(answered(read, 2, found(second))),
    'a read that sees half of a transfer': withCall(
      answered({ range: { key: 'x', end: 'z' } }, 3, found(debit)),
    ),
    'a wrong version': withCall(answered(read, 2, found({ ...first, version: 2 }))),
    'an acknowledged write that is missing': withCall(answered(put('c', 'gone'), 7, written)),
    'a write with the revision of another': withCall(answered(put('a', 'second'), 5, written)),
    'a true condition that fails': withCall(answered({ txn: ifFirst }, 3, { succeeded: false, answers: [] })),
    'a false condition that succeeds': withCall(
      answered({ txn: ifFirst }, 6, { succeeded: true, answers: [] }),
    ),
    'a read of a compacted revision': withCall(answered(readPast, 6, found(first), { compacted: 3 })),
  },
  fresh: {
    'a read that was true before it was sent': withCall(answered(read, 2, found(first), { floor: 4 })),
    'a write whose revision was seen before it was sent': ({ calls }) =>
      Object.assign(calls[0]!, { floor: 2 }),
    'an answer with a revision from before the request': ({ operations }) =>
      operations.push(operation(70, 4)),
    'an old read that is too old': ({ oldReads }) => oldReads.push(oldRead({ seesUntil: 30 })),
    'an old read before its revision': ({ oldReads }) => oldReads.push(oldRead({ minRevision: 3 })),
  },
  writes: {
    'a write that is carried out twice': withChange(change({ ...second, mod: 7, version: 3 }, second)),
    'a write that nobody has sent': withChange(change(entry('c', 'strange', 7))),
    'a deletion that nobody has sent': withChange({
      revision: 7,
      key: 'a',
      entry: undefined,
      previous: second,
    }),
    'two writes with one revision': withCall(answered(put('a', 'first'), 2, written)),
  },
  watches: {
    'a missed change': ({ watches }) => watches[0]!.deliveries.splice(1, 1),
    'a missed last change': ({ watches }) => watches[0]!.deliveries.pop(),
    'a repeated change': ({ watches: [watch] }) => watch!.deliveries.push(watch!.deliveries[0]!),
    'changes in the wrong order': ({ watches }) => watches[0]!.deliveries.reverse(),
  },
  leases: {
    'a lease that ends too early': ({ leases }) => leases[0]!.renewals.push(30),
    'a lease that is renewed after its end': ({ leases }) => leases[0]!.renewals.push(39),
    'a key that gets a revoked lease': withChange(
      change(entry('d', '', 7, { lease: 7 })),
      sent(put('d', '', 7)),
    ),
  },
  transfers: {
    'money from nowhere': withChange(
      change({ ...credit, value: '9', mod: 7, version: 2 }, credit),
      sent(put('y', '9')),
    ),
  },
  replicas: { 'nodes with different keys': ({ hashes }) => hashes.push({ node: 'node 2', hash: 8 }) },
  refusals: {
    'an error that is always wrong': ({ refusals }) => refusals.push('client1: internal error'),
    'a kept revision that is called compacted': withCall(
      sent(readPast, { error: 'COMPACTED', compacting: 2 }),
    ),
    'a present key that is not found': withCall(sent(keepLease('a'), { error: 'KEY_NOT_FOUND', floor: 2 })),
    'a live lease that is not found': withCall(sent(put('c', '', 8), { error: 'LEASE_NOT_FOUND' })),
  },
}

test('a correct history breaks no promise', () => {
  expect(findViolation(history())).toBeUndefined()
})

for (const promise of Object.keys(kvPromises) as KvPromise[])
  test.each(Object.entries(damages[promise]))('finds %s', (_, damage) => {
    const damaged = history()
    damage(damaged)
    const broken = Object.entries(checkKvHistory(damaged)).filter(([, violations]) => violations.length > 0)
    expect(broken.map(([name]) => name)).toEqual([promise])
  })

test('does not trust the order of the changes that it replays', () => {
  const damaged = history()
  damaged.changes.reverse()
  expect(findViolation(damaged)).toContain('delivered revision 5 after 6')
})
