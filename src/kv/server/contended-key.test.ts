import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import type { RpcCaller } from '../../base/rpc.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { Compare, CompareTarget, KeyValue } from '../messages.ts'
import { ContendedKey } from './contended-key.ts'

/** A key in revision 1, and what the transactions that are interested in it may do, in the order of time. */
function openKey() {
  const clock = new ManualClock()
  const key = new ContendedKey(clock, () => state.isLeading)
  const log: string[] = []
  const state = { isLeading: true }
  let revision = 0
  const change = () => key.change(completeMessage(KeyValue, { modRevision: ++revision }))
  change()
  /** Sends a transaction that needs the revision `wanted`. */
  const enter = (name: string, wanted: number, caller?: RpcCaller) => {
    const condition = completeMessage(Compare, { target: CompareTarget.MOD, modRevision: wanted })
    const note = (end: string) => log.push(`${name} ${end}`)
    Promise.resolve(key.enter(condition, caller)).then(note, error => note(error.message))
  }
  /** Ends the attempt to change the key. */
  const succeed = () => {
    change()
    key.leave(true)
  }
  const take = async () => {
    await clock.settle()
    return log.splice(0)
  }
  return { clock, key, state, change, enter, succeed, take }
}

test('one transaction tries to change the key, and the others learn the new version one after another', async () => {
  const { enter, succeed, take } = openKey()
  for (const name of ['a', 'b', 'c']) enter(name, 1)
  expect(await take()).toEqual(['a try'])
  succeed()
  expect(await take()).toEqual(['b fail'])
  enter('b', 2)
  expect(await take()).toEqual(['b try'])
  succeed()
  expect(await take()).toEqual(['c fail'])
})

test('a late transaction does not wait if nobody else has the turn', async () => {
  const { change, enter, take } = openKey()
  change()
  enter('late', 1)
  expect(await take()).toEqual(['late fail'])
})

test('the next one has the turn after some milliseconds if a client does not try again', async () => {
  const { clock, change, enter, take } = openKey()
  change()
  enter('a', 1)
  enter('b', 1)
  await clock.advance(4)
  expect(await take()).toEqual(['a fail'])
  await clock.advance(1)
  expect(await take()).toEqual(['b fail'])
})

test('nobody waits any more after several clients have not tried again', async () => {
  const { clock, change, enter, take } = openKey()
  change()
  for (const name of ['a', 'b', 'c', 'd', 'e', 'f', 'g']) enter(name, 1)
  await clock.advance(155)
  expect(await take()).toEqual(['a fail', 'b fail', 'c fail', 'd fail', 'e fail', 'f pass', 'g pass'])
  enter('h', 1)
  expect(await take()).toEqual(['h pass'])
  await clock.advance(5_000)
  enter('i', 1)
  enter('j', 1)
  expect(await take()).toEqual(['i fail'])
})

test('turns last longer if clients take longer to try again', async () => {
  const { clock, enter, succeed, take } = openKey()
  const names = Array.from({ length: 30 }, (_, index) => `${index}`)
  enter('first', 1)
  for (const name of names) enter(name, 1)
  for (let revision = 2; revision < 20; revision++) {
    succeed()
    await clock.advance(20)
    enter('again', revision)
  }
  succeed()
  await take()
  await clock.advance(50)
  expect(await take()).toEqual([])
  await clock.advance(50)
  expect(await take()).toHaveLength(1)
})

test('a client that has lost against another broker keeps the turn', async () => {
  const { key, change, enter, succeed, take } = openKey()
  for (const name of ['a', 'b', 'c']) enter(name, 1)
  succeed()
  expect(await take()).toEqual(['a try', 'b fail'])
  change() // by a client of another broker
  enter('b', 2)
  expect(await take()).toEqual(['b fail'])
  enter('b', 3)
  change()
  key.leave(false)
  enter('b', 4)
  expect(await take()).toEqual(['b try', 'b try'])
  succeed()
  expect(await take()).toEqual(['c fail'])
})

test('a transaction that may still succeed tries as soon as another one has failed', async () => {
  const { key, enter, take } = openKey()
  for (const name of ['a', 'b']) enter(name, 1)
  key.leave(false)
  expect(await take()).toEqual(['a try', 'b try'])
})

test('nobody waits for more than half of its timeout', async () => {
  const { clock, enter, take } = openKey()
  enter('a', 1) // and is never answered
  enter('b', 1, { hasGone: false, timeoutMs: 100 })
  enter('c', 1)
  await clock.advance(50)
  expect(await take()).toEqual(['a try', 'b fail'])
  await clock.advance(2_450)
  expect(await take()).toEqual(['c fail'])
})

test('a client that has gone gets no turn, and those who wait are refused when the broker stops', async () => {
  const { clock, key, enter, succeed, take } = openKey()
  const caller = { hasGone: false, timeoutMs: undefined }
  enter('a', 1)
  enter('b', 1, caller)
  for (const name of ['c', 'd']) enter(name, 1)
  caller.hasGone = true
  succeed()
  expect(await take()).toEqual(['a try', 'b etcdserver: request timed out', 'c fail'])
  key.close()
  expect(await take()).toEqual(['d etcdserver: server stopped'])
  expect(clock.timers).toBe(0)
})

