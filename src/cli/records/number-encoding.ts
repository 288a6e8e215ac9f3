/**
 * The encodings of numbers in record formats: decimal digits, a fixed number of hex digits, or binary. The
 * encodings have the same names as in Redpanda's `rpk`.
 */
export interface NumberEncoding {
  /**
   * The length of every encoded number in bytes. Undefined for decimal digits, because large numbers have
   * more digits than small ones.
   */
  readonly bytes: number | undefined
  write(value: number): Buffer
  /** Decodes a number. Returns undefined if the bytes are not valid in this encoding. */
  read(bytes: Buffer): number | undefined
}

export const NUMBER_ENCODINGS =
  'ascii, hex64, hex32, hex16, hex8, hex4, big64 … big8, little64 … little8, byte'

/** Returns the encoding with this name, or undefined if the name is unknown. */
export function findNumberEncoding(name: string): NumberEncoding | undefined {
  if (name === 'ascii' || name === 'number') return decimal
  if (name === 'byte') return inBytes(1, false)
  const match = /^(hex|big|little)(64|32|16|8|4)$/.exec(name)
  if (!match) return undefined
  const bits = Number(match[2])
  if (match[1] === 'hex') return inHex(bits / 4)
  return bits === 4 ? undefined : inBytes(bits / 8, match[1] === 'little')
}

const decimal: NumberEncoding = {
  bytes: undefined,
  write: value => Buffer.from(String(value)),
  read: bytes => {
    const text = bytes.toString('latin1').trim()
    return /^-?\d{1,15}$/.test(text) ? Number(text) : undefined
  },
}

/**
 * Returns an encoding with a fixed number of hex digits. If a number needs more digits, only the lowest ones
 * are written.
 */
function inHex(digits: number): NumberEncoding {
  return {
    bytes: digits,
    write: value => Buffer.from(lowestHexDigits(value, digits)),
    read: bytes => {
      const text = bytes.toString('latin1')
      return /^[0-9a-f]+$/i.test(text) ? Number.parseInt(text, 16) : undefined
    },
  }
}

function inBytes(count: number, isLittle: boolean): NumberEncoding {
  return {
    bytes: count,
    write: value => {
      const bytes = Buffer.from(lowestHexDigits(value, count * 2), 'hex')
      return isLittle ? bytes.reverse() : bytes
    },
    read: bytes => {
      const big = isLittle ? Buffer.from(bytes).reverse() : bytes
      const value = Number(BigInt(`0x${big.toString('hex') || '0'}`))
      return Number.isSafeInteger(value) ? value : undefined
    },
  }
}

function lowestHexDigits(value: number, digits: number): string {
  return BigInt.asUintN(digits * 4, BigInt(value))
    .toString(16)
    .padStart(digits, '0')
}
