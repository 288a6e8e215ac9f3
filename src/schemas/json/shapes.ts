/**
 * Describes a subschema as Confluent sees it when it compares two versions.
 *
 * For Confluent, a schema is of exactly one kind: a string, an object, an enum, a `oneOf`, and so on. A
 * schema with keywords of several kinds is an `allOf` of its parts, and a list of types is an `anyOf`. Many
 * surprising verdicts follow from this: to add `enum` to a string changes its kind. Drafts after 7 are split
 * by other rules, in which the order of the keywords in a hash table matters.
 */
import { isJsonObject, type Json, type JsonObject } from '../../base/json/json-parser.ts'
import { CompiledCache } from '../compiled-cache.ts'
import type { SchemaBudget } from '../format.ts'
import { CHARACTERS_PER_STEP, printJsonSchema } from './json-text.ts'
import { isModernKeyword, type Keywords, type Subschema } from './subschemas.ts'

type Combinator = 'allOf' | 'anyOf' | 'oneOf'
type Container = 'string' | 'number' | 'array' | 'object'
type Kind =
  Combinator | Container | 'any' | 'none' | 'null' | 'boolean' | 'enum' | 'const' | 'not' | 'if' | '$ref'

export interface SchemaShape {
  readonly kind: Kind
  readonly schema: Subschema
  /** The keywords of the schema that belong to this shape. */
  readonly keywords: Keywords
  /** The schemas that a combinator combines. Other kinds have none. */
  readonly members?: readonly SchemaShape[]
  /** Whether it describes the whole schema, and not one of its parts. */
  isWhole?: boolean
  /** The result of `distinctMembersOf`, once it is known. */
  distinctMembers?: CompiledCache<'members', ReadonlyMap<string, SchemaShape>>
}

const KEYWORDS: Partial<Record<Kind, string>> = {
  string: 'minLength maxLength pattern format',
  number: 'minimum maximum exclusiveMinimum exclusiveMaximum multipleOf',
  array:
    'items prefixItems additionalItems minItems maxItems uniqueItems contains minContains maxContains unevaluatedItems',
  object:
    'properties patternProperties additionalProperties required minProperties maxProperties propertyNames dependentRequired dependentSchemas unevaluatedProperties',
  if: 'if then else',
  ...Object.fromEntries(
    ['enum', 'const', 'not', '$ref', 'allOf', 'anyOf', 'oneOf'].map(kind => [kind, kind]),
  ),
}
const kinds = new Map(
  Object.entries(KEYWORDS).flatMap(([kind, names]) => names.split(' ').map(name => [name, kind as Kind])),
)
/** Confluent reads these keywords after all others. */
const LAST = ['properties', 'patternProperties', 'unevaluatedItems', 'unevaluatedProperties']

const shapes = new WeakMap<Subschema, SchemaShape>()

export function schemaShapeOf(schema: Subschema): SchemaShape {
  let shape = shapes.get(schema)
  if (shape) return shape
  const { json, document } = schema.place
  const parts = document.draft === 2020 ? modernParts(schema) : classicParts(schema)
  if (parts.length > 1) shape = { kind: 'allOf', schema, keywords: {}, members: parts }
  else shape = parts[0] ?? { kind: json === false ? 'none' : 'any', schema, keywords: {} }
  shape.isWhole = true
  if (document.draft === 2020 && hasExtras(json)) {
    // Confluent keeps these keywords in the same place as unknown ones, which then replace them.
    const { keywords } = shape
    keywords.unevaluatedItems = keywords.unevaluatedProperties = keywords.contains = undefined
  }
  shapes.set(schema, shape)
  return shape
}

function hasExtras(json: Json): boolean {
  if (!isJsonObject(json)) return false
  const defs = json.get('$defs')
  return (isJsonObject(defs) && defs.size > 0) || json.keys().some(name => !isModernKeyword(name))
}

/** Splits a schema up to draft 7. Each keyword goes to every part of its kind. */
function classicParts(schema: Subschema): SchemaShape[] {
  const parts = schema.keywords.type === undefined ? [] : [typePart(schema)]
  const takers = [...(parts[0]?.members ?? parts)]
  for (const name of Object.keys(schema.keywords)) {
    const kind = kinds.get(name)
    if (!kind) continue
    if (!takers.some(part => part.kind === kind)) {
      parts.push(newPart(schema, kind))
      takers.push(parts.at(-1)!)
    }
    for (const part of takers) if (part.kind === kind) give(part, name)
  }
  return parts
}

/**
 * Splits a schema of a later draft. A keyword goes to the first part of its kind. It goes into a list of
 * types only while that list is the only part, and no annotation has come between them.
 */
