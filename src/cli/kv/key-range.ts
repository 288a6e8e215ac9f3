/** The range of keys that a command names by a key, a prefix or two ends. */

import { endOfPrefix } from '../../kv/server/items.ts'
import { badArguments } from './kv-failure.ts'

export interface EtcdctlRange {
  readonly key: Buffer
  readonly rangeEnd: Buffer
}

/** The first key. As the end of a range, it includes all keys after the start. */
const ZERO = Buffer.from([0])
const NONE = Buffer.alloc(0)

/** Returns the keys that begin with a prefix. An empty prefix is that of all keys. */
export function etcdctlPrefixRange(prefix: Buffer): EtcdctlRange {
  return { key: prefix.length === 0 ? ZERO : prefix, rangeEnd: endOfPrefix(prefix) }
}

export function keyRange(
  [key, end]: readonly Buffer[],
  { prefix = false, fromKey = false }: { prefix?: boolean; fromKey?: boolean },
): EtcdctlRange {
  if (prefix && fromKey)
    throw badArguments('`--prefix` and `--from-key` cannot be set at the same time, choose one')
  if (end !== undefined && (prefix || fromKey)) {
    throw badArguments('too many arguments, only accept one argument when `--prefix` or `--from-key` is set')
  }
  if (prefix) return etcdctlPrefixRange(key!)
  if (fromKey) return { key: key!.length === 0 ? ZERO : key!, rangeEnd: ZERO }
  return { key: key!, rangeEnd: end ?? NONE }
}
