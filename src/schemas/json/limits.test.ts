/** Tests that the work on hostile schemas and payloads is linear, or ends at a limit. It counts steps. */
import { expect, test } from 'vitest'
import { DEFAULT_SCHEMA_LIMITS, SchemaBudget, SchemaLimitError } from '../format.ts'
import { jsonSchema } from './json-schema.ts'

const listOf = <T>(length: number, make: (index: number) => T) =>
  Array.from({ length }, (_, index) => make(index))
const named = (count: number, make: (index: number) => unknown) =>
  Object.fromEntries(listOf(count, index => [`n${index}`, make(index)]))
const link = (index: number) => ({ $ref: `#/definitions/n${index}` })
const small = () => new SchemaBudget({ ...DEFAULT_SCHEMA_LIMITS, stepsMax: 50_000 })

/** Returns a schema with definitions of which each refers to the next. */
function chain(length: number, wrap: (next: object) => object, last: object = { type: 'null' }) {
  return {
    ...link(0),
    definitions: named(length + 1, index => (index < length ? wrap(link(index + 1)) : last)),
  }
}

function parse(schema: unknown, budget = new SchemaBudget()) {
  const text = typeof schema === 'string' ? schema : JSON.stringify(schema)
  return jsonSchema.parse({ text, dependencies: [] }, budget)
}

function compare(reader: unknown, writer: unknown, budget = new SchemaBudget()) {
  return jsonSchema.differences(parse(reader), parse(writer), 'reader', budget)
}

function check(schema: unknown, value: unknown, budget = new SchemaBudget()): void {
  parse(schema).check(Buffer.from(JSON.stringify(value)), [], budget)
}

const diamond = (next: object) => ({ anyOf: [{ items: next }, { items: next, title: 'other' }] })
const event = (index: number) => ({ properties: { kind: { const: index } } })

test.each<[string, (size: number, budget: SchemaBudget) => unknown]>([
  [
    'reading a chain of references',
    (size, budget) =>
      parse(
        chain(20 * size, next => next),
        budget,
      ),
  ],
  [
    'comparing references that branch',
    (size, budget) => compare(chain(size, diamond), chain(size, diamond), budget),
  ],
  [
    'comparing references that branch and fail',
    (size, budget) => compare(chain(size, diamond), chain(size, diamond, { type: 'string' }), budget),
  ],
  [
    'comparing a union in reverse order',
    (size, budget) =>
      compare({ oneOf: listOf(10 * size, event) }, { oneOf: listOf(10 * size, event).reverse() }, budget),
  ],
  [
    'comparing a union whose members have all changed',
    (size, budget) =>
      compare(
        { oneOf: listOf(10 * size, event) },
        { oneOf: listOf(10 * size, index => ({ ...event(index), title: '' })) },
        budget,
      ),
  ],
  [
    'checking unique items',
    (size, budget) =>
      check(
        { uniqueItems: true },
        listOf(100 * size, index => ({ index })),
        budget,
      ),
  ],
  [
    'checking a pattern that backtracks',
    (size, budget) => check({ not: { pattern: '^(a+)+$' } }, `${'a'.repeat(200 * size)}!`, budget),
  ],
  [
    'compiling a wide object',
    (size, budget) =>
      check(
        { properties: named(4 * size, () => ({ minimum: 0 })) },
        named(4 * size, () => 1),
        budget,
      ),
  ],
])('%s takes linear steps', (_, work) => {
  const [once, twice] = [20, 40].map(size => {
    const budget = new SchemaBudget()
    work(size, budget)
    return budget.steps
  })
  expect(twice! / once!).toBeGreaterThan(1.3)
  expect(twice! / once!).toBeLessThan(2.2)
})

const doubling = chain(40, next => ({ allOf: [next, next] }))
const modern = { $schema: 'https://json-schema.org/draft/2020-12/schema' }

const long = 'k'.repeat(250_000)

type Case = [string, keyof typeof DEFAULT_SCHEMA_LIMITS, (budget: SchemaBudget) => unknown]

