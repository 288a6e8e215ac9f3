/**
 * Describes messages of Protocol Buffers, and encodes and decodes them.
 *
 *     const Point = { x: int64(1), y: int64(2), label: string(3) }
 *     decodeMessage(Point, encodeMessage(Point, { x: 5 }))   // { x: 5, y: 0, label: '' }
 *
 * - The argument of a field is its number. TypeScript derives the types of messages from their fields.
 * - A field that a message lacks has its default when it is decoded: 0, false, or nothing. Such values are
 *   not encoded, as in proto3.
 * - A message inside a message is undefined if it is missing. Unknown fields are skipped.
 * - Integers are numbers, rounded if they are beyond 2^53. Rounding keeps their order, so they still compare
 *   correctly with revisions and counts. Whatever is looked up or sent back needs all bits, and is a bigint:
 *   `id64` with a sign, and `unsignedId64` without.
 * - A message that contains itself has the inner one as `encoded` bytes, because TypeScript could not derive
 *   its type.
 */
import { type FieldBudget, ProtobufReader, WireType } from './protobuf-reader.ts'
import { ProtobufWriter } from './protobuf-writer.ts'

type Kind = 'int64' | 'id64' | 'unsignedId64' | 'bool' | 'bytes' | 'string' | 'encoded' | 'message'

/** Properties of a field that only the JSON form of a message needs. */
export interface JsonFieldOptions {
  /** Name of the field in the `.proto` file, unless it is the name here in snake_case. */
  readonly name?: string
  /** Whether the integer is a `uint32`, which is a number in JSON. Larger types are strings. */
  readonly isUint32?: boolean
  /** The names of an enum's values. */
  readonly values?: Readonly<Record<string, number>>
  /** Returns the fields of a nested message that is left encoded. */
  readonly fields?: () => ProtobufFields
}

/** A field. `Read` is the type of its decoded value, and `Write` that of a value to be encoded. */
export interface ProtobufField<Read = unknown, Write = unknown> {
  readonly number: number
  readonly kind: Kind
  readonly isRepeated: boolean
  readonly fields: ProtobufFields | undefined
  readonly json: JsonFieldOptions | undefined
  /** The encoded field for each value, if the values are shared by many messages. */
  readonly encodings?: WeakMap<object, Buffer>
  // These properties exist only for the type checker, not at run time.
  readonly read?: Read
  readonly write?: Write
}

export type ProtobufFields = Readonly<Record<string, ProtobufField>>

export type DecodedMessage<F extends ProtobufFields> = {
  readonly [K in keyof F]: F[K] extends ProtobufField<infer Read, unknown> ? Read : never
}
export type EncodableMessage<F extends ProtobufFields> = {
  readonly [K in keyof F]?: F[K] extends ProtobufField<unknown, infer Write> ? Write | undefined : never
}

const field =
  <Read, Write = Read>(kind: Kind) =>
  (number: number, json?: JsonFieldOptions): ProtobufField<Read, Write> => ({
    number,
    kind,
    isRepeated: false,
    fields: undefined,
    json,
  })

export const int64 = field<number>('int64')
export const id64 = field<bigint>('id64')
export const unsignedId64 = field<bigint>('unsignedId64')
export const bool = field<boolean>('bool')
/** The decoded value is a view of the message. */
export const bytes = field<Buffer, Uint8Array>('bytes')
export const string = field<string>('string')
/** A nested message that is left encoded; undefined if it is missing. */
export const encoded = field<Buffer | undefined, Uint8Array>('encoded')

export function message<F extends ProtobufFields>(
  number: number,
  fields: F,
  json?: JsonFieldOptions,
): ProtobufField<DecodedMessage<F> | undefined, EncodableMessage<F>> {
  return { number, kind: 'message', isRepeated: false, fields, json }
}

export function repeated<Read, Write>(
  one: ProtobufField<Read, Write>,
): ProtobufField<readonly NonNullable<Read>[], readonly Write[]> {
  const { number, kind, fields, json } = one
  return { number, kind, isRepeated: true, fields, json }
}

/**
 * Describes a field whose value is often the same object in many messages. It is encoded once, so the object
 * must not change. The value must be a message, or the elements of a repeated field.
 */
