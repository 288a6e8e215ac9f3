/**
 * Decodes strings with the Huffman code of HPACK (RFC 7541, appendix B).
 *
 * The code is canonical: among codes of the same length, those of smaller symbols come first. So the lengths
 * define it completely.
 */

/** Number of bits of each symbol's code. The symbols are the bytes, and one that marks the end. */
const lengths = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28,
  28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7,
  8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19,
  13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13,
  28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21,
  22, 23, 22, 23, 23, 24, 22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23,
  22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,
  19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25,
  25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30,
]
const LENGTH_MAX = 30
const END = 256

/** The symbols in the order of their codes. */
const symbols = lengths.map((_, symbol) => symbol).sort((a, b) => lengths[a]! - lengths[b]! || a - b)
/** For each length: the first code, the number of codes, and the position of the first one's symbol. */
const firstCode: number[] = []
const counts: number[] = []
const firstSymbol: number[] = []
for (let length = 0, code = 0, at = 0; length <= LENGTH_MAX; length++) {
  const count = lengths.filter(one => one === length).length
  firstCode.push(code)
  counts.push(count)
  firstSymbol.push(at)
  at += count
  code = (code + count) * 2
}

/** Returns the decoded string, or undefined if the bytes are invalid. */
export function decodeHuffman(encoded: Uint8Array): string | undefined {
  const decoded: number[] = []
  let code = 0
  let length = 0
  for (const byte of encoded) {
    for (let bit = 7; bit >= 0; bit--) {
      code = code * 2 + ((byte >> bit) & 1)
      length++
      const index = code - firstCode[length]!
      if (index >= counts[length]!) continue
      const symbol = symbols[firstSymbol[length]! + index]!
      if (symbol === END) return undefined
      decoded.push(symbol)
      code = 0
      length = 0
    }
  }
  // The last byte is filled with the beginning of the code that marks the end, which has only ones.
  const isFilled = length < 8 && code === 2 ** length - 1
  return isFilled ? Buffer.from(decoded).toString('latin1') : undefined
}
