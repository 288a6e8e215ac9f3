import { expect, test } from 'vitest'
import { SchemaBudget } from '../format.ts'
import { avro } from './avro.ts'

const decimal = (precision: number, scale: number) => ({
  type: 'bytes',
  logicalType: 'decimal',
  precision,
  scale,
})
const fixed = { ...decimal(9, 2), type: 'fixed', name: 'Amount', size: 4 }
const schemaOf = (type: unknown) =>
  avro.parse({ text: JSON.stringify(type), dependencies: [] }, new SchemaBudget())

test.each([
  [decimal(10, 2), '0fda', '40.58'],
  [decimal(10, 2), '00', '0.00'],
  [decimal(3, 0), '0080', '128'],
  [decimal(3, 0), '80', '-128'],
  [decimal(3, 3), 'ff7f', '-0.129'],
  [decimal(30, 10), '018ee90ff6c373e0ee0c04d515', '12345678901234567890.0123456789'],
  [fixed, 'fffffffb', '-0.05'],
  [['null', fixed], '0200000096', '1.50'],
  [[fixed, 'double'], '02000000000000f83f', '{"double":1.5}'],
  [decimal(2, 3), '41', '"A"'],
  [decimal(2_000_000_000, 2_000_000_000), '41', '"A"'],
])('%j: the bytes %s are %s in JSON, and back', (type, hex, json) => {
  const schema = schemaOf(type)
  expect(schema.toJson(Buffer.from(hex, 'hex'), [], new SchemaBudget())).toBe(json)
  expect(schema.encode(json, [], new SchemaBudget()).toString('hex')).toBe(hex)
})

test('a decimal is filled up to its scale, but never rounded', () => {
  const encode = (json: string) =>
    schemaOf(decimal(4, 2)).encode(json, [], new SchemaBudget()).toString('hex')
  expect(['1', '1.0', '1.000', '"d"'].map(encode)).toEqual(['64', '64', '64', '64'])
  for (const json of ['1.005', '100', '1e9'])
    expect(() => encode(json)).toThrow('at most 2 digits before the decimal point and 2 after it')
})

test.each([
  [decimal(6, 2), '"12.50"'],
  [decimal(18, 2), '"12.50"'],
  [decimal(6, 2), '"12"'],
  [decimal(6, 2), '"0"'],
  [decimal(6, 2), '"-5"'],
  [decimal(18, 0), '"-100"'],
  [decimal(200, 2), '"12.50"'],
  [decimal(6, 2), '"BOI="'],
  [decimal(6, 2), '""'],
  [fixed, '"1.50"'],
  [['null', decimal(18, 2)], '{"bytes":"12.50"}'],
  [{ type: 'bytes', logicalType: 'big-decimal' }, '"12.50"'],
])('%j refuses %s, whose bytes would be another number', (type, json) => {
  expect(() => schemaOf(type).encode(json, [], new SchemaBudget())).toThrow(
    'a string is interpreted as the raw bytes of a decimal',
  )
})

test.each(['2', '12', '12.50', '\x0012'])('the bytes %j of a decimal survive standard JSON', text => {
  const schema = schemaOf(['null', decimal(18, 2)])
  const payload = Buffer.from([2, 2 * text.length, ...Buffer.from(text)])
  const json = schema.toJson(payload, [], new SchemaBudget(), 'standard')
  expect(JSON.parse(json)).toEqual({ bytes: `\0${text}` })
  expect(schema.encode(json, [], new SchemaBudget())).toEqual(payload)
})

test('bytes that exceed the precision are shown as they are', () => {
  expect(schemaOf(decimal(2, 0)).toJson(Buffer.from('{'), [], new SchemaBudget())).toBe('"{"')
})

test.each([
  ['float', '1e39'],
  ['double', '-1e400'],
])('a %s refuses %s, which would become infinite', (type, json) => {
  expect(() => schemaOf(type).encode(json, [], new SchemaBudget())).toThrow(`in the range of a ${type}`)
})
