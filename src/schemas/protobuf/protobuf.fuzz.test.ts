import { fromBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { describe, expect, test } from 'vitest'
import { unlessRefused } from '../../../test/support/checkers/registry-verdicts.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { pairOf } from '../../../test/support/fixtures/protobuf-pairs.ts'
import { byEffort } from '../../../test/support/harness/effort.ts'
import { broken } from '../../../test/support/harness/mutations.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'
import { SchemaBudget, type SchemaDependency, SchemaLimitError } from '../format.ts'
import { protobuf } from './protobuf.ts'

const PROTO3 = 'syntax = "proto3";'
const SEEDS = byEffort({ quick: 15, ci: 300, long: 50_000 })
const timeout = byEffort({ quick: 10_000, ci: 60_000, long: 3_600_000 })

const parse = (text: string, dependencies: readonly SchemaDependency[] = [], budget = new SchemaBudget()) =>
  protobuf.parse({ text, dependencies }, budget)
const repeat = (count: number, make: (n: number) => string) =>
  Array.from({ length: count }, (_, index) => make(index + 1)).join('')

test('a damaged text or descriptor is refused, or all its forms can be read again', { timeout }, () =>
  forEachSeed(SEEDS, seed => {
    const random = new SeededRandom(seed)
    const { older, newer } = pairOf(random)
    const encoding = older.text.includes(' ') ? 'utf8' : 'base64'
    const original = unlessRefused(() => parse(older.text, older.dependencies))
    for (let round = 0; round < 5; round++) {
      const bytes = broken(Buffer.from(older.text, encoding), random, () => Buffer.from(newer.text))
      const source = { ...older, text: round === 0 ? older.text : bytes.toString(encoding) }
      const schema = unlessRefused(() => protobuf.parse(source, new SchemaBudget(), 'stored'))
      if (schema === undefined) continue
      const again = (text: string) => protobuf.parse({ ...older, text }, new SchemaBudget(), 'stored')
      expect(again(schema.canonical()).canonical()).toBe(schema.canonical())
      again(schema.formatted('ignore_extensions')!)
      again(unlessRefused(() => schema.normalized()) ?? '')
      fromBinary(FileDescriptorProtoSchema, Buffer.from(schema.formatted('serialized')!, 'base64'))
      if (original) protobuf.differences(schema, original, 'reader', new SchemaBudget())
      unlessRefused(() => schema.toJson(random.bytes(random.below(4)), [0], new SchemaBudget()))
    }
  }),
)

test('a text that came from a descriptor is the same after a way through a descriptor', { timeout }, () =>
  forEachSeed(SEEDS, seed => {
    const { text, dependencies } = pairOf(new SeededRandom(seed)).older
    const roundTrip = (text: string) =>
      parse(parse(text, dependencies).formatted('serialized')!, dependencies)
    // A descriptor has the entry messages of maps, and has lost its custom options.
    const first = unlessRefused(() => roundTrip(text).canonical())
    if (first !== undefined) expect(roundTrip(first).canonical()).toBe(first)
  }),
)

test('a damaged payload is refused, or the library can decode it and keeps its value', { timeout }, () => {
  const schema =
    parse(`${PROTO3} message M { sint64 a = 1; string b = 2; repeated fixed32 c = 3; repeated M d = 4;
    map<int32, M> e = 5; oneof f { bytes g = 6; E h = 7; } repeated E i = 8; enum E { X = 0; Y = 1; } }`)
  const inner = { a: -5, b: 'é', c: [1, 2], g: 'AAE=', i: ['Y', 7] }
  const valid = schema.encode(
    JSON.stringify({ d: [inner, { d: [inner] }], e: { 3: inner }, h: 'Y' }),
    [0],
    new SchemaBudget(),
  )
  const toJson = (payload: Buffer) => schema.toJson(payload, [0], new SchemaBudget())
  return forEachSeed(
    SEEDS,
    seed => {
      const random = new SeededRandom(seed)
      for (let round = 0; round < 50; round++) {
        const payload = broken(valid, random, () => valid)
        if (!unlessRefused(() => [schema.check(payload, [0], new SchemaBudget())])) continue
        const json = toJson(payload)
        expect(toJson(schema.encode(json, [0], new SchemaBudget()))).toBe(json)
      }
    },
    [239317216],
  )
})

describe('the steps grow with the size for', () => {
  const EXTENSION = 'message T {} extend google.protobuf.FileOptions { optional T a = 5000; }'
  const compare = (text: string, library: string, budget: SchemaBudget) => {
    const version = () => parse(`${PROTO3} ${text}`, [{ name: 'lib', text: `${PROTO3} ${library}` }], budget)
    expect(protobuf.differences(version(), version(), 'reader', budget)).toEqual([])
  }
  const ROOT = 'message M { L1 a = 1; }'

  test.each<[string, (size: number, budget: SchemaBudget) => unknown]>([
    [
      'fields',
      (size, budget) => compare(`message M { ${repeat(size, n => `M f${n} = ${n};`)} }`, '', budget),
    ],
    [
      'oneofs',
      (size, budget) =>
        compare(`message M { ${repeat(size, n => `oneof o${n} { M f = ${n}; }`)} }`, '', budget),
    ],
    [
      'merged options',
      (size, budget) => parse(EXTENSION + repeat(size, n => `option (a).b = ${n};`), [], budget),
    ],
    [
      'imported diamonds that double at each level, in a ring',
      (size, budget) =>
        compare(
          ROOT,
          repeat(size, n => `message L${n} { L${(n % size) + 1} a = 1; L${(n % size) + 1} b = 2; }`),
          budget,
        ),
    ],
    [
      'a chain of references',
      (size, budget) => {
        const link = (n: number) => ({
          name: `${n}`,
          text: `${PROTO3} message L${n} { L${Math.min(n + 1, size)} a = 1; }`,
        })
        parse(
          `${PROTO3} ${ROOT}`,
          Array.from({ length: size }, (_, n) => link(size - n)),
          budget,
        )
      },
    ],
  ])('%s', (_, run) => {
    const [small, large] = [new SchemaBudget(), new SchemaBudget()]
    run(200, small)
    run(2_000, large)
    expect(large.steps / small.steps).toBeGreaterThan(8)
    expect(large.steps / small.steps).toBeLessThan(12)
  })
})

describe('a limit stops', () => {
  const budget = () => new SchemaBudget({ depthMax: 50, stepsMax: 20_000 })

  test.each([
    ['nested messages', 'message M {'.repeat(51)],
    ['nested lists', `option a = ${'['.repeat(51)}`],
    ['nested values', `option a = ${'{a'.repeat(51)}`],
    ['a long path of an option', `option (a)${'.b'.repeat(51)} = 1;`],
    ['a long path of a package', `package a${'.b'.repeat(51)};`],
    ['many values of an enum', `enum E { ${'A=0;'.repeat(1_000_000)} }`],
    [
      'a long name that many fields mean',
      `package ${'a'.repeat(5_000)}; message M { ${'optional M a = 1;'.repeat(200)} }`,
    ],
    [
      'options that many ranges share',
      `message M { extensions ${'1,'.repeat(200)}1 [a = "${'x'.repeat(200)}"]; }`,
    ],
    ['numbers that grow in normalization', `option a = [${'1e300,'.repeat(1_000)}];`],
  ])('%s', (_, text) => {
    expect(() => parse(text, [], budget())).toThrow(SchemaLimitError)
  })

  test('the list of differences at 100', () => {
    const [older, newer] = [parse(repeat(500, n => `message M${n} {}`)), parse('')]
    expect(protobuf.differences(newer, older, 'reader', new SchemaBudget())).toHaveLength(100)
  })

  const wide = parse(`${PROTO3} message M { repeated M a = 1; google.protobuf.Any b = 2;
    ${repeat(300, n => `int32 f${n} = ${n + 20};`)} }`)

  test('nested groups in a payload, and the schema is usable afterwards', () => {
    expect(() => wide.check(Buffer.alloc(100_000, 0x7b), [0], budget())).toThrow('deeper than 50 levels')
    expect(() => wide.check(Buffer.from('0a00', 'hex'), [0], budget())).not.toThrow()
  })

  test('a small payload whose value would be large, also inside an Any', () => {
    const empties = Buffer.from('0a00'.repeat(500), 'hex')
    const packed = Buffer.concat([Buffer.from('12ef07 0a022f4d 12e807'.replaceAll(' ', ''), 'hex'), empties])
    for (const payload of [empties, packed]) {
      wide.check(payload, [0], budget())
      expect(() => wide.decode(payload, [0], budget())).toThrow(SchemaLimitError)
    }
    expect(() => wide.encode(`{"a":[${'{},'.repeat(1_000)}{}]}`, [0], budget())).toThrow(SchemaLimitError)
  })
})

test('a chain of messages that is too long for the library is refused each time', { tags: 'system' }, () => {
  const schema = parse(`${PROTO3} ${repeat(20_000, n => `message M${n} { M${(n % 20_000) + 1} a = 1; }`)}`)
  const payload = Buffer.from('0a00', 'hex')
  schema.check(payload, [0], new SchemaBudget())
  for (const _ of [1, 2])
    expect(() => schema.decode(payload, [0], new SchemaBudget())).toThrow('chain that is too long')
})

test('a dense schema of 1 MiB is within the default limits', { tags: 'system' }, () => {
  const fields = repeat(20, n => (n % 2 ? `M1 f${n}=${n};` : `map<string,google.type.Date> f${n}=${n};`))
  const text = `${PROTO3} package com.acme.shop.v1; ${repeat(2_300, n => `message M${n} { ${fields} }`)}`
  expect(text.length).toBeGreaterThan(2 ** 20)
  const schema = parse(text)
  expect(protobuf.differences(parse(schema.normalized()), schema, 'reader', new SchemaBudget())).toEqual([])
  expect(schema.formatted('serialized')).toBeDefined()
  expect(schema.decode(Buffer.from('0a00', 'hex'), [0], new SchemaBudget())).toHaveProperty('f1.f2', {})
})
