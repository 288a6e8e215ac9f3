import { describe, expect, test } from 'vitest'
import { SchemaBudget, SchemaError, type SchemaStrictness } from '../format.ts'
import { avro } from './avro.ts'

const textOf = (schema: unknown) => (typeof schema === 'string' ? schema : JSON.stringify(schema))
const record = (name: string, ...fields: object[]) => ({ type: 'record', name, fields })
const withField = (type: unknown, more = {}) => record('Order', { name: 'note', type, ...more })

function parse(schema: unknown, dependencies: unknown[] = [], checks?: SchemaStrictness) {
  const named = dependencies.map((one, index) => ({ name: `r${index}`, text: textOf(one) }))
  return avro.parse({ text: textOf(schema), dependencies: named }, new SchemaBudget(), checks)
}

describe('a schema', () => {
  const money = record('bank.Money', { name: 'cents', type: 'long' })

  test('is stored without comments, repeated namespaces and needless objects, but with all digits', () => {
    const text = `/* An order. */ {"fields": [
      {"default": 9223372036854775807, "type": {"type": "long"}, "name": "id", "order": "ascending"},
      {"name": "rate", "type": "double", "default": 0.00010},
      {"name": "next", "type": ["null", "shop.Order"]}], "name": "shop.Order", "type": "record"}`
    expect(parse(text).canonical()).toBe(
      '{"type":"record","name":"Order","namespace":"shop","fields":[' +
        '{"name":"id","type":"long","default":9223372036854775807},' +
        '{"name":"rate","type":"double","default":1.0E-4},{"name":"next","type":["null","Order"]}]}',
    )
  })

  test('defines a type where it is first used', () => {
    const hash = { type: 'fixed', name: 'Hash', size: 2 }
    const pair = (a: unknown, b: unknown) => record('Pair', { name: 'a', type: a }, { name: 'b', type: b })
    expect(parse(pair('Hash', hash)).canonical()).toBe(textOf(pair(hash, 'Hash')))
  })

  test('only names a referenced type, unless it is resolved', () => {
    const referring = parse(withField('bank.Money'), [money])
    const inline = parse(withField(money))
    expect(referring.canonical()).toBe(textOf(withField('bank.Money')))
    expect(referring.formatted('resolved')).toBe(inline.canonical())
    expect(referring.identity()).toBe(inline.identity())
    expect(referring.formatted('serialized')).toBeUndefined()
  })

  test('keeps its identity if properties and aliases change their order, but not if its doc changes', () => {
    const identityOf = (more: object) => parse(withField('int', more)).identity()
    const identity = identityOf({ aliases: ['a', 'b'], x: 1, y: 2 })
    expect(identityOf({ aliases: ['b', 'a'], y: 2, x: 1 })).toBe(identity)
    expect(identityOf({ aliases: ['a', 'b'], x: 1, y: 2, doc: '' })).not.toBe(identity)
  })

  test('has a record name only if it is a record', () => {
    const schemas = [money, [money], { type: 'enum', name: 'Kind', symbols: [] }]
    expect(schemas.map(one => parse(one).recordName([]))).toEqual(['bank.Money', undefined, undefined])
  })

  test.each([
    ['"string" // text', 'its JSON cannot be parsed: it has trailing data after its value'],
    ['', 'it is empty'],
    [withField('Money'), 'in the field `note` of `Order`, the type `Money` is unknown: define it, or add a'],
    [withField('string', { default: null }), 'the default is null: make the type a union with "null"'],
    [withField('int', { default: 2 ** 31 }), 'the default does not match the type int'],
    [withField(['int', { type: 'int' }]), 'the union has the branch `int` twice'],
    [withField({ type: 'map', items: 'int' }), 'the map requires "values"'],
    [record('my-shop.Order'), 'in `my-shop.Order`, `my-shop` is not a valid namespace'],
    [
      record('A', { name: 'a', type: 'int' }, { name: 'a', type: 'int' }),
      'in `A`, it has the field `a` twice',
    ],
    [withField(record('Order')), 'in `Order`, the name is defined twice'],
    [record('A'.repeat(5_000)), 'have more than 4096 characters'],
  ])('is refused with the place and the fault: %#', (schema, message) => {
    expect(() => parse(schema)).toThrow(SchemaError)
    expect(() => parse(schema)).toThrow(message)
  })

  test('is refused with the name of an invalid reference', () => {
    expect(() => parse('"int"', [money, '"Other"'])).toThrow(
      'the reference `r1` is invalid: the type `Other`',
    )
  })

  test.each(['lookup', 'stored'] as const)('may have the faults that older registries took: %s', checks => {
    const old = { ...withField('string', { default: null }), name: 'Bücher', namespace: 'my-shop' }
    expect(JSON.parse(parse(old, [], checks).canonical())).toEqual(old)
    expect(JSON.parse(parse(old, [], checks).normalized())).toEqual(old)
  })
})

