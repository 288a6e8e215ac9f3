/**
 * Contains the functions that define message schemas. One schema describes all versions of a message:
 *
 *     topics: arrayOf({ name: string, partitions: arrayOf(int32) }).nullable(1)
 *
 * Fields are encoded in the order in which the schema lists them. Modifiers describe how a field depends on
 * the version:
 *
 * - `.since(v)` and `.until(v)`: the first and the last version that have the field
 * - `.nullable(v)`: null is allowed from version v on
 * - `.tagged(n)`: the field is a tagged field with tag n
 * - `.default(x)`: the value of the field if the message does not contain it
 *
 * A decoded message has every field, even those that its version lacks. In a message to be encoded, fields
 * with a default may be left out. Fields that the version lacks are not encoded. TypeScript infers the types
 * of messages from their schemas. `codec.ts` compiles a schema for one version.
 */
import type { Reader } from './reader.ts'
import type { RecordsPart, Writer } from './writer.ts'

/**
 * The number 2^63−1, which means "no limit" in Kafka, as the nearest JavaScript number. A field can contain
 * this number only if that is its default, or if it is an `int64OrMax`. All other int64 values must be within
 * ±(2^53−1).
 */
export const MAX_INT64 = 2 ** 63

/** Kafka's default for a uuid: 16 zero bytes. */
export const ZERO_UUID = 'AAAAAAAAAAAAAAAAAAAAAA'

/**
 * The first tag for tagged fields that Kafka's messages do not have. Kafka numbers its tags from 0. Programs
 * that do not know a tag skip the field, so Loggerhead's clients and brokers work with Kafka's.
 */
export const OWN_TAGS = 10_000

/** The first key of the APIs that only Loggerhead has. It is far from those of Kafka and of its forks. */
export const OWN_API_KEYS = 27_000

export type FieldKind =
  | 'int8'
  | 'int16'
  | 'uint16'
  | 'int32'
  | 'uint32'
  | 'int64'
  | 'float64'
  | 'bool'
  | 'string'
  | 'bytes'
  | 'records'
  | 'uuid'
  | 'array'
  | 'struct'

/** The elements of an array, already encoded in the version of their message. */
export interface EncodedArray {
  /** Number of elements. */
  readonly length: number
  /** Their bytes. Large parts are sent without a copy, so they must never change. */
  readonly parts: readonly Buffer[]
}

/** The type and the modifiers of a field. A field never changes: each modifier returns a new field. */
export class Field<Read, Write = Read, Optional extends boolean = false> {
  // These properties exist only for the type checker, not at run time.
  declare readonly read: Read
  declare readonly write: Write
  declare readonly optional: Optional

  readonly kind!: FieldKind
  /** The type of an array's elements. */
  readonly element?: AnyField
  /** The fields of a struct. */
  readonly fields?: Fields
  readonly firstVersion: number = 0
  readonly lastVersion: number = Infinity
  /** First version in which the field may be null. Infinity if the field may never be null. */
  readonly nullableFrom: number = Infinity
  readonly tag: number | undefined
  /**
   * Whether flexible versions use the compact encoding for this field. False if they use the old encoding.
   */
  readonly compact: boolean = true
  /** Value of the field if a message does not contain it. */
  readonly fallback: unknown
  /** Whether the field may be left out of a message that is encoded. */
  readonly omittable: boolean = false
  /** Whether an `EncodedArray` may stand for this array. */
  readonly takesEncoded: boolean = false
  /** Whether this int64 is a hash, of which only the low 53 bits are decoded. */
  readonly isHash: boolean = false
  /** Whether this int64 may be `MAX_INT64`, although that is not its default. */
  readonly allowsMax: boolean = false

  constructor(shape: Pick<AnyField, 'kind' | 'fallback'> & Partial<AnyField>) {
    Object.assign(this, shape)
  }

  since(version: number): Field<Read, Write, Optional> {
    return new Field({ ...this, firstVersion: version })
  }

  until(version: number): Field<Read, Write, Optional> {
    return new Field({ ...this, lastVersion: version })
  }

