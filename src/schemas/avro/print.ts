/**
 * Prints a type as Confluent's registry stores it, and in two forms that serve to compare types.
 *
 * A named type is defined where the text first uses it. Attributes have a fixed order, and names are as short
 * as their namespace allows.
 */
import {
  isJsonArray,
  isJsonObject,
  type Json,
  type JsonObject,
  joinWithCommas,
  printJson,
} from '../../base/json/json-parser.ts'
import {
  type AvroField,
  type AvroName,
  type AvroNamedType,
  type AvroType,
  ELEMENT_KEYS,
  isNamedType,
  PRIMITIVES,
} from './model.ts'

/**
 * `stored` has all attributes as they were sent. `identity` sorts those whose order means nothing. `shape`
 * also leaves out docs, aliases and the defaults of enums, and defines only the outermost named type.
 */
type Form = 'stored' | 'identity' | 'shape'

const KEYWORDS = new Set([...PRIMITIVES, 'record', 'enum', 'fixed', 'array', 'map', 'union'])

/** Returns the text of a type. It only names the types in `imported`, which other schemas define. */
export function printAvro(type: AvroType, form: Form, imported: Iterable<string> = []): string {
  const text = new Printer(form, imported).type(type, '')
  // Java writes the escapes of control characters in upper case.
  return text.replace(/\\(?:\\|u00([01][a-f]))/g, (all, digits?: string) =>
    digits ? `\\u00${digits.toUpperCase()}` : all,
  )
}

/** Returns a value in which the keys of all objects are sorted. */
export function sortKeys<Value extends Json>(value: Value): Value
export function sortKeys(value: Json): Json {
  if (isJsonArray(value)) return value.map(sortKeys)
  if (!isJsonObject(value)) return value
  return new Map([...value.keys()].sort().map(key => [key, sortKeys(value.get(key)!)]))
}

class Printer {
  readonly #form: Form
  readonly #defined: Set<string>

  constructor(form: Form, imported: Iterable<string>) {
    this.#form = form
    this.#defined = new Set(imported)
  }

  type(type: AvroType, namespace: string): string {
    if (type.kind === 'union')
      return `[${joinWithCommas(type.branches, branch => this.type(branch, namespace))}]`
    if (isNamedType(type)) return this.#named(type, namespace)
    const properties = this.#properties(type.properties)
    if (type.kind !== 'array' && type.kind !== 'map')
      return properties ? `{"type":"${type.kind}"${properties}}` : `"${type.kind}"`
    const element = this.type(type.element, namespace)
    return `{"type":"${type.kind}","${ELEMENT_KEYS[type.kind]}":${element}${properties}}`
  }

  #named(type: AvroNamedType, outer: string): string {
    const { short, namespace, full } = type.name
    if (this.#defined.has(full) || (this.#form === 'shape' && this.#defined.size > 0))
      return JSON.stringify(this.#relative(type.name, outer))
    this.#defined.add(full)
    const isError = type.kind === 'record' && type.isError && this.#form === 'stored'
    let text = `{"type":"${isError ? 'error' : type.kind}","name":"${short}"`
    if (namespace !== outer) text += attribute('namespace', namespace)
    text += this.#annotation('doc', type.doc)
    if (type.kind === 'record')
      text += `,"fields":[${joinWithCommas(type.fields, field => this.#field(field, namespace))}]`
    else if (type.kind === 'fixed') text += `,"size":${type.size}`
    else text += attribute('symbols', type.symbols) + this.#annotation('default', type.default)
    const aliases = type.aliases.map(alias => this.#relative(alias, namespace))
    return `${text}${this.#properties(type.properties)}${this.#aliases(aliases)}}`
  }

  #field(field: AvroField, namespace: string): string {
    let text = `{"name":"${field.name}","type":${this.type(field.type, namespace)}`
    text += this.#annotation('doc', field.doc)
    if (field.default !== undefined) text += attribute('default', this.#ordered(field.default))
    if (field.order !== 'ascending') text += attribute('order', field.order)
    return `${text}${this.#aliases(field.aliases)}${this.#properties(field.properties)}}`
  }

  #relative(name: AvroName, namespace: string): string {
    // A stored text spells `X` of the null namespace like `X` of the current one. The other forms must not.
    if (this.#form !== 'stored') return `${name.namespace}.${name.short}`
    return name.namespace === namespace && !KEYWORDS.has(name.short) ? name.short : name.full
  }

  #annotation(key: string, value: Json | undefined): string {
    return value === undefined || this.#form === 'shape' ? '' : attribute(key, value)
  }

  #aliases(aliases: readonly string[]): string {
    if (aliases.length === 0) return ''
    return this.#annotation('aliases', this.#form === 'stored' ? aliases : aliases.toSorted())
  }

  #properties(properties: JsonObject): string {
    return properties.size === 0 ? '' : `,${printJson(this.#ordered(properties)).slice(1, -1)}`
  }

  #ordered(value: Json): Json {
    return this.#form === 'stored' ? value : sortKeys(value)
  }
}

function attribute(key: string, value: Json): string {
  return `,"${key}":${printJson(value)}`
}
