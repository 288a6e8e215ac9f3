/**
 * Decides which branch of a union a value in JSON means.
 *
 * An object whose only key is the name of a branch means that branch, as in Avro's JSON encoding. Any other
 * value means the first branch that it fits. Only the outermost level of the value counts, so that nested
 * unions need no backtracking. The encoder and the decoder share this rule.
 */
import { isJsonArray, isJsonObject, type Json, JsonNumber } from '../../base/json/json-parser.ts'
import type { SchemaBudget } from '../format.ts'
import { decimalBytes } from './decimal.ts'
import { type AvroType, type AvroUnion, labelOf } from './model.ts'
import { isInt, isLong } from './numbers.ts'

const NOT_FINITE = new Set<Json>(['NaN', 'Infinity', '-Infinity'])
/** In JSON, each byte is the character with that code. */
const BYTES = /^[\0-\xff]*$/

/** Returns the index of the branch that a value names as a wrapper, or -1. */
export function wrappedBranch(union: AvroUnion, value: Json, budget: SchemaBudget): number {
  if (!isJsonObject(value) || value.size !== 1) return -1
  budget.spend(union.branches.length >> 3)
  return union.branches.findIndex(branch => value.has(labelOf(branch)))
}

/** Returns the index of the first branch that a plain value fits, or -1. */
export function plainBranch(union: AvroUnion, value: Json, budget: SchemaBudget): number {
  const text = value instanceof JsonNumber ? value.text : value
  const steps = 1 + (typeof text === 'string' ? text.length >> 8 : 0)
  return union.branches.findIndex((branch, index) => {
    if (index > 1) budget.spend(steps)
    if (branch.kind !== 'record' || !isJsonObject(value)) return fits(branch, value)
    if (value.size > branch.fields.length) return false
    let matches = 0
    for (const field of branch.fields) {
      budget.spend()
      if (value.has(field.name)) matches++
      else if (field.default === undefined) return false
    }
    return matches === value.size
  })
}

/** Returns whether a value fits a type, without a look at its items or fields. */
export function fits(type: AvroType, value: Json): boolean {
  switch (type.kind) {
    case 'null':
      return value === null
    case 'boolean':
      return typeof value === 'boolean'
    case 'int':
      return isInt(value)
    case 'long':
      return isLong(value)
    case 'float':
    case 'double':
      return value instanceof JsonNumber || NOT_FINITE.has(value)
    case 'string':
      return typeof value === 'string' && value.isWellFormed()
    case 'bytes':
      return typeof value === 'string' ? BYTES.test(value) : decimalBytes(type, value) !== undefined
    case 'fixed':
      if (typeof value !== 'string') return decimalBytes(type, value) !== undefined
      return value.length === type.size && BYTES.test(value)
    case 'enum':
      return typeof value === 'string' && type.ordinals.has(value)
    case 'array':
      return isJsonArray(value)
    default:
      return isJsonObject(value)
  }
}
