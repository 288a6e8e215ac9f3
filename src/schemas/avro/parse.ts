/**
 * Parses the JSON of Avro schemas into types, and accepts what Avro's library for Java accepts.
 *
 * That library is more liberal than the specification in two ways. A name may be used before its definition,
 * so such a use gets a placeholder until the text has been read. And a name may be defined again, if the
 * shape is the same.
 */
import { isJsonArray, isJsonObject, type Json, type JsonObject } from '../../base/json/json-parser.ts'
import { cite, type SchemaBudget, SchemaError } from '../format.ts'
import { isValidDefault } from './defaults.ts'
import { logicalKeys } from './logical.ts'
import {
  type AvroCollection,
  type AvroEnum,
  type AvroField,
  type AvroFixed,
  type AvroName,
  type AvroNamed,
  type AvroNamedType,
  type AvroPrimitive,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  describeType,
  ELEMENT_KEYS,
  labelOf,
  PRIMITIVES,
} from './model.ts'
import { hasHugeInteger, isInt, javaDouble, withJavaNumbers } from './numbers.ts'
import { printAvro } from './print.ts'

const NO_PROPERTIES: JsonObject = new Map()
const NO_ALIASES: readonly never[] = []
const BARE = new Map<string, AvroPrimitive>(
  PRIMITIVES.map(kind => [kind, { kind, properties: NO_PROPERTIES }]),
)

/** The attributes that are no properties. One that means nothing for its type is dropped. */
const TYPE_KEYS = new Set('type name namespace doc aliases fields symbols size items values'.split(' '))
const ENUM_KEYS = new Set([...TYPE_KEYS, 'default'])
const FIELD_KEYS = new Set(['name', 'type', 'doc', 'default', 'order', 'aliases'])

