/**
 * Describes a parsed Avro schema as a graph of types.
 *
 * A use of a name points to the type with this name, so a recursive schema has cycles. Nothing changes a type
 * after the parser has returned it.
 */
import type { Json, JsonObject } from '../../base/json/json-parser.ts'
import { cite } from '../format.ts'

export const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const

export type AvroType = AvroPrimitive | AvroCollection | AvroUnion | AvroNamedType
export type AvroNamedType = AvroRecord | AvroEnum | AvroFixed

interface Annotated {
  /** The attributes to which the specification assigns no structure, such as `logicalType`. */
  readonly properties: JsonObject
}

export interface AvroPrimitive extends Annotated {
  readonly kind: (typeof PRIMITIVES)[number]
}

export interface AvroCollection extends Annotated {
  readonly kind: 'array' | 'map'
  element: AvroType
}

export interface AvroUnion {
  readonly kind: 'union'
  branches: readonly AvroType[]
}

export interface AvroName {
  readonly short: string
  /** Empty for the null namespace. */
  readonly namespace: string
  readonly full: string
}

export interface AvroNamed extends Annotated {
  readonly name: AvroName
  readonly aliases: readonly AvroName[]
  readonly doc: string | undefined
}

export interface AvroRecord extends AvroNamed {
  readonly kind: 'record'
  /** Whether the schema calls it `error`, as Avro's protocols do. */
  readonly isError: boolean
  readonly fields: readonly AvroField[]
  readonly fieldsByName: ReadonlyMap<string, AvroField>
}

export interface AvroField extends Annotated {
  readonly name: string
  type: AvroType
  readonly doc: string | undefined
  readonly default: Json | undefined
  readonly order: string
  readonly aliases: readonly string[]
}

export interface AvroEnum extends AvroNamed {
  readonly kind: 'enum'
  readonly symbols: readonly string[]
  readonly ordinals: ReadonlyMap<string, number>
  readonly default: string | undefined
}

export interface AvroFixed extends AvroNamed {
  readonly kind: 'fixed'
  readonly size: number
}

/** The attribute that has the type of a collection's elements. */
export const ELEMENT_KEYS = { array: 'items', map: 'values' } as const

export function isNamedType(type: AvroType): type is AvroNamedType {
  return type.kind === 'record' || type.kind === 'enum' || type.kind === 'fixed'
}

/** Returns the name that tells the branches of a union apart. */
export function labelOf(type: AvroType): string {
  return isNamedType(type) ? type.name.full : type.kind
}

/** Returns a type for a message, such as "string" or "record `shop.Order`". */
export function describeType(type: AvroType): string {
  return isNamedType(type) ? `${type.kind} ${cite(type.name.full)}` : type.kind
}
