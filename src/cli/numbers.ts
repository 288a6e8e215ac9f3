/** Parses whole numbers and sizes from a command line. */
import { parseSize } from '../base/quantities.ts'
import { UsageError } from './failure.ts'

/** Parses a whole number that must be at least 1. */
export function parseCount(text: string, option: string): number {
  const value = parseNonNegative(text, option)
  if (value === 0) throw new UsageError(`${option} ${text}: must be at least 1`)
  return value
}

/** Parses a whole number that must be at least 0. */
export function parseNonNegative(text: string, option: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new UsageError(`${option} ${text}: must be a whole number`)
  return Number(text)
}

/** Parses a size such as `4096` or `20GiB`, and returns its bytes. */
export function parseBytes(text: string, option: string, min = 0): number {
  const bytes = parseSize(text) ?? Number.NaN
  if (!Number.isSafeInteger(bytes))
    throw new UsageError(`${option} ${text}: must be a whole number of bytes, such as 4096, 512MiB or 20GiB`)
  if (bytes < min) throw new UsageError(`${option} ${text}: must be at least ${min}`)
  return bytes
}

/** Parses numbers separated by commas, such as partitions. */
export function parseList(text: string, option: string): number[] {
  return text.split(',').map(part => {
    if (!/^\d{1,9}$/.test(part.trim()))
      throw new UsageError(`${option} ${text}: must be whole numbers, separated by commas`)
    return Number(part)
  })
}
