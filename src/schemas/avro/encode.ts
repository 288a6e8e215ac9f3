/**
 * Writes a value in JSON as a payload in Avro's binary encoding.
 *
 * A missing field gets its default. An unknown field is refused, because it is most often a mistyped one.
 * Only floats and doubles are rounded.
 */
import { type Json, JsonNumber, type JsonObject, printJson } from '../../base/json/json-parser.ts'
import { cite, type SchemaBudget, SchemaError } from '../format.ts'
import { fits, plainBranch, wrappedBranch } from './branches.ts'
import { decimalBytes, digitsOf, isMistakenForBytes, unpadNumeral } from './decimal.ts'
import { isValidDefault } from './defaults.ts'
import { type AvroRecord, type AvroType, type AvroUnion, describeType, labelOf } from './model.ts'
import { doubleOf } from './numbers.ts'

const CHOICES_SHOWN = 10
const KEY: AvroType = { kind: 'string', properties: new Map() }

export function encodeAvro(type: AvroType, value: Json, budget: SchemaBudget): Buffer {
  const encoder = new Encoder(budget)
  encoder.write(type, value, false)
  // Confluent's serializers omit the length if the whole schema is `"bytes"`.
  if (type.kind === 'bytes')
    return Buffer.from(decimalBytes(type, value) ?? unpadNumeral(type, value as string), 'latin1')
  return encoder.finish()
}

class Encoder {
  readonly #budget: SchemaBudget
  readonly #path: (string | number)[] = []
  #bytes = Buffer.alloc(256)
  #length = 0

  constructor(budget: SchemaBudget) {
    this.#budget = budget
  }

  finish(): Buffer {
    return this.#bytes.subarray(0, this.#length)
  }

  /** Writes a value. One that `isDefault` comes from the schema, where unions have no wrappers. */
  write(type: AvroType, value: Json, isDefault: boolean): void {
    const text = value instanceof JsonNumber ? value.text : value
    this.#budget.spend(1 + (typeof text === 'string' ? text.length >> 5 : 0))
    this.#budget.requireDepth(this.#path.length)
    if (type.kind === 'union') this.#union(type, value, isDefault)
    else if (fits(type, value)) this.#fitting(type, value, isDefault)
    else this.#refuse(value, expectationOf(type))
  }

