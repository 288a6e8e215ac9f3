/**
 * Defines the syntax tree of a `.proto` file. Names, numbers in options and the order within each list are as
 * they were written, because the stored text keeps them. Comments and weak imports are not part of it.
 */

export interface ProtoFile {
  syntax: 'proto2' | 'proto3' | undefined
  /** The empty string if the file has none. */
  package: string
  imports: string[]
  publicImports: string[]
  options: ProtoOption[]
  messages: ProtoMessage[]
  enums: ProtoEnum[]
  extends: ProtoExtend[]
  services: ProtoService[]
}

export interface ProtoMessage {
  kind: 'message'
  name: string
  /** One list for each statement. */
  reserved: ProtoReserved[][]
  options: ProtoOption[]
  /** The fields outside of oneofs. */
  fields: ProtoField[]
  oneofs: ProtoOneof[]
  groups: ProtoGroup[]
  extensions: { ranges: ProtoRange[]; options: ProtoOption[] }[]
  extends: ProtoExtend[]
  messages: ProtoMessage[]
  enums: ProtoEnum[]
}

export type ProtoLabel = 'optional' | 'required' | 'repeated'

export interface ProtoField {
  label: ProtoLabel | undefined
  /** The type of the keys, if the field is a map. `type` is then that of the values. */
  keyType: string | undefined
  type: string
  name: string
  number: number
  /** `default` and `json_name` are the last ones, in this order. */
  options: ProtoOption[]
}

export interface ProtoOneof {
  name: string
  options: ProtoOption[]
  fields: ProtoField[]
  groups: ProtoGroup[]
}

export interface ProtoGroup {
  label: ProtoLabel | undefined
  name: string
  number: number
  fields: ProtoField[]
}

export interface ProtoEnum {
  kind: 'enum'
  name: string
  reserved: ProtoReserved[][]
  options: ProtoOption[]
  values: { name: string; number: number; options: ProtoOption[] }[]
}

export interface ProtoExtend {
  extendee: string
  fields: ProtoField[]
}

export interface ProtoService {
  name: string
  options: ProtoOption[]
  methods: { name: string; input: MethodType; output: MethodType; options: ProtoOption[] }[]
}

export interface MethodType {
  type: string
  isStream: boolean
}

/** Numbers from `first` to `last`, both included. A single number has no `last`. */
export interface ProtoRange {
  first: number
  last: number | undefined
}

export type ProtoReserved = ProtoRange | string

/** `(a.b).c.(d) = 1` has the name `a.b`, is custom, and has the path `['c', '(d)']`. */
export interface ProtoOption {
  name: string
  isCustom: boolean
  path: string[]
  value: OptionValue
}

export type OptionValue =
  | { kind: 'string' | 'number' | 'word'; text: string }
  | { kind: 'list'; items: OptionValue[] }
  | { kind: 'message'; members: Map<string, OptionValue> }

/** The number that `max` means in a range. */
export const FIELD_NUMBER_MAX = 2 ** 29 - 1

/**
 * The scalar types, each with its family. The members of a family have the same encoding, so one can replace
 * another.
 */
export const SCALARS: ReadonlyMap<string, string> = new Map(
  [
    ['int32', 'int64', 'uint32', 'uint64', 'bool'],
    ['sint32', 'sint64'],
    ['fixed32', 'sfixed32'],
    ['fixed64', 'sfixed64'],
    ['string', 'bytes'],
    ['float'],
    ['double'],
  ].flatMap(family => family.map(type => [type, family[0]!] as const)),
)

export function isMapKey(type: string): boolean {
  return SCALARS.has(type) && type !== 'bytes' && type !== 'float' && type !== 'double'
}

/** Returns the value of the last option with a name, unless it is a list or a message. */
export function optionText(options: readonly ProtoOption[], name: string): string | undefined {
  const value = options.findLast(option => option.name === name)?.value
  return value && 'text' in value ? value.text : undefined
}

/** Returns the items of a list, or else the value as the only item. */
export function optionItemsOf(value: OptionValue | undefined): OptionValue[] {
  if (value === undefined) return []
  return value.kind === 'list' ? value.items : [value]
}

export function qualify(scope: string, name: string): string {
  return scope === '' ? name : `${scope}.${name}`
}
