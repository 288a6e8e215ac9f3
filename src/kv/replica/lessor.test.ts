import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { pause } from '../../base/clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { Lessor } from './lessor.ts'

function openLeases(reportLag = (_lagMs: number) => {}) {
  const clock = new ManualClock()
  const state: { term: number | undefined; hasFailed: boolean } = { term: 1, hasFailed: false }
  const ended: bigint[] = []
  const batches: number[] = []
  const leases = new Lessor({
    clock,
    leadingTerm: () => state.term,
    reportLag,
    revoke: async ids => {
      if (state.hasFailed) throw new Error('no leader')
      batches.push(ids.length)
      for (const lease of ids) leases.remove(lease)
      ended.push(...ids)
    },
  })
  return { clock, state, leases, ended, batches }
}

test('a lease ends when its time is over, unless it is renewed', async () => {
  const { clock, leases, ended } = openLeases()
  leases.add(1n, 10)
  leases.add(2n, 10)
  await clock.advance(8_000)
  await leases.renew(2n)
  await clock.advance(4_000)
  expect(ended).toEqual([1n])
  await clock.advance(8_000)
  expect(ended).toEqual([1n, 2n])
  await leases.renew(2n)
  expect(leases.timeOf(2n)).toBeUndefined()
})

test('a leap of the wall clock ends no lease', async () => {
  const { clock, leases, ended } = openLeases()
  leases.add(1n, 10)
  await clock.advance(5_000)
  await leases.renew(1n)
  clock.leap(3_600_000)
  await clock.advance(8_000)
  expect(ended).toEqual([])
})

test('a new leader grants every lease its full time again', async () => {
  const { clock, state, leases, ended } = openLeases()
  state.term = undefined
  leases.add(1n, 10)
  await clock.advance(20_000)
  state.term = 2
  await clock.advance(9_000)
  expect(ended).toEqual([])
  await clock.advance(3_000)
  expect(ended).toEqual([1n])
})

test('a leader that was replaced for a moment does not rely on what it knew before', async () => {
  const { clock, state, leases, ended } = openLeases()
  leases.add(1n, 10)
  await clock.advance(9_900)
  state.term = 3
  await clock.advance(9_000)
  expect(ended).toEqual([])
})

test('a lease whose end could not be written ends later', async () => {
  const { clock, state, leases, ended } = openLeases()
  leases.add(1n, 2)
  state.hasFailed = true
  await clock.advance(5_000)
  state.hasFailed = false
  await clock.advance(1_000)
  expect(ended).toEqual([1n])
})

test('a lease that is about to end is not renewed', async () => {
  const { clock, state, leases, ended } = openLeases()
  leases.add(1n, 2)
  state.hasFailed = true
  await clock.advance(3_000)
  let isAnswered = false
  const renewing = leases.renew(1n).then(() => {
    isAnswered = true
  })
  await clock.advance(3_000)
  expect(isAnswered).toBe(false)
  state.hasFailed = false
  await clock.advance(1_000)
  await renewing
  expect(ended).toEqual([1n])
  expect(leases.timeOf(1n)).toBeUndefined()
})

test('a new leader renews a lease that the last one could not end', async () => {
  const { clock, state, leases, ended } = openLeases()
  leases.add(1n, 2)
  state.hasFailed = true
  await clock.advance(3_000)
  const renewing = leases.renew(1n)
  state.term = 2
  state.hasFailed = false
  await clock.advance(500)
  await renewing
  await clock.advance(1_000)
  expect(ended).toEqual([])
  expect(leases.timeOf(1n)?.granted).toBe(2)
})

test('leases that end together are ended in small batches', async () => {
  const { clock, leases, ended, batches } = openLeases()
  for (let id = 1n; id <= 1_050n; id++) leases.add(id, 2)
  await clock.advance(3_000)
  expect([new Set(ended).size, Math.max(...batches), leases.count]).toEqual([1_050, 100, 0])
})

test('a renewal waits for the decision about its lease, also after an ending that was applied late', async () => {
  const clock = new ManualClock()
  const leases = new Lessor({
    clock,
    leadingTerm: () => 1,
    reportLag() {},
    revoke: async (ids, _, onCommitted) => {
      if (!ids.includes(1n)) return new Promise(() => {})
      onCommitted()
      clock.after(100, () => leases.remove(1n))
    },
  })
  leases.add(1n, 2)
  leases.add(2n, 4)
  for (let round = 0; round < 60; round++) await clock.advance(100)
  let isAnswered = false
  void leases.renew(2n).then(() => (isAnswered = true))
  await clock.settle()
  expect([leases.isEnding(2n), isAnswered]).toEqual([true, false])
})

test('a renewal that has arrived in time counts, however long it waits behind other clients', async () => {
  const { clock, leases, ended } = openLeases()
  const [connections, streams] = [0, 1].map(() => new SchedulingGroup(clock, 'background'))
  leases.add(1n, 2)
  leases.add(2n, 2)
  await clock.advance(1_900)
  const serve = async (work: () => unknown) => {
    await connections!.yield()
    clock.freeze(4)
    await streams!.yield()
    clock.freeze(4)
    await work()
  }
  for (let client = 0; client < 100; client++) void serve(() => {})
  let isRenewed = false
  void serve(() => leases.renew(1n).then(() => (isRenewed = true)))
  while (!isRenewed) await clock.advance(1)
  // The lag of a second still counts for as long, and then comes the next round.
  await clock.advance(1_500)
  expect(ended).toEqual([2n])
})

test('a leader that was paused first reads the renewals that have arrived meanwhile', async () => {
  const { clock, leases, ended } = openLeases()
  leases.add(1n, 5)
  leases.add(2n, 5)
  await clock.advance(1_000)
  clock.freeze(8_000)
  await clock.advance(100)
  await leases.renew(1n)
  await clock.advance(3_500)
  expect(ended).toEqual([2n])
})

test('a follower that keeps up reports nothing, also after a time without leases', async () => {
  const reports: number[] = []
  const { clock, state, leases } = openLeases(lagMs => reports.push(lagMs))
  state.term = undefined
  await clock.advance(60_000)
  leases.add(1n, 2)
  await clock.advance(10_000)
  expect(reports).toEqual([])
})

test.each([
  [4_000, 12_000],
  [3_600_000, 35_000],
])('while a follower stays %i ms behind, a lease of 5 s ends after about %i ms', async (lagMs, endMs) => {
  const { clock, leases, ended } = openLeases()
  leases.add(1n, 5)
  while (ended.length === 0 && clock.mono() < 60_000) {
    leases.watermark.recordLag(lagMs)
    await clock.advance(500)
  }
  expect(clock.mono()).toSatisfy(ms => Math.abs(ms - endMs) <= 500)
})

test('a follower that fails after a report delays no lease for more than 3 s', async () => {
  const { clock, leases, ended } = openLeases()
  leases.add(1n, 5)
  await clock.advance(4_500)
  leases.watermark.recordLag(20_000)
  await clock.advance(3_000)
  expect(ended).toEqual([1n])
})

test('the long check of one renewal delays no other lease while it makes progress', async () => {
  const { clock, leases, ended } = openLeases()
  leases.add(1n, 2)
  async function* pages() {
    for (let page = 0; page < 200; page++) yield await pause(clock, 50, 'page')
  }
  void Array.fromAsync(leases.watermark.track(pages()))
  await clock.advance(3_000)
  expect(ended).toEqual([1n])
})
