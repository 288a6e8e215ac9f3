/** Computes the range of all keys that begin with a certain prefix. */
import type { EngineRange } from '../engine.ts'

/**
 * Returns the range of all keys that begin with `prefix`. The range ends at the smallest key that is greater
 * than all of these keys. If all bytes of the prefix are 0xff, there is no such key, and a `RangeError` is
 * thrown.
 */
export function prefixRange(prefix: Buffer): Required<EngineRange> {
  let last = prefix.length - 1
  while (prefix[last] === 0xff) last--
  if (last < 0)
    throw new RangeError('no key follows those that begin with this prefix, since all its bytes are 0xff')
  const to = Buffer.from(prefix.subarray(0, last + 1))
  to[last]!++
  return { from: prefix, to }
}