export function shared<Read, Write>(one: ProtobufField<Read, Write>): ProtobufField<Read, Write> {
  return { ...one, encodings: new WeakMap() }
}

const NO_BYTES = Buffer.alloc(0)
const NOTHING: readonly unknown[] = Object.freeze([])
const defaults: Record<Kind, unknown> = {
  int64: 0,
  id64: 0n,
  unsignedId64: 0n,
  bool: false,
  bytes: NO_BYTES,
  string: '',
  encoded: undefined,
  message: undefined,
}

/**
 * The fields of a message by number, and two functions that are generated from their names. Hot path: in code
 * that all messages share, V8 would look up every field by its name, also the many that a message lacks.
 */
interface Plan {
  readonly byNumber: readonly (NamedField | undefined)[]
  /** Returns a message that has only defaults. */
  readonly create: () => Record<string, unknown>
  readonly write: (value: unknown, writer: ProtobufWriter) => void
}

interface NamedField {
  readonly name: string
  readonly field: ProtobufField
}

const plans = new WeakMap<ProtobufFields, Plan>()

function planOf(fields: ProtobufFields): Plan {
  const known = plans.get(fields)
  if (known) return known
  const entries = Object.entries(fields).map(([name, field]) => ({ name, field }))
  const byNumber: Plan['byNumber'][number][] = []
  for (const entry of entries) byNumber[entry.field.number] = entry
  const plan = { byNumber, create: compileCreate(entries), write: compileWrite(entries) }
  plans.set(fields, plan)
  return plan
}

function compileCreate(entries: readonly NamedField[]): Plan['create'] {
  const values = entries.map(({ field }) => (field.isRepeated ? NOTHING : defaults[field.kind]))
  const properties = entries.map(({ name }, at) => `${JSON.stringify(name)}: values[${at}]`)
  return new Function('values', `return () => ({ ${properties.join(', ')} })`)(values)
}

/** The writer needs the fields from the highest number to the lowest. */
function compileWrite(entries: readonly NamedField[]): Plan['write'] {
  const backwards = entries.toSorted((a, b) => b.field.number - a.field.number)
  const statements = backwards.map(({ name, field }, at) => {
    const value = `message[${JSON.stringify(name)}]`
    const write = field.encodings ? 'writeShared' : 'writeField'
    return `value = ${value}; if (value !== undefined) ${write}(fields[${at}], value, writer)`
  })
  const source = `return (message, writer) => { let value; ${statements.join('; ')} }`
  const fields = backwards.map(({ field }) => field)
  return new Function('fields', 'writeField', 'writeShared', source)(fields, writeField, writeShared)
}

/** Returns a message as if it had been decoded: with defaults for the fields that it lacks. */
export function completeMessage<F extends ProtobufFields>(
  fields: F,
  value: Partial<DecodedMessage<F>>,
): DecodedMessage<F> {
  return Object.assign(planOf(fields).create(), value) as DecodedMessage<F>
}

/**
 * Decodes a message of a client. Throws `DecodeError` if it is invalid, or has very many fields. The
 * `encoded` parts of one request should share a `budget`.
 */
export function decodeMessage<F extends ProtobufFields>(
  fields: F,
  source: Buffer,
  budget?: FieldBudget,
): DecodedMessage<F> {
  return read(fields, new ProtobufReader(source, 0, source.length, budget), false) as DecodedMessage<F>
}

/** Decodes a message that this program has written or has asked for. It may have any number of fields. */
export function decodeStored<F extends ProtobufFields>(fields: F, source: Buffer): DecodedMessage<F> {
  return read(fields, ProtobufReader.unlimited(source), false) as DecodedMessage<F>
}

/** Like `decodeStored`, but throws `DecodeError` for an unknown field instead of skipping it. */
export function decodeKnown<F extends ProtobufFields>(fields: F, source: Buffer): DecodedMessage<F> {
  return read(fields, ProtobufReader.unlimited(source), true) as DecodedMessage<F>
}

