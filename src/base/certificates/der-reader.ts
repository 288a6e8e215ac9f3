/**
 * Reads ASN.1, the binary form of certificates and key stores (ITU-T X.690), with asn1js. Like OpenSSL and
 * Java, it accepts BER as well as DER. Throws a `DerError` for anything else.
 */

import type * as Asn1 from 'asn1js'
import { lazyLibrary } from '../lazy-library.ts'

export class DerError extends Error {
  override name = 'DerError'
}

/** A value with its tag. The bytes are slices of the input. */
export interface DerValue {
  readonly tag: number
  readonly content: Buffer
  /** The value with its tag and its length. */
  readonly encoded: Buffer
  /** Undefined for a primitive value. */
  readonly parts: readonly DerValue[] | undefined
}

/** Number of nested values that input from a client may have. A certificate has about a hundred. */
const VALUES_MAX = 10_000
const END_OF_CONTENTS_BYTES = 2

/**
 * Loads the parser, which takes 40 ms. While brokers may run, call it before an `import()` of code that makes
 * certificates. That imports asn1js too, and Node refuses to `require` a module whose import is under way.
 */
export const loadAsn1 = lazyLibrary<typeof Asn1>('asn1js')

/** Returns the first value in the bytes. */
export function readDer(bytes: Buffer, valuesMax = VALUES_MAX): DerValue {
  const { fromBER } = loadAsn1()
  try {
    const { offset, result } = fromBER(bytes, { maxNodes: valuesMax, parseEmbedded: false })
    if (offset < 0) throw new Error(result.error)
    return toValue(result)
  } catch (cause) {
    throw new DerError(`cannot parse the data as ASN.1: ${(cause as Error).message}`, { cause })
  }
}

function toValue({ idBlock, lenBlock, valueBlock, valueBeforeDecodeView: view }: Asn1.BaseBlock): DerValue {
  const encoded = Buffer.from(view.buffer, view.byteOffset, view.length)
  const end = encoded.length - (lenBlock.isIndefiniteForm ? END_OF_CONTENTS_BYTES : 0)
  const content = encoded.subarray(idBlock.blockLength + lenBlock.blockLength, end)
  const { value } = valueBlock as { value?: unknown }
  const parts = idBlock.isConstructed && Array.isArray(value) ? value.map(toValue) : undefined
  return { tag: encoded[0]!, content, encoded, parts }
}

/** Returns a value with its tag and its length, in DER. */
export function encodeDer(tag: number, ...content: readonly Buffer[]): Buffer {
  const { OctetString } = loadAsn1()
  // Values of all types have the same frame, but for the tag in the first byte.
  return Buffer.from(new OctetString({ valueHex: Buffer.concat(content) }).toBER()).fill(tag, 0, 1)
}

/** Returns the values that a sequence or a set consists of. */
export function partsOf({ parts }: DerValue): DerValue[] {
  if (!parts) throw new DerError('expected a constructed value, but found a primitive one')
  return [...parts]
}

/** Returns the bytes of an octet string. In BER, it may come in pieces. */
export function octetsOf({ parts, content }: DerValue): Buffer {
  return parts ? Buffer.concat(parts.map(octetsOf)) : content
}

/** Returns an object identifier in its usual form, such as `2.5.4.3`. */
export function objectIdOf({ content }: DerValue): string {
  const numbers: number[] = []
  let number = 0
  for (const byte of content) {
    number = number * 128 + (byte & 0x7f)
    if (byte & 0x80) continue
    if (numbers.length > 0) numbers.push(number)
    else {
      const first = Math.min(2, Math.floor(number / 40))
      numbers.push(first, number - first * 40)
    }
    number = 0
  }
  return numbers.join('.')
}