test('the leader grants turns to the clients of other brokers, until they have changed the key', async () => {
  const { clock, key, change, enter, take } = openKey()
  const late = completeMessage(Compare, { target: CompareTarget.MOD, modRevision: 1 })
  const other = { hasGone: false, timeoutMs: undefined }
  const turns: string[] = []
  change()
  for (const name of ['x', 'y']) void key.waitForTurn(late, other).then(() => turns.push(name))
  enter('a', 1)
  await clock.settle()
  expect(turns).toEqual(['x'])
  change() // by x
  await clock.settle()
  expect(turns).toEqual(['x', 'y'])
  expect(await take()).toEqual([])
  change() // by y
  expect(await take()).toEqual(['a fail'])
})

test("a client of the leader's broker waits while a client of another broker has the turn", async () => {
  const { clock, key, change, enter, succeed, take } = openKey()
  const late = completeMessage(Compare, { target: CompareTarget.MOD, modRevision: 1 })
  const other = { hasGone: false, timeoutMs: undefined }
  change()
  await key.waitForTurn(late, other)
  enter('a', 2)
  enter('b', 2)
  expect(await take()).toEqual([])
  change() // by the other client
  expect(await take()).toEqual(['a fail'])
  enter('a', 3)
  succeed()
  expect(await take()).toEqual(['a try', 'b fail'])
  enter('b', 4)
  succeed()
  await key.waitForTurn(late, other)
  enter('c', 5)
  await clock.advance(200) // the other client does not come back
  expect(await take()).toEqual(['b try', 'c try'])
})

const callerOf = (timeoutMs?: number): RpcCaller => ({ hasGone: false, timeoutMs, connection: {} })

test('a client that has just read the key does not take the turn of another connection', async () => {
  const { change, enter, succeed, take } = openKey()
  const [holder, reader] = [callerOf(), callerOf()]
  change()
  enter('holder', 1, holder)
  enter('reader', 2, reader)
  enter('holder', 2, holder)
  expect(await take()).toEqual(['holder fail', 'holder try'])
  succeed()
  expect(await take()).toEqual(['reader fail'])
})

test('a client that was too slow for its turn gets a longer one', async () => {
  const { clock, change, enter, succeed, take } = openKey()
  const [slow, quick] = [callerOf(), callerOf()]
  change()
  enter('slow', 1, slow)
  enter('quick', 2, quick)
  await clock.advance(60)
  succeed()
  expect(await take()).toEqual(['slow fail', 'quick try'])
  enter('slow', 2, slow)
  enter('quick', 3, quick)
  await clock.advance(60)
  enter('slow', 3, slow)
  expect(await take()).toEqual(['slow fail', 'slow try'])
})

test('a client that had to give up waiting keeps its place', async () => {
  const { clock, enter, succeed, take } = openKey()
  const hurried = callerOf(100)
  enter('first', 1, callerOf())
  enter('hurried', 1, hurried)
  await clock.advance(10)
  enter('patient', 1, callerOf())
  await clock.advance(40)
  expect(await take()).toEqual(['first try', 'hurried fail'])
  enter('hurried', 1, hurried)
  succeed()
  expect(await take()).toEqual(['hurried fail'])
})

test('a lone client does not keep the key contended', async () => {
  const { clock, key, enter, succeed } = openKey()
  for (let revision = 1; revision <= 3; revision++) {
    await clock.advance(1_000)
    enter('lone', revision)
    succeed()
  }
  expect(key.idleMs).toBe(3_000)
})

test('a broker that does not lead asks for every attempt, except for that of the client with the turn', async () => {
  const { key, state, change, enter, take } = openKey()
  const [holder, other] = [callerOf(), callerOf()]
  const late = completeMessage(Compare, { target: CompareTarget.MOD, modRevision: 1 })
  state.isLeading = false
  change()
  expect(await key.ask(late, holder, async () => true)).toBe('fail')
  expect(await key.ask(late, other, async () => false)).toBe('fail')
  enter('other', 2, other)
  enter('holder', 2, holder)
  enter('holder', 2, holder)
  expect(await take()).toEqual(['other ask', 'holder pass', 'holder ask'])
})

test('those who wait ask the new leader when this broker no longer leads', async () => {
  const { state, enter, succeed, take } = openKey()
  for (const name of ['a', 'b', 'c']) enter(name, 1)
  state.isLeading = false
  succeed()
  expect(await take()).toEqual(['a try', 'b ask', 'c ask'])
})

test('where clients change their connections, winners are answered together, but never too late', async () => {
  const { clock, key, change, enter, take } = openKey()
  change()
  for (let client = 0; client < 20; client++) enter('late', 1, callerOf())
  for (let turn = 0; turn < 5; turn++) {
    enter('again', 2 + turn, callerOf())
    await clock.advance(5)
    change()
    key.leave(true)
  }
  await take()
  const answered: string[] = []
  const win = (version: number, name: string, timeoutMs?: number) => {
    key.change(completeMessage(KeyValue, { modRevision: 100 + version, version }))
    void key.whenAnswerable(callerOf(timeoutMs)).then(() => answered.push(name))
    return clock.settle()
  }
  await win(5, 'first')
  await win(6, 'hurried', 500)
  await win(7, 'third')
  expect(answered).toEqual(['hurried'])
  await win(8, 'fourth')
  expect(answered.splice(0).sort()).toEqual(['first', 'fourth', 'hurried', 'third'])
  await win(9, 'last')
  await clock.advance(200)
  expect(answered).toEqual(['last'])
})
