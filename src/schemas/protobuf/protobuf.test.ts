import { fromJson, type JsonObject, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { describe, expect, test } from 'vitest'
import { SchemaBudget, SchemaError, type SchemaStrictness } from '../format.ts'
import { importsOf, messageIndexesOf, protobuf } from './protobuf.ts'

const PROTO3 = 'syntax = "proto3";'

function parse(text: string, files: Record<string, string> = {}, checks?: SchemaStrictness) {
  const dependencies = Object.entries(files).map(([name, text]) => ({ name, text }))
  return protobuf.parse({ text, dependencies }, new SchemaBudget(), checks)
}

describe('a text', () => {
  test('is stored without comments, in a fixed order, and with its options as written', () => {
    const text = `${PROTO3} enum E { A = 0; } // A comment.
      message M { message N { int32 a = 1; option (x).y = 0x10; } E b = 0x2 [(z) = { k: [1.50] }]; reserved 9; }
      import 'b.proto'; package p;`
    expect(parse(text).canonical().split('\n')).toEqual([
      ...[PROTO3, 'package p;', '', 'import "b.proto";', '', 'message M {', '  reserved 9;', ''],
      ...['  E b = 2 [(z) = {', '    k: [', '      1.50', '    ]', '  }];', ''],
      ...['  message N {', '    option (x).y = 0x10;', '  ', '    int32 a = 1;', '  }', '}'],
      ...['enum E {', '  A = 0;', '}', ''],
    ])
  })

  test('is normalized whatever the order of its fields is, but not that of its messages', () => {
    const normalized = (body: string) => parse(`${PROTO3} package p; ${body}`).normalized()
    const first = normalized('message A { B b = 2; int32 a = 1; } message B {}')
    expect(normalized('message A { int32 a = 1; .p.B b = 2; } message B {}')).toBe(first)
    expect(normalized('message B {} message A { B b = 2; int32 a = 1; }')).not.toBe(first)
  })

  test.each([
    ['message M {\n  optional int32 a = 1\n}', 'line 3, column 1: expected ";", but found "}"'],
    ['message M { int32 a = 1; }', 'add "optional", "required" or "repeated", or start the file with syntax'],
    ['message M {', 'expected a field or "}", but the text ends'],
    ['edition = "2023";', 'editions are not supported'],
    ['message M {} enum M {}', '`M` is defined twice'],
    [`${PROTO3} message M { required int32 a = 1; }`, 'proto3 has no required fields'],
    [`${PROTO3} message M { map<float, int32> a = 1; }`, 'the keys of a map must be'],
    [`${PROTO3} message M { N a = 1; }`, '`M.a` uses the unknown type `N`; define it, or add its file'],
    [`${PROTO3} message M { int32 a = 1; /* c */ int32 b = 2; }`, 'only a line feed may follow this comment'],
    ['message M { optional bytes a = 1 [default = "a b"]; }', 'a default of the type bytes must consist of'],
    ['message M { reserved 1 to 0x10; }', 'write the end of the range in decimal digits'],
    ['nonsense', 'neither a .proto file nor a valid descriptor'],
  ])('%j is refused', (text, message) => {
    expect(() => parse(text)).toThrow(SchemaError)
    expect(() => parse(text)).toThrow(message)
  })

  test('that is stored already may use an unknown type', () => {
    expect(parse(`${PROTO3} message M { N a = 1; }`, {}, 'stored').canonical()).toContain('N a = 1;')
  })

  test('names the reference that is invalid', () => {
    expect(() => parse('', { 'a.proto': 'message {' })).toThrow(
      'in the reference "a.proto": line 1, column 9',
    )
  })
})

describe('a descriptor', () => {
  const text = `${PROTO3} package shop; message Order {
    map<string, Order> by_name = 1; optional int32 count = 2 [json_name = "n"]; oneof pay { string card = 3; } }`
  /** The descriptors of `text`: from the code that protoc generates for Python, and from `buf build`. */
  const fromPython =
    'CgtvcmRlci5wcm90bxIEc2hvcCKlAQoFT3JkZXISKAoHYnlfbmFtZRgBIAMoCzIXLnNob3AuT3JkZXIuQnlOYW1lRW50cnkSFQoFY291bnQYAiABKAVIAVIBbogBARIOCgRjYXJkGAMgASgJSAAaOgoLQnlOYW1lRW50cnkSCwoDa2V5GAEgASgJEhoKBXZhbHVlGAIgASgLMgsuc2hvcC5PcmRlcjoCOAFCBQoDcGF5QggKBl9jb3VudGIGcHJvdG8z'
  const fromBuf =
    'CgtvcmRlci5wcm90bxIEc2hvcCK/AQoFT3JkZXISMAoHYnlfbmFtZRgBIAMoCzIXLnNob3AuT3JkZXIuQnlOYW1lRW50cnlSBmJ5TmFtZRIVCgVjb3VudBgCIAEoBUgBUgFuiAEBEhQKBGNhcmQYAyABKAlIAFIEY2FyZBpGCgtCeU5hbWVFbnRyeRIQCgNrZXkYASABKAlSA2tleRIhCgV2YWx1ZRgCIAEoCzILLnNob3AuT3JkZXJSBXZhbHVlOgI4AUIFCgNwYXlCCAoGX2NvdW50YgZwcm90bzM='

  test('of generated code is the same as its text after normalization, and only then', () => {
    expect(parse(fromPython).normalized()).toBe(parse(text).normalized())
    expect(parse(fromPython).identity()).not.toBe(parse(text).identity())
  })

  const descriptorOf = (file: JsonObject) => {
    const descriptor = fromJson(FileDescriptorProtoSchema, { name: 'a.proto', ...file })
    return Buffer.from(toBinary(FileDescriptorProtoSchema, descriptor)).toString('base64')
  }

  test.each([
    [{ syntax: 'editions', edition: 'EDITION_2023' }, 'editions are not supported'],
    [{ edition: 'EDITION_2024' }, 'editions are not supported'],
    [{ syntax: 'proto4' }, 'proto3'],
  ])('with %j is refused, and not taken for proto2', (file, message) => {
    expect(() => parse(descriptorOf(file))).toThrow(message)
  })

  test('keeps the JSON names that a compiler has added', () => {
    expect(parse(fromBuf).normalized()).toContain('string card = 3 [json_name = "card"];')
  })

  test('can be a dependency', () => {
    const schema = parse(`${PROTO3} message M { shop.Order a = 1; }`, { 'order.proto': fromPython })
    expect(schema.decode(Buffer.from('0a021007', 'hex'), [0], new SchemaBudget())).toEqual({
      a: { byName: {}, n: 7 },
    })
  })

  test("is serialized as by Confluent's registry", () => {
    expect(parse(text).formatted('SERIALIZED')).toBe(
      'CgdkZWZhdWx0EgRzaG9wIpEBCgVPcmRlchIOCgRjYXJkGAMgASgJSAASGgoHYnlfbmFtZRgBIAMyC0J5TmFtZUVudHJ5EhUKBWNvdW50GAIgASgFSAFSAW6IAQEaMAoLQnlOYW1lRW50cnkSCQoDa2V5GAEoCRISCgV2YWx1ZRgCKAsyBU9yZGVyOgI4AUIHCgNwYXkSAEIKCgZfY291bnQSAGIGcHJvdG8z',
    )
  })

  test("carries Confluent's tags and parameters, but no other custom options", () => {
    const options = `(confluent.field_meta).tags = "PII", (other) = 1,
      (confluent.field_meta) = { params { key: "scale" value: "2" } }`
    const serialized = parse(`${PROTO3} message M { bytes a = 1 [${options}]; }`).formatted('serialized')!
    expect(serialized).toBe('CgdkZWZhdWx0IiIKAU0SHQoBYRgBKAxCFIJEERIKCgVzY2FsZRIBMhoDUElJYgZwcm90bzM=')
    expect(parse(serialized).canonical().replace(/\s/g, '')).toContain(
      '[(confluent.field_meta)={params:[{value:"2",key:"scale"}],tags:["PII"]}];',
    )
  })
})

test('the format ignore_extensions leaves out extensions and custom options, and other formats are unknown', () => {
  const schema = parse(`message M { option (a) = 1; option (confluent.message_meta).doc = "d"; extensions 5; }
    extend M { optional int32 e = 5; }`)
  expect(schema.formatted('ignore_extensions')).toBe(
    '\nmessage M {\n  option (confluent.message_meta).doc = "d";\n}\n',
  )
  expect(schema.formatted('resolved')).toBeUndefined()
})

describe('the advice', () => {
  const advice = (older: string, newer: string, side: 'reader' | 'writer') => {
    const [a, b] = [parse(newer), parse(older)]
    const [reader, writer] = side === 'reader' ? [a, b] : [b, a]
    return protobuf
      .differences(reader, writer, side, new SchemaBudget())
      .map(one => `${one.path}: ${one.advice}`)
  }
  const message = (body: string) => `message M { ${body} }`
  const [separate, together] = [
    'optional bool a = 1; optional bool b = 2;',
    'oneof o { bool a = 1; bool b = 2; }',
  ]

  test.each<[older: string, newer: string, backward: string | undefined, forward: string | undefined]>([
    ['optional int32 a = 1;', 'optional int64 b = 1; optional bytes c = 2;', undefined, undefined],
    [
      'optional int32 a = 1;',
      'optional string b = 1;',
      '#/M/1: change the type of `M.b` (number 1) back to `int32`',
      'back to `int32`',
    ],
    ['map<string, M> a = 1;', 'optional M a = 1;', 'back to `map<string, M>`', 'back to `map<string, M>`'],
    [
      'optional int32 a = 1;',
      'repeated int32 a = 1;',
      'make `M.a` (number 1) optional again',
      'optional again',
    ],
    ['', 'required int32 a = 1;', 'make the new field `M.a` (number 1) optional', 'make the new field'],
    ['required int32 a = 1;', '', 'keep the required field `M.a`', 'keep the required field `M.a`'],
    ['message N {}', '', '#/M/N: keep the message `M.N`', undefined],
    ['', 'message N {}', undefined, 'move the new message `M.N`'],
    [separate, together, '#/M/o: keep `a`, `b` outside of the oneof `M.o`', undefined],
    [together, separate, undefined, 'keep `a`, `b` in the oneof `M.o`'],
    [
      together,
      'oneof o { bool a = 1; }',
      '#/M/o/2: keep the field `M.b` (number 2) in the oneof `o`',
      undefined,
    ],
    ['oneof o { bool a = 1; }', together, undefined, 'take the field `M.b` (number 2) out of the oneof `o`'],
  ])('from { %s } to { %s } is about the new schema', (older, newer, backward, forward) => {
    const expected = (text?: string) => (text ? [expect.stringContaining(text)] : [])
    expect(advice(message(older), message(newer), 'reader')).toEqual(expected(backward))
    expect(advice(message(older), message(newer), 'writer')).toEqual(expected(forward))
  })

  test.each(['reader', 'writer'] as const)('names the old package if the %s is new', side => {
    expect(advice('package a;', 'package b;', side)).toEqual(['#/: change the package back to `a`'])
    expect(advice('', 'package b;', side)).toEqual(['#/: remove the package'])
  })

  test('names the change in an import, and the field that uses it', () => {
    const version = (type: string) =>
      parse(`${PROTO3} message M { lib.N n = 1; }`, {
        lib: `${PROTO3} package lib; message N { ${type} a = 1; }`,
      })
    const differences = protobuf.differences(
      version('string'),
      version('int32'),
      'reader',
      new SchemaBudget(),
    )
    expect(differences.map(({ advice }) => advice)).toEqual([
      expect.stringContaining('change the type of `N.a` (number 1) back to `int32`'),
      'undo the changes in the imported type `lib.N`, or give `M.n` (number 1) a new number',
    ])
  })
})

describe('indexes', () => {
  const text = `${PROTO3} package a.b; enum E { Z = 0; } message A {} message B { map<int32, A> m = 1; message C {} }`

  test('count only the messages of the text', () => {
    const names = [[], [0], [1, 0], [2], [0, 0], [-1]].map(indexes => parse(text).recordName(indexes))
    expect(names).toEqual(['a.b.A', 'a.b.A', 'a.b.B.C', undefined, undefined, undefined])
  })

  test('are found by the name of a message, with or without its package', () => {
    const found = ['A', 'B.C', 'a.b.B', '.a.b.B.C', 'C', 'E', ''].map(name => messageIndexesOf(text, name))
    expect(found).toEqual([[0], [1, 0], [1], [1, 0], undefined, undefined, undefined])
  })

  test('of a file with only a public import are those of the imported file', () => {
    expect(parse('import public "a.proto";', { 'a.proto': text }).recordName([1])).toBe('a.b.B')
    expect(parse('import "a.proto";', { 'a.proto': text }).recordName([1])).toBeUndefined()
  })
})

test('the imports that need a reference are listed once', () => {
  const paths = [
    'a.proto',
    'google/type/date.proto',
    'confluent/meta.proto',
    'google/api/http.proto',
    'a.proto',
  ]
  const text = `import public "b.proto"; ${paths.map(path => `import "${path}";`).join(' ')} // import "c.proto";`
  expect(importsOf(text)).toEqual(['a.proto', 'google/api/http.proto', 'b.proto'])
})
