import { expect, test } from 'vitest'
import { parseDurationMs } from '../../kv/go-duration.ts'
import { goDurationText, goQuote, goUnquote, jsonText, parseInteger } from './go-text.ts'

test.each([
  ['plain "text"\\', '"plain \\"text\\"\\\\"'],
  ['é 日 🦫', '"é 日 🦫"'],
  ['\n\t\x07\x00\x7f', '"\\n\\t\\a\\x00\\x7f"'],
  ['\u00ad\u{e0001}', '"\\u00ad\\U000e0001"'],
])('quotes %j', (text, quoted) => {
  expect(goQuote(text)).toBe(quoted)
  expect(Buffer.from(goUnquote(quoted)!, 'latin1').length).toBeGreaterThan(0)
})

test('quotes bytes that are no text, and reads them again', () => {
  const bytes = Buffer.from([0xff, 0x41, 0xc3, 0xe2, 0x82])
  expect(goQuote(bytes)).toBe('"\\xffA\\xc3\\xe2\\x82"')
  expect(Buffer.from(goUnquote(goQuote(bytes))!, 'latin1')).toEqual(bytes)
})

test('refuses an escape that does not exist', () => {
  expect(goUnquote('"\\q"')).toBeUndefined()
  expect(goUnquote('"\\x4"')).toBeUndefined()
  expect(goUnquote('"\\101\\u00e9"')).toBe('A\xc3\xa9')
})

test('parses integers of 64 bits', () => {
  expect(parseInteger('7fffffffffffffff', 16)).toBe(2n ** 63n - 1n)
  expect(parseInteger('-5')).toBe(-5n)
  expect(() => parseInteger('ff')).toThrow('strconv.ParseInt: parsing "ff": invalid syntax')
  expect(() => parseInteger('9223372036854775808')).toThrow('value out of range')
})

test('reads and writes durations', () => {
  expect(parseDurationMs('1m30s')).toBe(90_000)
  expect(parseDurationMs('1.5s')).toBe(1500)
  expect(parseDurationMs('5')).toBeUndefined()
  expect([0.25, 12.893824, 1500, 62_500, 3_600_000].map(goDurationText)).toEqual([
    '250µs',
    '12.893824ms',
    '1.5s',
    '1m2.5s',
    '1h0m0s',
  ])
})

test('writes integers of 64 bits as numbers, and escapes what has a meaning in HTML', () => {
  expect(jsonText({ id: 2n ** 64n - 1n, text: '<é>&"', missing: undefined, list: [1, null] })).toBe(
    '{"id":18446744073709551615,"text":"\\u003cé\\u003e\\u0026\\"","list":[1,null]}',
  )
})