test('an enum with a default reads symbols that it does not know', () => {
  const writer = parse({ type: 'enum', name: 'Kind', symbols: ['A', 'B'] })
  const reader = parse({ type: 'enum', name: 'Kind', symbols: ['A'], default: 'A' })
  expect(avro.differences(reader, writer, 'reader', new SchemaBudget())).toEqual([])
})

describe('a difference says what to change in the new schema:', () => {
  const kind = (...symbols: string[]) => ({ type: 'enum', name: 'Kind', symbols })
  const hash = (size: number) => ({ type: 'fixed', name: 'Hash', size })
  const inner = (...fields: object[]) => withField(['null', record('Note', ...fields)])

  test.each([
    {
      reader: withField('string'),
      writer: record('Order'),
      where: 'READER_FIELD_MISSING_DEFAULT_VALUE /fields/0',
      backward: 'add a default to the field `note` of `Order`, because old data lacks this field',
      forward: 'keep the field `note` of `Order`, because old readers need it',
    },
    {
      reader: withField({ type: 'array', items: 'int' }),
      writer: withField({ type: 'array', items: 'long' }),
      where: 'TYPE_MISMATCH /fields/0/type/items',
      backward: 'an item in the field `note` is now int, but old data may contain long',
      forward: 'an item in the field `note` can now be long, but old readers expect int',
    },
    {
      reader: withField(['null', 'int']),
      writer: withField(['null', 'string']),
      where: 'MISSING_UNION_BRANCH /fields/0/type/1',
      backward: 'add string to its union',
      forward: 'remove string from its type',
    },
    {
      reader: inner({ name: 'text', type: 'string' }),
      writer: inner(),
      where: 'MISSING_UNION_BRANCH /fields/0/type/1/fields/0',
      backward: 'add a default to the field `text` of `Note`',
      forward: 'keep the field `text` of `Note`',
    },
    {
      reader: kind('A'),
      writer: kind('A', 'B', 'C'),
      where: 'MISSING_ENUM_SYMBOLS /symbols',
      backward: 'keep `B`, `C`, or add a default to the enum',
      forward: 'remove `B`, `C`, or first register a version in which the enum has a default',
    },
    {
      reader: record('shop.Order'),
      writer: record('shop.Sale'),
      where: 'NAME_MISMATCH /name',
      backward: 'is now called `shop.Order`: keep the name, or add `shop.Sale` to its aliases',
      forward: 'is now called `shop.Sale`, which old readers do not know: keep the name',
    },
    {
      reader: hash(16),
      writer: hash(20),
      where: 'FIXED_SIZE_MISMATCH /size',
      backward: 'from 20 to 16: keep it at 20',
      forward: 'from 16 to 20: keep it at 16',
    },
    {
      reader: withField('int', { aliases: ['text'] }),
      writer: record('Order', { name: 'note', type: 'int' }, { name: 'text', type: 'int' }),
      where: 'INCOMPATIBLE /fields/0',
      backward: 'remove its alias `text`',
      forward: 'rename `text`',
    },
  ])('$where', ({ reader, writer, where, backward, forward }) => {
    const [kind, path] = where.split(' ')
    const differences = (newer: 'reader' | 'writer') =>
      avro.differences(parse(reader), parse(writer), newer, new SchemaBudget())
    expect(differences('reader')).toEqual([{ kind, path, advice: expect.stringContaining(backward) }])
    expect(differences('writer')).toEqual([{ kind, path, advice: expect.stringContaining(forward) }])
  })
})

