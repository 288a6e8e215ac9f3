/**
 * Tests the format on random schemas and values, with the library avsc as a second opinion.
 *
 * @module-tag system
 */
import avsc from 'avsc'
import { expect, test } from 'vitest'
import { unlessRefused } from '../../../test/support/checkers/registry-verdicts.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { pairOf } from '../../../test/support/fixtures/avro-pairs.ts'
import { byEffort } from '../../../test/support/harness/effort.ts'
import { broken } from '../../../test/support/harness/mutations.ts'
import { forEachSeed, isRepetition } from '../../../test/support/harness/seeds.ts'
import type { Random } from '../../base/random.ts'
import { SchemaBudget, SchemaError } from '../format.ts'
import { avro } from './avro.ts'
import type { AvroType } from './model.ts'

const SEEDS = byEffort({ quick: 60, ci: 500, long: 30_000 })
const options = { timeout: byEffort({ quick: 10_000, ci: 60_000, long: 1_200_000 }) }

const parse = (text: string) =>
  unlessRefused(() => avro.parse({ text, dependencies: [] }, new SchemaBudget()))

/** Returns undefined if avsc refuses the schema. Its rules are stricter than Confluent's. */
function avscOf(text: string): avsc.Type | undefined {
  try {
    return avsc.Type.forSchema(JSON.parse(text), { wrapUnions: true })
  } catch {
    return undefined
  }
}

/** Returns a random value in the form that avsc takes. Throws a `SchemaError` if the value does not end. */
function randomValue(type: AvroType, random: Random, depth = 0): unknown {
  const inner = (type: AvroType) => randomValue(type, random, depth + 1)
  const text = () => ['', 'a', 'int', 'é€😀', 'A', 'NaN'][random.below(6)]!
  const count = depth < 5 ? random.below(3) : 0
  if (depth > 12) throw new SchemaError('the value does not end')
  switch (type.kind) {
    case 'null':
      return null
    case 'boolean':
      return random.below(2) === 0
    case 'int':
      return random.u32() >> random.below(32)
    case 'long':
      return (random.u32() >> random.below(32)) * 2 ** random.below(21)
    case 'float':
    case 'double':
      return random.below(2) ? random.below(5) : random.bytes(4).readFloatLE() || Number.NaN
    case 'string':
      return text()
    case 'bytes':
    case 'fixed':
      return random.bytes(type.kind === 'fixed' ? type.size : count)
    case 'enum':
      return type.symbols[random.below(type.symbols.length)]
    case 'array':
      return Array.from({ length: count }, () => inner(type.element))
    case 'map':
      return Object.fromEntries(Array.from({ length: count }, () => [text(), inner(type.element)]))
    case 'record':
      return Object.fromEntries(type.fields.map(field => [field.name, inner(field.type)]))
    case 'union': {
      const branch = type.branches[random.below(type.branches.length)]!
      return branch.kind === 'null'
        ? null
        : { ['name' in branch ? branch.name.full : branch.kind]: inner(branch) }
    }
  }
}

/** Returns a value of avsc with plain objects, and without the wrappers of unions. */
function plain(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return value
  if (Array.isArray(value)) return value.map(plain)
  if ('unwrap' in value) return plain((value as { unwrap(): unknown }).unwrap())
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, plain(member)]))
}

/** Calls `play` with pairs that avsc takes too, and with payloads that avsc has written for the older one. */
async function forEachSample(
  play: (sample: NonNullable<ReturnType<typeof sampleOf>>) => boolean | undefined,
) {
  let played = 0
  await forEachSeed(SEEDS, seed => {
    const sample = sampleOf(new SeededRandom(seed))
    if (sample && play(sample) !== false) played++
  })
  if (!isRepetition) expect(played).toBeGreaterThan(SEEDS / 20)
}

