/**
 * Generates pairs of JSON Schemas: a random one, and the same after a few random edits. The pairs have every
 * draft and keyword, references, odd spellings and mistakes. The same random numbers produce the same pair,
 * and Confluent's answers were recorded for these pairs. So record them again after any change to this file.
 */
import type { Random } from '../../src/base/random.ts'
import type { Pair } from './registry-verdicts.ts'

type Keywords = Record<string, unknown>
/** A schema. A string that begins with `=` stands for a number with this spelling. */
type Sketch = Keywords | boolean

const DRAFTS = [
  undefined,
  'http://json-schema.org/draft-04/schema#',
  'http://json-schema.org/draft-06/schema#',
  'http://json-schema.org/draft-07/schema#',
  'https://json-schema.org/draft/2019-09/schema',
  'https://json-schema.org/draft/2020-12/schema',
  'https://json-schema.org/draft/2020-12/schema',
]
const ODD_DRAFTS = [
  'http://json-schema.org/schema#',
  'https://json-schema.org/draft-07/schema',
  'https://json-schema.org/draft-04/schema',
  'http://json-schema.org/draft/2020-12/schema',
  'https://json-schema.org/draft/2020-12/schema#',
  'https://example.invalid/dialect',
]
const TYPES = [
  'string',
  'integer',
  'number',
  'object',
  'object',
  'object',
  'array',
  'array',
  'boolean',
  'null',
]
const NAMES = ['a', 'b', 'c', 'id', 'x-1', 'x-2', '10', '2', 'é/~']
/** No name matches two of these. Confluent would choose between them at random. */
const PATTERNS = ['^x-', '^[ab]$', '^\\d', 'c|d']
const NUMBERS = [0, 1, 2, 3, 4, 6, 10, -1, 0.5, 2.5, '=2.0', '=0.10', '=1e2', '=9223372036854775807', '=-0.0']
const VALUES = [
  'a',
  'b',
  'c',
  1,
  2,
  '=1.0',
  '=1.50',
  null,
  true,
  [1],
  { k: 1, j: 2 },
  { j: 2, k: 1 },
  '\u001f😀',
]
const MISTAKES = [null, 'text', '(', -1, 1.5, '=2.0', '=3000000000', true, [], [1], ['a', 'a'], {}, { a: 1 }]
const COMBINATORS = ['oneOf', 'anyOf', 'allOf']
const BOUNDS = ['minimum', 'maximum', 'exclusiveMinimum', 'exclusiveMaximum', 'multipleOf', 'multipleOf']
const KEYWORDS_OF_TYPES: Record<string, readonly string[]> = {
  string: ['minLength', 'maxLength', 'pattern', 'format'],
  integer: BOUNDS,
  number: BOUNDS,
  object: [
    ...['properties', 'required', 'required', 'additionalProperties', 'additionalProperties'],
    ...['patternProperties', 'minProperties', 'maxProperties', 'dependencies', 'propertyNames'],
    ...['dependentRequired', 'dependentSchemas', 'unevaluatedProperties'],
  ],
  array: [
    ...['items', 'items', 'prefixItems', 'additionalItems', 'minItems', 'maxItems', 'uniqueItems'],
    ...['contains', 'contains', 'minContains', 'maxContains', 'unevaluatedItems'],
  ],
}
const ANNOTATIONS = ['title', 'description', 'default', 'default', 'readOnly', '$comment', 'connect.type']
const GENERAL = [...ANNOTATIONS, ...COMBINATORS, 'type', 'enum', 'const', 'not', 'if', 'then', 'else', '$ref']
const ALL = [...GENERAL, ...Object.values(KEYWORDS_OF_TYPES).flat()]

const isKeywords = (value: unknown): value is Keywords =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

class Author {
  readonly #random: Random
  readonly #draft: string | undefined
  readonly #isModern: boolean
  /** The values that a `$ref` may have. */
  #targets: string[] = []
  /** The type of a flat schema with many keywords, whose edits reach the rare kinds of differences. */
  readonly #focus: string | undefined

