/** Tests that large schemas take steps in proportion to their size, and that hostile ones hit a limit. */
import { describe, expect, test } from 'vitest'
import { DEFAULT_SCHEMA_LIMITS, SchemaBudget, SchemaLimitError } from '../format.ts'
import { avro } from './avro.ts'

const times = <T>(count: number, make: (index: number) => T) =>
  Array.from({ length: count }, (_, at) => make(at))
const record = (name: string, types: unknown[], more = {}) => ({
  type: 'record',
  name,
  fields: types.map((type, index) => ({ name: `f${index}`, type, ...more })),
})
const small = () => new SchemaBudget({ ...DEFAULT_SCHEMA_LIMITS, stepsMax: 20_000 })

/** Parses the last schema, with the others as its dependencies. */
function parse(schemas: unknown[], budget = new SchemaBudget()) {
  const all = schemas.map((schema, index) => ({ name: `r${index}`, text: JSON.stringify(schema) }))
  return avro.parse({ text: all.at(-1)!.text, dependencies: all.slice(0, -1) }, budget)
}

/** Returns a record in which each level has the one below it twice. */
function diamond(levels: number, leaf: string, more = {}): unknown {
  if (levels === 0) return record('D0', leaf ? [leaf] : [])
  return record(`D${levels}`, [diamond(levels - 1, leaf, more), `D${levels - 1}`], more)
}

describe('the steps to parse and compare grow linearly with', () => {
  test.each<[string, (size: number, leaf: string) => unknown[]]>([
    ['fields', (size, leaf) => [record('A', [...times(4 * size, () => ['null', 'int']), leaf])]],
    ['symbols', (size, leaf) => [{ type: 'enum', name: 'E', symbols: times(4 * size, at => leaf + at) }]],
    ['branches', (size, leaf) => [times(4 * size, at => record(`R${at}`, [at ? 'int' : leaf]))]],
    ['references', (size, leaf) => times(size, at => record(`R${at}`, [at ? `R${at - 1}` : leaf]))],
    ['the levels of a diamond', (size, leaf) => [diamond(size, leaf)]],
  ])('%s', (_, schemasOf) => {
    const stepsAt = (size: number) => {
      const budget = new SchemaBudget()
      const [reader, writer] = ['int', 'string'].map(leaf => parse(schemasOf(size, leaf), budget))
      expect(avro.differences(reader!, writer!, 'reader', budget)).toHaveLength(1)
      return budget.steps
    }
    expect(stepsAt(100)).toBeLessThan(2.2 * stepsAt(50))
  })
})

test('reports at most 100 differences', () => {
  const reader = parse([record('A', Array(500).fill('int'))])
  expect(avro.differences(reader, parse([record('A', [])]), 'reader', new SchemaBudget())).toHaveLength(100)
})

test('takes a schema of 1 MiB with the default limits', { tags: ['system'] }, () => {
  const events = times(6_500, at => record(`com.example.Event${at}`, [['null', 'string'], 'long', 'int']))
  const schema = parse([events])
  expect(schema.normalized().length).toBeGreaterThan(2 ** 20)
  expect(avro.differences(schema, parse([events.toReversed()]), 'reader', new SchemaBudget())).toEqual([])
})

describe('a limit stops', () => {
  const nested = (depth: number): unknown =>
    depth ? record(`R${depth}`, [['null', nested(depth - 1)]]) : 'int'
  const list = parse([record('List', [['null', 'List']])])
  const walks = ['check', 'decode', 'toJson'] as const

  test('types that are nested too deeply', () => {
    expect(parse([nested(200)]).normalized()).toBe(JSON.stringify(nested(200)))
    expect(() => parse([nested(201)])).toThrow(SchemaLimitError)
  })

  test('a flat text whose stored form would be too deep', () => {
    const chain = times(300, at => record(`R${at}`, [at < 299 ? `R${at + 1}` : 'int']))
    expect(() => parse([chain])).toThrow('nested deeper than 200 levels')
    // The dependency is flat too, but a stored text repeats the types inside it.
    expect(() => parse([record('All', chain.toReversed()), ['All', 'R0']])).toThrow('nested deeper')
  })

  test('a long namespace that many names inherit', () => {
    const name = `${'n'.repeat(4_000)}.A`
    expect(() => parse([record(name, Array(100).fill('A'))], small())).toThrow('more than 20000 steps')
  })

  test('defaults that double at each level', () => {
    expect(() => parse([diamond(40, '', { default: {} })], small())).toThrow('more than 20000 steps')
  })

  test.each(walks)('%s of a value that doubles at each level and takes no byte', walk => {
    expect(() => parse([diamond(40, '')])[walk](Buffer.alloc(0), [], small())).toThrow('20000 steps')
  })

  test.each(walks)('%s of a value that is nested too deeply', walk => {
    expect(() => list[walk](Buffer.alloc(100_000, 2), [], new SchemaBudget())).toThrow('nested deeper')
  })

  test('JSON that is nested too deeply', () => {
    expect(() => list.encode(`${'{"f0":'.repeat(300)}null${'}'.repeat(300)}`, [], small())).toThrow('deeper')
    expect(() => list.encode('['.repeat(50_000), [], small())).toThrow('exceeded max depth')
  })

  test('JSON that repeats a long symbol', () => {
    const schema = parse([
      { type: 'array', items: { type: 'enum', name: 'E', symbols: ['A'.repeat(50_000)] } },
    ])
    const payload = Buffer.concat([Buffer.of(2 * 50), Buffer.alloc(51)])
    schema.check(payload, [], small())
    expect(() => schema.toJson(payload, [], small())).toThrow(SchemaLimitError)
  })
})
