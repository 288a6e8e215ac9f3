/**
 * Reads the fields of parsed JSON, from a request or a record, as leniently as Confluent's registry does:
 * null is the same as nothing, and a number may be a text, or a text a number. Other values get status 400.
 */
import { Code, RegistryError } from './errors.ts'

export type Fields = Readonly<Record<string, unknown>>

/** Reads a value that is not null. `name` is for the error. */
export type Read<T> = (value: unknown, name: string) => T

export function optional<T>(fields: Fields, name: string, read: Read<T>): T | undefined {
  const value = fields[name]
  return value === undefined || value === null ? undefined : read(value, name)
}

export function required<T>(fields: Fields, name: string, read: Read<T>): T {
  return read(fields[name], name)
}

export const object: Read<Fields> = (value, name) =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as Fields)
    : refuse(name, 'an object')

export const text: Read<string> = (value, name) =>
  typeof value === 'object' || value === undefined ? refuse(name, 'a string') : String(value)

export const int32: Read<number> = (value, name) => {
  const number = typeof value === 'string' && /^-?\d+$/.test(value) ? Number(value) : value
  return typeof number === 'number' && number === (number | 0)
    ? number
    : refuse(name, 'a whole number of 32 bits')
}

export const flag: Read<boolean> = (value, name) =>
  value === true ||
  value === 'true' ||
  (value === false || value === 'false' ? false : refuse(name, 'true or false'))

export function word<const Word extends string>(words: readonly Word[]): Read<Word> {
  return (value, name) => words.find(word => word === value) ?? refuse(name, `one of ${words.join(', ')}`)
}

export function listOf<T>(read: Read<T>): Read<T[]> {
  return (value, name) =>
    Array.isArray(value) ? value.map(one => read(one, `each of ${name}`)) : refuse(name, 'an array')
}

/** Reads texts, and sorts them. */
export const textSet: Read<string[]> = (value, name) => [...new Set(listOf(text)(value, name))].sort()

/** Reads an object, and sorts its keys. */
export function mapOf<T>(read: Read<T>): Read<Record<string, T>> {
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
  throw new RegistryError(Code.BAD_REQUEST, `${name} must be ${wanted}`)
}
