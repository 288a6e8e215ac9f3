/**
 * Declares the methods that brokers call on each other. Each feature declares its own, and
 * docs/internals/peer-calls.md shows how.
 *
 * Invariant: a released method keeps its name, because the name's checksum identifies it on the wire.
 */
import { crc32cByTable } from '../base/crc32c.ts'
import { packJson, unpackJson } from '../base/json/json-frame.ts'
import { decode, encode } from './codec.ts'
import { type Decoded, type Encodable, type Fields, message } from './schema.ts'
import type { RecordsPart } from './writer.ts'

export interface PeerCodec<Value> {
  /** The bytes may be views of the value. They are not read after the call has settled. */
  encode(value: Value): RecordsPart
  /** The value may keep views of these bytes. */
  decode(bytes: Buffer): Value
}

/** Carries a feature's own class of errors to the caller, as JSON. */
export interface PeerErrorCodec<Json = unknown> {
  /** Returns undefined for an error of any other class. */
  encode(error: unknown): Json | undefined
  decode(json: Json): Error
}

/** Whether a call may be repeated although it may have been applied. A read-only one applies nothing. */
export type Idempotency = 'none' | 'idempotent' | 'read-only'

export interface PeerMethodOptions<Input, Output> {
  /** Both codecs default to `jsonCodec()`. */
  readonly input: PeerCodec<Input>
  readonly output: PeerCodec<Output>
  readonly errors?: PeerErrorCodec
  /** The default is `none`. */
  readonly idempotency: Idempotency
  /** Whether a call to the same broker uses the codecs too. Otherwise both sides share the values. */
  readonly alwaysEncodes?: boolean
  /** Whether the handler needs the buffers of its input only until it settles. This saves their copy. */
  readonly borrowsInput?: boolean
}

export interface PeerMethod<Input = unknown, Output = unknown> extends PeerMethodOptions<Input, Output> {
  readonly name: string
  readonly id: number
  /** Tells the receiver which feature to load, even if it has not seen the declaration yet. */
  readonly featureId: number
}

export interface PartitionAddress {
  readonly topicId: string
  readonly index: number
}

/**
 * Declares a method. Its name begins with that of its feature or service.
 *
 * @example
 * const count = peerMethod<{ user: string }, number>('guestbook.count', { idempotency: 'read-only' })
 */
export function peerMethod<Input = void, Output = void>(
  name: `${string}.${string}`,
  options: Partial<PeerMethodOptions<Input, Output>> = {},
): PeerMethod<Input, Output> {
  const ids = { id: checksumOf(name), featureId: peerFeatureIdOf(name.slice(0, name.indexOf('.'))) }
  return { name, ...ids, input: jsonCodec(), output: jsonCodec(), idempotency: 'none', ...options }
}

export function peerFeatureIdOf(feature: string): number {
  return checksumOf(feature) & 0xffff
}

function checksumOf(name: string): number {
  const bytes = Buffer.from(name)
  return crc32cByTable(bytes, 0, bytes.length)
}

/** For values that are encoded already, such as record batches. */
export const bytesCodec: PeerCodec<Buffer> = { encode: bytes => bytes, decode: bytes => bytes }

/** Encodes an object in Kafka's flexible format, to which a later version can add tagged fields. */
export function schemaCodec<F extends Fields>(fields: F): PeerCodec<Decoded<F>> {
  const schema = message('PeerCall', { versions: [0, 0], flexibleSince: 0, fields })
  return {
    encode: value => encode(schema, 0, value as Encodable<F>),
    decode: bytes => decode(schema, 0, bytes),
  }
}

const NO_BYTES = Buffer.alloc(0)

/** Encodes any JSON, or undefined. An object may have a `Buffer` in one property, which follows unchanged. */
export function jsonCodec<Value>(bytesProperty = 'payload'): PeerCodec<Value> {
  return {
    encode(value) {
      if (value === undefined) return NO_BYTES
      const payload = (value as Record<string, unknown> | null)?.[bytesProperty]
      if (!Buffer.isBuffer(payload)) return packJson([value])
      return [packJson([{ ...value, [bytesProperty]: undefined }, 1]), payload]
    },
    decode(bytes) {
      if (bytes.length === 0) return undefined
      const { json, payload } = unpackJson(bytes)
      const [value, hasPayload] = JSON.parse(json)
      if (hasPayload) value[bytesProperty] = payload
      return value
    },
  }
}