function modernParts(schema: Subschema): SchemaShape[] {
  const { keywords } = schema
  const names = Object.keys(keywords) as (keyof Keywords)[]
  if (Array.isArray(keywords.type)) sortByBucket(names, (schema.place.json as JsonObject).size)
  let parts: SchemaShape[] = []
  let isAlone = true
  for (const name of [...names.filter(name => !LAST.includes(name)), ...LAST] as typeof names) {
    const value = keywords[name]
    if (value === undefined || /^(?:then|else|m..Contains)$/.test(name)) continue
    if ((name === 'properties' || name === 'patternProperties') && keywords[name]!.size === 0) continue
    if (name === 'format' || ((name === 'readOnly' || name === 'writeOnly') && value)) isAlone = false
    if (name === 'type') {
      const part = typePart(schema)
      const takers = part.members === undefined ? [part] : isAlone && parts.length === 1 ? part.members : []
      const earlier = parts.find(({ kind }) => takers.some(taker => taker.kind === kind))
      if (earlier) Object.assign(takers.find(({ kind }) => kind === earlier.kind)!.keywords, earlier.keywords)
      parts = [...parts.filter(other => other !== earlier), part]
    } else if (name !== 'format' && kinds.has(name)) {
      const kind = kinds.get(name)!

      const isInList = isAlone && parts.length === 1 && parts[0]!.keywords.type !== undefined
      const takers = isInList ? (parts[0]!.members ?? parts) : parts
      const taker = kind.endsWith('Of') ? undefined : takers.find(part => part.kind === kind)
      if (!taker) parts.push(newPart(schema, kind))
      give(taker ?? parts.at(-1)!, name)
    }
  }
  return parts
}

/** Sorts names as Java's `HashMap` with `size` entries returns them. */
function sortByBucket(names: string[], size: number): void {
  const buckets = Math.max(16, 2 ** Math.ceil(Math.log2(size / 0.75)))
  const bucketOf = (name: string) => {
    const hash = [...name].reduce((hash, letter) => (31 * hash + letter.charCodeAt(0)) | 0, 0)
    return (hash ^ (hash >>> 16)) & (buckets - 1)
  }
  names.sort((one, other) => bucketOf(one) - bucketOf(other))
}

function typePart(schema: Subschema): SchemaShape {
  const type = schema.keywords.type!
  const single = (type: string): SchemaShape => ({
    kind: (type === 'integer' ? 'number' : type) as Kind,
    schema,
    keywords: { type },
  })
  return typeof type === 'string'
    ? single(type)
    : { kind: 'anyOf', schema, keywords: { type }, members: type.map(single) }
}

function newPart(schema: Subschema, kind: Kind): SchemaShape {
  if (kind !== 'allOf' && kind !== 'anyOf' && kind !== 'oneOf') return { kind, schema, keywords: {} }
  // In later drafts, the parts of a member become members themselves, even of a `oneOf`.
  const spreads = schema.place.document.draft === 2020
  const members = schema.keywords[kind]!.map(schemaShapeOf).flatMap(member =>
    spreads && isSplit(member) ? member.members! : member,
  )
  return { kind, schema, keywords: {}, members }
}

function give({ keywords, schema }: SchemaShape, name: string): void {
  Object.assign(keywords, { [name]: schema.keywords[name as keyof Keywords] })
}

/** Returns whether a shape is the `allOf` of a schema's parts, and not one that the author wrote. */
export function isSplit({ kind, keywords }: SchemaShape): boolean {
  return kind === 'allOf' && !keywords.allOf
}

/** Returns the value of a keyword that only describes a schema. Its parts have none. */
export function annotationOf({ schema, isWhole }: SchemaShape, name: string): Json | undefined {
  const { json } = schema.place
  return isWhole && isJsonObject(json) ? json.get(name) : undefined
}

/** Returns the members of a combinator by a key. Members that are written in the same way count once. */
export function distinctMembersOf(
  shape: SchemaShape,
  budget: SchemaBudget,
): ReadonlyMap<string, SchemaShape> {
  // Each level of nested combinators keeps the text of all that is inside it.
  shape.distinctMembers ??= new CompiledCache(2 * CHARACTERS_PER_STEP)
  return shape.distinctMembers.get('members', budget, () => {
    const members = new Map<string, SchemaShape>()
    for (const [kind, group] of Map.groupBy(shape.members!, ({ kind }) => kind))
      for (const member of group)
        members.set(group.length === 1 ? kind : kind + textOf(member, budget), member)
    return members
  })
}

function textOf({ kind, schema, keywords, isWhole }: SchemaShape, budget: SchemaBudget): string {
  const { json, document } = schema.place
  if (!isJsonObject(json)) return String(json)
  const isOwn = (name: string) => {
    if (kind === '$ref' && name === 'default') return false
    if (isWhole && (document.draft !== 2020 || !isModernKeyword(name))) return true
    if (/^(?:title|description|default|type)$/.test(name)) return isWhole
    return (
      name !== 'format' &&
      name in schema.keywords &&
      kinds.has(name) &&
      (isWhole || name in keywords || (kind === 'if' && kinds.get(name) === kind))
    )
  }
  const own = new Map([...json].filter(([name]) => isOwn(name)))
  if (!isWhole && keywords.type !== undefined) own.set('type', keywords.type)
  const text = printJsonSchema(own, 'sorted')
  budget.spend(5 + json.size + Math.ceil(text.length / CHARACTERS_PER_STEP))
  return text
}
