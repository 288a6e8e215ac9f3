/**
 * @module-tag system
 */

import { describe, expect, test, vi } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { decodeMessage, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { collectMessage } from '../../protocol/protobuf/streamed-message.ts'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'
import { BATCH_BYTES_MAX } from '../../storage/engine.ts'
import { CompareResult, CompareTarget, RangeRequest, RangeResponse, TxnRequest } from '../messages.ts'
import { latestKey } from '../mvcc/keys.ts'
import { decodeCommand, encodeCommand, type NewKvCommand } from './command.ts'
import { type CommandOutcome, KvMachine } from './kv-machine.ts'
import { KvResponder } from './kv-responder.ts'

const ALL = Buffer.of(0)

const find = (machine: KvMachine, key: string) => machine.read(0, async view => view.get(Buffer.from(key)))

async function openMachine() {
  const machine = await KvMachine.open(openMemoryEngine(), 'log')
  let offset = 0
  const apply = async (command: NewKvCommand) => {
    const outcome = await machine.apply(decodeCommand(encodeCommand(command)), offset++)
    await machine.flush()
    return outcome
  }
  const put = (key: string, value: string, more: object = {}) =>
    apply({ txn: { success: [{ put: { key: Buffer.from(key), value: Buffer.from(value), ...more } }] } })
  const remove = (key: string, rangeEnd = '') =>
    apply({ txn: { success: [{ deleteRange: { key: Buffer.from(key), rangeEnd: Buffer.from(rangeEnd) } }] } })
  /** Returns `key=value` for each key at a revision. */
  const read = async (revision = 0, more: object = {}) => {
    const request = decodeMessage(
      RangeRequest,
      encodeMessage(RangeRequest, { key: ALL, rangeEnd: ALL, revision, ...more }),
    )
    const { kvs, count } = await collectMessage(
      RangeResponse,
      await new KvResponder(machine).range(request, () => ({})),
    )
    expect(count).toBeGreaterThanOrEqual(kvs!.length)
    return kvs!.map(({ key, value }) => `${key}=${value}`)
  }
  return { machine, apply, put, remove, read }
}

test.each([0, 7])('a transaction of level %i is refused with a remedy, and is not skipped', async level => {
  const { machine, put, read } = await openMachine()
  await put('a', '1')
  const txn = { success: [{ deleteRange: { key: Buffer.from('a') } }] }
  const stored = decodeCommand(encodeCommand({ txn, level }))
  await expect(machine.apply(stored, 1)).rejects.toThrow('loggerhead kv snapshot save')
  await machine.flush()
  expect([machine.appliedEnd, await read()]).toEqual([1, ['a=1']])
})

test('the answer of a session without a user also counts when a user repeats the write', async () => {
  const { machine, apply } = await openMachine()
  await apply({ grant: { lease: 1n, ttl: 60 } })
  const txn = { success: [{ put: { key: Buffer.from('a') } }] }
  await apply({ txn, session: { lease: 1n, sequence: 1 } })
  const repeated = await apply({ txn, session: { lease: 1n, sequence: 1, user: 'alice' } })
  expect([repeated.error, repeated.revision, machine.revision]).toEqual([undefined, 2, 2])
})

test.each([
  { what: 'the versions that it replaces', keys: 129, valueBytes: 0 },
  { what: 'these and its own values', keys: 128, valueBytes: 2_000 },
])('a restore is refused if no batch has room for $what', async ({ keys, valueBytes }) => {
  const { machine, apply, put, read } = await openMachine()
  await put('large', 'x'.repeat(BATCH_BYTES_MAX / 128 - 1_000))
  // All keys seem to have this version, so the test needs no gigabyte of memory.
  const stored = await machine.engine.get(latestKey(Buffer.from('large')))
  const get = vi.spyOn(machine.engine, 'get').mockResolvedValue(stored)
  const changes = Array.from({ length: keys }, (_, change) => ({
    change,
    kv: { key: Buffer.from(`key/${change}`), value: Buffer.alloc(valueBytes), modRevision: 3 },
  }))
  const { error } = await apply({ restore: { after: 2, revision: 3, changes } })
  get.mockRestore()
  expect([error, machine.revision]).toEqual(['CHANGE_TOO_LARGE', 2])
  await put('large', 'small')
  expect(await read()).toEqual(['large=small'])
})

describe('revisions', () => {
  test('grow with each command that changes keys, and with no other', async () => {
    const { machine, apply, put, remove } = await openMachine()
    expect(machine.revision).toBe(1)
    await put('a', '1')
    await remove('missing')
    await apply({ txn: { success: [{ range: { key: Buffer.from('a') } }] } })
    expect(machine.revision).toBe(2)
    await remove('a')
    expect(machine.revision).toBe(3)
  })

  test('a key that is deleted and put again is a new one', async () => {
    const { machine, put, remove } = await openMachine()
    await put('a', '1')
    await put('a', '2')
    expect(await find(machine, 'a')).toMatchObject({ createRevision: 2, version: 2 })
    await remove('a')
    await put('a', '3')
    expect(await find(machine, 'a')).toMatchObject({ createRevision: 5, version: 1 })
  })

  test('of the past can be read until they are compacted', async () => {
    const { apply, put, remove, read } = await openMachine()
    await put('a', '1')
    await put('a\0b', 'between')
    await put('a', '2')
    await remove('a')
    expect(await read(2)).toEqual(['a=1'])
    expect(await read(3)).toEqual(['a=1', 'a\0b=between'])
    expect(await read(4)).toEqual(['a=2', 'a\0b=between'])
    expect(await read(5)).toEqual(['a\0b=between'])
    await apply({ compact: { revision: 4 } })
    expect(await read(4)).toEqual(['a=2', 'a\0b=between'])
    await expect(read(3)).rejects.toThrow('required revision has been compacted')
    await expect(read(6)).rejects.toThrow('required revision is a future revision')
  })
})

describe('transactions', () => {
  const compare = (key: string, version: number) => ({
    key: Buffer.from(key),
    target: CompareTarget.VERSION,
    result: CompareResult.EQUAL,
    version,
  })

  test('carry out one of two lists, and see their own changes', async () => {
    const { apply, read } = await openMachine()
    const put = { key: Buffer.from('lock'), value: Buffer.from('me') }
    const acquire = {
      txn: { compare: [compare('lock', 0)], success: [{ put }, { range: put }], failure: [{ range: put }] },
    }
    const first = await apply(acquire)
    expect(first.txn).toMatchObject({ succeeded: true, responses: [{ put: {} }, { range: { count: 1 } }] })
    expect((await apply(acquire)).txn).toMatchObject({
      succeeded: false,
      responses: [{ range: { count: 1 } }],
    })
    expect(await read()).toEqual(['lock=me'])
  })

  test('change nothing if one of their operations fails', async () => {
    const { machine, apply, read } = await openMachine()
    const puts = [
      { put: { key: Buffer.from('a') } },
      { put: { key: Buffer.from('b'), lease: 77n } }, // there is no such lease
    ]
    expect(await apply({ txn: { success: puts } })).toMatchObject({ error: 'LEASE_NOT_FOUND', revision: 1 })
    expect(await read()).toEqual([])
    expect(machine.appliedEnd).toBe(1)
  })

  test('compares of a nested transaction see the state before the outer one', async () => {
    const { apply } = await openMachine()
    const inner = encodeMessage(TxnRequest, { compare: [compare('a', 0)] })
    const outcome = await apply({ txn: { success: [{ put: { key: Buffer.from('a') } }, { txn: inner }] } })
    const { txn } = outcome.txn!.responses![1]!
    expect(Buffer.from(txn!).toString('hex')).toBe('0a001001') // an empty header, and succeeded
  })
})

test('a lease that ends takes its keys along, in one revision', async () => {
  const { machine, apply, put, read } = await openMachine()
  await apply({ grant: { lease: 7n, ttl: 60 } })
  expect(await apply({ grant: { lease: 7n, ttl: 60 } })).toMatchObject({ error: 'LEASE_EXISTS' })
  for (const key of ['b', 'a', 'c']) await put(key, '', { lease: 7n })
  await put('c', 'stays') // without the lease
  const { revision, events } = await apply({ revoke: { lease: 7n } })
  expect(events.map(({ kv }) => `${kv.key}`)).toEqual(['a', 'b'])
  expect(revision).toBe(machine.revision)
  expect(await read()).toEqual(['c=stays'])
  expect(await apply({ revoke: { lease: 7n } })).toMatchObject({ error: 'LEASE_NOT_FOUND' })
})

test('every past revision looks as it did when it was new', async () => {
  const random = new SeededRandom(7)
  for (let round = 0; round < 20; round++) {
    const { machine, put, remove, read } = await openMachine()
    const keys = ['a', 'a\0', 'a\0\xff', 'ab', 'b', '\xff'].map(key => Buffer.from(key, 'latin1').toString())
    const seen = new Map<number, string[]>([[1, []]])
    for (let step = 0; step < 60; step++) {
      const key = keys[random.below(keys.length)]!
      if (random.below(3) > 0) await put(key, `${step}`)
      else await remove(key, random.below(3) === 0 ? '\0' : '')
      seen.set(machine.revision, await read())
    }
    for (const [revision, kvs] of seen) expect(await read(revision)).toEqual(kvs)
  }
})

test('a start continues with the stored state, and begins again if the log is another one', async () => {
  const { machine, put } = await openMachine()
  await put('a', '1')
  const { engine, appliedEnd, revision } = machine
  expect(await KvMachine.open(engine, 'log')).toMatchObject({ appliedEnd, revision })
  const other = await KvMachine.open(engine, 'another log')
  expect(other).toMatchObject({ appliedEnd: 0, revision: 1 })
  expect(await find(other, 'a')).toBeUndefined()
})

describe('a deletion of many keys', () => {
  const COUNT = 1_300
  const all = { deleteRange: { key: ALL, rangeEnd: ALL } }
  const everything = { txn: { success: [all] } }

  async function openFull(count = COUNT) {
    const store = await openMachine()
    const success = Array.from({ length: count }, (_, i) => ({
      put: { key: Buffer.from(`key ${i}`), lease: 7n },
    }))
    await store.apply({ grant: { lease: 7n, ttl: 60 } })
    await store.apply({ txn: { success } })
    return store
  }

  test('is one revision, which nobody sees before it is complete', async () => {
    const { machine, apply, read } = await openFull()
    const { revision } = machine
    const parts: number[] = []
    const readings: Promise<string[]>[] = []
    machine.onPart = (partOf, { length }, first) => {
      expect([partOf, machine.revision]).toEqual([revision + 1, revision])
      parts.push(first, first + length)
      readings.push(read())
    }
    const { txn, events, firstChange } = await apply(everything)
    const deleted = { deleted: COUNT, header: { revision: revision + 1 } }
    expect(txn!.responses).toMatchObject([{ deleteRange: deleted }])
    expect([firstChange, firstChange + events.length]).toEqual([parts.at(-1), COUNT])
    expect(readings.length).toBeGreaterThan(1)
    for (const found of await Promise.all(readings)) expect(found).toHaveLength(COUNT)
    expect(await read()).toEqual([])
    expect(await read(revision)).toHaveLength(COUNT)
    expect(machine.revision).toBe(revision + 1)
  })

  test('is not seen by a transaction that is carried out besides the log', async () => {
    const { machine, apply } = await openFull()
    const count = { range: { key: Buffer.from('key 0'), countOnly: true } }
    const compare = [{ key: Buffer.from('key 0'), target: CompareTarget.VERSION, version: 2 }]
    const { txn } = decodeCommand(encodeCommand({ txn: { compare, failure: [count] } }))
    const readings: Promise<CommandOutcome | undefined>[] = []
    machine.onPart = () => readings.push(machine.transactUnchanged(txn!))
    await apply(everything)
    expect(readings.length).toBeGreaterThan(1)
    for (const outcome of await Promise.all(readings))
      expect(outcome!.txn!.responses).toMatchObject([{ range: { count: 1 } }])
  })

  const key = (text: string) => ({ key: Buffer.from(text) })
  const isUnchanged = { ...key('key 0'), target: CompareTarget.VERSION, version: 1 }
  const steps = [
    { put: { ...key('key 5'), ignoreValue: true } },
    { range: key('key 0') },
    all,
    { put: key('x') },
  ]
  test.each([
    { what: 'alone', everything },
    { what: 'in a transaction', everything: { txn: { compare: [isUnchanged], success: steps } } },
    { what: 'with its lease', everything: { revoke: { lease: 7n } } },
  ])('goes on where it was interrupted $what, and ends in the same state', async ({ everything }) => {
    const [whole, broken] = [await openFull(), await openFull()]
    const expected = await whole.apply(everything)
    const { engine, appliedEnd, revision } = broken.machine
    broken.machine.onPart = () => {
      throw new Error('the process ends')
    }
    await expect(broken.apply(everything)).rejects.toThrow('the process ends')
    const again = await KvMachine.open(engine, 'log')
    expect([again.appliedEnd, again.revision]).toEqual([appliedEnd, revision])
    const outcome = await again.apply(decodeCommand(encodeCommand(everything)), appliedEnd)
    await again.flush()
    expect(outcome.txn).toEqual(expected.txn)
    const entriesOf = (machine: KvMachine) => machine.engine.scan({}).take(Number.MAX_SAFE_INTEGER)
    expect(await entriesOf(again)).toEqual(await entriesOf(whole.machine))
  })
})
