/**
 * Generates Avro schemas, and pairs of them that differ by a few edits.
 *
 * Names come from small sets, so that they collide, recur and match aliases. About one schema in seven is
 * invalid. The recorded answers of Confluent's registry depend on every random choice here.
 */
import type { Random } from '../../src/base/random.ts'
import type { Dependency } from '../../src/schemas/format.ts'
import type { Pair, Source } from './registry-verdicts.ts'

/** A part of a schema. A string that begins with `#` is printed without quotes, to spell a number. */
type Node = null | boolean | number | string | Node[] | Attributes
type Attributes = { [key: string]: Node }

const words = (text: string) => text.split(' ')
const PRIMITIVES = words('null boolean int long float double bytes string')
const NAMES = words('Order Item Money Kind Hash Node User Event Tag Unit Zone Slot record _x1')
const NAMESPACES = ['shop', 'shop', 'shop.v2', 'bank', '']
const FIELDS = words('id note total items next kind key value type __proto__')
const SYMBOLS = words('A B C D E null')
const TEXTS = [
  '',
  'a',
  'A',
  'two words',
  'é\u00ff',
  '€😀',
  '"\\/\n\t',
  '\u001f\u007f',
  '\\u001f',
  'NaN',
  '1.5',
]
const INTS = words('#0 #-0 #1 #-7 #2147483647 #-2147483648')
const LONGS = [...INTS, ...words('#2147483648 #9007199254740993 #9223372036854775807 #-9223372036854775808')]
const DOUBLES = [
  ...LONGS,
  ...words('#0.0 #-0.0 #1.0 #0.10 #1e2 #1E7 #9999999.5 #0.001 #0.00099 #3.141592653589793238 #1.5e-300'),
  ...words('#5e-324 #1e39 #16777217 #9223372036854775808'),
]
const LOGICAL_TYPES = words(
  'decimal decimal uuid date time-millis timestamp-micros duration big-decimal map odd',
)
const KEYS = words('type name namespace doc aliases fields symbols size items values default order')

/** Returns two versions of a schema. Without `isOdd`, both avoid faults and rare spellings. */
export function pairOf(random: Random, isOdd = true): Pair {
  const generator = new Generator(random, isOdd)
  const dependencies = generator.dependencies()
  const older = [...dependencies, generator.root()]
  const newer = structuredClone(older)
  for (let edits = generator.pick([0, 1, 1, 1, 1, 2, 2, 3, 5]); edits > 0; edits--) generator.edit(newer)
  const pair = { older: generator.source(older), newer: generator.source(newer) }
  return generator.oneIn(2) ? pair : { older: pair.newer, newer: pair.older }
}

function isObject(node: Node | undefined): node is Attributes {
  return typeof node === 'object' && node !== null && !Array.isArray(node)
}

function fullName({ name, namespace }: Attributes, outer: string): string {
  const space = namespace ?? outer
  return String(name).includes('.') || space === '' ? String(name) : `${space}.${name}`
}

/** A type in a schema, and a way to replace it. */
interface Place {
  readonly type: Node
  readonly replace: (type: Node) => void
}

function placesIn(holder: Node[] | Attributes, key: string | number): Place[] {
  const type = (holder as Attributes)[key]
  if (type === undefined) return []
  const places: Place[] = [{ type, replace: (other: Node) => void Object.assign(holder, { [key]: other }) }]
  if (Array.isArray(type)) return places.concat(type.flatMap((_, index) => placesIn(type, index)))
  if (!isObject(type)) return places
  const fields = Array.isArray(type.fields) ? type.fields.filter(isObject) : []
  const inner = fields.flatMap(field => placesIn(field, 'type'))
  return places.concat(placesIn(type, 'items'), placesIn(type, 'values'), inner)
}

class Generator {
  readonly #random: Random
  readonly #isOdd: boolean
  /** The named types so far, by full name. */
  readonly #named = new Map<string, Attributes>()

  constructor(random: Random, isOdd: boolean) {
    this.#random = random
    this.#isOdd = isOdd
  }

