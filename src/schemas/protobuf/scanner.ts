/**
 * Reads the words, strings and signs of a `.proto` text, and skips white space and comments.
 *
 * It accepts what Confluent's registry accepts, which is not quite the language of `protoc`: a word may have
 * dots and hyphens anywhere but no plus sign, `010` is ten, and an escape sequence is one UTF-16 unit.
 */
import { SchemaError } from '../format.ts'

const WORD = /[\w.-]+/y
const INTEGER = /^(?:-?\d+|0[xX][\da-fA-F]+)$/
const ESCAPE = /[xX]([\da-fA-F]{1,2})|([0-7]{1,3})|[^xX]/y
const BLANKS = /[ \t]*/y

/** The letters after a backslash, and the characters that they mean. */
export const ESCAPES: ReadonlyMap<string, string> = new Map(
  Object.entries({ a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }),
)

export function isWord(text: string): boolean {
  return /^[\w.-]+$/.test(text)
}

export class ProtoScanner {
  readonly #text: string
  #position = 0
  /** The position of the last token that was looked at. Errors name it. */
  #start = 0

  constructor(text: string) {
    this.#text = text
  }

  /** Returns the first character of the next token, or the empty string at the end. */
  peek(): string {
    for (;;) {
      this.#start = this.#position
      const char = this.#text.charAt(this.#position)
      if (char === ' ' || char === '\n' || char === '\t' || char === '\r') this.#position++
      else if (char === '/') this.#skipComment()
      else return char
    }
  }

  get position(): number {
    return this.#position
  }

  get isAtString(): boolean {
    const char = this.peek()
    return char === '"' || char === "'"
  }

  /** Reads a sign if it comes next, and returns whether it did. */
  accept(sign: string): boolean {
    if (this.peek() !== sign) return false
    this.#position++
    return true
  }

  expect(sign: string): void {
    if (!this.accept(sign)) this.#unexpected(`"${sign}"`)
  }

  /** Reads a word. `what` names it in an error. */
  word(what: string): string {
    this.peek()
    WORD.lastIndex = this.#position
    if (!WORD.test(this.#text)) this.#unexpected(what)
    this.#position = WORD.lastIndex
    return this.#text.slice(this.#start, this.#position)
  }

  keyword(keyword: string): void {
    if (this.word(`"${keyword}"`) !== keyword) this.#unexpected(`"${keyword}"`)
  }

  /** Returns the value of the next word, or of the given one, as an int32. */
  integer(word = this.word('a number')): number {
    const value = INTEGER.test(word) ? Number(word) : Number.NaN
    if ((value | 0) !== value) this.#unexpected('a 32-bit integer')
    return value | 0
  }

  /** Reads a string. Strings that follow each other are one. */
  string(): string {
    if (!this.isAtString) this.#unexpected('a quoted string')
    let value = ''
    while (this.isAtString) {
      const quote = this.#text[this.#position++]
      let start = this.#position
      for (let char = this.#text[start]; char !== quote; char = this.#text[this.#position]) {
        if (char === undefined) this.fail('the string has no closing quote')
        this.#position++
        if (char !== '\\') continue
        value += this.#text.slice(start, this.#position - 1) + this.#escape()
        start = this.#position
      }
      value += this.#text.slice(start, this.#position++)
    }
    return value
  }

  /** Refuses text after a block comment that follows a field on its line, because Confluent's parser does. */
  endLine(): void {
    if (this.#afterBlanks() !== '/' || this.#text[this.#position + 1] !== '*') return
    this.#start = this.#position
    this.#skipComment()
    if ((this.#afterBlanks() ?? '\n') !== '\n')
      this.fail('only a line feed may follow this comment; begin it with // or give it a line of its own')
  }

  /** Throws a `SchemaError` with the line and the column of the last token. */
  fail(reason: string): never {
    const lines = this.#text.slice(0, this.#start).split('\n')
    throw new SchemaError(`line ${lines.length}, column ${lines.at(-1)!.length + 1}: ${reason}`)
  }

  #unexpected(expected: string): never {
    const found = /^(?:[\w.-]+|.)/su.exec(this.#text.slice(this.#start, this.#start + 40))?.[0]
    this.fail(`expected ${expected}, but ${found ? `found ${JSON.stringify(found)}` : 'the text ends'}`)
  }

  #afterBlanks(): string | undefined {
    BLANKS.lastIndex = this.#position
    BLANKS.test(this.#text)
    this.#position = BLANKS.lastIndex
    return this.#text[this.#position]
  }

  #skipComment(): void {
    const kind = this.#text[this.#position + 1]
    if (kind !== '/' && kind !== '*') this.fail('a comment must start with // or /*')
    const end = this.#text.indexOf(kind === '/' ? '\n' : '*/', this.#position + 2)
    if (kind === '/') this.#position = end < 0 ? this.#text.length : end
    else if (end < 0) this.fail('the comment is not closed')
    else this.#position = end + 2
  }

  #escape(): string {
    ESCAPE.lastIndex = this.#position
    const [whole, hex, octal] = ESCAPE.exec(this.#text) ?? this.fail('an escape sequence is incomplete')
    this.#position += whole.length
    if (hex) return String.fromCharCode(Number.parseInt(hex, 16))
    if (octal) return String.fromCharCode(Number.parseInt(octal, 8))
    return ESCAPES.get(whole) ?? whole
  }
}