const IDENTIFIER = /^[A-Za-z_]\w*$/
const LENIENT_IDENTIFIER = /^[\p{L}_][\p{L}\p{Nd}_]*$/u
const ORDER = /^(?:ascending|descending|ignore)$/i
/** A string that Java takes as the default of a float or a double. */
const QUOTED_DOUBLE = /^([+-]?(?:NaN|Infinity))$|^([+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?)[fFdD]?$/
/** V8 hashes a very long string only by its length, which makes a map of such names slow. */
const NAME_LENGTH_MAX = 4_096
const FIXED_BYTES_MAX = 2 ** 31 - 9

/** Parses a schema after those on which it depends. All of them share one set of names. */
export class AvroParser {
  readonly #budget: SchemaBudget
  readonly #isLenient: boolean
  /** The types whose definitions have ended, by full name. */
  readonly #defined = new Map<string, AvroNamedType>()
  /** The full names of the records whose definitions have begun but not ended. */
  readonly #open = new Set<string>()
  /** The full name for which each placeholder waits. */
  readonly #placeholders = new Map<AvroType, string>()
  /** The work that must wait until all names are defined, and the places to which it belongs. */
  readonly #links: (() => void)[] = []
  readonly #checks: (() => void)[] = []
  /** The field or the named type that is being read, for messages. */
  #place: { readonly owner: AvroName; readonly field?: string } | undefined

  /** A lenient parser takes any default, namespace and alias, and all letters, as older registries did. */
  constructor(budget: SchemaBudget, isLenient: boolean) {
    this.#budget = budget
    this.#isLenient = isLenient
  }

  parse(json: Json): AvroType {
    const root = this.#type(json, '', 0)
    if (this.#placeholders.size > 0) for (const action of [...this.#links, ...this.#checks]) action()
    this.#place = undefined
    const resolved = this.#resolve(root)
    this.#links.length = this.#checks.length = 0
    this.#placeholders.clear()
    return 'name' in resolved ? this.#defined.get(resolved.name.full)! : resolved
  }

  #type(json: Json | undefined, namespace: string, depth: number): AvroType {
    this.#budget.spend()
    this.#budget.requireDepth(depth)
    if (typeof json === 'string') return BARE.get(json) ?? this.#use(json, namespace)
    if (isJsonArray(json)) return this.#union(json, namespace, depth)
    if (!isJsonObject(json)) this.#fail('a type is missing: specify a name, an object, or a list for a union')
    const kind = this.#required(json, 'type')
    switch (kind) {
      case 'record':
      case 'error':
        return this.#define(json, namespace, TYPE_KEYS, named => this.#record(json, named, depth))
      case 'enum':
        return this.#define(json, namespace, ENUM_KEYS, named => this.#enum(json, named))
      case 'fixed':
        return this.#define(json, namespace, TYPE_KEYS, named => this.#fixed(json, named))
      case 'array':
        return this.#collection(json, 'array', namespace, depth)
      case 'map':
        return this.#collection(json, 'map', namespace, depth)
      default: {
        const bare = BARE.get(kind)
        return bare
          ? { kind: bare.kind, properties: propertiesOf(json, TYPE_KEYS) }
          : this.#use(kind, namespace)
      }
    }
  }

  #use(text: string, namespace: string): AvroType {
    const { full } = this.#name(text, namespace)
    // Unlike a definition, a use with a leading dot does not mean the null namespace.
    const wanted = text.startsWith('.') ? text : full
    const known = this.#defined.get(wanted) ?? this.#defined.get(text)
    if (known) return known
    // No two placeholders have the same name, so a definition that has one cannot be repeated.
    const name = this.#name(`?${this.#placeholders.size}`, '')
    const named = { name, aliases: NO_ALIASES, doc: undefined, properties: NO_PROPERTIES }
    const placeholder: AvroType = {
      kind: 'record',
      ...named,
      isError: false,
      fields: [],
      fieldsByName: new Map(),
    }
    this.#placeholders.set(placeholder, wanted)
    return placeholder
  }

  #resolve(type: AvroType): AvroType {
    const name = this.#placeholders.get(type)
    if (name === undefined) return type
    const remedy = 'define it, or add a reference to the schema that does'
    return this.#defined.get(name) ?? this.#fail(`the type ${cite(name)} is unknown: ${remedy}`)
  }

  #later(actions: (() => void)[], action: () => void): void {
    const place = this.#place
    actions.push(() => {
      this.#place = place
      action()
    })
  }

  #union(json: readonly Json[], namespace: string, depth: number): AvroUnion {
    if (json.some(isJsonArray)) this.#fail('a union is directly inside a union: merge their branches')
    const union: AvroUnion = {
      kind: 'union',
      branches: json.map(branch => this.#type(branch, namespace, depth)),
    }
    const link = () => {
      union.branches = union.branches.map(branch => this.#resolve(branch))
      this.#indexOf(union.branches, labelOf, 'the union has the branch')
    }
    if (union.branches.some(branch => this.#placeholders.has(branch))) this.#later(this.#links, link)
    else link()
    return union
  }

  #collection(
    json: JsonObject,
    kind: AvroCollection['kind'],
    namespace: string,
    depth: number,
  ): AvroCollection {
    if (!json.has(ELEMENT_KEYS[kind])) this.#fail(`the ${kind} requires "${ELEMENT_KEYS[kind]}"`)
    const element = this.#type(json.get(ELEMENT_KEYS[kind]), namespace, depth + 1)
    const collection = this.#copied({ kind, element, properties: propertiesOf(json, TYPE_KEYS) })
    if (this.#placeholders.has(element))
      this.#later(this.#links, () => (collection.element = this.#resolve(element)))
    return collection
  }

  #define(
    json: JsonObject,
    outer: string,
    keys: Set<string>,
    read: (named: AvroNamed) => AvroNamedType,
  ): AvroNamedType {
    const name = this.#name(this.#required(json, 'name'), textOf(json, 'namespace') ?? outer)
    const place = this.#place
    this.#place = { owner: name }
    this.#identifier(name.short, 'name')
    if (BARE.has(name.full)) this.#fail('a primitive type has this name: choose another one')
    const aliases = this.#aliases(json).map(alias => this.#name(alias, name.namespace))
    if (!this.#isLenient) {
      if (name.namespace) for (const part of name.namespace.split('.')) this.#identifier(part, 'namespace')
      for (const alias of aliases) this.#identifier(alias.short, 'alias')
    }
    const type = read({
      name,
      aliases:
        aliases.length < 2 ? aliases : [...new Map(aliases.map(alias => [alias.full, alias])).values()],
      doc: textOf(json, 'doc'),
      properties: propertiesOf(json, keys),
    })
    const first = this.#defined.get(name.full)
    if (!first) this.#defined.set(name.full, type)
    else if (printAvro(first, 'shape') !== printAvro(type, 'shape'))
      this.#fail('the name is defined twice: rename one type, or refer to the first one by name')
    this.#place = place
    return type
  }

  #record(json: JsonObject, named: AvroNamed, depth: number): AvroRecord {
    const place = this.#place
    this.#open.add(named.name.full)
    const fields = this.#list(json, 'fields').map(field => {
      const parsed = this.#field(field, named.name, depth + 1)
      this.#place = place
      return parsed
    })
    this.#open.delete(named.name.full)
    const fieldsByName = this.#indexOf(fields, field => field.name, 'it has the field')
    const isError = json.get('type') === 'error'
    return this.#copied({ kind: 'record', ...named, isError, fields, fieldsByName })
  }

  #field(json: Json, owner: AvroName, depth: number): AvroField {
    if (!isJsonObject(json)) this.#fail('a field must be an object with "name" and "type"')
    const name = this.#identifier(this.#required(json, 'name'), 'field name')
    this.#place = { owner, field: name }
    const type = this.#type(json.get('type'), owner.namespace, depth)
    const order = textOf(json, 'order')
    if (json.has('order') && !ORDER.test(order ?? ''))
      this.#fail('"order" must be ascending, descending or ignore')
    const field: AvroField = {
      name,
      type,
      doc: textOf(json, 'doc'),
      default: defaultOf(json, type),
      order: order?.toLowerCase() ?? 'ascending',
      aliases: this.#aliases(json),
      properties: propertiesOf(json, FIELD_KEYS),
    }
    if (this.#placeholders.has(type)) this.#later(this.#links, () => (field.type = this.#resolve(type)))
    if (field.default !== undefined && !this.#isLenient) {
      // Java checks twice. The first time, it takes a name that is not yet defined for an empty record.
      this.#checkDefault(field)
      if (this.#placeholders.size > 0) this.#later(this.#checks, () => this.#checkDefault(field))
    }
    return field
  }

  #checkDefault({ type, default: value }: AvroField): void {
    const refuseOpen = (record: AvroType) => {
      if (this.#open.has(this.#placeholders.get(record) ?? ''))
        this.#fail('the default contains a value of a record that encloses the field: choose another default')
    }
    if (isValidDefault(type, value!, this.#budget, refuseOpen)) return
    const awaited = this.#placeholders.get(type)
    if (awaited) this.#fail(`the field has a default, so define the type ${cite(awaited)} before it`)
    if (value === null)
      this.#fail('the default is null: make the type a union with "null", or change the default')
    const expected = type.kind === 'union' ? 'any branch of the union' : `the type ${describeType(type)}`
    this.#fail(`the default does not match ${expected}`)
  }

  #enum(json: JsonObject, named: AvroNamed): AvroEnum {
    const symbols = this.#strings(json, 'symbols').map(symbol => this.#identifier(symbol, 'symbol'))
    const ordinals = new Map(symbols.map((symbol, ordinal) => [symbol, ordinal]))
    if (ordinals.size < symbols.length) this.#indexOf(symbols, symbol => symbol, 'it has the symbol')
    const fallback = textOf(json, 'default')
    if (fallback !== undefined && !ordinals.has(fallback))
      this.#fail(`the default ${cite(fallback)} is not one of its symbols`)
    return { kind: 'enum', ...named, symbols, ordinals, default: fallback }
  }

  #fixed(json: JsonObject, named: AvroNamed): AvroFixed {
    const number = json.get('size')
    const size = isInt(number) ? Number(number.text) : -1
    if (size < 0 || size > FIXED_BYTES_MAX)
      this.#fail(`"size" must be an integer from 0 to ${FIXED_BYTES_MAX}`)
    return { kind: 'fixed', ...named, size }
  }

  #name(text: string, outer: string): AvroName {
    const dot = text.lastIndexOf('.')
    const short = text.slice(dot + 1)
    const namespace = dot < 0 ? outer : text.slice(0, dot)
    // A text may inherit a long namespace many times, and some printed forms repeat it each time.
    this.#budget.spend(1 + (namespace.length >> 4))
    if (namespace.length + short.length > NAME_LENGTH_MAX)
      this.#fail(`the name ${cite(short)} and its namespace have more than ${NAME_LENGTH_MAX} characters`)
    return { short, namespace, full: namespace ? `${namespace}.${short}` : short }
  }

  #identifier(text: string, what: string): string {
    if (IDENTIFIER.test(text) || (this.#isLenient && LENIENT_IDENTIFIER.test(text))) return text
    this.#fail(
      `${cite(text)} is not a valid ${what}: use only A-Z, a-z, 0-9 and _, and do not start with a digit`,
    )
  }

  #aliases(json: JsonObject): readonly string[] {
    return json.has('aliases') ? [...new Set(this.#strings(json, 'aliases'))] : NO_ALIASES
  }

  /** Returns a record or a collection as Java copies it: logical type first, and no huge integers. */
  #copied<Copied extends AvroRecord | AvroCollection>(type: Copied): Copied {
    if (type.properties.size === 0) return type
    if (hasHugeInteger(type.properties))
      this.#fail('a property has an integer of more than 64 bits: write it as a string')
    const first = logicalKeys(type).map(key => [key, type.properties.get(key)!] as const)
    return { ...type, properties: new Map([...first, ...type.properties]) }
  }

  #required(json: JsonObject, key: string): string {
    return textOf(json, key) ?? this.#fail(`an object requires "${key}" with a string value`)
  }

  #list(json: JsonObject, key: string): readonly Json[] {
    const list = json.get(key)
    return isJsonArray(list) ? list : this.#fail(`"${key}" must be a list`)
  }

  #strings(json: JsonObject, key: string): readonly string[] {
    const list = this.#list(json, key)
    return list.every(item => typeof item === 'string')
      ? list
      : this.#fail(`"${key}" must contain only strings`)
  }

  /** Returns items by their keys, and refuses a key that comes twice. */
  #indexOf<Item>(items: readonly Item[], keyOf: (item: Item) => string, what: string): Map<string, Item> {
    const index = new Map<string, Item>()
    for (const item of items) {
      if (index.has(keyOf(item))) this.#fail(`${what} ${cite(keyOf(item))} twice`)
      index.set(keyOf(item), item)
    }
    return index
  }

  #fail(problem: string): never {
    if (!this.#place) throw new SchemaError(problem)
    const { owner, field } = this.#place
    throw new SchemaError(`in ${field ? `the field ${cite(field)} of ` : ''}${cite(owner.full)}, ${problem}`)
  }
}

function textOf(json: JsonObject, key: string): string | undefined {
  const value = json.get(key)
  return typeof value === 'string' ? value : undefined
}

function propertiesOf(json: JsonObject, reserved: Set<string>): JsonObject {
  let properties: Map<string, Json> | undefined
  for (const key of json.keys()) {
    if (reserved.has(key)) continue
    properties ??= new Map()
    properties.set(key, withJavaNumbers(json.get(key)!))
  }
  return properties ?? NO_PROPERTIES
}

function defaultOf(field: JsonObject, { kind }: AvroType): Json | undefined {
  const value = field.get('default')
  if (typeof value !== 'string') return value === undefined ? undefined : withJavaNumbers(value)
  const match = (kind === 'float' || kind === 'double') && QUOTED_DOUBLE.exec(value.trim())
  return match ? javaDouble(Number(match[1] ?? match[2])) : value
}
