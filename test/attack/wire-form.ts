/**
 * Encodes requests according to their schemas, but without the broker's encoder. So a request can contain
 * values that the broker's encoder would refuse.
 *
 * Each encoded request has a list of the places that an attack can change: counts, lengths, null markers and
 * numbers.
 */
import {
  type AnyApi,
  type AnyField,
  type FieldKind,
  type Fields,
  hasVersion,
} from '../../src/protocol/schema.ts'
import { writeUuid } from '../../src/protocol/uuid.ts'

/**
 * The kind of value at a place in a request. `presence` is the byte that says whether a nullable struct is
 * null. `tags` is the number of tagged fields.
 */
export type SiteKind = 'count' | 'length' | 'presence' | 'tags' | 'int64' | 'float64'

export interface Site {
  readonly kind: SiteKind
  /** The path of the field, such as `topics.partitions`. */
  readonly path: string
  /** The position of the value's first byte. Position 0 is the first byte after the frame's size. */
  readonly at: number
  readonly size: number
  /**
   * Whether the value is encoded as a varint. The varint of a count or a length is the number plus one,
   * because 0 means null.
   */
  readonly isCompact: boolean
  readonly isNullable: boolean
  /**
   * The number of arrays that contain the value. If the value is the count of an array, this array is
   * included.
   */
  readonly depth: number
}

export interface Form {
  readonly api: AnyApi
  readonly version: number
  /** The header and the body, without the frame's size. */
  readonly bytes: Buffer
  readonly sites: readonly Site[]
}

/** Chooses the values for the fields of a request. The value for an int64 may be a `bigint`. */
export interface Values {
  /** Returns the number of elements in an array. */
  count(path: string): number
  isNull(path: string): boolean
  /** Returns whether the request contains the tagged field at `path`. */
  isTagged(path: string): boolean
  value(kind: FieldKind, name: string, path: string): unknown
}

export const CLIENT_ID = 'attacker'

export function formOf(
  api: AnyApi,
  version: number,
  values: Values,
  { correlationId = 1, clientId = CLIENT_ID }: { correlationId?: number; clientId?: string } = {},
): Form {
  const writer = new FormWriter(version, version >= api.flexibleSince, values)
  writer.number(2, api.key)
  writer.number(2, version)
  writer.number(4, correlationId)
  writer.number(2, Buffer.byteLength(clientId))
  writer.raw(Buffer.from(clientId))
  if (writer.isFlexible) writer.tags([], 'header')
  writer.struct(api.request.fields, '', 0)
  return { api, version, bytes: writer.bytes(), sites: writer.sites }
}

/** Returns the bytes of the request, in which `replacement` replaces one value. */
export function withSite({ bytes }: Form, { at, size }: Site, replacement: Buffer): Buffer {
  return Buffer.concat([bytes.subarray(0, at), replacement, bytes.subarray(at + size)])
}

/** Returns a frame: the size of the bytes, followed by the bytes. */
export function framed(bytes: Buffer): Buffer {
  return Buffer.concat([number(4, bytes.length), bytes])
}

export function number(size: 1 | 2 | 4, value: number): Buffer {
  const bytes = Buffer.alloc(size)
  bytes.writeIntBE(value >= 2 ** (8 * size - 1) ? value - 2 ** (8 * size) : value, 0, size)
  return bytes
}

export function varint(value: number): Buffer {
  const bytes: number[] = []
  let rest = value
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes.push((rest % 0x80) | 0x80)
  return Buffer.from([...bytes, rest])
}

class FormWriter {
  readonly isFlexible: boolean
  readonly sites: Site[] = []
  readonly #version: number
  readonly #values: Values
  readonly #parts: Buffer[] = []
  #length = 0

  constructor(version: number, isFlexible: boolean, values: Values) {
    this.#version = version
    this.isFlexible = isFlexible
    this.#values = values
  }

