/**
 * Recognizes valid logical types, such as `decimal` and `timestamp-millis`.
 *
 * They matter only for the order of properties in a text, and for the JSON of a decimal. They change neither
 * payloads nor compatibility, and an invalid one is just a property.
 */
import type { Json } from '../../base/json/json-parser.ts'
import type { AvroType, AvroUnion } from './model.ts'
import { doubleOf, isInt } from './numbers.ts'

type Annotated = Exclude<AvroType, AvroUnion>

/** The types that each simple logical type may annotate. A number is the size of a fixed. */
const LOGICAL_TYPES = new Map<Json, readonly (string | number)[]>([
  ['big-decimal', ['bytes']],
  ['uuid', ['string', 16]],
  ['duration', [12]],
  ['date', ['int']],
  ['time-millis', ['int']],
  ['time-micros', ['long']],
  ...['millis', 'micros', 'nanos'].flatMap(unit => [
    [`timestamp-${unit}`, ['long']] as const,
    [`local-timestamp-${unit}`, ['long']] as const,
  ]),
])
/** Java ignores a logical type beside one of these properties. */
const JAVA_CLASS_KEYS = ['avro.java.string', 'java-class', 'java-key-class', 'java-element-class']

/** Returns the keys of the properties that make up the logical type, or none if there is no valid one. */
export function logicalKeys(type: Annotated): string[] {
  const name = type.properties.get('logicalType')
  if (name === undefined || JAVA_CLASS_KEYS.some(key => typeof type.properties.get(key) === 'string'))
    return []
  if (name === 'decimal') return decimalKeys(type)
  return annotates(name, type) ? ['logicalType'] : []
}

function annotates(name: Json, type: Annotated): boolean {
  // Confluent adds these two for Apache Iceberg.
  if (name === 'map' && type.kind === 'array' && type.element.kind === 'record') {
    const { fields } = type.element
    return fields.length === 2 && fields[0]!.name === 'key' && fields[1]!.name === 'value'
  }
  if (name === 'variant' && type.kind === 'record' && type.fields.length === 2)
    return ['metadata', 'value'].every(field => type.fieldsByName.get(field)?.type.kind === 'bytes')
  return LOGICAL_TYPES.get(name)?.includes(type.kind === 'fixed' ? type.size : type.kind) ?? false
}

function decimalKeys(type: Annotated): string[] {
  const { properties } = type
  const intOf = (value: Json | undefined) => (isInt(value) ? doubleOf(value) : -1)
  const precision = intOf(properties.get('precision'))
  const scale = properties.has('scale') ? intOf(properties.get('scale')) : 0
  const fits =
    type.kind === 'fixed' ? precision <= Math.log10(2) * (8 * type.size - 1) : type.kind === 'bytes'
  if (!fits || precision <= 0 || scale < 0 || scale > precision) return []
  return scale === 0 ? ['logicalType', 'precision'] : ['logicalType', 'precision', 'scale']
}
