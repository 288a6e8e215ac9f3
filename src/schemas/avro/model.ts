/**
 * Describes a parsed Avro schema as a graph of types.
 *
 * A use of a name points to the type with this name, so a recursive schema has cycles. Nothing changes a type
 * after the parser has returned it.
 */
import type { Json, JsonObject } from '../../base/json/json-parser.ts'

export const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const

export type Type = Primitive | Collection | Union | NamedType
export type NamedType = RecordType | EnumType | FixedType

interface Annotated {
  /** The attributes to which the specification assigns no structure, such as `logicalType`. */
  readonly properties: JsonObject
}

export interface Primitive extends Annotated {
  readonly kind: (typeof PRIMITIVES)[number]
}

export interface Collection extends Annotated {
  readonly kind: 'array' | 'map'
  element: Type
}

export interface Union {
  readonly kind: 'union'
  branches: readonly Type[]
}

export interface Name {
  readonly short: string
  /** Empty for the null namespace. */
  readonly namespace: string
  readonly full: string
}

export interface Named extends Annotated {
  readonly name: Name
  readonly aliases: readonly Name[]
  readonly doc: string | undefined
}

export interface RecordType extends Named {
  readonly kind: 'record'
  /** Whether the schema calls it `error`, as Avro's protocols do. */
  readonly isError: boolean
  readonly fields: readonly Field[]
  readonly fieldsByName: ReadonlyMap<string, Field>
}

export interface Field extends Annotated {
  readonly name: string
  type: Type
  readonly doc: string | undefined
  readonly default: Json | undefined
  readonly order: string
  readonly aliases: readonly string[]
}

export interface EnumType extends Named {
  readonly kind: 'enum'
  readonly symbols: readonly string[]
  readonly ordinals: ReadonlyMap<string, number>
  readonly default: string | undefined
}

export interface FixedType extends Named {
  readonly kind: 'fixed'
  readonly size: number
}

/** The attribute that has the type of a collection's elements. */
export const ELEMENT_KEYS = { array: 'items', map: 'values' } as const

export function isNamed(type: Type): type is NamedType {
  return type.kind === 'record' || type.kind === 'enum' || type.kind === 'fixed'
}

/** Returns the name that tells the branches of a union apart. */
export function labelOf(type: Type): string {
  return isNamed(type) ? type.name.full : type.kind
}

/** Returns a name for a message. A long one is cut, so that a hundred messages stay small. */
export function quote(name: string): string {
  return `\`${name.length > 120 ? `${name.slice(0, 120)}…` : name}\``
}

/** Returns a type for a message, such as "string" or "record `shop.Order`". */
export function describe(type: Type): string {
  return isNamed(type) ? `${type.kind} ${quote(type.name.full)}` : type.kind
}