  constructor(random: Random) {
    this.#random = random
    this.#draft = this.#pick(this.#oneIn(25) ? ODD_DRAFTS : DRAFTS)
    this.#focus = this.#oneIn(2)
      ? this.#pick(['object', 'object', 'object', 'array', 'array', 'number'])
      : undefined
    this.#isModern = /20\d\d/.test(this.#draft ?? '')
  }

  pair() {
    const names = this.#oneIn(5) ? this.#some(['other.json', 'https://example.invalid/s/b.json'], 1) : []
    const others = names.map(name => ({ name, root: this.#document([]) }))
    const old = { others, root: this.#document(names) }
    const edited = structuredClone(old)
    for (
      let edits = this.#pick(this.#focus ? [2, 4, 6] : [0, 1, 1, 1, 1, 1, 2, 2, 3, 5]);
      edits > 0;
      edits--
    ) {
      const other = this.#oneIn(2) ? this.#pick(edited.others) : undefined
      const targets = this.#targets
      if (other) this.#targets = []
      this.#edit((other ?? edited).root)
      this.#targets = targets
    }
    if (this.#oneIn(30)) edited.root.$schema = this.#pick(DRAFTS)
    const print = ({ root, others }: typeof old) => ({
      text: this.#print(root),
      dependencies: others.map(({ name, root }) => ({ name, text: this.#print(root) })),
    })
    return { older: print(old), newer: print(edited) }
  }

  #document(references: readonly string[]): Keywords {
    const section = this.#isModern === this.#oneIn(8) ? 'definitions' : '$defs'
    const defined = this.#oneIn(3) ? this.#some(['A', 'B', 'C'], 1) : []
    const hasAnchor = defined.length > 0 && this.#oneIn(5)
    this.#targets = [...references, ...references, ...defined.map(name => `#/${section}/${name}`)]
    if (hasAnchor) this.#targets.push('#anchor')
    if (this.#oneIn(10)) this.#targets.push('#')
    if (this.#oneIn(20)) this.#targets.push(`${this.#pick(references) ?? ''}#/properties/a`)
    const root: Keywords = { $schema: this.#draft }
    const id = this.#draft?.includes('04') ? 'id' : '$id'
    if (this.#oneIn(8)) root[id] = this.#pick(['https://example.invalid/s/a.json', 'urn:example:a', 'a.json'])
    if (this.#oneIn(3)) root.title = this.#pick(['Order', 'shop.Order'])
    if (this.#focus) {
      root.type = this.#focus
      for (const keyword of KEYWORDS_OF_TYPES[this.#focus]!)
        if (!this.#oneIn(3)) root[keyword] = this.#value(keyword, 0)
    } else Object.assign(root, this.#keywords(this.#pick([1, 2, 2, 3])))
    if (defined.length === 0) return root
    const definitions = defined.map(name => [name, this.#keywords(2)] as const)
    if (hasAnchor)
      Object.assign(definitions[0]![1], this.#isModern ? { $anchor: 'anchor' } : { [id]: '#anchor' })
    return { ...root, [section]: Object.fromEntries(definitions) }
  }

  #schema(depth: number): Sketch {
    if (this.#oneIn(10)) return this.#pick<Sketch>([{}, {}, true, false])
    if (this.#targets.length > 0 && this.#oneIn(3)) return { $ref: this.#pick(this.#targets) }
    return this.#keywords(depth)
  }

  #keywords(depth: number): Keywords {
    const schema: Keywords = {}
    const add = (keyword: string) => Object.assign(schema, { [keyword]: this.#value(keyword, depth - 1) })
    if (this.#oneIn(4))
      add(this.#pick(depth > 0 ? [...COMBINATORS, 'oneOf', 'not', 'enum'] : ['enum', 'const']))
    else {
      const type = this.#pick(
        depth > 0 ? TYPES : ['string', 'string', 'integer', 'number', 'boolean', 'null'],
      )
      if (!this.#oneIn(12)) schema.type = this.#oneIn(8) ? this.#some([type, 'null', 'string'], 1) : type
      if (type === 'object' && !this.#oneIn(5)) add('properties')
      if (type === 'array' && !this.#oneIn(5)) add(this.#isModern && this.#oneIn(2) ? 'prefixItems' : 'items')
      for (const keyword of this.#some(KEYWORDS_OF_TYPES[type] ?? [], 0)) add(keyword)
    }
    if (this.#oneIn(5)) add(this.#pick(depth > 0 ? GENERAL : ANNOTATIONS))
    return schema
  }

  #value(keyword: string, depth: number): unknown {
    const schema = () => this.#schema(depth)
    const list = () => Array.from({ length: 1 + this.#random.below(3) }, schema)
    const map = (keys: readonly string[], value: () => unknown) =>
      Object.fromEntries(this.#some(keys, 1).map(key => [key, value()]))
    const names = () => this.#some(NAMES.slice(0, 4), 1)
    if (/^(min|max)[A-Z]/.test(keyword)) return this.#random.below(4)
    if (/^exclusive/.test(keyword) && this.#draft?.includes('04')) return this.#oneIn(2)
    if (BOUNDS.includes(keyword)) return this.#pick(keyword === 'multipleOf' ? NUMBERS.slice(1, -1) : NUMBERS)
    if (/^(additional|unevaluated)/.test(keyword)) return this.#oneIn(3) ? schema() : this.#oneIn(4)
    if (/Of$|prefixItems/.test(keyword)) return list()
    const makers: Record<string, () => unknown> = {
      type: () => (this.#oneIn(3) ? this.#some(TYPES, 1) : this.#pick(TYPES)),
      enum: () => this.#some(this.#oneIn(2) ? VALUES : VALUES.slice(0, 3), 1),
      const: () => this.#pick(VALUES),
      default: () => this.#pick(VALUES),
      $ref: () => this.#pick(this.#targets),
      title: () => this.#pick(NAMES),
      description: () => this.#pick(NAMES),
      $comment: () => this.#pick(NAMES),
      'connect.type': () => this.#pick(['int32', 'int64', 'bytes']),
      format: () => this.#pick(['email', 'date-time', 'own']),
      pattern: () => this.#pick([...PATTERNS, '^(?!a)']),
      readOnly: () => this.#oneIn(2),
      uniqueItems: () => this.#oneIn(2),
      required: names,
      properties: () => map(this.#oneIn(2) ? NAMES : NAMES.slice(0, 4), schema),
      patternProperties: () => map(PATTERNS, schema),
      dependencies: () => map(NAMES.slice(0, 3), this.#oneIn(2) ? names : schema),
      dependentRequired: () => map(NAMES.slice(0, 3), names),
      dependentSchemas: () => map(NAMES.slice(0, 3), schema),
      items: () => (this.#oneIn(this.#isModern ? 20 : 2) ? list() : schema()),
    }
    return (makers[keyword] ?? schema)()
  }

  /** Changes one of the schemas of a document in place. */
  #edit(root: Keywords): void {
    const schema = this.#focus && !this.#oneIn(4) ? root : this.#pick(subschemas(root))
    const present = Object.keys(schema).filter(keyword => ALL.includes(keyword))
    const fitting = KEYWORDS_OF_TYPES[String([schema.type].flat()[0])] ?? GENERAL
    const set = (keyword = 'type') =>
      Object.assign(schema, { [keyword]: this.#value(keyword, this.#focus ? 0 : 1) })
    const replace = (other: Sketch) => {
      for (const keyword of present) delete schema[keyword]
      Object.assign(schema, other)
    }
    const own = Object.fromEntries(present.map(keyword => [keyword, schema[keyword]]))
    const collection = this.#pick(
      present.filter(one => /^(prop|pattern|depend).*[sd]$/.test(one) || Array.isArray(own[one])),
    )
    const combinator = present.find(keyword => COMBINATORS.includes(keyword))
    const choice = this.#random.below(this.#focus ? 22 : 30)
    if (choice < 9 && collection) this.#editCollection(schema, collection)
    else if (choice < 15) set(this.#pick(fitting))
    else if (choice < 19) set(this.#pick(present))
    else if (choice < 22) delete schema[this.#pick(present)]
    else if (choice < 23) set(this.#pick(ALL))
    else if (choice < 24) replace(this.#schema(1))
    else if (choice < 27 && combinator) replace({ [this.#pick(COMBINATORS)]: own[combinator] })
    else if (choice < 27) replace({ [this.#pick(COMBINATORS)]: this.#some([own, own, this.#schema(1)], 1) })
    else if (choice < 28) replace(Object.fromEntries(Object.entries(own).reverse()))
    else if (choice < 29 || this.#oneIn(2))
      schema[this.#pick(this.#oneIn(2) ? ALL : fitting)] = structuredClone(this.#pick(MISTAKES))
    else schema.$ref = this.#pick(['#/nowhere', 'missing.json', '#/type', '#nowhere', 'a b', ''])
  }

  /** Adds a member to a list or a map, removes one, or reverses the order. */
  #editCollection(schema: Keywords, keyword: string): void {
    const entries = Object.entries(schema[keyword] ?? {})
    const isList = Array.isArray(schema[keyword])
    const more = this.#value(keyword, 1)
    const added =
      Array.isArray(more) === isList && typeof more === 'object' ? Object.entries(more ?? {})[0] : undefined
    if (this.#oneIn(8)) entries.reverse()
    else if (added && this.#oneIn(2)) entries.push(added)
    else entries.splice(this.#random.below(entries.length), 1)
    schema[keyword] = isList ? entries.map(([, value]) => value) : Object.fromEntries(entries)
    if (keyword !== 'properties' || !added || !this.#oneIn(3)) return
    schema.required = [...new Set([schema.required ?? [], added[0]].flat())]
    if (isKeywords(added[1]) && this.#oneIn(2)) added[1].default = this.#value('default', 0)
  }

  #print(root: Keywords): string {
    const text = JSON.stringify(root, null, this.#pick([0, 0, 2])).replaceAll(/"=([^"]+)"/g, '$1')
    if (!this.#oneIn(25)) return text
    return this.#pick([
      text.replaceAll('a"', '\\u0061"').replaceAll('/', '\\/'),
      text.replace('{', '{"type":"null",'),
      text.replace('{', '{/* note */'),
      text.replace(/\}$/, ',}'),
      `\n${text} `,
      `${text} x`,
    ])
  }

  #oneIn(count: number): boolean {
    return this.#random.below(count) === 0
  }

  #pick<T>(values: readonly T[]): T {
    return values[this.#random.below(values.length)]!
  }

  /** Returns up to three different values. */
  #some<T>(values: readonly T[], min: number): T[] {
    const count = values.length === 0 ? 0 : min + this.#random.below(3)
    return [...new Set(Array.from({ length: count }, () => this.#pick(values)))]
  }
}

function subschemas(schema: unknown): Keywords[] {
  if (Array.isArray(schema)) return schema.flatMap(subschemas)
  if (!isKeywords(schema)) return []
  const inner = Object.entries(schema).flatMap(([keyword, value]) => {
    if (/^(enum|const|default)$/.test(keyword)) return []
    const isMap = /^(properties|patternProperties|depend|definitions|\$defs)/.test(keyword)
    return subschemas(isMap ? Object.values(value ?? {}) : value)
  })
  return [schema, ...inner]
}

export function pairOf(random: Random): Pair {
  return new Author(random).pair()
}
