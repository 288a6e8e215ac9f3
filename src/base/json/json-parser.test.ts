import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { seed } from '../../../test/support/harness/seeds.ts'
import { type Json, JsonError, JsonNumber, JsonParser, parseLosslessJson, printJson } from './json-parser.ts'

/** Returns a value as `JSON.parse` does. */
function plain(json: Json): unknown {
  if (json instanceof JsonNumber) return Number(json.text)
  if (typeof json !== 'object' || json === null) return json
  if ('get' in json) return Object.fromEntries([...json].map(([name, one]) => [name, plain(one)]))
  return json.map(plain)
}

test('reads what JSON.stringify writes', { tags: 'system' }, () => {
  const json = fc
    .jsonValue({ stringUnit: 'binary' })
    .filter(one => !JSON.stringify(one).includes('__proto__'))
  fc.assert(
    fc.property(json, fc.constantFrom(0, 2), (value, indent) => {
      const text = JSON.stringify(value, null, indent)
      expect(plain(new JsonParser(text).next()!)).toEqual(JSON.parse(text))
    }),
    { seed, numRuns: 40 },
  )
})

test('accepts exactly what JSON.parse accepts, whatever the text is', () => {
  const piece = fc.constantFrom(...'{}[]:,"\\ue1-+.0\n\u0001 ', 'true', 'null', '"a"', '{"a":', '12')
  fc.assert(
    fc.property(fc.array(piece, { maxLength: 12 }), pieces => {
      const text = pieces.join('')
      const parser = new JsonParser(text)
      const read = () => [parser.next(), parser.next()]
      try {
        JSON.parse(text)
      } catch {
        // Either there is an error, or there is nothing, or a second value.
        let values: (Json | undefined)[] | undefined
        try {
          values = read()
        } catch (error) {
          expect(error).toBeInstanceOf(JsonError)
        }
        if (values) expect(values[0] === undefined || values[1] !== undefined).toBe(true)
        return
      }
      if (/"a".*"a"/s.test(text)) return // the names of an object's members must differ here
      const [value, next] = read()
      expect(plain(value!)).toEqual(JSON.parse(text))
      expect(next).toBeUndefined()
    }),
    { seed, numRuns: 2_000 },
  )
})

test('reads several values, and keeps the digits of numbers', () => {
  const parser = new JsonParser(' 12345678901234567890 {"a":1}\n"b" ')
  expect(parser.next()).toEqual(new JsonNumber('12345678901234567890'))
  expect(plain(parser.next()!)).toEqual({ a: 1 })
  expect(parser.next()).toBe('b')
  expect(parser.next()).toBeUndefined()
})

test('a hostile text is refused, and a long string is not', () => {
  expect(() => new JsonParser('['.repeat(1_000_000)).next()).toThrow('exceeded max depth')
  expect(() => new JsonParser('{"a":'.repeat(400_000)).next()).toThrow('exceeded max depth')
  expect(() => new JsonParser(`[${'{},'.repeat(700_000)}0]`).next()).toThrow('more than 100000 values')
  expect(() => new JsonParser('{"a":1,"a":2}').next()).toThrow('duplicate field "a"')
  expect(() => new JsonParser(`"${'a'.repeat(2_000_000)}`).next()).toThrow('unexpected EOF')
  expect(new JsonParser(`"${'a'.repeat(2_000_000)}"`).next()).toHaveLength(2_000_000)
  expect(new JsonParser(`"${'\\n'.repeat(1_000_000)}"`).next()).toHaveLength(1_000_000)
})

test('prints a value with the digits and the order of keys that it had', () => {
  const text = '{"10":[1.0,9223372036854775807,null],"2":{"a\\n":"\\"b"},"":true}'
  expect(printJson(parseLosslessJson(` ${text.replaceAll(',', ' ,\n')} `))).toBe(text)
})

test('refuses a text with no value or with two, if one is wanted', () => {
  expect(() => parseLosslessJson(' ')).toThrow('unexpected EOF')
  expect(() => parseLosslessJson('{} {}')).toThrow('unexpected text after the JSON value')
})

test('skips comments and takes a key twice only if it is told to', () => {
  const text = '/* a */ {"a":1, // b\n "b":2, "a":3} /**/'
  expect(printJson(parseLosslessJson(text, { allowsComments: true, allowsDuplicates: true }))).toBe(
    '{"a":3,"b":2}',
  )
  expect(() => parseLosslessJson(text, { allowsComments: true })).toThrow('duplicate field "a"')
  expect(() => parseLosslessJson(text)).toThrow("invalid character '/'")
  expect(() => parseLosslessJson('1 /* open', { allowsComments: true })).toThrow("invalid character '/'")
})

test('reads a large array element by element, each with its own limit of values', () => {
  const parser = new JsonParser('{"a": [[1], [2]], "b": null}', { valuesMax: 2 })
  const read: string[] = []
  for (const name of parser.members()) read.push(name, ...parser.elements(() => printJson(parser.value())))
  expect(read).toEqual(['a', '[1]', '[2]', 'b'])
  expect(() => [...new JsonParser('[]').members()]).toThrow('expected an object')
  const malformed = new JsonParser('[1 2]')
  expect(() => [...malformed.elements(() => malformed.value())]).toThrow('after array element')
})

test('the escapes of all strings in a value have one limit', () => {
  const strings = (count: number) => JSON.stringify(Array(count).fill('\n'.repeat(500)))
  expect(parseLosslessJson(strings(2_100))).toHaveLength(2_100)
  expect(() => parseLosslessJson(strings(2_300))).toThrow('more than 1100000 escapes')
})

test('the members of each object can be limited', () => {
  expect(parseLosslessJson('[{"a":1},{"b":2}]', { membersMax: 1 })).toHaveLength(2)
  expect(() => parseLosslessJson('{"a":1,"b":2}', { membersMax: 1 })).toThrow('more than 1 members')
})
