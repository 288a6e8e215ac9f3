import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { keyOf, MemoryStore } from '../../../test/support/fakes/memory-store.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { storeLimits } from '../../../test/support/fakes/store-limits.ts'
import { casesByEffort } from '../../../test/support/harness/effort.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { ALL_KEYS, Evaluation, type Operation, type State } from '../../../test/workloads/kv/model.ts'
import { isValidTxn, RandomRequests } from '../../../test/workloads/kv/random-requests.ts'
import { send } from '../../../test/workloads/kv/requests.ts'
import { decodeMessage, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'
import { KvError } from '../errors.ts'
import { TxnRequest, TxnResponse } from '../messages.ts'
import { checkTxn } from '../mvcc/check.ts'
import { decodeCommand, encodeCommand, type NewKvCommand } from './command.ts'
import { KvMachine } from './kv-machine.ts'

const COMMANDS = casesByEffort({ quick: 200, ci: 2_000, long: 20_000 })
const random = new SeededRandom(seed)
const one = <T>(values: readonly T[]): T => values[random.below(values.length)]!

const KEYS = ['\0', 'a', 'a\0', 'a\0b', 'b', 'c', 'd', '\xff', '\xff\xff'].map(one =>
  Buffer.from(one, 'latin1'),
)
const WRONG_KEYS = [Buffer.alloc(0), Buffer.alloc(33_000)]
const key = () => one(random.below(100) === 0 ? WRONG_KEYS : KEYS)
const number = () => one([0, 0, 0, 1, 2, 7, -1, 2 ** 53, -(2 ** 53), random.below(200)])
const lease = () => one([0n, 0n, 1n, 2n, -1n, 2n ** 63n - 1n])
const flag = () => random.below(4) === 0
const list = <T>(make: () => T): T[] => Array.from({ length: random.below(4) }, make)

function operation(depth: number): object {
  const span = { key: key(), rangeEnd: flag() ? key() : WRONG_KEYS[0]!, prevKv: flag() }
  const range = {
    ...span,
    limit: number(),
    revision: number(),
    sortOrder: one([0, 0, 1, 2, 3]),
    sortTarget: number(),
  }
  const put = {
    ...span,
    value: key(),
    lease: lease(),
    ignoreValue: flag() && flag(),
    ignoreLease: flag() && flag(),
  }
  const txn = depth < 3 ? encodeMessage(TxnRequest, transaction(depth + 1)) : undefined
  return one([{ range }, { put }, { put }, { deleteRange: span }, { txn }, {}])
}

function transaction(depth = 0) {
  const compare = () => ({
    ...{ key: key(), rangeEnd: key(), result: number(), target: number() },
    ...{ version: number(), createRevision: number(), modRevision: number(), value: key(), lease: lease() },
  })
  const operations = () => list(() => operation(depth))
  return { compare: random.below(2) === 0 ? [] : list(compare), success: operations(), failure: operations() }
}

/**
 * A command that no replica can apply would stop the whole store. Two machines get the same commands: one
 * writes each of them by itself, the other writes several together.
 */
test(`a command is refused before it is written, or can be applied (LOGGERHEAD_SEED=${seed})`, async () => {
  const machine = await KvMachine.open(openMemoryEngine(), 'log')
  const other = await KvMachine.open(openMemoryEngine(), 'log')
  let applied = 0
  const limits = storeLimits({ operations: 128 })
  for (let i = 0; i < COMMANDS; i++) {
    const command: NewKvCommand = one([
      { txn: transaction() },
      { txn: transaction() },
      { txn: transaction() },
      { grant: { lease: lease(), ttl: number() } },
      { revoke: { lease: lease() } },
      { compact: { revision: machine.revision - random.below(20) } },
    ])
    try {
      if (command.txn) checkTxn(decodeMessage(TxnRequest, encodeMessage(TxnRequest, command.txn)), limits)
    } catch (error) {
      expect(error).toBeInstanceOf(KvError)
      continue
    }
    const encoded = encodeCommand(command)
    const outcome = await machine.apply(decodeCommand(encoded), applied)
    await machine.flush()
    expect(await other.apply(decodeCommand(encoded), applied++)).toEqual(outcome)
    if (random.below(10) === 0) await other.flush()
  }
  await other.flush()
  const entriesOf = ({ engine }: KvMachine) => engine.scan({}).take(Number.MAX_SAFE_INTEGER)
  expect(await entriesOf(other)).toEqual(await entriesOf(machine))
  // Of a few commands, most may be refused by chance.
  if (COMMANDS < 1_000) return
  expect(applied).toBeGreaterThan(COMMANDS / 10)
  expect(machine.revision).toBeGreaterThan(COMMANDS / 40)
})

test(`large transactions have the same results if they are interrupted (LOGGERHEAD_SEED=${seed})`, {
  tags: 'system',
}, async () => {
  const steady = await MemoryStore.open()
  const engine = openMemoryEngine()
  let crashing = await MemoryStore.open({ engine })
  const stores = () => [steady, crashing]
  for (const { store } of stores()) await store.propose({ grant: { lease: 1n, ttl: 60 } })
  for (let sequence = 1; sequence <= COMMANDS / 10; sequence++) {
    if (sequence % 8 === 1) {
      const [count, bytes] = one([
        [700, 1],
        [8, 400_000],
      ])
      for (const memory of stores()) await memory.fill(count!, { value: Buffer.alloc(bytes!), prefix: 'b/' })
    }
    const key = one([keyOf(0, 'b/'), keyOf(3, 'b/'), keyOf(600, 'b/')])
    const large = [{ range: { key } }, { put: { key, prevKv: true, ignoreValue: flag() } }]
    const span = { key: one([key, Buffer.from('b')]), rangeEnd: Buffer.from('c'), prevKv: flag() }
    const steps = [...large, { range: { ...span, limit: number() } }, { deleteRange: span }, operation(1)]
    const txn = { success: [...list(() => one(steps)), one(steps)] }
    const session = { lease: 1n, sequence }
    const resultOf = (memory: MemoryStore) =>
      memory.transact(txn, session).then(one => crc32(encodeMessage(TxnResponse, one)), String)
    const expected = await resultOf(steady)
    // The process ends after the first part, if there is one. The client then repeats its request.
    crashing.region.machine.onPart = () => {
      throw new Error('the process ends')
    }
    const first = await resultOf(crashing)
    if (first === 'KvError: etcdserver: server stopped')
      crashing = await MemoryStore.open({ engine, log: crashing.log })
    else expect(first).toBe(expected)
    expect(await resultOf(crashing)).toBe(expected)
    crashing.region.machine.onPart = () => {}
  }
  const hashesOf = async ({ engine }: MemoryStore) => {
    const hashes: string[] = []
    for await (const { key, value } of engine.scan({ from: Buffer.from('c'), to: Buffer.from('s') }))
      hashes.push(`${key.toString('hex')} ${crc32(value)}`)
    return hashes
  }
  expect(await hashesOf(crashing)).toEqual(await hashesOf(steady))
})

/** The model keeps everything in one map. It knows nothing of parts, deferred reads or repeated requests. */
test(`large transactions have the results of a model of etcd (LOGGERHEAD_SEED=${seed})`, {
  tags: 'system',
}, async () => {
  const engine = openMemoryEngine()
  let memory = await MemoryStore.open({ engine })
  await memory.store.propose({ grant: { lease: 1n, ttl: 60 } })
  const requests = new RandomRequests(random)
  requests.leases.push(1)
  /** The state at each revision, from 1 on. */
  const states: State[] = [new Map()]
  let [sequence, crashes] = [0, 0]

  async function compare(success: readonly Operation[], valueBytes = 0): Promise<void> {
    const request = { txn: { compare: [], success, failure: [] } }
    const model = new Evaluation(
      request,
      states.at(-1)!,
      states.length + 1,
      revision => states[revision - 1]!,
    )
    if (!model.lacksKey && model.changes.length > 0) requests.revisions.push(states.push(model.state))
    const sending = { session: { lease: 1n, sequence: ++sequence }, valueBytes }
    const attempt = () => send(memory.store, request, sending).catch((error: KvError) => error.error ?? error)
    // Every second request ends the process after its first part, if it has one.
    memory.region.machine.onPart = () => {
      if (sequence % 2 === 0) throw new Error('the process ends')
    }
    let result = await attempt()
    if (result === 'STOPPED') {
      crashes++
      memory = await MemoryStore.open({ engine, log: memory.log })
      result = await attempt()
    }
    const expected = model.lacksKey ? 'KEY_NOT_FOUND' : { revision: states.length, answer: model.answer }
    expect(result, JSON.stringify(request)).toEqual(expected)
  }

  const putOf = (number: number) => ({ key: String(keyOf(number, 'b/')), value: requests.value() })
  async function fill(hasLargeValues: boolean): Promise<void> {
    const [length, valueBytes] = hasLargeValues ? [1, 400_000] : [100, 0]
    for (let batch = 0; batch < 8; batch++)
      await compare(
        Array.from({ length }, (_, index) => ({ put: putOf(batch * length + index) })),
        valueBytes,
      )
  }
  function step(): Operation {
    const put = { ...putOf(one([0, 3, 600])), prevKv: true, keepsValue: flag() }
    const span = { key: one([put.key, 'b']), end: 'c' }
    const reads = [{ range: { key: put.key } }, { range: { ...span, limit: one([0, 1, 150]) } }]
    return one([
      ...reads,
      { put },
      { remove: { ...span, prevKv: flag() } },
      requests.write(),
      requests.read(),
    ])
  }

  // Whatever the seed is, a transaction with reads on both sides of its parts is interrupted.
  await fill(true)
  await compare([{ range: ALL_KEYS }])
  await compare([{ range: ALL_KEYS }, { remove: { key: 'b', end: 'c', prevKv: true } }, { range: ALL_KEYS }])
  expect(crashes).toBe(1)
  for (let round = 0; round < COMMANDS / 10; round++) {
    if (round % 4 === 0) await fill(one([true, false]))
    const success = [...list(step), step()]
    if (isValidTxn({ compare: [], success, failure: [] })) await compare(success)
    if (round % 4 === 3)
      await compare([{ range: ALL_KEYS }, { range: { ...ALL_KEYS, revision: requests.revision() } }])
  }
})