  #fitting(type: AvroType, value: Json, isDefault: boolean): void {
    switch (type.kind) {
      case 'boolean':
        this.#byte(value ? 1 : 0)
        break
      case 'int':
      case 'long':
        this.#long(BigInt((value as JsonNumber).text))
        break
      case 'float':
      case 'double': {
        const number = value instanceof JsonNumber ? doubleOf(value) : Number(value)
        const stored = type.kind === 'float' ? Math.fround(number) : number
        if (!isDefault && value instanceof JsonNumber && !Number.isFinite(stored))
          this.#refuse(value, `in the range of a ${type.kind}`)
        const position = this.#reserve(type.kind === 'float' ? 4 : 8)
        if (type.kind === 'float') this.#bytes.writeFloatLE(number, position)
        else this.#bytes.writeDoubleLE(number, position)
        break
      }
      case 'string':
      case 'bytes':
      case 'fixed':
        if (!isDefault && typeof value === 'string' && isMistakenForBytes(type, value))
          this.#fail(
            `is ${cite(printJson(value))}, but a string is interpreted as the raw bytes of a decimal; ` +
              `send ${expectationOf(type)}`,
          )
        this.#text(decimalBytes(type, value) ?? unpadNumeral(type, value as string), type.kind)
        break
      case 'enum':
        this.#long(BigInt(type.ordinals.get(value as string)!))
        break
      case 'record':
        this.#record(type, value as JsonObject, isDefault)
        break
      case 'array':
      case 'map': {
        const items = [...(value as JsonObject | readonly Json[]).entries()]
        if (items.length > 0) this.#long(BigInt(items.length))
        for (const [key, item] of items) {
          if (typeof key === 'string') this.write(KEY, key, isDefault)
          this.#member(key, type.element, item, isDefault)
        }
        this.#byte(0)
      }
    }
  }

  #record(type: AvroRecord, value: JsonObject, isDefault: boolean): void {
    const unknown = isDefault ? undefined : value.keys().find(key => !type.fieldsByName.has(key))
    if (unknown !== undefined)
      this.#fail(`has the field ${cite(unknown)}, which the ${describeType(type)} does not define`)
    for (const field of type.fields) {
      const given = value.get(field.name)
      if (given !== undefined) this.#member(field.name, field.type, given, isDefault)
      else if (field.default !== undefined) this.#member(field.name, field.type, field.default, true)
      else this.#fail(`is missing the field ${cite(field.name)}, which has no default`)
    }
  }

  #member(key: string | number, type: AvroType, value: Json, isDefault: boolean): void {
    this.#path.push(key)
    this.write(type, value, isDefault)
    this.#path.pop()
  }

  #union(union: AvroUnion, value: Json, isDefault: boolean): void {
    const { branches } = union
    this.#budget.spend(branches.length >> 3)
    const wrapped = isDefault ? -1 : wrappedBranch(union, value, this.#budget)
    let index = wrapped
    if (isDefault)
      index = branches.findIndex(one => fits(one, value) && isValidDefault(one, value, this.#budget))
    else if (index < 0) index = plainBranch(union, value, this.#budget)
    // If only one record is possible, its own message says more: it names the field.
    if (index < 0 && branches.filter(branch => fits(branch, value)).length === 1)
      index = branches.findIndex(branch => fits(branch, value))
    const branch = branches[index] ?? this.#refuse(value, `one of ${listOf(branches.map(labelOf))}`)
    this.#long(BigInt(index))
    this.write(branch, wrapped < 0 ? value : (value as JsonObject).get(labelOf(branch))!, isDefault)
  }

  #text(text: string, kind: 'string' | 'bytes' | 'fixed'): void {
    const encoding = kind === 'string' ? 'utf8' : 'latin1'
    const length = Buffer.byteLength(text, encoding)
    if (kind !== 'fixed') this.#long(BigInt(length))
    const position = this.#reserve(length)
    this.#bytes.write(text, position, encoding)
  }

  #long(value: bigint): void {
    let zigzag = (value << 1n) ^ (value >> 63n)
    for (; zigzag >= 0x80n; zigzag >>= 7n) this.#byte(Number(zigzag & 0x7fn) | 0x80)
    this.#byte(Number(zigzag))
  }

  #byte(byte: number): void {
    const position = this.#reserve(1)
    this.#bytes[position] = byte
  }

  /** Makes room for some bytes, which may replace the buffer, and returns their position. */
  #reserve(length: number): number {
    this.#length += length
    if (this.#length > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], 2 * this.#length)
    return this.#length - length
  }

  #refuse(value: Json, expected: string): never {
    this.#fail(`must be ${expected}, but is ${cite(printJson(value))}`)
  }

  #fail(problem: string): never {
    const path = this.#path.map(key => (typeof key === 'number' ? `[${key}]` : `.${key}`)).join('')
    throw new SchemaError(`${path ? cite(path.replace(/^\./, '')) : 'the value'} ${problem}`)
  }
}

function expectationOf(type: AvroType): string {
  if (type.kind === 'enum') return `one of ${listOf(type.symbols)}`
  if (type.kind !== 'bytes' && type.kind !== 'fixed') return `of the type ${describeType(type)}`
  const digits = digitsOf(type)
  if (digits)
    return (
      `a number with at most ${digits.precision - digits.scale} digits before the decimal point and ` +
      `${digits.scale} after it`
    )
  return `a string of ${type.kind === 'fixed' ? `${type.size} ` : ''}characters from \\u0000 to \\u00ff`
}

function listOf(names: readonly string[]): string {
  return names.slice(0, CHOICES_SHOWN).map(cite).join(', ') + (names.length > CHOICES_SHOWN ? ', …' : '')
}
