/** Formats findings as text for the terminal, and as the generated part of docs/reference/performance.md. */
import { mustText, spread } from './figure-text.ts'
import { type Finding, ratios, verdict } from './finding.ts'
import type { Row } from './rows/row.ts'

export interface Result {
  row: Row
  findings: readonly Finding[]
  /** The reason why the row has no numbers. */
  failure?: string
}

export function resultText({ row, findings, failure }: Result): string {
  const lines = findings.map(finding => {
    const { what, unit, ours, theirs, note } = finding
    const mark = { pass: 'pass', fail: 'FAIL', '–': '    ' }[verdict(finding)]
    const ratio = theirs.length > 0 ? `  ratio ${spread(ratios(finding))}` : ''
    const sides = `ours ${spread(ours)}, Kafka ${spread(theirs)} ${unit}`
    return `  ${mark} ${what}: ${sides}${ratio}  must ${mustText(finding)}${note ? `  [${note}]` : ''}`
  })
  if (failure) lines.push(`  FAIL ${failure}`)
  return [`${row.id}: ${row.title}`, ...lines].join('\n')
}

function resultRows({ row, findings, failure }: Result): string[] {
  const lines = [`| **${row.title}** | | | | | |`]
  for (const finding of findings) {
    const { what, unit, ours, theirs, note } = finding
    const name = `${what}${unit ? `, ${unit}` : ''}${note ? ` (${note})` : ''}`
    const columns = [
      name,
      spread(ours),
      spread(theirs),
      spread(ratios(finding)),
      mustText(finding),
      verdict(finding),
    ]
    lines.push(`| ${columns.join(' | ')} |`)
  }
  if (failure) lines.push(`| ${failure} | – | – | – | – | fail |`)
  return lines
}

export function markdown(facts: readonly string[], command: string, results: readonly Result[]): string {
  return [
    `\`${command}\` on ${new Date().toISOString().slice(0, 10)}:`,
    '',
    ...facts.map(fact => `- ${fact}`),
    '',
    '| | Loggerhead | Apache Kafka | ratio | must | |',
    '| --- | --- | --- | --- | --- | --- |',
    ...results.flatMap(resultRows),
  ].join('\n')
}