function read(fields: ProtobufFields, reader: ProtobufReader, isStrict: boolean): Record<string, unknown> {
  const { byNumber, create } = planOf(fields)
  const decoded = create()
  while (!reader.isAtEnd) {
    const tag = reader.tag()
    const known = byNumber[tag >>> 3]
    const isPacked = known?.field.isRepeated && (tag & 7) === WireType.BYTES
    if (!known || ((tag & 7) !== wireTypeOf(known.field.kind) && !isPacked)) {
      if (isStrict) reader.refuse(tag)
      reader.skip(tag)
      continue
    }
    const { name, field } = known
    if (!field.isRepeated) decoded[name] = readValue(field, reader, isStrict)
    else {
      if (decoded[name] === NOTHING) decoded[name] = []
      readElements(field, tag, reader, decoded[name] as unknown[], isStrict)
    }
  }
  return decoded
}

/** Reads one element of a repeated field, or several integers that are packed into one field. */
function readElements(
  field: ProtobufField,
  tag: number,
  reader: ProtobufReader,
  elements: unknown[],
  isStrict: boolean,
): void {
  if ((tag & 7) === wireTypeOf(field.kind)) {
    elements.push(readValue(field, reader, isStrict))
    return
  }
  const packed = reader.message()
  while (!packed.isAtEnd) {
    packed.countField()
    elements.push(readValue(field, packed, isStrict))
  }
}

function readValue({ kind, fields }: ProtobufField, reader: ProtobufReader, isStrict: boolean): unknown {
  switch (kind) {
    case 'int64':
      return reader.integer()
    case 'id64':
      return BigInt.asIntN(64, reader.varint())
    case 'unsignedId64':
      return reader.varint()
    case 'bool':
      return reader.integer() !== 0
    case 'string':
      return reader.text()
    case 'bytes':
    case 'encoded':
      return reader.bytes()
    case 'message':
      return read(fields!, reader.message(), isStrict)
  }
}

export function encodeMessage<F extends ProtobufFields>(fields: F, value: EncodableMessage<F>): Buffer {
  const writer = new ProtobufWriter()
  planOf(fields).write(value, writer)
  return writer.finish()
}

/** Returns what precedes a nested message of some length in a field: the tag and the length. */
export function bytesHeadOf({ number }: ProtobufField, length: number): Buffer {
  const writer = new ProtobufWriter()
  writer.integer(length)
  writer.integer(number * 8 + WireType.BYTES)
  return writer.finish()
}

function writeShared(field: ProtobufField, value: unknown, writer: ProtobufWriter): void {
  writer.bytes(encodeOnce(field, field.encodings!, value))
}

function encodeOnce(field: ProtobufField, encodings: WeakMap<object, Buffer>, value: unknown): Buffer {
  const known = encodings.get(value as object)
  if (known) return known
  const writer = new ProtobufWriter()
  writeField(field, value, writer)
  const encoded = writer.finish()
  encodings.set(value as object, encoded)
  return encoded
}

function writeField(field: ProtobufField, value: unknown, writer: ProtobufWriter): void {
  if (field.isRepeated) {
    const all = value as readonly unknown[]
    for (let i = all.length - 1; i >= 0; i--) writeValue(field, all[i], writer)
  } else if (!isDefault(field.kind, value)) writeValue(field, value, writer)
}

function isDefault(kind: Kind, value: unknown): boolean {
  return kind === 'bytes' ? (value as Uint8Array).length === 0 : value === defaults[kind]
}

function writeValue({ kind, number, fields }: ProtobufField, value: unknown, writer: ProtobufWriter): void {
  const end = writer.length
  switch (kind) {
    case 'int64':
      writer.integer(value as number)
      break
    case 'id64':
    case 'unsignedId64':
      writer.varint(BigInt.asUintN(64, value as bigint))
      break
    case 'bool':
      writer.integer(Number(value))
      break
    case 'string':
      writer.text(value as string)
      break
    case 'bytes':
    case 'encoded':
      writer.bytes(value as Uint8Array)
      break
    case 'message':
      planOf(fields!).write(value, writer)
  }
  const wireType = wireTypeOf(kind)
  if (wireType === WireType.BYTES) writer.integer(writer.length - end)
  writer.integer(number * 8 + wireType)
}

function wireTypeOf(kind: Kind): number {
  const isInteger = kind === 'int64' || kind === 'id64' || kind === 'unsignedId64' || kind === 'bool'
  return isInteger ? WireType.VARINT : WireType.BYTES
}
