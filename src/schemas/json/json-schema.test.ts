import { describe, expect, test } from 'vitest'
import { SchemaBudget, SchemaError, type SchemaStrictness } from '../format.ts'
import { jsonSchema } from './json-schema.ts'

const DRAFT_4 = { $schema: 'http://json-schema.org/draft-04/schema#' }
const MODERN = { $schema: 'https://json-schema.org/draft/2020-12/schema' }
const STRING = { type: 'string' }

function parse(schema: unknown, others: Record<string, unknown> = {}, checks?: SchemaStrictness) {
  const dependencies = Object.entries(others).map(([name, other]) => ({ name, text: JSON.stringify(other) }))
  const text = typeof schema === 'string' ? schema : JSON.stringify(schema)
  return jsonSchema.parse({ text, dependencies }, new SchemaBudget(), checks)
}

/** Returns the reasons against a new version, as `path: advice`. */
function reasons(older: unknown, newer: unknown, level = 'BACKWARD', isLenient = false): string[] {
  const differences =
    level === 'BACKWARD'
      ? jsonSchema.differences(parse(newer), parse(older), 'reader', new SchemaBudget(), isLenient)
      : jsonSchema.differences(parse(older), parse(newer), 'writer', new SchemaBudget(), isLenient)
  return differences.map(({ path, advice }) => `${path}: ${advice}`)
}

function faultOf(schema: ReturnType<typeof parse>, payload: string | Buffer): string | undefined {
  try {
    schema.check(Buffer.from(payload), [], new SchemaBudget())
    return undefined
  } catch (error) {
    if (error instanceof SchemaError) return error.message
    throw error
  }
}

describe('a schema', () => {
  test('is stored without white space, with its order of keys, and with numbers as Java spells them', () => {
    const schema = parse(
      '{ "10": [0.10, 1e2, -0, 0.0000001, 9223372036854775807], "2": "\\u001f\\u0061", "1": 1 } x',
    )
    expect(schema.canonical()).toBe('{"10":[0.10,1E+2,0,1E-7,9223372036854775807],"2":"\\u001Fa","1":1}')
    expect(schema.normalized()).toBe('{"1":1,"10":[0.10,1E+2,0,1E-7,9223372036854775807],"2":"\\u001Fa"}')
  })

  test('has its title as the name of its records', () => {
    expect(parse({ title: 'shop.Order' }).recordName()).toBe('shop.Order')
    expect(parse(true).recordName()).toBeUndefined()
  })

  test.each([
    ['', 'it is empty'],
    ['{"type":', 'it is not JSON'],
    ['[]', '# must be a schema'],
    [
      { properties: { 'a/b': { type: 'text' } } },
      '#/properties/a~1b/type is `text`, but must be one of null,',
    ],
    [{ maxLength: 1.5 }, '#/maxLength must be a 32-bit integer'],
    [{ ...DRAFT_4, exclusiveMinimum: 1 }, '#/exclusiveMinimum must be `true` or `false`'],
    [{ ...MODERN, items: [STRING] }, 'put a list into `prefixItems`'],
    [{ $ref: '#/definitions/a' }, '#/$ref refers to `#/definitions/a`, which does not exist'],
    [{ $ref: 'https://example.com/a.json' }, 'is never fetched: register it, and add it to `references`'],
    [{ $ref: '#/a b', 'a b': {} }, 'is not a valid URI'],
    [{ ...MODERN, definitions: { a: { $anchor: 'a' } } }, 'must be in `$defs`'],
    ['{"default":1e99999999999}', '#/default has too many digits'],
  ])('%j is refused: %s', (schema, message) => {
    expect(() => parse(schema)).toThrow(SchemaError)
    expect(() => parse(schema)).toThrow(message)
  })

  test.each(['(a', 'a)', '[a', '[^]', '*a', 'a{', 'a{2,1}', '[b-a]', '\\y', '\\p{Letter}', '\\k<a>'])(
    'is refused with the pattern %s, which Java refuses',
    pattern => expect(() => parse({ pattern })).toThrow('#/pattern is not a valid Java regular expression'),
  )

  test.each(['^(?!a)', '(?i)a++', '[a&&[^b]]', '[\\w-.]', '\\Q(\\E', '(?<a>.)\\k<a>', '\\p{Alpha}{1,2}?'])(
    'may have the pattern %s, which Java accepts',
    pattern => expect(parse({ pattern }).canonical()).toBe(JSON.stringify({ pattern })),
  )

  test('that is stored already loses only its faulty keywords', () => {
    const stored = parse({ properties: { a: { $ref: 'https://example.com/a' }, b: STRING } }, {}, 'stored')
    expect(faultOf(stored, '{"a":1,"b":"x"}')).toBeUndefined()
    expect(faultOf(stored, '{"b":1}')).toBe('`b` must be string')
    expect(parse('[ 1 ]', {}, 'stored').canonical()).toBe('[1]')
  })

  test.each([
    [{ $ref: 'a.json#/definitions/s' }, 'a.json'],
    [{ $ref: 'a.json#/$defs/s' }, 'a.json'],
    [
      { $id: 'https://example.com/x/main', allOf: [{ $ref: '../a.json#/definitions/s' }] },
      'https://example.com/a.json',
    ],
    [{ ...MODERN, $ref: './a.json#/definitions/s' }, 'a.json'],
  ])('%j finds a definition in the dependency %s', (schema, name) => {
    const other = { definitions: { s: { $ref: '#/definitions/t' }, t: STRING } }
    expect(faultOf(parse(schema, { [name]: other }), '1')).toBe('the value must be string')
  })
})

