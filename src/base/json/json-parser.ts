/**
 * Parses the JSON of clients: messages of Protocol Buffers, and schemas.
 *
 * Unlike `JSON.parse`, it keeps all digits of numbers and the order of all keys, and it reads several values
 * one after another. It also limits how many values there are and how deep they are nested, so that a small
 * text cannot fill the memory or the stack.
 */

export type Json = string | boolean | null | JsonNumber | readonly Json[] | JsonObject
export type JsonObject = ReadonlyMap<string, Json>

/** A number with its digits as they were sent. */
export class JsonNumber {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

export class JsonError extends Error {
  override name = 'JsonError'
}

export interface JsonParserOptions {
  /** The default is 100,000. */
  readonly valuesMax?: number
  /** The default is 1,000. */
  readonly depthMax?: number
  /** The members of one object. By default, only `valuesMax` limits them. */
  readonly membersMax?: number
  /** Whether comments as in JavaScript count as white space. Avro's schemas may have them. */
  readonly allowsComments?: boolean
  /** Whether an object may have a key twice. The last value then counts, in the place of the first. */
  readonly allowsDuplicates?: boolean
}

const SPACE = /[ \t\r\n]*/y
/** Characters of a string, up to its end or to an escape sequence. */
const PLAIN = /[^"\\\u0000-\u001f]*/y
/**
 * Escape sequences with the characters after them. Without a bound, the stack of the match would overflow.
 */
const ESCAPED = /(?:\\(?:["\\/bfnrt]|u[\dA-Fa-f]{4})[^"\\\u0000-\u001f]*){1,1000}/y
/**
 * Escapes take most of the time of a long text. This many are enough for a megabyte that consists of them.
 */
const ESCAPES_MAX = 1_100_000
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const COMMENT = /\/\/[^\r\n]*|\/\*.*?\*\//sy
const WORD = /true|false|null/y
const words: Readonly<Record<string, Json>> = { true: true, false: false, null: null }

/** Returns the one value of a text. Throws `JsonError` if the text is invalid, or goes on after the value. */
export function parseLosslessJson(text: string, options?: JsonParserOptions): Json {
  const parser = new JsonParser(text, options)
  const value = parser.next()
  if (value === undefined) throw new JsonError('unexpected EOF')
  parser.end()
  return value
}

/** Returns a value as a text without white space. Numbers keep their digits, and keys their order. */
export function printJson(value: Json): string {
  if (value === null || typeof value !== 'object') return JSON.stringify(value)
  if (value instanceof JsonNumber) return value.text
  if (isJsonArray(value)) return `[${joinWithCommas(value, printJson)}]`
  return `{${joinWithCommas(value, ([name, member]) => `${JSON.stringify(name)}:${printJson(member)}`)}}`
}

/** Returns the texts of items with commas between them. `join` would copy a nested text at every level. */
export function joinWithCommas<Item>(items: Iterable<Item>, print: (item: Item) => string): string {
  let text: string | undefined
  for (const item of items) text = text === undefined ? print(item) : `${text},${print(item)}`
  return text ?? ''
}

export function isJsonArray(value: Json | undefined): value is readonly Json[] {
  return Array.isArray(value)
}

export function isJsonObject(value: Json | undefined): value is JsonObject {
  return typeof value === 'object' && value !== null && !(value instanceof JsonNumber) && !isJsonArray(value)
}

export class JsonParser {
  readonly #text: string
  readonly #options: Required<JsonParserOptions>
  #position = 0
  #values = 0
  #escapes = 0

  constructor(text: string, options?: JsonParserOptions) {
    this.#text = text
    const defaults = {
      valuesMax: 100_000,
      depthMax: 1_000,
      membersMax: Infinity,
      allowsComments: false,
      allowsDuplicates: false,
    }
    this.#options = { ...defaults, ...options }
  }

  /** The text after the last value that was read. */
  get rest(): string {
    return this.#text.slice(this.#position)
  }

  /** Returns the next value, or undefined at the end of the text. Throws `JsonError` if it is invalid. */
  next(): Json | undefined {
    return this.#peek() === undefined ? undefined : this.#value(0)
  }

  /** Returns the next value, which must be there. It has the whole of `valuesMax` for itself. */
  value(): Json {
    this.#values = 0
    this.#escapes = 0
    return this.#value(0)
  }

  /**
   * Yields the names in the next object, so that the caller can pause within a large text. The caller must
   * read the value after each name. `null` and the end of the text count as an empty object.
   */
  *members(): Generator<string, void> {
    if (!this.#open('{', '}', 'an object')) return
    do yield this.#name()
    while (this.#skip(','))
    if (!this.#skip('}')) this.#fail('after object key:value pair')
  }

  /** Yields what `read` makes of each value in the next array. A caller that pauses then keeps no tree. */
  *elements<Element>(read: () => Element): Generator<Element, void> {
    if (!this.#open('[', ']', 'an array')) return
    do yield read()
    while (this.#skip(','))
    if (!this.#skip(']')) this.#fail('after array element')
  }

  /** Throws `JsonError` if another value follows. */
  end(): void {
    if (this.next() !== undefined) throw new JsonError('unexpected text after the JSON value')
  }

  /** Enters an object or an array, and returns whether it has contents. */
  #open(opening: string, closing: string, kind: string): boolean {
    if (this.#skip(opening)) return !this.#skip(closing)
    if (this.#peek() !== undefined && this.value() !== null) throw new JsonError(`expected ${kind}`)
    return false
  }

  #name(): string {
    if (this.#peek() !== '"') this.#fail('looking for beginning of object key string')
    const name = this.#string()
    if (!this.#skip(':')) this.#fail('after object key')
    return name
  }

  #value(depth: number): Json {
    const { valuesMax, depthMax } = this.#options
    if (++this.#values > valuesMax) throw new JsonError(`there are more than ${valuesMax} values`)
    if (depth > depthMax) throw new JsonError('exceeded max depth')
    switch (this.#peek()) {
      case '{':
        return this.#object(depth)
      case '[':
        return this.#array(depth)
      case '"':
        return this.#string()
      default: {
        const number = this.#match(NUMBER)
        if (number !== undefined) return new JsonNumber(number)
        const word = this.#match(WORD)
        if (word !== undefined) return words[word]!
        return this.#fail('looking for beginning of value')
      }
    }
  }

  #object(depth: number): JsonObject {
    const members = new Map<string, Json>()
    this.#position++
    if (this.#skip('}')) return members
    do {
      const name = this.#name()
      if (!this.#options.allowsDuplicates && members.has(name))
        throw new JsonError(`duplicate field ${JSON.stringify(name)}`)
      if (members.set(name, this.#value(depth + 1)).size > this.#options.membersMax)
        throw new JsonError(`an object has more than ${this.#options.membersMax} members`)
    } while (this.#skip(','))
    if (!this.#skip('}')) this.#fail('after object key:value pair')
    return members
  }

  #array(depth: number): readonly Json[] {
    const elements: Json[] = []
    this.#position++
    if (this.#skip(']')) return elements
    do elements.push(this.#value(depth + 1))
    while (this.#skip(','))
    if (!this.#skip(']')) this.#fail('after array element')
    return elements
  }

  #string(): string {
    const start = this.#position++
    const plain = this.#match(PLAIN)!
    if (this.#text[this.#position] === '"') {
      this.#position++
      return plain
    }
    while (this.#text[this.#position] === '\\') {
      const run = this.#match(ESCAPED)
      if (run === undefined) break
      for (let at = run.indexOf('\\'); at >= 0; at = run.indexOf('\\', at + 2)) this.#escapes++
      if (this.#escapes > ESCAPES_MAX) throw new JsonError(`there are more than ${ESCAPES_MAX} escapes`)
    }
    if (this.#text[this.#position] !== '"') this.#fail('in string literal')
    this.#position++
    return JSON.parse(this.#text.slice(start, this.#position))
  }

  /** Returns the next character that is not white space. */
  #peek(): string | undefined {
    while (true) {
      if (this.#text.charCodeAt(this.#position) <= 0x20) this.#match(SPACE)
      const character = this.#text[this.#position]
      if (character !== '/' || !this.#options.allowsComments || !this.#match(COMMENT)) return character
    }
  }

  #skip(expected: string): boolean {
    if (this.#peek() !== expected) return false
    this.#position++
    return true
  }

  #match(pattern: RegExp): string | undefined {
    const start = this.#position
    pattern.lastIndex = start
    if (!pattern.test(this.#text)) return undefined
    this.#position = pattern.lastIndex
    return this.#text.slice(start, this.#position)
  }

  #fail(where: string): never {
    const character = this.#peek()
    if (character === undefined) throw new JsonError('unexpected EOF')
    throw new JsonError(`invalid character '${character}' ${where}`)
  }
}
