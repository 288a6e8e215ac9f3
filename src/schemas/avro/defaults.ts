/**
 * Decides whether a value may be the default of a type.
 *
 * The rules are those of Avro's library for Java, which are looser than the specification: every string fits
 * an enum or a fixed, a record may have unknown fields, and any branch of a union will do.
 */
import { isJsonArray, isJsonObject, type Json, JsonNumber } from '../../base/json/json-parser.ts'
import type { SchemaBudget } from '../format.ts'
import type { AvroRecord, AvroType } from './model.ts'
import { isInt, isLong } from './numbers.ts'

/** Returns whether `value` fits `type`. Calls `onRecord` before it checks an object against a record. */
export function isValidDefault(
  type: AvroType,
  value: Json,
  budget: SchemaBudget,
  onRecord?: (record: AvroRecord) => void,
): boolean {
  const fits = (type: AvroType, value: Json | undefined, depth: number): boolean => {
    budget.spend(value instanceof JsonNumber ? 1 + (value.text.length >> 6) : 1)
    budget.requireDepth(depth)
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
        return value instanceof JsonNumber
      case 'array':
        return isJsonArray(value) && value.every(item => fits(type.element, item, depth + 1))
      case 'map':
        return isJsonObject(value) && value.values().every(item => fits(type.element, item, depth + 1))
      case 'union':
        return type.branches.some(branch => fits(branch, value, depth))
      case 'record':
        if (!isJsonObject(value)) return false
        onRecord?.(type)
        return type.fields.every(field =>
          fits(field.type, value.has(field.name) ? value.get(field.name) : field.default, depth + 1),
        )
      default:
        return typeof value === 'string'
    }
  }
  return fits(type, value, 0)
}