  nullable(sinceVersion = 0): Field<Read | null, Write | null, Optional> {
    return new Field({ ...this, nullableFrom: sinceVersion })
  }

  tagged(tag: number, sinceVersion = this.firstVersion): Field<Read, Write, true> {
    return new Field({ ...this, tag, firstVersion: sinceVersion, omittable: true })
  }

  default(value: Write): Field<Read, Write, true> {
    // A default array is frozen, because all messages without the field share it.
    return new Field({
      ...this,
      fallback: Array.isArray(value) ? Object.freeze(value) : value,
      omittable: true,
    })
  }

  /**
   * Uses the old encoding for this field even in flexible versions. So a reader can decode the field before
   * it knows the version.
   */
  neverCompact(): Field<Read, Write, Optional> {
    return new Field({ ...this, compact: false })
  }

  /** Lets the sender encode the elements of this array in advance, if there are too many for one turn. */
  orEncoded(): Field<Read, Write | EncodedArray, Optional> {
    return new Field({ ...this, takesEncoded: true })
  }
}

// biome-ignore lint/suspicious/noExplicitAny: accepts every field, and inference keeps the exact types
export type AnyField = Field<any, any, boolean>
export type Fields = Readonly<Record<string, AnyField>>

/** The type of a decoded message. */
export type Decoded<F extends Fields> = { [K in keyof F]: F[K]['read'] }
type Omittable<F extends Fields> = { [K in keyof F]: F[K]['optional'] extends true ? K : never }[keyof F]
/** The type of a message to be encoded. */
export type Encodable<F extends Fields> = {
  readonly [K in Exclude<keyof F, Omittable<F>>]: F[K]['write']
} & { readonly [K in Omittable<F>]?: F[K]['write'] }

export const int8 = new Field<number>({ kind: 'int8', fallback: 0 })
export const int16 = new Field<number>({ kind: 'int16', fallback: 0 })
export const uint16 = new Field<number>({ kind: 'uint16', fallback: 0 })
export const int32 = new Field<number>({ kind: 'int32', fallback: 0 })
export const uint32 = new Field<number>({ kind: 'uint32', fallback: 0 })
/** An int64. Values outside ±(2^53−1) are refused, never rounded. */
export const int64 = new Field<number>({ kind: 'int64', fallback: 0 })
/** An int64 that is only compared. Of a value outside ±(2^53−1), the low 53 bits are kept. */
export const hash64 = new Field<number>({ kind: 'int64', fallback: 0, isHash: true })
/** An int64 in which a client may send `MAX_INT64` for a value that it does not know. */
export const int64OrMax = new Field<number>({ kind: 'int64', fallback: 0, allowsMax: true })
export const float64 = new Field<number>({ kind: 'float64', fallback: 0 })
export const bool = new Field<boolean>({ kind: 'bool', fallback: false })
export const string = new Field<string>({ kind: 'string', fallback: '' })
/** Bytes. The decoded value is a copy, so it remains valid after the buffer of the frame is reused. */
export const bytes = new Field<Buffer>({ kind: 'bytes', fallback: Buffer.alloc(0) })
/**
 * Record batches, which are decoded as a slice of the frame. When they are encoded, large batches are not
 * copied.
 */
export const records = new Field<Buffer, RecordsPart>({ kind: 'records', fallback: Buffer.alloc(0) })
/**
 * A uuid, which has 16 bytes in a message. In JavaScript, it is a string in the form that Kafka prints: 22
 * characters of URL-safe base64.
 */
export const uuid = new Field<string>({ kind: 'uuid', fallback: ZERO_UUID })

/** Default value of arrays. It is frozen, because all messages without the array share it. */
const noElements: readonly never[] = Object.freeze([])

export function arrayOf<F extends Fields>(fields: F): Field<readonly Decoded<F>[], readonly Encodable<F>[]>
export function arrayOf<R, W, O extends boolean>(element: Field<R, W, O>): Field<readonly R[], readonly W[]>
export function arrayOf(element: AnyField | Fields): Field<readonly unknown[]> {
  return new Field({
    kind: 'array',
    element: element instanceof Field ? element : struct(element),
    fallback: noElements,
  })
}

