import { expect, test } from 'vitest'
import { type Json, JsonParser } from '../../base/json/json-parser.ts'
import { protobufFromJson, protobufToJson } from './json-message.ts'
import {
  bool,
  bytes,
  encoded,
  encodeMessage,
  id64,
  int64,
  message,
  repeated,
  string,
  unsignedId64,
} from './protobuf-message.ts'

const Color = { RED: 0, DARK_BLUE: 1 } as const
const Inner = { id: id64(1, { name: 'ID' }) }
const Thing = {
  itemCount: int64(1),
  isOn: bool(2),
  rawBytes: bytes(3),
  inner: message(4, Inner),
  color: int64(5, { values: Color }),
  colors: repeated(int64(6, { values: Color })),
  names: repeated(string(7)),
  rest: encoded(8, { fields: () => Inner }),
}

const read = (text: string) => protobufFromJson(Thing, new JsonParser(text).next() as Json)

test('names come in snake_case and in camelCase', () => {
  expect(read('{"item_count": 5, "rawBytes": "YQ=="}')).toMatchObject({
    itemCount: 5,
    rawBytes: Buffer.from('a'),
  })
  expect(read('{"inner": {"ID": 3}}').inner).toEqual({ id: 3n })
  expect(read('{"inner": {"id": 3}}').inner).toEqual({ id: 0n })
  expect(() => read('{"item_count": 5, "itemCount": 5}')).toThrow('duplicate field "item_count"')
})

test('all digits of an id are kept, as a number and as a string', () => {
  for (const id of ['7587862072907233033', '"7587862072907233033"'])
    expect(read(`{"inner": {"ID": ${id}}}`).inner).toEqual({ id: 7587862072907233033n })
})

test('an integer must fit its type, and keeps all digits also with an exponent', () => {
  const Ids = { signed: id64(1), unsigned: unsignedId64(2) }
  const echo = (text: string) =>
    protobufToJson(Ids, protobufFromJson(Ids, new JsonParser(text).next() as Json))
  expect(echo('{"signed": -9.223372036854775807e18, "unsigned": 18446744073709551615}')).toEqual({
    signed: '-9223372036854775807',
    unsigned: '18446744073709551615',
  })
  for (const one of ['{"signed": 9223372036854775808}', '{"unsigned": -1}'])
    expect(() => echo(one)).toThrow('invalid value')
  for (const one of ['{"itemCount": 9223372036854775808}', '{"color": 2147483648}'])
    expect(() => read(one)).toThrow('invalid value')
})

test('an integer may have an exponent, but no fraction, and must fit', () => {
  for (const one of ['100', '"100"', '1e2', '"100.0"'])
    expect(read(`{"itemCount": ${one}}`).itemCount).toBe(100)
  for (const one of [
    '1.5',
    '""',
    '"1 "',
    'true',
    '{}',
    '1e400',
    '99999999999999999999',
    `"${'9'.repeat(99)}"`,
  ])
    expect(() => read(`{"itemCount": ${one}}`)).toThrow('invalid value for field item_count')
})

test('an enum has a name or a number, and unknown names are ignored', () => {
  expect(read('{"color": "DARK_BLUE", "colors": ["DARK_BLUE", "NONE", 0, 7]}')).toMatchObject({
    color: 1,
    colors: [1, 0, 7],
  })
  expect(read('{"color": "NONE"}').color).toBe(0)
})

test('base64 may use either alphabet, and lack its padding', () => {
  for (const one of ['+/8=', '-_8=', '+/8', '-_8'])
    expect(read(`{"rawBytes": "${one}"}`).rawBytes).toEqual(Buffer.of(251, 255))
  for (const one of ['"a"', '"YQ="', '"Y!=="', '5', '["YQ=="]'])
    expect(() => read(`{"rawBytes": ${one}}`)).toThrow('invalid value for field raw_bytes')
})

test('null and unknown fields are ignored', () => {
  expect(read('{"itemCount": null, "inner": null, "unknown": [{"a": 1}]}')).toEqual(read('{}'))
})

test('defaults are not written, but empty messages are', () => {
  expect(protobufToJson(Thing, { itemCount: 0, isOn: false, rawBytes: Buffer.alloc(0), names: [] })).toEqual(
    {},
  )
  expect(protobufToJson(Thing, { inner: {}, rest: Buffer.alloc(0) })).toEqual({ inner: {}, rest: {} })
})

test('what is written has the names and types of the specification', () => {
  const thing = {
    itemCount: 2 ** 53 - 1,
    isOn: true,
    rawBytes: Buffer.of(251, 255),
    inner: { id: 2n ** 62n },
    color: 1,
    colors: [0, 1, 9],
    names: ['', 'b'],
    rest: encodeMessage(Inner, { id: 1n }),
  }
  const json = {
    item_count: '9007199254740991',
    is_on: true,
    raw_bytes: '+/8=',
    inner: { ID: '4611686018427387904' },
    color: 'DARK_BLUE',
    colors: ['RED', 'DARK_BLUE', 9],
    names: ['', 'b'],
    rest: { ID: '1' },
  }
  expect(protobufToJson(Thing, thing)).toEqual(json)
  expect(read(JSON.stringify(json))).toEqual(thing)
})