  oneIn(count: number): boolean {
    return this.#random.below(count) === 0
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)]!
  }

  #odd(count: number): boolean {
    return this.#isOdd && this.oneIn(count)
  }

  #shuffled<T>(items: readonly T[]): T[] {
    const rest = [...items]
    return items.map(() => rest.splice(this.#random.below(rest.length), 1)[0]!)
  }

  #some<T>(choices: readonly T[], least: number, most: number): T[] {
    return this.#shuffled(choices).slice(0, least + this.#random.below(most - least + 1))
  }

  dependencies(): Node[] {
    return Array.from({ length: this.#odd(4) ? 1 + this.#random.below(3) : 0 }, () =>
      this.#definition(this.pick(words('record record enum fixed')), '', 2),
    )
  }

  root(): Node {
    return this.oneIn(6) ? this.#type('', 3) : this.#definition('record', '', 3)
  }

  #type(namespace: string, depth: number): Node {
    const choice = this.#random.below(depth > 0 ? 20 : 10)
    if (this.#odd(150)) return this.#icebergType()
    if (choice < 5) return this.pick(PRIMITIVES)
    if (choice < 7) return this.#annotate({ type: this.pick(PRIMITIVES) }, 1)
    if (choice < 10) return this.#use(namespace)
    if (choice < 11) return this.#annotate({ type: 'array', items: this.#type(namespace, depth - 1) }, 6)
    if (choice < 12) return this.#annotate({ type: 'map', values: this.#type(namespace, depth - 1) }, 6)
    if (choice < 16)
      return this.#definition(this.pick(words('record record enum fixed')), namespace, depth - 1)
    const branches = Array.from({ length: 1 + this.#random.below(3) }, () => this.#type(namespace, depth - 1))
    return this.#union(this.oneIn(2) ? ['null', ...branches] : branches)
  }

  #icebergType(): Node {
    const fields = [this.pick(['key', 'metadata']), 'value'].map(name => ({ name, type: 'bytes' }))
    const record = { type: 'record', name: `${this.pick(NAMES)}3`, fields, a: 1, logicalType: 'variant' }
    return this.oneIn(2) ? record : { type: 'array', items: record, a: 1, logicalType: 'map' }
  }

  #union(branches: Node[]): Node[] {
    if (this.#odd(40)) return this.oneIn(4) ? [] : branches
    const labelOf = (type: Node) =>
      String(isObject(type) ? (type.name ?? type.type) : type).replace(/.*\./, '')
    return branches
      .flat()
      .filter((one, at, all) => all.findIndex(other => labelOf(other) === labelOf(one)) === at)
  }

  #use(namespace: string): Node {
    if (this.#named.size === 0) return 'string'
    const [name, definition] = this.pick([...this.#named])
    if (this.#odd(20) && 'isComplete' in definition) return { ...structuredClone(definition), name }
    const isShort = name.replace(/\.\w+$/, '') === namespace && this.oneIn(2)
    const text = isShort ? name.slice(namespace.length + 1) : name
    return this.#odd(15) ? { type: text, note: 'dropped' } : text
  }

  #definition(kind: string, outer: string, depth: number): Attributes {
    const type: Attributes = { type: kind === 'record' && this.#odd(20) ? 'error' : kind }
    do {
      type.name = this.oneIn(5)
        ? `${this.pick(NAMESPACES.slice(0, -1))}.${this.pick(NAMES)}`
        : this.pick(NAMES)
      if (this.oneIn(outer ? 5 : 2)) type.namespace = this.pick(NAMESPACES)
    } while (this.#named.has(fullName(type, outer)) && !this.#odd(40))
    const name = fullName(type, outer)
    this.#named.set(name, type)
    const namespace = name.slice(0, Math.max(0, name.lastIndexOf('.')))
    if (kind === 'record')
      type.fields = this.#some(FIELDS, 0, 4).map(one => this.#field(one, namespace, depth))
    if (kind === 'enum') type.symbols = this.#some(SYMBOLS, this.#odd(20) ? 0 : 1, 4)
    if (kind === 'enum' && this.oneIn(3)) type.default = (type.symbols as Node[])[0] ?? null
    if (kind === 'fixed') type.size = this.pick([0, 1, 2, 12, 16])
    if (this.oneIn(5)) type.doc = this.pick(TEXTS)
    if (this.oneIn(6)) type.aliases = this.#some(NAMES, 0, 3).map(one => this.#alias(one))
    // The mark is not enumerable, so it is neither copied nor printed.
    return Object.defineProperty(this.#annotate(type, kind === 'fixed' ? 2 : 6), 'isComplete', {})
  }

  #alias(name: string): string {
    return this.#odd(3) ? `${this.pick(NAMESPACES)}.${name}` : name
  }

  #field(name: string, namespace: string, depth: number): Attributes {
    const field: Attributes = { name, type: this.#type(namespace, depth) }
    if (this.oneIn(3)) this.#setDefault(field)
    if (this.oneIn(6)) field.doc = this.pick(TEXTS)
    if (this.oneIn(10)) field.order = this.pick(words('ascending descending ignore'))
    if (this.#odd(60)) field.order = 'Descending'
    if (this.oneIn(12)) field.aliases = this.#some(this.#odd(4) ? FIELDS : words('old older a-b'), 0, 2)
    return this.#annotate(field, 10)
  }

  #setDefault(field: Attributes): void {
    const value = this.#odd(40) ? this.#anyValue(2) : this.#valueOf(field.type, 3)
    if (value !== undefined) field.default = value
  }

  /** Returns a value that most often fits the type, or undefined if none is found. */
  #valueOf(type: Node | undefined, depth: number): Node | undefined {
    if (depth === 0 || type === undefined) return undefined
    if (Array.isArray(type)) return this.#valueOf(this.#odd(4) ? this.pick(type) : type[0], depth)
    const attributes = isObject(type) ? type : (this.#named.get(String(type)) ?? { type })
    const members = (entries: [string, Node | undefined][]) =>
      entries.flatMap(([key, member]) => {
        const value = this.#valueOf(member, depth - 1)
        return value === undefined ? [] : [[key, value] as const]
      })
    const items = members(
      this.#some(words('b a 10 2'), 0, 2).map(key => [key, attributes.items ?? attributes.values]),
    )
    if (attributes.type === 'array') return items.map(([, item]) => item)
    if (attributes.type === 'map') return Object.fromEntries(items)
    if (!Array.isArray(attributes.fields)) return this.#scalarOf(attributes)
    const given = members(attributes.fields.filter(isObject).map(field => [String(field.name), field.type]))
    if (given.length < attributes.fields.length && !this.#odd(5)) return undefined
    return Object.fromEntries(this.#odd(10) ? [...given.slice(1), ['extra', 1]] : this.#shuffled(given))
  }

  #scalarOf({ type, symbols, size }: Attributes): Node | undefined {
    if (type === 'null') return null
    if (type === 'boolean') return this.oneIn(2)
    if (type === 'int' || type === 'long') return this.pick(type === 'long' && this.#isOdd ? LONGS : INTS)
    if (type === 'float' || type === 'double')
      return this.#odd(10)
        ? this.pick(words('NaN -Infinity 1.50 2f .5 x'))
        : this.pick(this.#isOdd ? DOUBLES : INTS)
    if (type === 'string' || (words('bytes enum fixed').includes(String(type)) && this.#odd(3)))
      return this.pick(TEXTS)
    if (type === 'bytes' || type === 'fixed')
      return '\u00e9'.repeat(Math.min(16, Math.max(0, Number(size ?? 2))))
    return Array.isArray(symbols) ? symbols[0] : undefined
  }

  #anyValue(depth: number): Node {
    const choice = this.#random.below(depth > 0 ? 7 : 5)
    if (choice < 2) return this.pick(TEXTS)
    if (choice < 4) return this.pick(DOUBLES)
    if (choice < 5) return this.pick([null, true, false])
    const entries = this.#some(words('z é a B'), 0, 3).map(key => [key, this.#anyValue(depth - 1)] as const)
    return choice < 6 ? entries.map(([, value]) => value) : Object.fromEntries(entries)
  }

  /** Adds properties to one in `count` types or fields. */
  #annotate(attributes: Attributes, count: number): Attributes {
    if (!this.#odd(count)) return attributes
    if (this.oneIn(2)) attributes.logicalType = this.pick(LOGICAL_TYPES)
    if (attributes.logicalType === 'decimal') {
      if (!this.oneIn(8)) attributes.precision = this.pick([0, 2, 4, 5, 38, '4', '#4.0'])
      if (this.oneIn(2)) attributes.scale = this.pick([0, 0, 2, 5, -1])
    }
    for (const key of this.#some(words('connect.name avro.java.string java-class owner Z m 7'), 0, 2))
      attributes[key] = this.#anyValue(2)
    return attributes
  }

  /** Changes one of the schemas. The last one is the main schema. */
  edit(schemas: Node[]): void {
    const places = placesIn(schemas, this.oneIn(3) ? this.#random.below(schemas.length) : schemas.length - 1)
    const definitions = places.map(({ type }) => type).filter(type => isObject(type) && 'name' in type)
    if (definitions.length === 0 || this.oneIn(3)) this.#editType(this.pick(places))
    else this.#editDefinition(this.pick(definitions) as Attributes)
  }

  #editType({ type, replace }: Place): void {
    if (Array.isArray(type) && !this.oneIn(5)) {
      const rest = this.#shuffled(type)
      replace(this.pick([rest, rest.slice(1), rest[0] ?? 'null', this.#union([...type, this.#type('', 1)])]))
    } else if (PRIMITIVES.includes(String(type)) && !this.oneIn(3)) replace(this.pick(PRIMITIVES))
    else if (this.oneIn(4)) replace(this.#type('', 1))
    else if (this.oneIn(3) && isObject(type)) this.#annotate(type, 1)
    else replace(this.#union([type, this.pick(PRIMITIVES)]))
  }

  #editDefinition(type: Attributes): void {
    const choice = this.#random.below(16)
    if (choice < 2) {
      if (choice === 0) type.aliases = [this.#alias(String(type.name))]
      type.name = `${this.pick(NAMES)}2`
    } else if (choice === 2) type.namespace = this.pick(NAMESPACES)
    else if (choice === 3) type.doc = this.pick(TEXTS)
    else if (choice === 4 && this.#isOdd) this.#damage(type)
    else if (Array.isArray(type.fields)) this.#editFields(type, type.fields.filter(isObject))
    else if (!Array.isArray(type.symbols)) type.size = this.pick([1, 2, 16])
    else if (choice < 8) type.default = type.symbols.at(-1) ?? null
    else type.symbols = [...new Set([...type.symbols.slice(choice % 2), this.pick(SYMBOLS)])]
  }

  #editFields(record: Attributes, fields: Attributes[]): void {
    const unused = this.pick([...FIELDS.filter(name => !fields.some(field => field.name === name)), 'extra'])
    const field = this.pick(fields)
    const choice = field ? this.#random.below(12) : 0
    if (choice < 4) record.fields = [...fields, this.#field(unused, '', 2)]
    else if (choice < 5) record.fields = fields.filter(other => other !== field)
    else if (choice < 7) record.fields = this.#shuffled(fields)
    else if (choice < 9) {
      if (!this.oneIn(3)) field.aliases = [field.name ?? null]
      field.name = unused
    } else if (choice < 11 || !this.#isOdd) this.#setDefault(field)
    else this.#damage(field)
  }

  #damage(attributes: Attributes): void {
    const key = this.pick(KEYS)
    const names = ['a-b', '1a', 'é', 'a..b', '.a', 'a.', 'int', 'shop.int', 'a b']
    if (this.oneIn(4)) delete attributes[key]
    else if (this.oneIn(3)) attributes[key] = [this.pick(names), this.pick(['A', ...names])]
    else attributes[key] = this.oneIn(2) ? this.pick(names) : this.#anyValue(1)
  }

  source(schemas: readonly Node[]): Source {
    const style = { space: this.pick(['', '', ' ', '\n\t']), isShuffled: this.oneIn(2) }
    const dependencies = schemas.slice(0, -1).map((schema, index): Dependency => {
      // Two versions of a dependency are either the same text, or other schemas.
      return { name: `dependency${index}`, text: this.#print(schema, { space: '', isShuffled: false }) }
    })
    const text = this.#print(schemas.at(-1)!, style)
    const variants = [`/* a */${text}`, `// a\n${text} \n`, `${text} // a`, `${text}{}`, text.slice(0, -1)]
    const twice = text.replace('{', '{"doc":"first","z":1,"z":2,')
    return { text: this.#odd(25) ? this.pick([...variants, twice, twice]) : text, dependencies }
  }

  #print(node: Node, style: { space: string; isShuffled: boolean }): string {
    if (typeof node === 'string' && node.startsWith('#')) return node.slice(1)
    if (Array.isArray(node)) return `[${node.map(item => this.#print(item, style)).join(`,${style.space}`)}]`
    if (!isObject(node)) return JSON.stringify(node)
    const entries = style.isShuffled ? this.#shuffled(Object.entries(node)) : Object.entries(node)
    return `{${entries.map(([key, value]) => `${style.space}"${key}":${this.#print(value, style)}`).join()}}`
  }
}
