/** Helps state machines whose keys begin with a letter, and whose small values are JSON. */
import { prefixRange } from '../storage/engine/prefix-range.ts'
import type { BlobTransaction, BlobView } from './blob-log.ts'

export function hasLetter(key: Buffer, letter: string): boolean {
  return key[0] === letter.charCodeAt(0)
}

/** Returns the range of all keys with a letter. */
export function letterRange(letter: string) {
  return prefixRange(Buffer.from(letter))
}

export function parseJsonValue<Value>(value: Buffer): Value {
  return JSON.parse(value.toString())
}

export async function readJson<Value>(view: BlobView, key: Buffer): Promise<Value | undefined> {
  const value = await view.get(key)
  return value && parseJsonValue<Value>(value)
}

/**
 * Returns a function that reads one key, and parses its value only if that differs from the last one. It is
 * for a header that every request reads, and whose object nobody changes.
 */
export function memoizedJsonReader<Value>(key: Buffer): (view: BlobView) => Promise<Value | undefined> {
  let last: { readonly bytes: Buffer; readonly value: Value } | undefined
  return async view => {
    const bytes = await view.get(key)
    if (bytes && !last?.bytes.equals(bytes)) last = { bytes, value: parseJsonValue<Value>(bytes) }
    return bytes && last!.value
  }
}

export function putJson(transaction: BlobTransaction, key: Buffer, value: unknown): void {
  transaction.put(key, Buffer.from(JSON.stringify(value)))
}
