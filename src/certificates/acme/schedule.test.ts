import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import {
  afterFailure,
  afterIssue,
  ariWaitMs,
  isRenewalOverdue,
  mayAttempt,
  mayContinue,
  namesToOrder,
  nextAttempt,
  type RenewalSchedule,
  renewalTimeOf,
} from './schedule.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR
const wish = { names: ['a', 'b'], issuer: 'issuer', settingsHash: 'hash' }
const lasting = (days: number, begin = 0) => ({ begin, end: begin + days * DAY })
const certificate = { ...lasting(90), ...wish, renewAt: 60 * DAY, receivedAt: 0, streak: 1 }
const attempt = { count: 3, at: 100 * DAY, waitMs: HOUR, settingsHash: 'hash' }

test.each([
  [90, 60, 3],
  [45, 30, 1.5],
  [6, 3, 0.2],
])('a certificate of %i days is renewed after %i, and is overdue %d days later', (days, due, late) => {
  const renewAt = renewalTimeOf(lasting(days))
  expect(renewAt).toBe(due * DAY)
  const scheduled = { ...certificate, ...lasting(days), renewAt }
  expect([-1, 0].map(ms => isRenewalOverdue(scheduled, renewAt + late * DAY + ms))).toEqual([false, true])
})

test('renewals spread over the window of the authority, but leave a sixth of the lifetime', () => {
  const random = new SeededRandom(1)
  const dayIn = (start: number, end: number) =>
    Math.floor(renewalTimeOf(lasting(90), { window: { start: start * DAY, end: end * DAY }, random }) / DAY)
  expect(new Set(Array.from({ length: 50 }, () => dayIn(50, 53)))).toEqual(new Set([50, 51, 52]))
  expect(dayIn(89, 200)).toBe(75)
})

test.each([
  [90, undefined, 6 * HOUR],
  [90, 0, MINUTE],
  [90, 1_000 * DAY, DAY],
  [5, DAY, 12 * HOUR],
])('for %i days and a Retry-After of %s ms, ARI is asked again after %i ms', (days, retryAfterMs, waitMs) => {
  expect(ariWaitMs(lasting(days), MINUTE, retryAfterMs)).toBe(waitMs)
})

test.each([
  // The case, the day, the wanted names, the refused ones, the misses, and the names of the order.
  ['a fresh certificate needs no order', 10, 'ab', '', 0, ''],
  ['a name that is gone causes no order', 10, 'a', '', 0, ''],
  ['a new name is ordered at once', 10, 'abc', '', 0, 'abc'],
  ['a due certificate is renewed', 60, 'ab', '', 0, 'ab'],
  ['a refused new name is tried again', 10, 'abc', 'c', 0, 'abc'],
  ['a refused new name does not block a renewal', 60, 'abc', 'c', 0, 'ab'],
  ['a refused new name does not block another one', 10, 'abcd', 'c', 0, 'abd'],
  ['a refused present name stays while there is time', 62, 'ab', 'b', 20, 'ab'],
  ['it stays for four attempts if the renewal is overdue', 70, 'ab', 'b', 3, 'ab'],
  ['it goes after these attempts', 70, 'ab', 'b', 4, 'a'],
  ['it stays for four attempts if a new name waits', 10, 'abc', 'b', 3, 'abc'],
  ['it then makes room for the new name', 10, 'abc', 'b', 4, 'ac'],
  ['it goes at once shortly before the end', 83, 'ab', 'b', 1, 'a'],
  ['all names are tried again if all are refused', 89, 'ab', 'ab', 9, 'ab'],
])('%s', (_, day, names, refused, misses, ordered) => {
  const schedule = { certificate, misses, refused: Object.fromEntries([...refused].map(one => [one, 'no'])) }
  expect(namesToOrder(schedule, { ...wish, names: [...names] }, day * DAY).join('')).toBe(ordered)
})

test('the first certificate lacks the refused names, and another issuer replaces a fresh one', () => {
  expect(namesToOrder({ refused: { a: 'no' } }, wish, 0)).toEqual(['b'])
  expect(namesToOrder({ certificate, refused: {} }, { ...wish, issuer: 'other' }, 0)).toEqual(['a', 'b'])
})

test('the wait doubles up to six hours, and begins again with other settings', () => {
  let schedule: RenewalSchedule = { refused: {} }
  const minutes = Array.from({ length: 2_000 }, () => {
    schedule = { refused: {}, attempt: nextAttempt(schedule, wish, 0, MINUTE) }
    return schedule.attempt!.waitMs / MINUTE
  })
  expect([...new Set(minutes)]).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 256, 360])
  expect(nextAttempt(schedule, { ...wish, settingsHash: 'other' }, 0, MINUTE).waitMs).toBe(MINUTE)
})

test.each([
  [HOUR - 1, 'hash', false],
  [HOUR, 'hash', true],
  [-MINUTE, 'hash', false],
  [-99 * DAY, 'hash', true],
  [MINUTE - 1, 'other', false],
  [MINUTE, 'other', true],
])('%i ms after an attempt, one with the settings "%s" may begin: %s', (ms, settingsHash, may) => {
  expect(mayAttempt({ attempt, refused: {} }, { ...wish, settingsHash }, attempt.at + ms, MINUTE)).toBe(may)
})

test('the authority can lengthen a wait up to a week, but not shorten it', () => {
  const waits = [1, DAY, Infinity].map(retryAfterMs => afterFailure(attempt, 0, retryAfterMs).waitMs)
  expect(waits).toEqual([HOUR, DAY, 7 * DAY])
})

test.each([
  [90, 47, true],
  [90, 48, false],
  [90, -48, false],
  [1, 6, false],
])('beside a certificate of %i days, an order of %i hours is continued: %s', (days, hours, may) => {
  const schedule = { certificate: { ...certificate, ...lasting(days) }, refused: {} }
  expect(mayContinue(schedule, 0, hours * HOUR)).toBe(may)
})

test.each([90, 6])('certificates of %i days that are due at once stay under five a week in the end', days => {
  let schedule: RenewalSchedule = { attempt, refused: {} }
  let now = 0
  const times = Array.from({ length: 40 }, () => {
    schedule = afterIssue(schedule, { ...wish, ...lasting(days, now) }, now, MINUTE)
    now += schedule.attempt!.waitMs + MINUTE
    return now
  })
  expect(times.slice(20).filter((time, at) => time - times[at + 15]! < 7 * DAY)).toEqual([])
  now += (days / 4) * DAY
  expect(afterIssue(schedule, { ...wish, ...lasting(days, now) }, now, MINUTE).attempt!.waitMs).toBe(MINUTE)
})

test('a certificate ends the count of failures, unless a name is left out', () => {
  const after = (refused: RenewalSchedule['refused']) =>
    afterIssue({ attempt, refused, misses: 2 }, { ...wish, ...lasting(90) }, 0, MINUTE)
  expect(after({ a: 'no' })).toMatchObject({ attempt: { count: 0, waitMs: MINUTE }, misses: 0 })
  expect(after({ a: 'no', c: 'no' }).attempt).toMatchObject({ count: 3, waitMs: HOUR })
  expect(after({ a: 'no', c: 'no' }).refused).toEqual({ c: 'no' })
})
