/**
 * A map and a set for keys whose length a client chooses.
 *
 * V8 hashes a string of more than 16,383 characters by its length alone. In a plain `Map` with 3,000 such
 * keys, one lookup compares them all, which takes 25 ms. Here they are found by their SHA-256. Other keys
 * cost the same as in a plain `Map`.
 */
import { addToList } from './maps.ts'

const HASHED_LENGTH_MAX = 16_383

/** Stands for a long key in the underlying map, which hashes an object by its identity. */
class LongKey {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

export class LongKeyMap<Value, Key extends string | null = string> extends Map<Key, Value> {
  #longKeys: Map<string, LongKey> | undefined

  static grouping<Item, Key extends string | null>(items: Iterable<Item>, keyOf: (item: Item) => Key) {
    const groups = new LongKeyMap<Item[], Key>()
    for (const item of items) addToList(groups, keyOf(item), item)
    return groups
  }

  override get(key: Key): Value | undefined {
    return super.get(this.#stored(key))
  }

  override has(key: Key): boolean {
    return super.has(this.#stored(key))
  }

  override set(key: Key, value: Value): this {
    if (!isLong(key)) return super.set(key, value)
    const digest = digestOf(key)
    this.#longKeys ??= new Map()
    if (!this.#longKeys.has(digest)) this.#longKeys.set(digest, new LongKey(key))
    return super.set(this.#longKeys.get(digest) as never, value)
  }

  override getOrInsert(key: Key, value: Value): Value {
    return this.getOrInsertComputed(key, () => value)
  }

  override getOrInsertComputed(key: Key, create: (key: Key) => Value): Value {
    if (!isLong(key)) return super.getOrInsertComputed(key, create)
    if (!this.has(key)) this.set(key, create(key))
    return this.get(key)!
  }

  override delete(key: Key): boolean {
    const isDeleted = super.delete(this.#stored(key))
    if (isDeleted && isLong(key)) this.#longKeys!.delete(digestOf(key))
    return isDeleted
  }

  override clear(): void {
    super.clear()
    this.#longKeys = undefined
  }

  override keys(): MapIterator<Key> {
    return super.keys().map(textOf)
  }

  override entries(): MapIterator<[Key, Value]> {
    return super.entries().map(([key, value]) => [textOf(key), value])
  }

  override [Symbol.iterator](): MapIterator<[Key, Value]> {
    return this.entries()
  }

  override forEach(visit: (value: Value, key: Key, map: this) => void): void {
    for (const [key, value] of this) visit(value, key, this)
  }

  #stored(key: Key): Key {
    return isLong(key) ? (this.#longKeys?.get(digestOf(key)) as never) : key
  }
}

export class LongKeySet {
  readonly #members = new LongKeyMap<true>()

  get size(): number {
    return this.#members.size
  }

  has(key: string): boolean {
    return this.#members.has(key)
  }

  add(key: string): void {
    this.#members.set(key, true)
  }

  delete(key: string): boolean {
    return this.#members.delete(key)
  }

  clear(): void {
    this.#members.clear()
  }

  [Symbol.iterator](): Iterator<string> {
    return this.#members.keys()
  }
}

function isLong(key: string | null): key is string {
  return typeof key === 'string' && key.length > HASHED_LENGTH_MAX
}

function textOf<Key>(key: Key): Key {
  return key instanceof LongKey ? (key.text as Key) : key
}

/** UTF-8 would turn all lone surrogates into the same bytes. */
function digestOf(key: string): string {
  return process.getBuiltinModule('node:crypto').hash('sha256', Buffer.from(key, 'utf16le'), 'base64')
}