export function struct<F extends Fields>(fields: F): Field<Decoded<F>, Encodable<F>> {
  const absent = Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, field.fallback]))
  return new Field({ kind: 'struct', fields, fallback: Object.freeze(absent) })
}

export interface Message<F extends Fields = Fields> {
  readonly name: string
  /** First and last version of the message. */
  readonly versions: readonly [number, number]
  /** First version with compact encodings and tagged fields. Infinity if no version has them. */
  readonly flexibleSince: number
  readonly fields: F
  /** Compiled decoders, indexed by version. `codec.ts` adds each decoder when it is first needed. */
  readonly decoders: ((reader: Reader) => Decoded<F>)[]
  /** Compiled encoders, indexed by version. `codec.ts` adds each encoder when it is first needed. */
  readonly encoders: ((writer: Writer, message: Encodable<F>) => void)[]
}

interface MessageSpec<F extends Fields> {
  versions: readonly [number, number]
  flexibleSince?: number
  fields: F
}

/**
 * Defines a message that is neither a request nor a response. Examples are headers, internal records, and
 * data that is nested in another message.
 */
export function message<F extends Fields>(name: string, spec: MessageSpec<F>): Message<F> {
  const { versions, flexibleSince = Infinity, fields } = spec
  return { name, versions, flexibleSince, fields, decoders: [], encoders: [] }
}

export interface Api<
  Request extends Fields = Fields,
  Response extends Fields = Fields,
  Name extends string = string,
> {
  readonly key: number
  readonly name: Name
  readonly versions: readonly [number, number]
  readonly flexibleSince: number
  readonly request: Message<Request>
  readonly response: Message<Response>
}

interface ApiSpec<Request extends Fields, Response extends Fields> {
  versions: readonly [number, number]
  flexibleSince?: number
  request: Request
  response: Response
}

/**
 * Defines an API, which consists of a request and a response. In Kafka, both have the same versions and the
 * same first flexible version.
 */
export function api<Request extends Fields, Response extends Fields, Name extends string>(
  key: number,
  name: Name,
  spec: ApiSpec<Request, Response>,
): Api<Request, Response, Name> {
  const { versions, flexibleSince = Infinity } = spec
  const common = { versions, flexibleSince }
  return {
    key,
    name,
    ...common,
    request: message(`${name}Request`, { ...common, fields: spec.request }),
    response: message(`${name}Response`, { ...common, fields: spec.response }),
  }
}

/** Returns whether only Loggerhead has this API. ApiVersions lists it only if the client asks for that. */
export function isOwnApi({ key }: AnyApi): boolean {
  return key >= OWN_API_KEYS
}

// biome-ignore lint/suspicious/noExplicitAny: `Api<Fields, Fields>` does not accept every API
export type AnyApi = Api<any, any>
// biome-ignore lint/suspicious/noExplicitAny: `Message<Fields>` does not accept every message
export type AnyMessage = Message<any>

/** The type of a request that a handler receives. */
export type RequestOf<A extends AnyApi> = Decoded<A['request']['fields']>
/** The type of a response that a handler returns. */
export type ResponseOf<A extends AnyApi> = Encodable<A['response']['fields']>
/** The type of a request that a client sends. */
export type EncodableRequestOf<A extends AnyApi> = Encodable<A['request']['fields']>
/** The type of a response that a client receives. */
export type DecodedResponseOf<A extends AnyApi> = Decoded<A['response']['fields']>

export type DecodedOf<M extends AnyMessage> = Decoded<M['fields']>
export type EncodableOf<M extends AnyMessage> = Encodable<M['fields']>

export const mayBeMax = (field: AnyField) => field.allowsMax || field.fallback === MAX_INT64

export function hasVersion(field: AnyField, version: number): boolean {
  return version >= field.firstVersion && version <= field.lastVersion
}
