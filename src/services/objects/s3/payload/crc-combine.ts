/**
 * Computes the CRC of a whole from the CRCs and sizes of its parts, without their bytes.
 *
 * A CRC is a polynomial over GF(2), and crc(A‖B) = crc(A) · x^(8·|B|) + crc(B), modulo the generator. The
 * highest bit is x⁰. Numbers are pairs of 32 bits, because bigints would take too long for 10,000 parts.
 */
import type { SchedulingGroup } from '../../../../base/scheduling/scheduling-group.ts'

interface Polynomial {
  readonly high: number
  readonly low: number
}

const GENERATORS = {
  CRC32: { high: 0, low: 0xedb88320 | 0 },
  CRC32C: { high: 0, low: 0x82f63b78 | 0 },
  CRC64NVME: { high: 0x9a6c9329 | 0, low: 0xac4bc9b5 | 0 },
}

export async function combineCrcs(
  algorithm: keyof typeof GENERATORS,
  parts: readonly { readonly size: number; readonly value: string }[],
  budget: SchedulingGroup,
): Promise<Buffer> {
  const generator = GENERATORS[algorithm]
  const isWide = generator.high !== 0
  // Row r has x^(8·d·256^r) at index d − 1. So a part costs one product for each byte of its size.
  const powers: Polynomial[][] = []
  for (let base = isWide ? { high: 1 << 23, low: 0 } : { high: 0, low: 1 << 23 }; powers.length < 5;) {
    const row = [base]
    while (row.length < 256) row.push(multiply(row.at(-1)!, base, generator))
    powers.push(row)
    base = row[255]!
  }
  let sum: Polynomial = { high: 0, low: 0 }
  for (const [index, { size, value }] of parts.entries()) {
    if (index % 256 === 0) await budget.pause()
    const crc = Buffer.from(value, 'base64')
    for (let left = size, row = 0; left > 0; left = Math.floor(left / 256), row++)
      if (left % 256 > 0) sum = multiply(sum, powers[row]![(left % 256) - 1]!, generator)
    sum = { high: isWide ? sum.high ^ crc.readInt32BE(0) : 0, low: sum.low ^ crc.readInt32BE(crc.length - 4) }
  }
  const bytes = Buffer.alloc(8)
  bytes.writeInt32BE(sum.high, 0)
  bytes.writeInt32BE(sum.low, 4)
  return isWide ? bytes : bytes.subarray(4)
}

function multiply(a: Polynomial, b: Polynomial, generator: Polynomial): Polynomial {
  let high = 0
  let low = 0
  for (let bit = 0, width = generator.high === 0 ? 32 : 64; bit < width; bit++) {
    const overflows = -(low & 1)
    const isSet = -(((bit < 32 ? a.low : a.high) >> (bit & 31)) & 1)
    low = ((low >>> 1) | (high << 31)) ^ (generator.low & overflows) ^ (b.low & isSet)
    high = (high >>> 1) ^ (generator.high & overflows) ^ (b.high & isSet)
  }
  return { high, low }
}
