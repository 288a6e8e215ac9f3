/** Tests that a thread keeps a bounded memory for its schemas. What it has dropped, it must make again. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { avro } from './avro/avro.ts'
import { DEFAULT_SCHEMA_LIMITS, type Schema, SchemaBudget } from './format.ts'
import { jsonSchema } from './json/json-schema.ts'
import { protobuf } from './protobuf/protobuf.ts'
import { checkPayloads, nameRecord } from './tasks.ts'

const sourceOf = (text: string) => ({ text, dependencies: [] })
const json = (schema: object) => jsonSchema.parse(sourceOf(JSON.stringify(schema)), new SchemaBudget())
const proto = (text: string) => protobuf.parse(sourceOf(`syntax = "proto3"; ${text}`), new SchemaBudget())

function stepsOf(schema: Schema, payload: string): number {
  const budget = new SchemaBudget()
  schema.check(Buffer.from(payload), [], budget)
  return budget.steps
}

/** Each of these patterns counts as more than 10 MB. */
function compileLargePatterns(): void {
  for (let count = 0; count < 14; count++) stepsOf(json({ not: { pattern: '\\pL{990}' } }), '"a"')
}

/** Each field counts by its full name. */
function compileLargeCodecs(): void {
  const fields = Array.from({ length: 300 }, (_, index) => `bool f${index} = ${index + 1};`)
  for (let count = 0; count < 3; count++)
    stepsOf(proto(`package ${'p'.repeat(15_000)}; message A { ${fields.join('')} }`), '')
}

test.each([
  ['patterns', compileLargePatterns],
  ['codecs', compileLargeCodecs],
])(
  'a schema is compiled once, and again after the %s of others have filled the memory',
  { tags: 'system' },
  (_, fill) => {
    for (const [schema, payload] of [
      [json({ pattern: 'a' }), '"a"'],
      [proto('message A { bool a = 1; }'), '\x08\x01'],
    ] as const) {
      const first = stepsOf(schema, payload)
      // The memory may have been full in the middle of the first payload.
      stepsOf(schema, payload)
      expect(stepsOf(schema, payload)).toBeLessThan(first / 10)
      fill()
      expect(stepsOf(schema, payload)).toBeGreaterThanOrEqual(first)
    }
  },
)

test('a parsed schema counts by its full names, even if its text is short', { tags: 'system' }, async () => {
  const aliases = Array.from({ length: 5_000 }, (_, index) => `a${index}`)
  const text = JSON.stringify({ type: 'fixed', name: 'A', namespace: 'n'.repeat(4_000), size: 1, aliases })
  const parse = vi.spyOn(avro, 'parse')
  onTestFinished(() => parse.mockRestore())
  const use = (key: string) =>
    nameRecord.run({
      source: { ...sourceOf(text), type: 'AVRO', key },
      indexes: [],
      limits: DEFAULT_SCHEMA_LIMITS,
    })

  for (const key of 'aabcdefg') await use(key)
  expect(parse).toHaveBeenCalledTimes(7)
  await use('a')
  expect(parse).toHaveBeenCalledTimes(8)
})

test('a batch parses each of its schemas once, even one that is not cached, and its faults are in order', async () => {
  const parse = vi.spyOn(protobuf, 'parse')
  onTestFinished(() => parse.mockRestore())
  const messages = ['x', 'y', 'x', 'y'].map((key, index) => ({
    source: { ...sourceOf('message {'), type: 'PROTOBUF' as const, key },
    indexes: [index],
  }))
  const spans = Int32Array.from(messages.flatMap((_, index) => [index, 0, 0]))
  const job = { messages, spans, bytes: Buffer.alloc(0), limits: DEFAULT_SCHEMA_LIMITS, stepsMax: 1_000 }

  expect(await checkPayloads.run(job)).toMatchObject({ faults: [0, 1, 2, 3].map(payload => ({ payload })) })
  expect(parse).toHaveBeenCalledTimes(2)
})
