import { expect, test } from 'vitest'
import { LinearPattern, PatternError } from './linear-pattern.ts'

test.each([
  ['client-\\d+', 'client-7', true],
  ['client-\\d+', 'my-client-7', false],
  ['client-\\d+', 'client-7-old', false],
  ['^a$', 'a', true],
  ['a|ab|', 'ab', true],
  ['a|ab|', '', true],
  ['(?:a|b)+?', 'abba', true],
  ['[^\\w.-]+', '😀', true],
  ['(?i)kafkajs', 'KafkaJS', true],
  ['1\\.2\\..*', '1.2.3', true],
  ['1\\.2\\..*', '1x2.3', false],
])('pattern %s on the text "%s": %s', (source, text, matches) => {
  expect(new LinearPattern(source).matches(text)).toBe(matches)
})

test('never matches a text above the length limit', () => {
  expect(new LinearPattern('a*').matches('a'.repeat(512))).toBe(true)
  expect(new LinearPattern('a*').matches('a'.repeat(513))).toBe(false)
})

test('finds a pattern anywhere in a text of any length', () => {
  const text = `${'a'.repeat(10_000)}b7c`
  expect(new LinearPattern('b\\d').occursIn(text)).toBe(true)
  expect(new LinearPattern('^(a+)+$').occursIn(text)).toBe(false)
})

test.each(['a{1000}'.repeat(9), `(?:${'ab'.repeat(9)}){1000}`, '\\Q[\\Ea{999}b{999}c{999}d{999}]'])(
  'refuses %s before it is compiled, and so before its syntax is checked',
  source => expect(() => new LinearPattern(`${source}(?=`)).toThrow(/steps/),
)

test('accepts long repetitions that stay within the limit', () => {
  expect(new LinearPattern('(?i)orders-[a-z.{}()]{1,249}').matches('Orders-eu')).toBe(true)
})

test('finishes quickly with a pattern that takes exponential time by backtracking', () => {
  expect(new LinearPattern('(a*)*(a|aa)+(a+)+b').matches('a'.repeat(512))).toBe(false)
})

test.each([
  ['(', /missing closing \)/],
  ['[b-a]', /range/],
  ['*', /repetition operator/],
  ['a{2,1}', /repeat count/],
  ['(?=a)', /\(\?=/],
  ['(a)\\1', /\\1/],
  ['((a?){500}){2}', /steps/],
  ['(((){1000}){0,1000}){0,1000}', /steps/],
  ['\\pL'.repeat(9), /Unicode classes/],
  ['(?i)[B-\u{1e942}]', /ignores case/],
  ['(?i:[a-\\x{1e900}])', /ignores case/],
  ['a'.repeat(1_001), /longer than/],
])('refuses %s with a reason', (source, why) => {
  expect(() => new LinearPattern(source)).toThrow(PatternError)
  expect(() => new LinearPattern(source)).toThrow(why)
})
