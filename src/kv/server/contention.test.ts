import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { openMemoryRegion, storeOf } from '../../../test/support/fakes/memory-region.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import type { CommandOutcome } from '../machine/kv-machine.ts'
import {
  Compare,
  CompareTarget,
  KeyValue,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../messages.ts'
import { Contention, type TurnRequest } from './contention.ts'

const key = Buffer.from('counter')
const read = completeMessage(RequestOp, { range: completeMessage(RangeRequest, { key }) })
const failed = Promise.resolve({
  revision: 1,
  reads: [],
  txn: { succeeded: false },
})

async function openStore() {
  const { region, clock } = await openMemoryRegion()
  const store = storeOf(region, clock)
  await store.put({ key, value: Buffer.from('0') })
  /** Returns a transaction that writes a number if nobody has changed the key since a revision. */
  const putIfLast = (modRevision: number, number: number) => {
    const put = completeMessage(PutRequest, { key, value: Buffer.from(`${number}`) })
    return completeMessage(TxnRequest, {
      compare: [completeMessage(Compare, { key, target: CompareTarget.MOD, modRevision })],
      success: [completeMessage(RequestOp, { put })],
      failure: [read],
    })
  }
  /** Adds one to the number, and returns how many attempts that has taken. */
  const increment = async () => {
    let { kvs } = await store.range({ key })
    for (let attempts = 1; ; attempts++) {
      const { modRevision, value } = kvs![0]!
      const { succeeded, responses } = await store.transact(putIfLast(modRevision!, Number(value) + 1))
      if (succeeded) return attempts
      kvs = responses![0]!.range!.kvs
    }
  }
  const compete = (clients: number) => Promise.all(Array.from({ length: clients }, increment))
  return { store, region, clock, putIfLast, late: putIfLast(1, 0), compete }
}

test('clients that compete for a key need two attempts each, as soon as that is noticed', async () => {
  const { store, compete } = await openStore()
  await compete(20)
  const attempts = await compete(50)
  expect(Math.max(...attempts)).toBeLessThanOrEqual(2)
  expect(String((await store.range({ key })).kvs![0]!.value)).toBe('70')
})

test('a late transaction is answered as the log would answer it, without a command', async () => {
  const { region, late, compete, store } = await openStore()
  await compete(20)
  const end = region.committedEnd
  const { header, ...answer } = await store.transact(late)
  expect(region.committedEnd).toBe(end)
  expect(await region.propose({ txn: late })).toMatchObject({ txn: answer, revision: header!.revision })
})

test('a contended key is forgotten when it is quiet', async () => {
  const { clock, compete } = await openStore()
  const { timers } = clock
  await compete(20)
  expect(clock.timers).toBeGreaterThan(timers)
  await clock.advance(10_000)
  expect(clock.timers).toBeLessThanOrEqual(timers)
})

test('a transaction waits only if it competes for a contended key', async () => {
  const clock = new ManualClock()
  const contention = new Contention({ clock, isLeading: () => true, askForTurn: async () => true })
  const proposed: string[] = []
  const run = (name: string, txn: Partial<TxnRequest>, outcome: Promise<CommandOutcome>) => {
    const propose = () => {
      proposed.push(name)
      return outcome
    }
    return contention.run(completeMessage(TxnRequest, txn), undefined, {
      propose,
      fail: propose,
      catchUp: async () => {},
    })
  }
  const compare = [completeMessage(Compare, { key, target: CompareTarget.MOD, modRevision: 1 })]
  const put = completeMessage(RequestOp, { put: completeMessage(PutRequest, { key }) })
  for (let failures = 0; failures < 5; failures++) await run('failure', { compare, success: [put] }, failed)
  proposed.length = 0
  const never = new Promise<never>(() => {})
  const isAbsent = completeMessage(Compare, { key, target: CompareTarget.MOD })
  void run('first', { compare, success: [put] }, never)
  void run('competitor', { compare, success: [put] }, never)
  void run('put', { success: [put] }, never)
  void run('creation', { compare: [isAbsent], success: [put], failure: [read] }, never)
  void run('change of another key', { compare, success: [read] }, never)
  void run('change in any case', { compare, success: [put], failure: [put] }, never)
  await clock.settle()
  expect(proposed.toSorted()).toEqual([
    'change in any case',
    'change of another key',
    'creation',
    'first',
    'put',
  ])
})

test.each([
  { keys: 500, bytes: 10, contended: 500 },
  { keys: 1_500, bytes: 10, contended: 1_000 },
  { keys: 5, bytes: 5_000, contended: 0 },
])('of $keys keys of $bytes bytes, $contended can be contended', async ({ keys, bytes, contended }) => {
  const asked = new Set<Buffer>()
  const askForTurn = async ({ condition }: TurnRequest) => asked.add(condition.key).size > 0
  const contention = new Contention({ clock: new ManualClock(), isLeading: () => false, askForTurn })
  const fail = () => failed
  for (let number = 0; number < keys; number++) {
    const key = Buffer.from(`${number}`.padEnd(bytes))
    const txn = completeMessage(TxnRequest, {
      compare: [completeMessage(Compare, { key, target: CompareTarget.MOD, modRevision: 1 })],
      success: [completeMessage(RequestOp, { put: completeMessage(PutRequest, { key }) })],
    })
    for (let attempt = 0; attempt < 6; attempt++)
      await contention.run(txn, undefined, { propose: fail, fail, catchUp: async () => {} })
  }
  expect(asked.size).toBe(contended)
})

test('a follower releases the snapshot of a failure that its client never sees', async () => {
  const { store, clock, putIfLast } = await openStore()
  const contention = new Contention({ clock, isLeading: () => false, askForTurn: async () => true })
  const change = (modRevision: number) => {
    const kv = completeMessage(KeyValue, { key, modRevision })
    contention.notice([{ type: 0, kv, prevKv: undefined }])
  }
  const run = (modRevision: number, propose: () => Promise<CommandOutcome>) =>
    contention.run(putIfLast(modRevision, 0), undefined, {
      propose,
      fail: () => failed,
      catchUp: async () => {},
    })
  for (let failures = 0; failures < 5; failures++) await run(1, () => failed)
  change(2)
  await run(1, () => failed) // the client has the turn now
  const { machine } = store.region
  let proposals = 0
  await run(2, async () => {
    proposals++
    change(3) // another client has been faster
    return { ...(await failed), snapshot: machine.snapshot() }
  })
  expect([proposals, machine.engine.stats().openSnapshots]).toEqual([1, 0])
})
