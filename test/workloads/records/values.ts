/**
 * The contents of the records. Every value is unique: `producer/number`. Dots may follow it, to make the
 * record larger. A record that deletes its key in a compacted topic has the value in a header.
 */
import type { HeaderInput } from '../../../src/protocol/record-writer.ts'

/** A record as the checker sees it. */
export interface Entry {
  readonly offset: number
  readonly value: string
}

export const uniqueValue = (producer: string, number: number) => `${producer}/${number}`
export const producerOf = (value: string) => value.slice(0, value.lastIndexOf('/'))
export const numberOf = (value: string) => Number(value.slice(value.lastIndexOf('/') + 1))

const KEYS = 5

/**
 * Returns the key of the record with a value. Each producer has its own keys. It uses five of them twice, and
 * then the next five.
 */
export function keyOfValue(value: string): string {
  const number = numberOf(value)
  return `${producerOf(value)} ${Math.floor(number / KEYS / 2)} ${number % KEYS}`
}

/** Returns whether the record deletes its key, if its topic is compacted. Some keys end this way. */
export function deletesKey(value: string): boolean {
  const number = numberOf(value)
  return number % (KEYS * 2) >= KEYS && number % 3 === 0
}

const TEXT = 'text'

/** Returns the content of a record with this text. */
export function contentOf(
  text: string,
  isCompacted: boolean,
): { value: Buffer | null; headers: HeaderInput[] } {
  const bytes = Buffer.from(text)
  if (isCompacted && deletesKey(text)) return { value: null, headers: [{ key: TEXT, value: bytes }] }
  return { value: bytes, headers: [] }
}

export function paddedValue(value: string, bytes: number): Buffer {
  return Buffer.from(`${value} `.padEnd(bytes, '.'))
}

interface Content {
  readonly value: Buffer | null
  readonly headers?: readonly HeaderInput[]
}

/** Returns the value in a record. Damaged padding stays, which makes it a value that nobody has sent. */
export function textOf({ value, headers }: Content): string {
  if (!value) return String(headers?.find(({ key }) => String(key) === TEXT)?.value)
  return value.toString('latin1', 0, / \.*$/.exec(value.toString('latin1'))?.index)
}

export function entryOf(record: Content & { readonly offset: number }): Entry {
  return { offset: record.offset, value: textOf(record) }
}