describe('a refusal', () => {
  const open = (properties: object, more = {}) => ({ type: 'object', properties, ...more })
  const closed = (properties: object, more = {}) => open(properties, { additionalProperties: false, ...more })

  test.each([
    [
      closed({}),
      closed({ a: STRING }, { required: ['a'] }),
      '#/properties/a: the new property `a` is required: add a default to it, or make it optional',
    ],
    [
      closed({ a: STRING }),
      closed({}),
      '#/properties: old records may have the property `a`, which the new schema does not allow: keep it',
    ],
    [
      { enum: ['a', 'b'] },
      { enum: ['a'] },
      '#/enum: old records may have the value `"b"`: keep it in `enum`',
    ],
    [STRING, { ...STRING, maxLength: 5 }, '#/maxLength: `"maxLength": 5` may reject old records: remove it'],
    [
      { minimum: 1 },
      { minimum: 2 },
      '#/minimum: `"minimum": 2` may reject old records: change it back to `"minimum": 1`',
    ],
    [
      STRING,
      { ...STRING, enum: ['a'] },
      '#: the old schema has the type `string`, and the new one has the type `string` with `enum`: restore the old form',
    ],
  ])('of %j to %j at BACKWARD says what to loosen', (older, newer, reason) => {
    expect(reasons(older, newer)).toEqual([reason])
  })

  test.each([
    [
      closed({}),
      closed({ a: STRING }),
      '#/properties/a: the old schema does not allow the new property `a`: remove it',
    ],
    [
      { enum: ['a'] },
      { enum: ['a', 'b'] },
      '#/enum: the old schema does not allow the value `"b"`: remove it from `enum`',
    ],
    [
      { ...STRING, maxLength: 5 },
      STRING,
      '#: without `"maxLength": 5`, the new schema allows records that the old schema may reject: keep it',
    ],
    [
      { type: 'integer' },
      { type: 'number' },
      '#/type: the old schema accepts only integers: keep the type `integer`',
    ],
  ])('of %j to %j at FORWARD says what to tighten', (older, newer, reason) => {
    expect(reasons(older, newer, 'FORWARD')).toEqual([reason])
    expect(reasons(older, newer)).toEqual([])
  })

  test('names the change inside a union, at the place of its definition', () => {
    const version = (zip: object) => ({
      oneOf: [{ type: 'null' }, { $ref: '#/definitions/address' }],
      definitions: { address: closed({ zip }) },
    })
    expect(reasons(version(STRING), version({ ...STRING, pattern: '^1' }))).toEqual([
      '#/definitions/address/properties/zip/pattern: `"pattern": "^1"` may reject old records: remove it',
    ])
  })

  test('of a new property in an open object is lifted by the policy LENIENT, unless it is required', () => {
    expect(reasons(open({}), open({ a: STRING }))).toEqual([expect.stringContaining('LENIENT')])
    expect(reasons(open({}), open({ a: STRING }), 'BACKWARD', true)).toEqual([])
    expect(reasons(open({}), open({ a: STRING }, { required: ['a'] }), 'BACKWARD', true)).toEqual([
      expect.stringContaining('`a`'),
    ])
  })

  test('follows the rules where Confluent fails', () => {
    expect(reasons({ const: null }, { const: null })).toEqual([])
    expect(reasons({ multipleOf: 0.01 }, { multipleOf: 0.001 })).toEqual([])
    expect(reasons({ multipleOf: 0.001 }, { multipleOf: 0.01 })).toHaveLength(1)
    expect(reasons({ exclusiveMaximum: 2 }, { exclusiveMaximum: 1 })).toHaveLength(1)
    expect(reasons(STRING, { anyOf: [{ $ref: '#' }, STRING] })).toEqual([])
    expect(reasons(STRING, { anyOf: [{ $ref: '#' }, { type: 'null' }] })).toHaveLength(1)
  })

  test('is not caused by a first match that takes the only counterpart of another member', () => {
    const older = { anyOf: [{ maximum: 1 }, { maximum: 5 }] }
    expect(reasons(older, { anyOf: [{ maximum: 6 }, { maximum: 2 }] })).toEqual([])
    expect(reasons(older, { anyOf: [{ maximum: 6 }, { maximum: 0 }] })).toHaveLength(1)
  })

  test('is not missed because a definition looked compatible inside an alternative that has failed', () => {
    const [a, b] = [{ $ref: '#/definitions/a' }, { $ref: '#/definitions/b' }]
    const version = (type: string, first: object) => ({
      properties: { first, second: b },
      definitions: { a: open({ b, value: { type } }), b: open({ a }) },
    })
    expect(reasons(version('string', a), version('null', { anyOf: [a, {}] }))).toEqual([
      expect.stringContaining('#/definitions/a/properties/value'),
    ])
  })
})

