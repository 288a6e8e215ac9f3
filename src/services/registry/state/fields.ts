/**
 * Reads the fields of parsed JSON, from a request or a record, as leniently as Confluent's registry does:
 * null is the same as nothing, and a number may be a text, or a text a number. Other values get status 400.
 */
import { RegistryError } from './errors.ts'

export type JsonFields = Readonly<Record<string, unknown>>

/** Reads a value that is not null. `name` is for the error. */
export type JsonFieldReader<T> = (value: unknown, name: string) => T

export function optional<T>(fields: JsonFields, name: string, read: JsonFieldReader<T>): T | undefined {
  const value = fields[name]
  return value === undefined || value === null ? undefined : read(value, name)
}

export function required<T>(fields: JsonFields, name: string, read: JsonFieldReader<T>): T {
  return read(fields[name], name)
}

export const object: JsonFieldReader<JsonFields> = (value, name) =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as JsonFields)
    : refuse(name, 'an object')

export const text: JsonFieldReader<string> = (value, name) =>
  typeof value === 'object' || value === undefined ? refuse(name, 'a string') : String(value)

export const int32: JsonFieldReader<number> = (value, name) => {
  const number = typeof value === 'string' && /^-?\d+$/.test(value) ? Number(value) : value
  return typeof number === 'number' && number === (number | 0) ? number : refuse(name, 'a 32-bit integer')
}

export const flag: JsonFieldReader<boolean> = (value, name) =>
  value === true ||
  value === 'true' ||
  (value === false || value === 'false' ? false : refuse(name, 'true or false'))

export function word<const Word extends string>(words: readonly Word[]): JsonFieldReader<Word> {
  return (value, name) => words.find(word => word === value) ?? refuse(name, `one of ${words.join(', ')}`)
}

export function listOf<T>(read: JsonFieldReader<T>): JsonFieldReader<T[]> {
  return (value, name) =>
    Array.isArray(value) ? value.map(one => read(one, `each of ${name}`)) : refuse(name, 'an array')
}

/** Reads texts, and sorts them. */
export const textSet: JsonFieldReader<string[]> = (value, name) =>
  [...new Set(listOf(text)(value, name))].sort()

/** Reads an object, and sorts its keys. */
export function mapOf<T>(read: JsonFieldReader<T>): JsonFieldReader<Record<string, T>> {
  return (value, name) =>
    Object.fromEntries(
      sortedEntries(object(value, name)).map(([key, one]) => [key, read(one, `each of ${name}`)]),
    )
}

export function sortedEntries<T>(map: Readonly<Record<string, T>> = {}): [string, T][] {
  return Object.entries(map).sort(([a], [b]) => (a < b ? -1 : 1))
}

/** Returns undefined for a text, a list or a map without content, which Confluent's JSON leaves out. */
export function unlessEmpty<T extends string | object>(value: T | undefined): T | undefined {
  return value && (typeof value === 'string' || Object.keys(value).length > 0) ? value : undefined
}

function refuse(name: string, wanted: string): never {
  throw new RegistryError('BAD_REQUEST', `${name} must be ${wanted}`)
}
