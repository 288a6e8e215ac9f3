/**
 * Walks a payload along its type: to check it, to make a value for a program, or to make JSON.
 *
 * The three walks accept the same payloads. Each value takes a step from the budget, also one without bytes.
 */
import { type Json, JsonNumber } from '../../base/json/json-parser.ts'
import type { JsonStyle, SchemaBudget } from '../format.ts'
import { plainBranch, wrappedBranch } from './branches.ts'
import { AvroCursor } from './cursor.ts'
import { decimalJson, padNumeral } from './decimal.ts'
import { type AvroType, labelOf } from './model.ts'
import { shortestFloat } from './numbers.ts'

export class AvroDecoder extends AvroCursor {
  readonly #budget: SchemaBudget
  readonly #isStandard: boolean

  constructor(payload: Buffer, budget: SchemaBudget, style?: JsonStyle) {
    super(payload)
    this.#isStandard = style === 'standard'
    this.#budget = budget
  }

  /** Checks a value without creating it. Hot path: the broker calls this for each record. */
  check(declared: AvroType, depth: number): void {
    const type = this.#begin(declared, depth)
    switch (type.kind) {
      case 'string':
        this.skipString()
        break
      case 'bytes':
      case 'fixed':
        this.skip(this.#sizeOf(type, declared, depth))
        break
      case 'record':
        for (const field of type.fields) {
          this.field = field
          this.check(field.type, depth + 1)
        }
        break
      case 'array':
      case 'map':
        this.blocks(() => {
          if (type.kind === 'map') this.skipString()
          this.check(type.element, depth + 1)
        })
        break
      default:
        this.#scalar(type)
    }
  }

  value(declared: AvroType, depth: number): unknown {
    const type = this.#begin(declared, depth)
    switch (type.kind) {
      case 'bytes':
      case 'fixed':
        return Buffer.from(this.bytes(this.#sizeOf(type, declared, depth)))
      case 'record': {
        const record = {}
        for (const field of type.fields) {
          this.field = field
          put(record, field.name, this.value(field.type, depth + 1))
        }
        return record
      }
      case 'array': {
        const items: unknown[] = []
        this.blocks(() => items.push(this.value(type.element, depth + 1)))
        return items
      }
      case 'map': {
        const map = {}
        this.blocks(() => put(map, this.string(), this.value(type.element, depth + 1)))
        return map
      }
      default:
        return this.#scalar(type)
    }
  }

  json(declared: AvroType, depth: number): Json {
    const type = this.#begin(declared, depth)
    const value = this.#plainJson(type, declared, depth)
    if (declared.kind !== 'union') return value
    const isClear = this.#isStandard
      ? type.kind === 'null'
      : wrappedBranch(declared, value, this.#budget) < 0 &&
        declared.branches[plainBranch(declared, value, this.#budget)] === type
    return isClear ? value : new Map([[this.#printed(labelOf(type)), value]])
  }

  #plainJson(type: AvroType, declared: AvroType, depth: number): Json {
    switch (type.kind) {
      case 'bytes':
      case 'fixed': {
        const bytes = this.bytes(this.#sizeOf(type, declared, depth))
        const decimal = this.#isStandard ? undefined : decimalJson(type, bytes)
        if (decimal) this.#budget.spend(4 + (decimal.text.length >> 3))
        return decimal ?? padNumeral(type, bytes.toString('latin1'))
      }
      case 'record': {
        const record = new Map<string, Json>()
        for (const field of type.fields) {
          this.field = field
          record.set(this.#printed(field.name), this.json(field.type, depth + 1))
        }
        return record
      }
      case 'array': {
        const items: Json[] = []
        this.blocks(() => items.push(this.json(type.element, depth + 1)))
        return items
      }
      case 'map': {
        const map = new Map<string, Json>()
        this.blocks(() => map.set(this.string(), this.json(type.element, depth + 1)))
        return map
      }
      case 'enum':
        return this.#printed(this.choice(type.symbols, 'symbol'))
      case 'float':
        this.#budget.spend(4)
        return numberJson(shortestFloat(this.float()))
      default: {
        const value = this.#scalar(type)
        return typeof value === 'number' || typeof value === 'bigint' ? numberJson(value) : value
      }
    }
  }

  /** Counts a value, and returns its type: for a union, the branch that the payload names. */
  #begin(type: AvroType, depth: number): AvroType {
    this.#budget.spend()
    this.#budget.requireDepth(depth)
    return type.kind === 'union' ? this.choice(type.branches, 'branch') : type
  }

  /** Returns the size of bytes or a fixed. Confluent's serializers omit it for the schema `"bytes"`. */
  #sizeOf(type: AvroType, declared: AvroType, depth: number): number {
    if (type.kind === 'fixed') return type.size
    return depth === 0 && declared.kind === 'bytes' ? this.remaining : this.length()
  }

  #scalar(type: AvroType): null | boolean | number | bigint | string {
    switch (type.kind) {
      case 'int':
        return this.int()
      case 'long':
        return this.long()
      case 'double':
        return this.double()
      case 'float':
        return this.float()
      case 'boolean':
        return this.boolean()
      case 'enum':
        return this.choice(type.symbols, 'symbol')
      case 'string':
        return this.string()
      default:
        return null
    }
  }

  /** Counts a name from the schema, which JSON repeats although it takes no room in the payload. */
  #printed(name: string): string {
    this.#budget.spend(name.length >> 5)
    return name
  }
}

function numberJson(value: number | bigint): Json {
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value)
  return new JsonNumber(Object.is(value, -0) ? '-0.0' : String(value))
}

/** Sets a property. An assignment to `__proto__` would set the prototype instead. */
function put(object: Record<string, unknown>, key: string, value: unknown): void {
  if (key !== '__proto__') object[key] = value
  else Object.defineProperty(object, key, { value, enumerable: true, writable: true, configurable: true })
}
