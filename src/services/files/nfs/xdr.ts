/**
 * Describes values in XDR (RFC 4506). One description encodes, decodes, and has the value's type.
 *
 * Invariants:
 * - A length is checked against its bound and against the input before anything is allocated.
 * - Hot path: large opaque data is never copied. It is a part of the input, or a part of the output.
 */

export interface Xdr<Value> {
  read(reader: XdrReader): Value
  write(writer: XdrWriter, value: Value): void
}

export type XdrValue<Type> = Type extends Xdr<infer Value> ? Value : never
type Fields = Readonly<Record<string, Xdr<unknown>>>

/** The input is not what its description says. */
export class XdrError extends Error {
  override name = 'XdrError'
}

const CHUNK_BYTES = 2_048
const SHORT_TEXT_MAX = 64

/** Returns the size of opaque data with its padding. */
export const padded = (bytes: number) => (bytes + 3) & ~3

export class XdrReader {
  readonly bytes: Buffer
  position = 0

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }

  word(max = 0xffff_ffff): number {
    const value = this.bytes.readUInt32BE(this.#advance(4))
    if (value > max) throw new XdrError(`${value} exceeds ${max}`)
    return value
  }

  take(length: number): Buffer {
    const start = this.#advance(padded(length))
    return this.bytes.subarray(start, start + length)
  }

  /** Reads a value after which the input must end. */
  last<Value>(type: Xdr<Value>): Value {
    const value = type.read(this)
    if (this.position < this.bytes.length) throw new XdrError('trailing bytes after the last value')
    return value
  }

  #advance(length: number): number {
    if (length > this.bytes.length - this.position) throw new XdrError('the input is truncated')
    this.position += length
    return this.position - length
  }
}

export class XdrWriter {
  readonly #parts: Buffer[] = []
  #chunk = Buffer.allocUnsafe(CHUNK_BYTES / 8)
  #used = 0

  word(value: number): void {
    if (this.#used + 4 > this.#chunk.length) this.#nextChunk()
    this.#used = this.#chunk.writeUInt32BE(value, this.#used)
  }

  put(bytes: Buffer): void {
    const padding = padded(bytes.length) - bytes.length
    if (this.#used + bytes.length + padding <= this.#chunk.length) {
      this.#chunk.set(bytes, this.#used)
      this.#used += bytes.length
    } else {
      this.#nextChunk()
      this.#parts.push(bytes)
    }
    this.#pad(padding)
  }

  /** Writes a text in Latin-1. Hot path: a short one, such as a name in a listing, needs no buffer. */
  text(text: string): void {
    if (text.length > SHORT_TEXT_MAX) {
      this.put(Buffer.from(text, 'latin1'))
      return
    }
    if (this.#used + padded(text.length) > this.#chunk.length) this.#nextChunk()
    for (let at = 0; at < text.length; at++) this.#chunk[this.#used++] = text.charCodeAt(at)
    this.#pad(padded(text.length) - text.length)
  }

  finish(): Buffer[] {
    return this.#used > 0 ? [...this.#parts, this.#chunk.subarray(0, this.#used)] : this.#parts
  }

  #pad(bytes: number): void {
    for (let left = bytes; left > 0; left--) this.#chunk[this.#used++] = 0
  }

  #nextChunk(): void {
    this.#parts.push(this.#chunk.subarray(0, this.#used))
    this.#chunk = Buffer.allocUnsafe(CHUNK_BYTES)
    this.#used = 0
  }
}

export const uint32: Xdr<number> = {
  read: reader => reader.word(),
  write: (writer, value) => writer.word(value),
}

/** A value that does not fit a number becomes 2^53. That is above every size, offset and cookie. */
export const uint64: Xdr<number> = {
  read: reader => Math.min(2 ** 53, reader.word() * 2 ** 32 + reader.word()),
  write(writer, value) {
    writer.word(Math.floor(value / 2 ** 32))
    writer.word(value >>> 0)
  },
}

export const pair: Xdr<readonly [number, number]> = {
  read: reader => [reader.word(), reader.word()],
  write(writer, value) {
    writer.word(value[0])
    writer.word(value[1])
  },
}