  bytes(): Buffer {
    return Buffer.concat(this.#parts)
  }

  raw(bytes: Buffer): void {
    this.#parts.push(bytes)
    this.#length += bytes.length
  }

  number(size: 1 | 2 | 4, value: number): void {
    this.raw(number(size, value))
  }

  struct(fields: Fields, path: string, depth: number): void {
    const tagged: [string, AnyField][] = []
    for (const [name, field] of Object.entries(fields)) {
      if (!hasVersion(field, this.#version)) continue
      const inner = path ? `${path}.${name}` : name
      if (field.tag === undefined) this.#field(field, name, inner, depth)
      else if (this.#values.isTagged(inner)) tagged.push([name, field])
    }
    if (this.isFlexible) {
      this.tags(
        tagged.sort(([, a], [, b]) => a.tag! - b.tag!),
        path,
        depth,
      )
    }
  }

  tags(tagged: readonly (readonly [string, AnyField])[], path: string, depth = 0): void {
    this.#site('tags', path, { isNullable: false, isCompact: true }, depth, varint(tagged.length))
    for (const [name, field] of tagged) {
      const inner = new FormWriter(this.#version, true, this.#values)
      inner.#field(field, name, path ? `${path}.${name}` : name, depth)
      const bytes = inner.bytes()
      this.raw(Buffer.concat([varint(field.tag!), varint(bytes.length)]))
      for (const site of inner.sites) this.sites.push({ ...site, at: site.at + this.#length })
      this.raw(bytes)
    }
  }

  #field(field: AnyField, name: string, path: string, depth: number): void {
    const isNullable = this.#version >= field.nullableFrom
    const isCompact = this.isFlexible && field.compact
    const isNull = isNullable && this.#values.isNull(path)
    switch (field.kind) {
      case 'struct':
        this.#struct(field, path, { isNullable, isNull }, depth)
        return
      case 'array': {
        const count = isNull ? -1 : this.#values.count(path)
        this.#site('count', path, { isNullable, isCompact }, depth + 1, lengthOf(count, isCompact, 4))
        for (let i = 0; i < count; i++) this.#field(field.element!, name, path, depth + 1)
        return
      }
      case 'string':
      case 'bytes':
      case 'records': {
        const size = field.kind === 'string' ? 2 : 4
        const bytes = isNull ? null : toBuffer(this.#values.value(field.kind, name, path))
        const length = lengthOf(bytes?.length ?? -1, isCompact, size)
        this.#site('length', path, { isNullable, isCompact }, depth, length)
        if (bytes) this.raw(bytes)
        return
      }
      default:
        this.#scalar(field.kind, name, path, depth)
    }
  }

  #struct(
    field: AnyField,
    path: string,
    { isNullable, isNull }: { isNullable: boolean; isNull: boolean },
    depth: number,
  ): void {
    if (isNullable) {
      const mark = isNull ? (field.tag === undefined ? 0xff : 0) : 1
      this.#site('presence', path, { isNullable, isCompact: false }, depth, Buffer.from([mark]))
    }
    if (!isNull) this.struct(field.fields!, path, depth)
  }

  #scalar(kind: FieldKind, name: string, path: string, depth: number): void {
    const value = this.#values.value(kind, name, path)
    if (kind === 'uuid') {
      const bytes = Buffer.alloc(16)
      writeUuid(bytes, 0, value as string)
      this.raw(bytes)
      return
    }
    const bytes = scalarBytes(kind, value)
    if (kind === 'int64' || kind === 'float64') {
      this.#site(kind, path, { isNullable: false, isCompact: false }, depth, bytes)
    } else {
      this.raw(bytes)
    }
  }

  #site(
    kind: SiteKind,
    path: string,
    { isNullable, isCompact }: { isNullable: boolean; isCompact: boolean },
    depth: number,
    bytes: Buffer,
  ): void {
    this.sites.push({ kind, path, at: this.#length, size: bytes.length, isCompact, isNullable, depth })
    this.raw(bytes)
  }
}

function scalarBytes(kind: FieldKind, value: unknown): Buffer {
  switch (kind) {
    case 'bool':
      return Buffer.from([value ? 1 : 0])
    case 'int8':
      return number(1, value as number)
    case 'int16':
    case 'uint16':
      return number(2, value as number)
    case 'int32':
    case 'uint32':
      return number(4, value as number)
    case 'int64': {
      const bytes = Buffer.alloc(8)
      bytes.writeBigInt64BE(BigInt(value as number | bigint))
      return bytes
    }
    case 'float64': {
      const bytes = Buffer.alloc(8)
      bytes.writeDoubleBE(value as number)
      return bytes
    }
    default:
      throw new Error(`${kind} is not a number`)
  }
}

/** Encodes a length. A length of −1 means null. */
function lengthOf(length: number, isCompact: boolean, size: 2 | 4): Buffer {
  return isCompact ? varint(length + 1) : number(size, length)
}

function toBuffer(value: unknown): Buffer {
  return Buffer.isBuffer(value) ? value : Buffer.from(value as string)
}
