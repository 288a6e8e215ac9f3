/** Formats figures for the terminal and the documentation. */
import { type Finding, median, ratios, verdict } from './finding.ts'

export function figure(value: number): string {
  if (!Number.isFinite(value)) return '–'
  if (value >= 100) return Math.round(value).toLocaleString('en-US')
  return value >= 10 ? value.toFixed(1) : value.toFixed(2)
}

/** Returns the median, followed by the range if there are several samples. */
export function spread(samples: readonly number[]): string {
  if (samples.length === 0) return '–'
  const middle = figure(median(samples))
  if (samples.length === 1) return middle
  return `${middle} (${figure(Math.min(...samples))}–${figure(Math.max(...samples))})`
}

/**
 * Returns the ratio that the documentation shows: that of the two medians as they are printed. Goals are
 * judged by the median of the rounds' ratios instead, which a reader could not check.
 */
export function shownRatio({ ours, theirs }: Pick<Finding, 'ours' | 'theirs'>): number {
  const printed = (samples: readonly number[]) => Number(figure(median(samples)).replaceAll(',', ''))
  return printed(ours) / printed(theirs)
}

export function mustText({ must, unit }: Pick<Finding, 'must' | 'unit'>): string {
  if (!must) return '–'
  const [sign, bound] = must.atLeast === undefined ? ['≤', must.atMost!] : ['≥', must.atLeast]
  const isFraction =
    bound < 1 && !Number.isInteger(bound * 10) && Math.abs(1 / bound - Math.round(1 / bound)) < 0.01
  const number = isFraction ? `1/${Math.round(1 / bound)}` : String(bound)
  const goal = `${sign} ${number} ${{ ratio: '×', limit: '× the limit', value: unit }[must.of]}`.trimEnd()
  return must.or ? `${goal}, or ${mustText({ must: must.or, unit })}` : goal
}

export const TABLE_HEAD = '| | Loggerhead | against | ratio | must | |\n| --- | --- | --- | --- | --- | --- |'

/** Returns a row for the terminal: what was measured, both sides, the ratio, the goal and the verdict. */
export function tableRowOf(finding: Finding): string {
  const { what, unit, ours, theirs } = finding
  // The unit is in the first column already.
  const goal = mustText({ ...finding, unit: '' }).trim()
  const cells = [`${what}, ${unit}`, spread(ours), spread(theirs), spread(ratios(finding)), goal]
  return `| ${cells.join(' | ')} | ${verdict(finding)} |`
}

export const printFinding = (finding: Finding) => console.log(tableRowOf(finding))