function sampleOf(random: Random) {
  const { older, newer } = pairOf(random, false)
  // avsc cannot hold a field `__proto__`. And it adds a length to the schema "bytes", unlike Confluent.
  const [writer, reader] = [older, newer].map(({ text }) => parse(text.replaceAll('__proto__', 'proto')))
  if (!writer || !reader || writer.root.kind === 'bytes') return undefined
  // This form spells all names in full. avsc resolves some short ones differently.
  const [theirWriter, theirReader] = [writer, reader].map(schema => avscOf(schema.identity()))
  if (!theirWriter || !theirReader) return undefined
  const values = Array.from({ length: 5 }, () => unlessRefused(() => randomValue(writer.root, random)))
  const payloads = values.filter(value => value !== undefined).map(value => theirWriter.toBuffer(value))
  return payloads.length > 0 ? { random, writer, reader, theirWriter, theirReader, payloads } : undefined
}

test('reads and writes the same payloads as avsc', options, () =>
  forEachSample(({ writer, theirWriter, payloads }) => {
    for (const payload of payloads) {
      writer.check(payload, [], new SchemaBudget())
      const theirs = theirWriter.fromBuffer(payload)
      expect(writer.decode(payload, [], new SchemaBudget())).toEqual(plain(theirs))
      expect(writer.encode(writer.toJson(payload, [], new SchemaBudget()), [], new SchemaBudget())).toEqual(
        payload,
      )
    }
  }),
)

test('calls a pair compatible only if avsc can read the values of the writer', options, () =>
  forEachSample(({ writer, reader, theirWriter, theirReader, payloads }) => {
    if (avro.differences(reader, writer, 'reader', new SchemaBudget()).length > 0) return false
    const resolver = theirReader.createResolver(theirWriter, { ignoreNamespaces: true })
    try {
      for (const payload of payloads) theirReader.fromBuffer(payload, resolver)
      return true
    } catch (error) {
      // A bug of avsc: it caches the unfinished resolver of a branch that did not match.
      if ((error as Error).message.endsWith('_read is not a function')) return false
      throw error
    }
  }),
)

test('refuses a damaged payload in all three walks, or in none', options, () =>
  forEachSample(({ random, writer, payloads }) => {
    for (const intact of payloads) {
      const payload = broken(intact, random, () => payloads[0]!)
      const json = unlessRefused(() => writer.toJson(payload, [], new SchemaBudget()))
      const value = unlessRefused(() => writer.decode(payload, [], new SchemaBudget()))
      const isValid = unlessRefused(() => writer.check(payload, [], new SchemaBudget()) ?? true) ?? false
      expect([json !== undefined, value !== undefined]).toEqual([isValid, isValid])
      if (json)
        expect(writer.decode(writer.encode(json, [], new SchemaBudget()), [], new SchemaBudget())).toEqual(
          value,
        )
      const text = Buffer.from(writer.toJson(intact, [], new SchemaBudget()))
      const encoded = unlessRefused(() =>
        writer.encode(String(broken(text, random, () => text)), [], new SchemaBudget()),
      )
      if (encoded) writer.check(encoded, [], new SchemaBudget())
    }
  }),
)

test('throws only a SchemaError for a damaged schema, and can use one that it takes', options, () =>
  forEachSeed(SEEDS, seed => {
    const random = new SeededRandom(seed)
    const { older, newer } = pairOf(random)
    const other = unlessRefused(() => avro.parse(older, new SchemaBudget()))
    // Changes of bytes test the syntax. Words that change places keep it, and reach the rules of Avro.
    const words = newer.text.match(/"\w*"/g) ?? ['']
    const swap = (word: string) => (random.below(words.length) ? word : words[random.below(words.length)]!)
    for (let round = 0; round < 10; round++) {
      const text =
        round < 3
          ? String(broken(Buffer.from(newer.text), random, () => Buffer.from(older.text)))
          : newer.text.replace(/"\w*"/g, swap)
      const schema = unlessRefused(() =>
        avro.parse({ ...newer, text }, new SchemaBudget(), round % 2 ? 'new' : 'stored'),
      )
      if (!schema) continue
      for (const printed of [schema.canonical(), schema.identity(), unlessRefused(() => schema.normalized())])
        JSON.parse(printed ?? 'null')
      if (other) avro.differences(schema, other, 'reader', new SchemaBudget())
      unlessRefused(() => schema.toJson(Buffer.alloc(random.below(8)), [], new SchemaBudget()))
      unlessRefused(() => schema.encode('{}', [], new SchemaBudget()))
    }
  }),
)