describe('a payload', () => {
  const many = <T>(make: (index: number) => T) => Array.from({ length: 70 }, (_, index) => make(index))
  const wide = {
    properties: Object.fromEntries(many(index => [`p${index}`, STRING])),
    additionalProperties: false,
  }

  test.each([
    [{ properties: { a: { items: STRING } } }, '{"a":["x"]}', '{"a":["x",1]}', '`a[1]` must be string'],
    [{ required: ['constructor'] }, '{"constructor":1}', '{}', '`constructor` is missing'],
    ['{"properties":{"__proto__":{"type":"null"}}}', '{"__proto__":null}', '{"__proto__":1}', 'must be null'],
    [
      { enum: [{ valueOf: 1, b: 2 }] },
      '{"b":2.0,"valueOf":1}',
      '{"valueOf":2}',
      'one of the values of `enum`',
    ],
    [{ const: '1' }, '"1"', '1', 'must be the value of `const`'],
    [{ uniqueItems: true }, '[1,"1",[1]]', '[{"a":1,"b":2},{"b":2,"a":1}]', 'contain duplicate items'],
    [{ multipleOf: 0.01 }, '19.99', '19.995', 'must be a multiple of 0.01'],
    [{ pattern: '\\u00e9\\d' }, '"café1!"', '"cafe1"', 'must match pattern'],
    [{ type: 'string', format: 'email' }, '"no address"', 'null', 'must be string'],
    [{ type: 'string', nullable: true, $async: true }, '""', 'null', 'must be string'],
    [{ ...DRAFT_4, maximum: 1, exclusiveMaximum: true }, '0', '1', 'must be < 1'],
    [{ items: [STRING], additionalItems: false }, '["a"]', '["a",1]', 'more than 1 items'],
    [
      { ...MODERN, prefixItems: [STRING], items: { type: 'null' } },
      '["a",null]',
      '["a","b"]',
      '`[1]` must be null',
    ],
    [{ dependencies: { a: ['b'] } }, '{"b":1}', '{"a":1}', 'must have property b'],
    [{ $ref: '#/definitions/a', maxLength: 0, definitions: { a: STRING } }, '"a"', '1', 'must be string'],
    [
      { ...MODERN, $ref: '#/$defs/a', maxLength: 0, $defs: { a: STRING } },
      '""',
      '"a"',
      'more than 0 characters',
    ],
    [
      {
        ...MODERN,
        $ref: '#/$defs/a',
        unevaluatedProperties: false,
        $defs: { a: { properties: { a: true } } },
      },
      '{"a":1}',
      '{"b":1}',
      '`b` is not allowed',
    ],
    [
      { oneOf: [{ type: 'null' }, { type: 'object', properties: { next: { $ref: '#' } } }] },
      '{"next":{"next":null}}',
      '{"next":{"next":1}}',
      '`next.next` must match',
    ],
    [wide, '{"p69":"a"}', '{"p69":1}', '`p69` must be string'],
    [wide, '{}', '{"p70":1}', '`p70` is not allowed'],
    [{ oneOf: many(minimum => ({ minimum })) }, '0', '1', 'matches 2 of the schemas in `oneOf`'],
    [{ anyOf: many(minimum => ({ minimum })) }, '1', '-1', 'matches 0 of the schemas in `anyOf`'],
    [{ allOf: many(minimum => ({ minimum })) }, '69', '68', 'must be >= 69'],
    [
      { items: many(minimum => ({ minimum })) },
      `[${many(index => index)}]`,
      `[${many(() => 68)}]`,
      '`[69]` must be >= 69',
    ],
    [true, ' 1 ', '1 1', 'it is not JSON'],
    [true, '"é"', Buffer.from([0x22, 0xe9, 0x22]), 'not UTF-8'],
  ])('is checked: case %#', (schema, valid, invalid, message) => {
    expect(faultOf(parse(schema), valid)).toBeUndefined()
    expect(faultOf(parse(schema), invalid)).toContain(message)
  })

  test('is not refused because of a pattern that RE2 cannot run', () => {
    const pattern = '^(?!a)'
    expect(faultOf(parse({ pattern }), '"a"')).toBeUndefined()
    expect(faultOf(parse({ not: { pattern } }), '"a"')).toBeUndefined()
    expect(
      faultOf(parse({ patternProperties: { [pattern]: STRING }, additionalProperties: false }), '{"b":""}'),
    ).toBeUndefined()
    expect(faultOf(parse({ pattern, maxLength: 1 }), '"bb"')).toContain('more than 1 characters')
  })

  test('keeps its digits as JSON, and has a bigint for an unsafe integer as a value', () => {
    const text = '{"10":9223372036854775807,"2":[0.10,1e21,7],"__proto__":{}}'
    const schema = parse({ type: 'object' })
    const payload = schema.encode(text.replaceAll(',', ',\n'), [], new SchemaBudget())
    expect(payload.toString()).toBe(text)
    expect(schema.toJson(Buffer.from(` ${text}\n`), [], new SchemaBudget())).toBe(text)
    expect(Object.entries(schema.decode(payload, [], new SchemaBudget()) as object)).toEqual([
      ['2', [0.1, 1e21, 7]],
      ['10', 9223372036854775807n],
      ['__proto__', {}],
    ])
  })

  test('that does not fit is neither encoded nor decoded', () => {
    expect(() => parse(STRING).encode('1', [], new SchemaBudget())).toThrow('must be string')
    expect(() => parse(STRING).decode(Buffer.from('1'), [], new SchemaBudget())).toThrow('must be string')
  })
})