export const bool: Xdr<boolean> = {
  read: reader => reader.word(1) === 1,
  write: (writer, value) => writer.word(value ? 1 : 0),
}

export function fixed(length: number): Xdr<Buffer> {
  return { read: reader => reader.take(length), write: (writer, value) => writer.put(value) }
}

export function opaque(max: number): Xdr<Buffer> {
  return {
    read: reader => reader.take(reader.word(max)),
    write(writer, value) {
      writer.word(value.length)
      writer.put(value)
    },
  }
}

/** Describes bytes as a text in Latin-1, which keeps them whatever their encoding is. */
export function string(max: number): Xdr<string> {
  const bytes = opaque(max)
  return {
    read: reader => bytes.read(reader).toString('latin1'),
    write(writer, value) {
      writer.word(value.length)
      writer.text(value)
    },
  }
}

/** Describes names that have consecutive numbers. */
export function enumeration<const Name extends string>(names: readonly Name[], first = 0): Xdr<Name> {
  return {
    read(reader) {
      const name = names[reader.word() - first]
      if (name === undefined) throw new XdrError(`the value is not one of ${names}`)
      return name
    },
    write: (writer, name) => writer.word(first + names.indexOf(name)),
  }
}

export function optional<Value>(type: Xdr<Value>): Xdr<Value | undefined> {
  return {
    read: reader => (bool.read(reader) ? type.read(reader) : undefined),
    write(writer, value) {
      bool.write(writer, value !== undefined)
      if (value !== undefined) type.write(writer, value)
    },
  }
}

export function array<Value>(type: Xdr<Value>, max: number): Xdr<readonly Value[]> {
  return {
    read: reader => Array.from({ length: reader.word(max) }, () => type.read(reader)),
    write(writer, values) {
      writer.word(values.length)
      for (const value of values) type.write(writer, value)
    },
  }
}

/** Describes a linked list. Only answers have one, and the size of the input bounds it. */
export function list<Value>(type: Xdr<Value>): Xdr<readonly Value[]> {
  const link = optional(type)
  return {
    read(reader) {
      const values: Value[] = []
      while (bool.read(reader)) values.push(type.read(reader))
      return values
    },
    write(writer, values) {
      for (const value of values) link.write(writer, value)
      link.write(writer, undefined)
    },
  }
}

/** A field whose value may be undefined may be missing. */
type Struct<Values> = {
  [Key in keyof Values as undefined extends Values[Key] ? never : Key]: Values[Key]
} & {
  [Key in keyof Values as undefined extends Values[Key] ? Key : never]?: Values[Key]
}

export function struct<Types extends Fields>(
  types: Types,
): Xdr<Struct<{ [Key in keyof Types]: XdrValue<Types[Key]> }>> {
  const fields = Object.entries(types).map(([key, type]) => ({ key, type }))
  return {
    read(reader) {
      const value: Record<string, unknown> = {}
      for (const { key, type } of fields) value[key] = type.read(reader)
      return value as never
    },
    write: compileWrite(types),
  }
}

/** Hot path: in a loop that all structs share, V8 would look up each field and its `write` by name. */
function compileWrite(types: Fields): Xdr<object>['write'] {
  const calls = Object.keys(types).map((key, at) => `type${at}.write(writer, value[${JSON.stringify(key)}])`)
  const names = calls.map((_, at) => `type${at}`)
  return new Function(...names, `return (writer, value) => { ${calls.join('; ')} }`)(...Object.values(types))
}

export const nothing = struct({})

/** Describes structs of which `kind` selects one. Their numbers are consecutive. */
export function union<Arms extends Readonly<Record<string, Xdr<object>>>>(
  arms: Arms,
  first = 0,
): Xdr<{ [Kind in keyof Arms]: { kind: Kind } & XdrValue<Arms[Kind]> }[keyof Arms]> {
  const kinds = enumeration(Object.keys(arms), first)
  return {
    read(reader) {
      const kind = kinds.read(reader)
      return { kind, ...arms[kind]!.read(reader) } as never
    },
    write(writer, value) {
      kinds.write(writer, value.kind as string)
      arms[value.kind]!.write(writer, value)
    },
  }
}
