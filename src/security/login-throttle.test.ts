import { expect, test } from 'vitest'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { LoginThrottle, TooManyLoginsError } from './login-throttle.ts'

function newLimits() {
  const time = { ms: 0 }
  const limits = new LoginThrottle(() => time.ms, new SeededRandom(1))
  /** Returns how many of the attempts may wait at the same time. Each comes from another address. */
  const waitingOf = (count: number, user: string, hostOf: (i: number) => string) => {
    let waiting = 0
    for (; waiting < count; waiting++) {
      try {
        limits.begin(user, hostOf(waiting))
      } catch (error) {
        expect(error).toBeInstanceOf(TooManyLoginsError)
        break
      }
    }
    return waiting
  }
  /** Fails once, and returns the number of failures that count. */
  const fail = (user: string, host: string) => {
    const guess = limits.begin(user, host)
    guess.end()
    return guess.failed()
  }
  return { time, limits, waitingOf, fail }
}

test('many networks together guess no faster than the limit of a name', () => {
  const { limits, waitingOf, fail } = newLimits()
  expect(waitingOf(100, 'alice', i => `10.0.${i}.1`)).toBe(10)
  expect(() => limits.begin('alice', '10.1.0.1')).toThrow(TooManyLoginsError)
  expect(fail('bob', '10.1.0.1')).toBe(1)
})

test('a client with IPv6 gains nothing from the many addresses of its network', () => {
  const { waitingOf, fail } = newLimits()
  expect(waitingOf(100, 'alice', i => `2001:db8::${i}`)).toBe(3)
  expect(fail('alice', '2001:db8:1::1')).toBe(1)
})

test('an address that the user has used is never limited by others', () => {
  const { limits, waitingOf, fail } = newLimits()
  limits.succeeded('alice', '10.0.0.1')
  for (let i = 0; i < 20; i++) fail('alice', '10.9.0.1')
  waitingOf(100, 'alice', i => `10.9.${i}.1`)
  for (let i = 0; i < 200; i++) waitingOf(10, `user ${i}`, one => `10.8.${i}.${one}`)
  expect(() => limits.begin('bob', '10.0.0.2')).toThrow(TooManyLoginsError)
  expect([fail('alice', '10.0.0.1'), fail('alice', '10.0.0.1')]).toEqual([1, 2])
})

test('failures are forgotten after a minute, and not because of many other names', () => {
  const { time, fail } = newLimits()
  for (let i = 0; i < 5; i++) fail('alice', '10.0.0.1')
  for (let i = 0; i < 5_000; i++) fail(`user ${i}`, `10.1.${i >> 8}.${i & 255}`)
  expect(fail('alice', '10.0.0.1')).toBeGreaterThan(5)
  time.ms += 60_001
  expect(fail('alice', '10.0.0.1')).toBe(1)
})
