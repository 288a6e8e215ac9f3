/**
 * Computes the CRC of a whole from the CRCs and sizes of its parts, without their bytes.
 *
 * A CRC is a polynomial over GF(2), and crc(A‖B) = crc(A) · x^(8·|B|) + crc(B), modulo the generator. The
 * highest bit is x⁰. Numbers are pairs of 32 bits, because bigints would take too long for 10,000 parts.
 */

type Polynomial = readonly [high: number, low: number]

const GENERATORS = {
  CRC32: [0, 0xedb88320],
  CRC32C: [0, 0x82f63b78],
  CRC64NVME: [0x9a6c9329, 0xac4bc9b5],
} as const satisfies Record<string, Polynomial>

export function combineCrcs(
  algorithm: keyof typeof GENERATORS,
  parts: readonly { readonly size: number; readonly crc: Buffer }[],
): Buffer {
  const generator = GENERATORS[algorithm]
  const isWide = generator[0] !== 0
  // Row r has x^(8·d·256^r) at index d − 1. So a part costs one product for each byte of its size.
  const powers: Polynomial[][] = []
  for (let base: Polynomial = isWide ? [1 << 23, 0] : [0, 1 << 23]; powers.length < 6; ) {
    const row: Polynomial[] = [base]
    while (row.length < 256) row.push(multiply(row.at(-1)!, base, generator))
    powers.push(row)
    base = row[255]!
  }
  let sum: Polynomial = [0, 0]
  for (const { size, crc } of parts) {
    for (let left = size, row = 0; left > 0; left = Math.floor(left / 256), row++)
      if (left % 256 > 0) sum = multiply(sum, powers[row]![(left % 256) - 1]!, generator)
    sum = [isWide ? sum[0] ^ crc.readInt32BE(0) : 0, sum[1] ^ crc.readInt32BE(crc.length - 4)]
  }
  const bytes = Buffer.alloc(8)
  bytes.writeInt32BE(sum[0], 0)
  bytes.writeInt32BE(sum[1], 4)
  return isWide ? bytes : bytes.subarray(4)
}

function multiply(a: Polynomial, b: Polynomial, generator: Polynomial): Polynomial {
  const [bHigh, bLow, generatorHigh, generatorLow] = [b[0] | 0, b[1] | 0, generator[0] | 0, generator[1] | 0]
  let high = 0
  let low = 0
  for (let word = 1; word >= (generatorHigh === 0 ? 1 : 0); word--) {
    for (let bit = 0, bits = a[word]! | 0; bit < 32; bit++, bits >>= 1) {
      const overflows = -(low & 1)
      const isSet = -(bits & 1)
      low = ((low >>> 1) | (high << 31)) ^ (generatorLow & overflows) ^ (bLow & isSet)
      high = (high >>> 1) ^ (generatorHigh & overflows) ^ (bHigh & isSet)
    }
  }
  return [high, low]
}