test.each<Case>([
  ['a deep schema', 'depthMax', budget => parse(`${'{"not":'.repeat(300)}{}${'}'.repeat(300)}`, budget)],
  ['a deep default', 'depthMax', budget => parse(`{"default":${'['.repeat(100_000)}`, budget)],
  ['a schema with too many values', 'stepsMax', budget => parse({ enum: listOf(60_000, () => 0) }, budget)],
  [
    'a comparison along a long chain',
    'depthMax',
    budget =>
      compare(
        chain(700, items => ({ items })),
        chain(700, items => ({ items })),
        budget,
      ),
  ],
  [
    'a comparison with many patterns',
    'stepsMax',
    budget => compare({ patternProperties: named(500, () => true) }, { properties: { a: true } }, budget),
  ],
  ['a check of references that double', 'stepsMax', budget => check(doubling, null, budget)],
  [
    'a compilation of references that double',
    'stepsMax',
    budget => check({ ...modern, ...doubling, unevaluatedProperties: false }, null, budget),
  ],
  [
    'a compilation of a long tuple',
    'stepsMax',
    budget => check({ items: listOf(300, () => true) }, null, budget),
  ],
  [
    'a check of a schema that is its own alternative',
    'depthMax',
    budget => check({ anyOf: [{ $ref: '#' }] }, null, budget),
  ],
  [
    'a check of many items against many alternatives',
    'stepsMax',
    budget =>
      check(
        { items: { anyOf: [...listOf(50, () => false), true] } },
        listOf(5_000, () => 0),
        budget,
      ),
  ],
  [
    'a search in a long text',
    'stepsMax',
    budget => check({ pattern: 'a{100}b' }, 'a'.repeat(10_000), budget),
  ],
  ...Object.entries({
    'a long name of a property': { properties: { [long]: {} } },
    'a long required name': { required: [long] },
    'a long name in a dependency': { dependencies: { a: [long] } },
    'many empty dependencies': { dependencies: named(2_000, () => []) },
    'a type that is repeated': { type: listOf(30_000, () => 'null') },
    'many keywords below a name': {
      ...modern,
      dependentSchemas: { [long.slice(0, 5_000)]: { allOf: listOf(20, minimum => ({ minimum })) } },
      unevaluatedProperties: false,
    },
  }).map(
    ([what, schema]): Case => [`a compilation of ${what}`, 'stepsMax', budget => check(schema, null, budget)],
  ),
  [
    'a check of many keys against many evaluated names',
    'stepsMax',
    budget =>
      check(
        { ...modern, properties: named(640, () => true), unevaluatedProperties: true },
        Object.fromEntries(listOf(5_000, index => [index, 0])),
        budget,
      ),
  ],
  [
    'a comparison of a long text deep inside a value',
    'stepsMax',
    budget => check({ const: 0 }, JSON.parse(`${'[0,'.repeat(50)}"${long}"${']'.repeat(50)}`), budget),
  ],
  ['a deep payload', 'depthMax', budget => parse(true).decode(Buffer.from('['.repeat(100_000)), [], budget)],
  [
    'an integer with too many digits',
    'stepsMax',
    budget => parse(true).decode(Buffer.alloc(200_000, '9'), [], budget),
  ],
])('%s ends at %s', (_, limit, work) => {
  expect(() => work(small())).toThrow(expect.objectContaining({ name: 'SchemaLimitError', limit }))
})

test('the keywords below a long name do not each pay for it', () => {
  const schema = { properties: { [long]: { allOf: listOf(60, minimum => ({ minimum })) } } }
  const budget = new SchemaBudget()
  expect(() => check(schema, { [long]: 58 }, budget)).toThrow('must be >= 59')
  expect(budget.steps).toBeLessThan(2 * long.length)
})

test('a stack that is full before the limit of depth is reported as that limit', () => {
  const budget = new SchemaBudget({ depthMax: 1e9, stepsMax: 1e9 })
  expect(() => check({ $ref: '#' }, null, budget)).toThrow(SchemaLimitError)
})

test('a schema still checks payloads after one has reached a limit', () => {
  const schema = parse({ type: 'array', items: { $ref: '#' } })
  const run = (text: string) => () => schema.check(Buffer.from(text), [], new SchemaBudget())
  expect(run('['.repeat(300) + ']'.repeat(300))).toThrow(SchemaLimitError)
  expect(run('[[[]]]')).not.toThrow()
  expect(run('[[1]]')).toThrow('`[0][0]` must be array')
})

test('a comparison returns at most 100 differences', () => {
  expect(compare({ properties: named(500, () => ({ type: 'null' })) }, { type: 'object' })).toHaveLength(100)
})

test('a schema of 1 MiB is read, compared and used within the default limits', { tags: 'system' }, () => {
  const record = {
    type: 'object',
    properties: named(20, () => ({ type: ['string', 'null'], maxLength: 10 })),
  }
  const schema = { properties: named(1_050, link), definitions: named(1_050, () => record) }
  expect(JSON.stringify(schema).length).toBeGreaterThan(2 ** 20)
  expect(compare(schema, schema)).toEqual([])
  expect(() => check(schema, { n1049: { n19: 1 } })).toThrow('`n1049.n19` must be string,null')
})

test('the steps for a value of a recursive `oneOf` grow with its size, even if the discriminator comes last', () => {
  const branch = (type: string) => ({ properties: { args: { items: { $ref: '#' } }, type: { const: type } } })
  const text = JSON.stringify({ oneOf: ['a', 'b', 'c', 'd', 'e'].map(branch) })
  const schema = jsonSchema.parse({ text, dependencies: [] }, new SchemaBudget())
  const stepsFor = (depth: number) => {
    const budget = new SchemaBudget()
    schema.check(Buffer.from(`${'{"args":['.repeat(depth)}${'],"type":"e"}'.repeat(depth)}`), [], budget)
    return budget.steps
  }
  stepsFor(2) // compiles the schema
  expect(stepsFor(40)).toBeLessThan(2.2 * stepsFor(20))
})