describe('a payload', () => {
  const bytesOf = (hex: string) => Buffer.from(hex.replaceAll(' ', ''), 'hex')
  const encode = (schema: unknown, json: string) => parse(schema).encode(json, [], new SchemaBudget())
  const longs = { type: 'array', items: 'long' }
  const strings = { type: 'map', values: 'string' }

  test.each<[schema: unknown, hex: string, value: unknown, json: string]>([
    ['"long"', 'fe ff ff ff ff ff ff 1f', 2 ** 53 - 1, '9007199254740991'],
    ['"long"', 'fd ff ff ff ff ff ff 1f', 1 - 2 ** 53, '-9007199254740991'],
    ['"long"', '80 80 80 80 80 80 80 20', 2n ** 53n, '9007199254740992'],
    ['"long"', 'ff ff ff ff ff ff ff 1f', -(2n ** 53n), '-9007199254740992'],
    ['"long"', 'fe ff ff ff ff ff ff ff ff 01', 2n ** 63n - 1n, '9223372036854775807'],
    ['"long"', 'ff ff ff ff ff ff ff ff ff 01', -(2n ** 63n), '-9223372036854775808'],
    ['"float"', 'cd cc cc 3d', Math.fround(0.1), '0.1'],
    ['"float"', '00 00 80 ff', -Infinity, '"-Infinity"'],
    ['"double"', '00 00 00 00 00 00 00 80', -0, '-0.0'],
    ['"string"', '0a ef bb bf c3 a9', '\ufeffé', '"\ufeffé"'],
    ['"bytes"', '61 ff', bytesOf('61 ff'), '"aÿ"'],
    [['bytes'], '00 04 61 ff', bytesOf('61 ff'), '"aÿ"'],
    [withField(['null', 'string']), '02 02 61', { note: 'a' }, '{"note":"a"}'],
    [['int', 'long'], '02 0a', 5, '{"long":5}'],
    [['int', 'long'], '02 80 80 80 80 10', 2 ** 31, '2147483648'],
    [[record('a.A'), record('b.B')], '02', {}, '{"b.B":{}}'],
    [[record('A'), withField('int')], '02 02', { note: 1 }, '{"note":1}'],
    [['int', strings], '02 02 06 69 6e 74 00 00', { int: '' }, '{"map":{"int":""}}'],
    [strings, '02 12 5f5f70726f746f5f5f 00 00', JSON.parse('{"__proto__":""}'), '{"__proto__":""}'],
  ])('of %j with the bytes %s has a value, and JSON that leads back to it', (schema, hex, value, json) => {
    const [parsed, payload] = [parse(schema), bytesOf(hex)]
    parsed.check(payload, [], new SchemaBudget())
    expect(parsed.decode(payload, [], new SchemaBudget())).toStrictEqual(value)
    expect(parsed.toJson(payload, [], new SchemaBudget())).toBe(json)
    expect(encode(schema, json)).toEqual(payload)
  })

  test('may have several blocks, with and without their sizes', () => {
    expect(parse(longs).decode(bytesOf('03 04 02 04 02 06 00'), [], new SchemaBudget())).toEqual([1, 2, 3])
  })

  test.each<[schema: unknown, hex: string, message: string]>([
    [withField('string'), '06 61', 'the payload is truncated (at byte 1, in the field `note`)'],
    [withField('int'), '02 00', 'the payload has trailing bytes after its value (at byte 1)'],
    ['"boolean"', '02', 'a boolean has the invalid value 2'],
    ['"int"', '80 80 80 80 10', 'an int has more than 32 bits'],
    ['"int"', '80 80 80 80 80 00', 'an int has more than 32 bits'],
    ['"long"', 'ff ff ff ff ff ff ff ff ff 02', 'a long has more than 64 bits'],
    ['"string"', '01', 'invalid length -1'],
    ['"string"', '04 61 ff', 'a string is not valid UTF-8'],
    [['null', 'int'], '04', 'there is no branch with the index 2'],
    [{ type: 'enum', name: 'Kind', symbols: ['A'] }, '01', 'there is no symbol with the index -1'],
    [longs, '01 04 02 00', 'a block does not match its declared size'],
    [{ type: 'array', items: 'null' }, '80 da c4 09 00', '10000000 items are too many for 5 bytes'],
  ])('of %j with the bytes %s is refused', (schema, hex, message) => {
    for (const method of ['check', 'decode', 'toJson'] as const)
      expect(() => parse(schema)[method](bytesOf(hex), [], new SchemaBudget())).toThrow(message)
  })

  test("is made from Avro's JSON encoding too", () => {
    expect(encode(withField(['null', 'string']), '{"note":{"string":"a"}}')).toEqual(bytesOf('02 02 61'))
  })

  test("is printed in Avro's JSON encoding if the style is standard", () => {
    const schema = {
      type: 'array',
      items: ['null', 'string', { type: 'bytes', logicalType: 'decimal', precision: 4 }],
    }
    const json = parse(schema).toJson(
      bytesOf('06 00 02 02 61 04 02 41 00'),
      [],
      new SchemaBudget(),
      'standard',
    )
    expect(json).toBe('[null,{"string":"a"},{"bytes":"A"}]')
  })

  test('gets the defaults of missing fields, which are never wrapped', () => {
    const schema = record(
      'Order',
      { name: 'a', type: ['null', 'int', { type: 'map', values: 'int' }], default: { int: 1 } },
      { name: 'b', type: record('B', { name: 'c', type: 'float', default: 'Infinity' }), default: { x: 1 } },
    )
    expect(encode(schema, '{}')).toEqual(bytesOf('04 02 06 69 6e 74 02 00  00 00 80 7f'))
  })

  test.each<[schema: unknown, json: string, message: string]>([
    [withField(longs), '{"note":[1,1.5]}', '`note[1]` must be of the type long, but is `1.5`'],
    ['"long"', '9223372036854775808', 'the value must be of the type long'],
    [withField('int'), '{}', 'the value is missing the field `note`, which has no default'],
    [
      ['null', withField('int')],
      '{"nose":1}',
      'has the field `nose`, which the record `Order` does not define',
    ],
    [withField(['null', 'int']), '{"note":"1"}', '`note` must be one of `null`, `int`, but is `"1"`'],
    [{ type: 'fixed', name: 'Hash', size: 2 }, '"a€"', 'a string of 2 characters from \\u0000 to \\u00ff'],
    ['"string"', '"\\ud800"', 'must be of the type string'],
  ])('of %j is not made from %s', (schema, json, message) => {
    expect(() => encode(schema, json)).toThrow(message)
  })
})
