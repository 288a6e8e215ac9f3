/**
 * HyperLogLog: estimates how many different values it has seen, in 8 KiB of memory for any number of values.
 *
 * Each value is hashed to 64 bits. The first bits choose one of the registers. The rank is the position of
 * the first 1 in the other bits. A register keeps the largest rank that it has seen. Half of all hashes have
 * rank 1, a quarter has rank 2, and so on. So a high rank in many registers means that there were many
 * different values.
 *
 * Invariants:
 * - A value that is added again changes nothing. The order of the values does not matter.
 * - The union of two sketches is the same sketch as if all values had been added to one.
 * - The standard error of an estimate is 1.04 / √8192, which is 1.15 %. Two of three estimates are closer.
 *
 * Sources: P. Flajolet, É. Fusy, O. Gandouet and F. Meunier, "HyperLogLog: the analysis of a near-optimal
 * cardinality estimation algorithm", 2007. The estimator is that of O. Ertl, "New cardinality estimation
 * algorithms for HyperLogLog sketches", 2017. It is accurate for small numbers too, without tables.
 */
import { murmur3 } from '../murmur3.ts'

/** Number of bits of a hash that choose the register. The paper calls it p, or b. */
const INDEX_BITS = 13
/** Number of registers, which the papers call m. */
const REGISTERS = 1 << INDEX_BITS
/** Number of the other bits, in which the first 1 is searched. */
const RANK_BITS = 64 - INDEX_BITS
/** Rank of a hash in which all these bits are 0. */
const RANK_MAX = RANK_BITS + 1
const ALPHA = 1 / (2 * Math.LN2)

/** The hash consists of two hashes with 32 bits each. Stored sketches depend on these seeds. */
const SEEDS = [0, 0x9e3779b9] as const

/** The first byte of a stored sketch. */
const Form = { FEW_REGISTERS: 1, ALL_REGISTERS: 2 } as const
/** Size of a register that is stored with its number. */
const ENTRY_BYTES = 3

/** The bytes of a sketch without values. */
export const EMPTY_SKETCH: Buffer = Buffer.of(Form.FEW_REGISTERS)

export class HyperLogLog {
  readonly #registers = new Uint8Array(REGISTERS)

  /** Adds the value that consists of the bytes from `start` up to `end`. */
  add(bytes: Uint8Array, start = 0, end = bytes.length): void {
    const first = murmur3(bytes, start, end, SEEDS[0])
    const rest = first << INDEX_BITS
    const rank =
      rest === 0
        ? 32 - INDEX_BITS + Math.clz32(murmur3(bytes, start, end, SEEDS[1])) + 1
        : Math.clz32(rest) + 1
    const index = first >>> (32 - INDEX_BITS)
    if (rank > this.#registers[index]!) this.#registers[index] = rank
  }

  /** Adds all values of another sketch. */
  merge(other: HyperLogLog): void {
    for (let index = 0; index < REGISTERS; index++) this.#raise(index, other.#registers[index]!)
  }

  /** Estimates the number of different values. */
  estimate(): number {
    const counts = new Array<number>(RANK_MAX + 1).fill(0)
    for (const rank of this.#registers) counts[rank]!++
    let sum = REGISTERS * tau(1 - counts[RANK_MAX]! / REGISTERS)
    for (let rank = RANK_BITS; rank >= 1; rank--) sum = (sum + counts[rank]!) / 2
    sum += REGISTERS * sigma(counts[0]! / REGISTERS)
    return Math.round((ALPHA * REGISTERS * REGISTERS) / sum)
  }

  /** Returns the sketch as bytes. They are few if it has seen few values. */
  toBytes(): Buffer {
    const used = this.#registers.reduce((count, rank) => count + Number(rank > 0), 0)
    if (used * ENTRY_BYTES >= REGISTERS) return Buffer.from([Form.ALL_REGISTERS, ...this.#registers])
    const bytes = Buffer.allocUnsafeSlow(1 + used * ENTRY_BYTES)
    let at = bytes.writeUInt8(Form.FEW_REGISTERS)
    for (const [index, rank] of this.#registers.entries())
      if (rank > 0) at = bytes.writeUInt8(rank, bytes.writeUInt16BE(index, at))
    return bytes
  }

  /** Adds all values of a sketch that `toBytes` has returned. Throws a RangeError for any other bytes. */
  mergeBytes(bytes: Buffer): void {
    const body = bytes.subarray(1)
    if (bytes[0] === Form.ALL_REGISTERS && body.length === REGISTERS) {
      for (const [index, rank] of body.entries()) this.#raise(index, rank)
    } else if (bytes[0] === Form.FEW_REGISTERS && body.length % ENTRY_BYTES === 0) {
      for (let at = 0; at < body.length; at += ENTRY_BYTES) this.#raise(body.readUInt16BE(at), body[at + 2]!)
    } else throw new RangeError('these bytes are not a sketch')
  }

  #raise(index: number, rank: number): void {
    if (index >= REGISTERS || rank > RANK_MAX)
      throw new RangeError(`register ${index} cannot have rank ${rank}`)
    if (rank > this.#registers[index]!) this.#registers[index] = rank
  }
}

/** Corrects the estimate for registers that no value has reached. `share` is their share. */
function sigma(share: number): number {
  if (share === 1) return Number.POSITIVE_INFINITY
  let power = share
  let factor = 1
  let sum = share
  for (let before = -1; sum !== before; factor *= 2) {
    before = sum
    power *= power
    sum += power * factor
  }
  return sum
}

/** Corrects the estimate for registers with the highest rank. `share` is the share of all others. */
function tau(share: number): number {
  if (share === 0 || share === 1) return 0
  let root = share
  let factor = 1
  let sum = 1 - share
  for (let before = -1; sum !== before;) {
    before = sum
    root = Math.sqrt(root)
    factor /= 2
    sum -= (1 - root) ** 2 * factor
  }
  return sum / 3
}
