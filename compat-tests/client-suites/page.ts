/** Writes the generated part of the page about client compatibility, from the results and the reasons. */
import { withPart } from '../../benchmarks/document.ts'
import { countsOf, type Finding, findingsOf, type Reason } from './comparison.ts'
import type { Results, Run } from './results.ts'
import { topLevelOf } from './test-names.ts'

export const pagePath = 'docs/reference/client-compatibility.md'

interface Comparison {
  readonly client: string
  readonly kafka: Run
  readonly loggerhead: Run
  readonly findings: readonly Finding[]
}

/** Returns the page with new results. It shows a client only if its suite has run against both brokers. */
export function withResults(
  page: string,
  results: Results,
  reasons: Readonly<Record<string, readonly Reason[]>>,
): string {
  const all = Object.entries(results).flatMap(([client, { kafka, loggerhead }]) =>
    kafka && loggerhead
      ? { client, kafka, loggerhead, findings: findingsOf(kafka, loggerhead, reasons[client] ?? []) }
      : [],
  )
  const blocks = [
    summary(all),
    provenance(all),
    '### Tests that pass only on Apache Kafka',
    explained(all, one => one.kafka === 'passed'),
    '### Tests that pass only on Loggerhead',
    explained(all, one => one.loggerhead === 'passed'),
    '### Tests that pass on neither',
    explained(all, one => one.kafka !== 'passed' && one.loggerhead !== 'passed'),
    '### Tests that did not run',
    list(all.flatMap(notRun)),
  ]
  return withPart(page, 'results', `\n${blocks.join('\n\n')}\n`)
}

function summary(all: readonly Comparison[]): string {
  const rows = all.map(({ client, kafka, loggerhead }) => {
    const [theirs, ours] = [countsOf(kafka), countsOf(loggerhead)]
    const cells = [client, kafka.clientVersion, kafka.tests, theirs.skipped, theirs.passed, ours.passed]
    return `| ${cells.join(' | ')} |`
  })
  const head = '| Client | Version | Tests | Not run | Pass on Apache Kafka | Pass on Loggerhead |'
  return [head, '| --- | --- | ---: | ---: | ---: | ---: |', ...rows].join('\n')
}

function provenance(all: readonly Comparison[]): string {
  const describe = (name: string, runs: readonly Run[]) => {
    const distinct = (values: string[]) => [...new Set(values)].toSorted().join(' and ')
    const retried = runs.reduce((sum, run) => sum + new Set(run.passedOnRetry.map(topLevelOf)).size, 0)
    const version = distinct(runs.map(run => run.brokerVersion))
    const date = distinct(runs.map(run => run.date))
    return `${name} ${version} was tested on ${date}, and passed ${retried} of the tests only on a retry.`
  }
  const [theirs, ours] = [all.map(one => one.kafka), all.map(one => one.loggerhead)]
  return `${describe('Apache Kafka', theirs)} ${describe('Loggerhead', ours)}`
}

/** Lists the chosen findings, with one item for the tests of a client that share their reason. */
function explained(all: readonly Comparison[], isChosen: (finding: Finding) => boolean): string {
  const items = all.flatMap(({ client, findings }) =>
    Array.from(
      Map.groupBy(findings.filter(isChosen), ({ reason }) => reason),
      ([reason, group]) => {
        const tests = reason?.tests ?? group.map(({ test }) => test)
        return `**${client}** ${names(tests)}: ${reason?.text ?? 'No reason has been recorded.'}`
      },
    ),
  )
  return list(items)
}

function notRun({ client, kafka, loggerhead }: Comparison): string[] {
  const tests = Object.keys(kafka.skipped).filter(
    name => name === topLevelOf(name) && loggerhead.skipped[name],
  )
  return Array.from(
    Map.groupBy(tests, test => kafka.skipped[test]),
    ([reason, group]) => `**${client}** ${names(group)}: "${reason}"`,
  )
}

function names(tests: readonly string[]): string {
  const shown = tests.length > 4 ? tests.slice(0, 3) : tests
  const rest = tests.length > shown.length ? ` and ${tests.length - shown.length} more` : ''
  return `${shown.map(test => `\`${test}\``).join(', ')}${rest}`
}

const list = (items: readonly string[]) => items.map(item => `- ${item}`).join('\n') || 'None.'
