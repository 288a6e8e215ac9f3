import { describe, expect, test } from 'vitest'
import { type Schema, SchemaBudget, SchemaError } from '../format.ts'
import { protobuf } from './protobuf.ts'

const parse = (text: string) => protobuf.parse({ text, dependencies: [] }, new SchemaBudget())
const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex')
const decode = (schema: Schema, bytes: string) => schema.decode(hex(bytes), [0], new SchemaBudget())
const encode = (schema: Schema, json: string) => schema.encode(json, [0], new SchemaBudget())

const order = parse(`syntax = "proto3"; import "google/type/date.proto";
  message Order {
    int64 id = 1; string note = 2; repeated fixed32 sizes = 3; map<string, Order> parts = 4; State state = 5;
    optional bytes raw_data = 6; google.protobuf.Timestamp at = 7; google.protobuf.Any extra = 8;
    oneof pay { double cash = 9; google.type.Money card = 10; }
    enum State { NEW = 0; PAID = 1; }
  }`)
const EMPTY = { id: '0', note: '', sizes: [], parts: {}, state: 'NEW' }
const legacy = parse(`message M {
    required int32 id = 1; optional string note = 2; repeated group Line = 3 { required bool ok = 1; }
    extensions 10 to 20;
  }
  extend M { optional M next = 10; }`)

describe('a payload', () => {
  test('is decoded by the JSON mapping, with the zero values that it leaves out', () => {
    expect(decode(order, '08 ffffffffffffffff7f 2801 3201ff 3a020801')).toEqual({
      ...EMPTY,
      ...{ id: '9223372036854775807', state: 'PAID', rawData: '/w==', at: '1970-01-01T00:00:01Z' },
    })
  })

  test('is the same after a way through JSON', () => {
    const extra = { '@type': 'type.googleapis.com/google.type.Date', year: 2030, month: 1, day: 2 }
    const card = { currencyCode: 'EUR', units: '5', nanos: 0 }
    const value = { ...EMPTY, note: 'é', sizes: [1, 2], parts: { a: { ...EMPTY, cash: 'NaN' } }, extra, card }
    expect(JSON.parse(order.toJson(encode(order, JSON.stringify(value)), [0], new SchemaBudget()))).toEqual(
      value,
    )
  })

  test('may have groups and extensions', () => {
    const value = { id: 1, line: [{ ok: true }], '[next]': { id: 2, line: [] } }
    expect(decode(legacy, '0801 1b08011c 52020802')).toEqual(value)
    expect(encode(legacy, JSON.stringify(value))).toEqual(hex('0801 1b08011c 52020802'))
  })

  test.each([
    ['unknown fields of every wire type', order, '7801 7a0100 7d00000000 790000000000000000 7b08017c'],
    ['an unknown value of an enum', order, '2863'],
    ['a list that is packed in parts', order, '1d01000000 1a0402000000'],
    ['an Any of an unknown type', order, '42050a032f7879'],
    ['any bytes in a string of proto2', legacy, '0801 1201ff'],
  ])('may have %s', (_, schema, bytes) => {
    expect(() => schema.check(hex(bytes), [0], new SchemaBudget())).not.toThrow()
  })

  test.each([
    [order, '08', 'at byte 1: the message is truncated'],
    [order, '0801 00', 'a field has an invalid number'],
    [order, '08 8080808080808080808001', 'a varint has more than 10 bytes'],
    [order, '12 ffffffff0f', 'a value of 4294967295 bytes extends beyond the end'],
    [order, '3a01 0801', 'the message is truncated'],
    [order, '1a03 010000', 'a value of 4 bytes extends beyond the end'],
    [order, '1001', '`Order.note` has the wire type 0, but its type requires 2'],
    [order, '1201ff', '`Order.note` is not valid UTF-8'],
    [order, '2203 0a01ff', '`Order.parts.key` is not valid UTF-8'],
    [order, '2204 12021001', '`Order.note` has the wire type 0'],
    [order, '7c', 'no field can start with the wire type 4'],
    [order, '7b 74', 'no field can start with the wire type 4'],
    [legacy, '', 'the required field `M.id` is missing'],
    [legacy, '0801 1b1c', 'the required field `M.Line.ok` is missing'],
    [legacy, '0801 5200', 'the required field `M.id` is missing'],
  ])('%#: is refused by the check and by the decoder', (schema, bytes, message) => {
    expect(() => schema.check(hex(bytes), [0], new SchemaBudget())).toThrow(message)
    expect(() => decode(schema, bytes)).toThrow(message)
  })

  test('is not decoded if JSON cannot express it', () => {
    expect(() => decode(order, '42050a032f7879')).toThrow('an Any has the type `xy`; import its file')
    expect(() => decode(order, '3a0a 08ffffffffffffffff7f')).toThrow(SchemaError)
  })

  test('needs the indexes of a message', () => {
    expect(() => order.check(hex(''), [0, 0], new SchemaBudget())).toThrow(
      'no message with the indexes [0, 0]',
    )
  })

  test('can have the names of the properties of all objects', () => {
    const schema = parse(`syntax = "proto3";
      message M { map<string, M> constructor = 1; int32 a = 2 [json_name = "__proto__"]; }`)
    const json = '{"constructor":{"__proto__":{"constructor":{},"__proto__":2}},"__proto__":1}'
    expect(schema.toJson(encode(schema, json), [0], new SchemaBudget())).toBe(json)
  })
})

describe('a value in JSON', () => {
  test('keeps all digits of a number, and may have the names of the text', () => {
    expect(encode(order, '{"id":9007199254740993,"raw_data":""}')).toEqual(hex('08 8180808080808010 3200'))
  })

  test.each([
    [order, '{"nope":1}', 'key "nope" is unknown'],
    [order, '{"note":1}', 'Order.note'],
    [order, '{"id":9223372036854775808}', 'Order.id'],
    [order, '{"cash":1,"card":{}}', 'oneof set multiple times'],
    [order, '{', 'EOF'],
    [legacy, '{}', 'M.id'],
  ])('%#: is refused with the name of what does not fit', (schema, json, message) => {
    expect(() => encode(schema, json)).toThrow(SchemaError)
    expect(() => encode(schema, json)).toThrow(message)
  })
})
