import { expect, test, vi } from 'vitest'
import { append, type OneLog, openOneLog, readAll } from '../../../test/support/fixtures/one-log.ts'
import { buildBatch } from '../../protocol/record.ts'

const LARGE = 'v'.repeat(2_000)

function send({ log }: OneLog, key: string, value = LARGE): Promise<void> {
  return log.append(buildBatch([{ key, value }]), log.term).flight.committed
}

async function keysOf({ log }: OneLog): Promise<string[]> {
  return (await readAll(log)).map(({ key }) => String(key))
}

/** Opens a log whose first large append is written, and waits for its sync until `resume` is called. */
async function openWhileSyncing(code?: string) {
  const one = await openOneLog({}, { directBytes: 1_000 })
  const sync = Promise.withResolvers<void>()
  const wait = vi.fn(() => sync.promise)
  one.disk.fail({ on: 'sync', path: '.log', wait, ...(code && { code }) })
  const first = send(one, 'a')
  await vi.waitUntil(() => wait.mock.calls.length > 0, { interval: 1 })
  const isWritten = async () => {
    const { path, sizeBytes } = one.log.active!
    return (await (await one.disk.open(path, { mode: 'read' })).size()) === sizeBytes
  }
  const written = () => vi.waitUntil(isWritten, { interval: 1 })
  return { one, first, written, resume: sync.resolve }
}

test('large appends are written while an earlier one is synced, and share the next sync', async () => {
  const { one, first, written, resume } = await openWhileSyncing()
  const second = send(one, 'b')
  await written()
  const third = send(one, 'c')
  await written()
  expect(one.log.durableEnd).toBe(0)
  const wait = vi.fn(async () => {})
  one.disk.fail({ on: 'sync', path: '.log', wait, times: Infinity })
  resume()
  await Promise.all([first, second, third])
  expect(wait).toHaveBeenCalledTimes(1)
  expect(await keysOf(await openOneLog({}, { disk: one.disk.crash() }))).toEqual(['a', 'b', 'c'])
})

test('a small append waits for the large ones before it, and then goes through the journal', async () => {
  const { one, first, resume } = await openWhileSyncing()
  const small = send(one, 'b', 'v')
  await one.directory.journal.drain()
  expect(one.log.durableEnd).toBe(0)
  resume()
  await Promise.all([first, small])
  expect(one.directory.journal.counters).toMatchObject({ directFlights: 1, flights: 1 })
})

test('a failed sync also fails the appends that were written meanwhile', async () => {
  const { one, first, written, resume } = await openWhileSyncing('EIO')
  const second = send(one, 'b')
  await written()
  const third = send(one, 'c', 'v')
  resume()
  const outcomes = await Promise.allSettled([first, second, third])
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected'])
  expect(one.log.durableEnd).toBe(0)
})

test('a full disk rolls back the append that does not fit, but not the one that is being synced', async () => {
  const { one, first, resume } = await openWhileSyncing()
  const wait = vi.fn(async () => {})
  one.disk.fail({ on: 'write', path: '.log', code: 'ENOSPC', bytes: 100, wait })
  const second = send(one, 'b')
  await vi.waitUntil(() => wait.mock.calls.length > 0, { interval: 1 })
  resume()
  await first
  await expect(second).rejects.toThrow(/full/)
  await append(one, [{ key: 'c', value: LARGE }])
  expect(await keysOf(await openOneLog({}, { disk: one.disk.crash() }))).toEqual(['a', 'c'])
})

test('a refused append stays gone after a crash, even if another one arrives during its rollback', async () => {
  const one = await openOneLog({}, { directBytes: 1_000 })
  one.disk.fail({ on: 'write', path: '.log', code: 'ENOSPC', bytes: 500 })
  one.log.onRollBack = () => {
    one.disk.fail({ on: 'write', path: '.log', wait: () => new Promise(() => {}) })
    queueMicrotask(() => void send(one, 'c'))
  }
  await expect(Promise.all([send(one, 'a', 'v'), send(one, 'b')])).rejects.toThrow(/full/)
  expect(await keysOf(await openOneLog({}, { disk: one.disk.crash() }))).toEqual([])
})

/** Appends a large batch to each of many logs. Returns how many of the calls were under way at once. */
async function concurrencyOf(on: 'write' | 'sync', path: string, { isBackground = false } = {}) {
  const opened = await openOneLog({ isBackground }, { openFilesMax: 24, partitions: 40, directBytes: 1_000 })
  const logs = [...opened.directory.logs]
  for (const log of logs.slice(1)) await opened.directory.beginTerm(log)
  let [calls, callsMax] = [0, 0]
  const wait = async () => {
    callsMax = Math.max(callsMax, ++calls)
    await new Promise(resolve => setImmediate(resolve))
    calls--
  }
  opened.disk.fail({ on, path, times: Infinity, wait })
  await Promise.all(logs.map(log => append({ ...opened, log }, [{ key: 'k', value: 'v'.repeat(140_000) }])))
  return callsMax
}

test.each([
  ['write', 'partition.metadata'],
  ['write', '.log'],
  ['sync', '.log'],
] as const)('large appends to many logs %s only a few %s files at once', async (on, path) => {
  expect(await concurrencyOf(on, path)).toBe(6)
})

test.each(['write', 'sync'] as const)(
  'services that %s many segments leave threads for the journal',
  async on => {
    expect(await concurrencyOf(on, '.log', { isBackground: true })).toBe(3)
  },
)
