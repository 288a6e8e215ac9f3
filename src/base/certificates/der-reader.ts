/**
 * Reads ASN.1, the binary form of certificates and key stores (ITU-T X.690), with asn1js. Like OpenSSL and
 * Java, it accepts BER as well as DER. Throws a `DerError` for anything else.
 */
import { createRequire } from 'node:module'
import type * as Asn1 from 'asn1js'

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

export const DerTag = {
  BOOLEAN: 0x01,
  INTEGER: 0x02,
  BIT_STRING: 0x03,
  OCTET_STRING: 0x04,
  OBJECT_ID: 0x06,
  UTF8_STRING: 0x0c,
  UTC_TIME: 0x17,
  GENERALIZED_TIME: 0x18,
  SEQUENCE: 0x30,
  SET: 0x31,
  /** A part that is marked by its place: the first one. */
  CONTEXT_0: 0xa0,
} as const

/** Number of nested values that input from a client may have. A certificate has about a hundred. */
const VALUES_MAX = 10_000
const END_OF_CONTENTS_BYTES = 2

let library: typeof Asn1 | undefined

/** Loads the parser, which takes 40 ms. */
export function loadAsn1(): typeof Asn1 {
  library ??= createRequire(import.meta.url)('asn1js') as typeof Asn1
  return library
}

/** Returns the first value in the bytes. */
export function readDer(bytes: Buffer, valuesMax = VALUES_MAX): DerValue {
  const { fromBER } = loadAsn1()
  try {
    const { offset, result } = fromBER(bytes, { maxNodes: valuesMax, parseEmbedded: false })
    if (offset < 0) throw new Error(result.error)
    return toValue(result)
  } catch (cause) {
    throw new DerError(`the bytes cannot be read as ASN.1: ${(cause as Error).message}`, { cause })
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

/** Returns the values that a sequence or a set consists of. */
export function partsOf({ parts }: DerValue): DerValue[] {
  if (!parts) throw new DerError('a primitive value is in the place of a constructed one')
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
