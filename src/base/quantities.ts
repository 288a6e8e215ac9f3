/**
 * Parses sizes and durations as people write them: `4GiB`, `7d`, `1h30m`. Settings and the command line share
 * these rules.
 *
 * - All sizes are powers of 1024, as in Docker and the JVM: `4G`, `4GB` and `4Gi` mean `4GiB`.
 * - `m` always means minutes, and `M` always mebibytes. So neither is accepted in the place of the other.
 */

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5 }
const AMOUNT = String.raw`(\d{1,20})(?:\.(\d{1,9}))? ?`
const SIZE = new RegExp(`^${AMOUNT}(?:([KMGTP])i?)?B?$`, 'i')
const DURATION_PART = new RegExp(`${AMOUNT}(ms|s|m|h|d)`, 'g')

/**
 * Returns the bytes of a size such as `4096`, `512MiB` or `1.5G`, or undefined if the text is not one. The
 * result may be a fraction, or too large to be exact.
 */
export function parseSize(text: string): number | undefined {
  const [, whole, fraction, prefix] = SIZE.exec(text) ?? []
  if (whole === undefined || text.endsWith('m')) return undefined
  return scaled(whole, fraction, 1024 ** (prefix ? 'KMGTP'.indexOf(prefix.toUpperCase()) + 1 : 0))
}

/**
 * Returns the milliseconds of a duration such as `90s`, `1.5h` or `1d12h`, or undefined if the text is not
 * one. The result may be a fraction, or too large to be exact.
 */
export function parseDuration(text: string): number | undefined {
  if (text === '' || text.replace(DURATION_PART, '') !== '') return undefined
  let ms = 0
  for (const [, whole, fraction, unit] of text.matchAll(DURATION_PART))
    ms += scaled(whole!, fraction, UNITS_MS[unit!]!)
  return ms
}

/** Multiplies a decimal number without the error of floating point: 1.1 hours are whole milliseconds. */
function scaled(whole: string, fraction = '', factor: number): number {
  const [product, divisor] = [BigInt(whole + fraction) * BigInt(factor), 10n ** BigInt(fraction.length)]
  return Number(product / divisor) + Number(product % divisor) / Number(divisor)
}
