/** The keys and values of the key-value store, as programs see them. */
import { type Bytes, isObject, requireBytes, requireInteger } from '../../base/arguments.ts'
import type { KeyValue } from '../../kv/messages.ts'
import type { EncodableMessage } from '../../protocol/protobuf/protobuf-message.ts'

/** A key with its value and metadata. */
export interface KvEntry<Text = string> {
  readonly key: Text
  readonly value: Text
  /** The revision of the last change. Revisions increase with every write. */
  readonly revision: number
  /** The revision at which the key was created. Deleting and rewriting a key creates a new one. */
  readonly createRevision: number
  /** The number of writes since the key was created, starting at 1. */
  readonly version: number
  /** The ID of the lease that the key is attached to. */
  readonly lease: bigint | undefined
}

/** A single key, or all keys with a prefix. */
export type KvKeys = Bytes | { readonly prefix: Bytes }

/** Converts the bytes of keys and values to what the program wants. */
export type KvDecoder<Text> = (bytes: Buffer) => Text

export function entryOf<Text>(
  stored: EncodableMessage<typeof KeyValue>,
  decode: KvDecoder<Text>,
): KvEntry<Text> {
  // The store returns versions with all their fields.
  const { key, value, modRevision, createRevision, version, lease } = stored as KeyValue
  return {
    key: decode(key),
    value: decode(value),
    revision: modRevision,
    createRevision,
    version,
    lease: lease === 0n ? undefined : lease,
  }
}

/** Throws unless a revision, a version or a limit is a whole number. As in etcd, it may have 63 bits. */
export function requireCount(name: string, value: number): void {
  requireInteger(name, value, 0, 2 ** 63)
}

/** Copies bytes, because the program may change its own before they are sent. */
export function copyArgument(bytes: Bytes, name: string): Buffer {
  return Buffer.from(requireBytes(bytes, name))
}

const NO_KEY = Buffer.alloc(0)
/** The end of a range that has no end, and the beginning of one that has all keys. */
const ZERO = Buffer.of(0)

/** Returns the fields by which etcd's requests name some keys. `name` is that of the argument. */
export function requestRangeOf(
  keys: KvKeys,
  name = 'key',
): { readonly key: Buffer; readonly rangeEnd: Buffer } {
  if (!isObject(keys) || !('prefix' in keys)) {
    const key = Buffer.from(requireBytes(keys, name, 'a string, a Uint8Array or an object with a prefix'))
    return { key, rangeEnd: NO_KEY }
  }
  const prefix = copyArgument(keys.prefix, 'prefix')
  const last = prefix.findLastIndex(byte => byte !== 0xff)
  if (last < 0) return { key: prefix.length === 0 ? ZERO : prefix, rangeEnd: ZERO }
  const rangeEnd = Buffer.from(prefix.subarray(0, last + 1))
  rangeEnd[last]!++
  return { key: prefix, rangeEnd }
}
