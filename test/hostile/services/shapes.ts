/**
 * Derives hostile values from a description of a request. Each differs from a valid request in one field, so
 * that it gets past the checks of all the others.
 */
import type { JsonSchema } from '@valibot/to-json-schema'
import type { ProtobufField, ProtobufFields } from '../../../src/protocol/protobuf/protobuf-message.ts'
import { degenerateStrings } from '../suite.ts'
import { LARGE, PLAUSIBLE } from './state.ts'

export interface Shape {
  /** A valid value. It lacks the optional fields. */
  readonly example: unknown
  readonly fields?: Readonly<Record<string, Shape>>
  readonly item?: Shape
  readonly choices?: readonly unknown[]
}

/** The hostile values of one field, each as the function that builds the whole request. */
export interface Variants {
  readonly path: string
  readonly builders: readonly (() => unknown)[]
}

/** The sizes and counts are just below the usual limits, because what exceeds a limit is cheap to refuse. */
const SIZES = [1_000, 15_000, 60_000, 700_000]
/** Work that is not linear shows at the largest size that a head or a body allows. */
const SIZES_OF_ALL_KINDS = [15_000, 700_000]
const STRINGS = SIZES.flatMap(bytes => {
  const strings = degenerateStrings(bytes)
  if (!SIZES_OF_ALL_KINDS.includes(bytes)) return ['a'.repeat(bytes), strings.escapes!]
  // Headers and schemas are trimmed, so these spaces are in the middle.
  return [...Object.values({ ...strings, spaces: `a${strings.spaces}` }), `${'/'.repeat(bytes)}a`]
})
/** Nothing parses bytes, but zeros in keys are escaped. */
const BUFFERS = SIZES.flatMap(bytes => [Buffer.alloc(bytes, 'a'), Buffer.alloc(bytes)])
const COUNTS = [16, 128, 1_000, 7_000, 30_000]
const NUMBERS = [-1, 0, 1_000, 2 ** 31 - 1, 2 ** 32 - 1, Number.MAX_SAFE_INTEGER]
const DEPTH_MAX = 5

export function* variantsOf({ example, fields, item, choices }: Shape, path = ''): Generator<Variants> {
  if (fields) {
    for (const [name, field] of Object.entries(fields))
      yield* within(field, path ? `${path}.${name}` : name, value => ({
        ...(example as object),
        [name]: value,
      }))
  } else if (item) {
    const builders = COUNTS.flatMap(length => [
      () => Array(length).fill(item.example),
      () => Array.from({ length }, (_, index) => numbered(item.example, index)),
    ])
    yield { path: `${path} repeated`, builders }
    if (choices) yield { path: `${path} nested`, builders: choices.map(value => () => value) }
    yield* within(item, `${path}[]`, value => [value])
  } else if (Buffer.isBuffer(example)) yield { path, builders: BUFFERS.map(bytes => () => bytes) }
  else yield { path, builders: (choices ?? valuesLike(example)).map(value => () => value) }
}

function* within(shape: Shape, path: string, wrap: (value: unknown) => unknown): Generator<Variants> {
  for (const inner of variantsOf(shape, path))
    yield { path: inner.path, builders: inner.builders.map(build => () => wrap(build())) }
}

function valuesLike(example: unknown): readonly unknown[] {
  if (typeof example === 'string') return STRINGS
  if (typeof example === 'bigint') return NUMBERS.map(BigInt)
  return typeof example === 'boolean' ? [true, false] : NUMBERS
}

/** Returns one of many different entries. */
function numbered(example: unknown, index: number): unknown {
  if (typeof example === 'number') return index
  if (example === LARGE) return `${LARGE}${index}`
  if (example?.constructor !== Object) return example
  return mapFields(example as Record<string, unknown>, value => numbered(value, index))
}

export function mapFields<From, To>(
  fields: Readonly<Record<string, From>>,
  map: (value: From, name: string) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, map(value, name)]))
}

export function objectShape(fields: Record<string, Shape>, required = Object.keys(fields)): Shape {
  return { fields, example: Object.fromEntries(required.map(name => [name, fields[name]?.example])) }
}

export function shapeOfExample(example: unknown): Shape {
  if (Array.isArray(example)) return { example, item: shapeOfExample(example[0]) }
  if (example?.constructor !== Object) return { example }
  return objectShape(mapFields(example as Record<string, unknown>, shapeOfExample))
}

/** Returns the shape of a parameter of which only the name is known. It may be a text or a number. */
export function shapeOfName(name: string): Shape {
  return { example: PLAUSIBLE[name] ?? LARGE, choices: [...STRINGS, ...NUMBERS, true] }
}

export function shapeOfJsonSchema(
  schema: JsonSchema,
  name: string,
  shared: Readonly<Record<string, JsonSchema>>,
  depth = 0,
): Shape {
  const inner = (part: unknown, partName = name) =>
    shapeOfJsonSchema(part as JsonSchema, partName, shared, depth + 1)
  const { $ref, anyOf, oneOf, type, properties, items, minimum = 0, maximum = 0 } = schema
  const choices = schema.enum ?? ('const' in schema ? [schema.const] : undefined)
  if (depth > DEPTH_MAX) return objectShape({})
  if ($ref) return inner(shared[$ref.split('/').at(-1)!])
  if (anyOf ?? oneOf) return inner((anyOf ?? oneOf)![0])
  if (choices) return { example: choices[0], choices }
  if (type === 'object')
    return properties
      ? objectShape(mapFields(properties, inner), schema.required ?? [])
      : shapeOfExample({ type: LARGE })
  if (type === 'array') {
    const item = inner(items ?? {})
    return { example: [item.example], item }
  }
  if (type === 'number' || type === 'integer') return { example: minimum, choices: [...NUMBERS, maximum] }
  return { example: type === 'boolean' ? false : (PLAUSIBLE[name] ?? LARGE) }
}

/** The example reads or changes all large keys. Of several nested messages, it has only the first. */
export function shapeOfProtobuf(fields: ProtobufFields): Shape {
  const names = Object.keys(fields).filter(name => fields[name]!.kind !== 'encoded')
  const isRequired = (name: string, index: number) =>
    fields[name]!.kind === 'message'
      ? index === 0 && !fields[name]!.isRepeated
      : /bytes|string/.test(fields[name]!.kind)
  const shapes = names.map(name => [name, shapeOfField(fields[name]!, name)])
  return objectShape(Object.fromEntries(shapes), names.filter(isRequired))
}

function shapeOfField(field: ProtobufField, name: string): Shape {
  if (field.isRepeated) return { example: [], item: shapeOfField({ ...field, isRepeated: false }, name) }
  if (field.fields) return shapeOfProtobuf(field.fields)
  if (field.json?.values) return { example: 0, choices: Object.values(field.json.values) }
  if (field.kind === 'bytes') return { example: Buffer.from(name === 'rangeEnd' ? '\0' : LARGE) }
  const examples: Record<string, unknown> = { string: LARGE, bool: false, int64: 0 }
  return { example: examples[field.kind] ?? 0n }
}
