/**
 * `npm run bench`: compares Loggerhead with Apache Kafka on this machine. A row is printed, and with
 * `--write` stored, as soon as it is complete. A row that ends with an error does not stop the others. The
 * exit code is 1 if a row has an error or misses a goal without `--quick`.
 */
import { rmSync, statfsSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { run } from '../../test/support/harness/process.ts'
import { figure } from '../figure-text.ts'
import { verdict } from '../finding.ts'
import { installPackage, repository } from '../install.ts'
import { ensureKafka, kafkaVersion } from '../kafka-release.ts'
import { buildLoad } from '../load.ts'
import { hostFacts, watchSteal } from '../machine.ts'
import { Bench } from './bench.ts'
import { clientCells, variations } from './matrix/cells.ts'
import { isCell, matrixMarkdown, matrixMeans } from './matrix/table.ts'
import { writePages } from './pages.ts'
import { findingText, type Result } from './report.ts'
import { obstacles, warnings } from './requirements.ts'
import { groups, rows, selectRows } from './rows/index.ts'
import type { Row } from './rows/row.ts'

const listLine = (name: string, members: readonly Row[]) =>
  `                    ${name}: ${members.map(({ id }) => id).join(', ')}`
const listOf = (names: readonly string[]) =>
  names.map(name => listLine(name, selectRows([name]).flat())).join('\n')
const matrixParts = [...new Set(rows.flatMap(({ sets = [] }) => sets))].filter(name => name !== 'matrix')

const usage = `npm run bench -- [options]
  --rows a,b      rows, or groups of them (these groups)
${listOf(Object.keys(groups))}
                  on request: ten-minutes, and matrix, which consists of
${listOf(matrixParts)}
  --rounds N      rounds in which the sides take turns; some rows take more or fewer (6)
  --seconds N     seconds of a turn (1)
  --warm-up N     the most seconds for which a load warms up one side; a new JVM gets four times that (25)
  --minutes N     begins no more rows after this time, and names those that are left
  --quick         only tries the rows: hardly any warm-up, short turns, a twentieth of the data
  --folder DIR    the folder for the brokers' data, up to 20 GB (the system's temporary folder)
  --write         replaces these rows in results.jsonl, docs/reference/performance.md, README.md and the charts
  --pages         measures nothing, and writes these pages from results.jsonl
  --peer-only     a second Apache Kafka in place of Loggerhead, to show how much equal brokers differ
The variable KAFKA_VERSION selects the release of Apache Kafka (${kafkaVersion}).
Other benchmarks: npm run bench -- kv, engines, commits, offsets or fill.`

function refuse(text: string): never {
  console.error(text)
  process.exit(2)
}

const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: Object.keys(groups).join(',') },
    rounds: { type: 'string' },
    seconds: { type: 'string' },
    'warm-up': { type: 'string' },
    minutes: { type: 'string', default: 'Infinity' },
    quick: { type: 'boolean', default: false },
    folder: { type: 'string', default: tmpdir() },
    write: { type: 'boolean', default: false },
    pages: { type: 'boolean', default: false },
    'peer-only': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

/** Returns the chosen rows of each group. */
function chosenGroups(): Row[][] {
  const wanted = values.rows.split(',')
  const unknown = wanted.filter(name => selectRows([name]).flat().length === 0)
  if (unknown.length > 0) refuse(`${usage}\n\nThere is no row ${unknown.join(', ')}.`)
  return selectRows(wanted)
}

type Origin = Pick<Result, 'commit' | 'options' | 'machine'>

async function originOf(folder: string): Promise<Origin> {
  const git = async (...args: string[]) => (await run('git', args, { cwd: repository })).stdout.trim()
  const hasChanges = (await git('status', '--porcelain', 'src', 'bin')) !== ''
  const java = /version "([^"]+)"/.exec((await run('java', ['-version'])).stderr)?.[1]
  const facts = await hostFacts(folder, `Apache Kafka ${kafkaVersion} on Java ${java}`)
  console.log(facts.join('\n'))
  const given = (['rounds', 'seconds', 'warm-up'] as const).filter(name => values[name])
  return {
    commit: `${await git('rev-parse', '--short=8', 'HEAD')}${hasChanges ? ' with changes' : ''}`,
    options: given.map(name => `--${name} ${values[name]}`).join(' '),
    machine: facts.filter(fact => !fact.startsWith('load average')).join('; '),
  }
}

function warmUpText({ warmUp }: Bench): string {
  const names: Record<string, string> = { ours: 'Loggerhead', kafka: 'Kafka' }
  const texts = [...warmUp.seconds].map(
    ([side, seconds]) =>
      `${names[side]} ${Math.round(seconds)} s${warmUp.unfinished.has(side) ? ' (not enough)' : ''}`,
  )
  return texts.join(', ')
}

const results: Result[] = []

/** Measures, prints and stores a row. Returns whether it has met all its goals. */
async function measure(row: Row, bench: Bench, origin: Origin): Promise<boolean> {
  const began = performance.now()
  const steal = watchSteal()
  const findings = await row.measure(bench)
  const stealPercent = steal()
  const warmUp = warmUpText(bench)
  for (const finding of findings) console.log(findingText(finding))
  const seconds = Math.round((performance.now() - began) / 1_000)
  console.log(`       ${seconds} s; steal time: ${stealPercent} %${warmUp && `; warm-up: ${warmUp}`}`)
  const date = new Date().toISOString().slice(0, 10)
  const result = { id: row.id, date, ...origin, warmUp, stealPercent, findings }
  results.push(result)
  if (values.write) writePages(result)
  return findings.every(finding => verdict(finding) !== 'fail')
}

/** Measures a row and removes what it leaves. Returns what went wrong, for the summary. */
async function attempt(row: Row, bench: Bench, origin: Origin, isLast: boolean): Promise<string | undefined> {
  console.log(`${row.id}: ${row.title}`)
  try {
    const hasPassed = await measure(row, bench, origin)
    await bench.endRow({ keepsShared: !isLast })
    return hasPassed || values.quick ? undefined : 'missed a goal'
  } catch (error) {
    console.log(`  ERROR ${(error as Error).message}`)
    // After an error, nobody knows the state of the brokers.
    await bench.endRow({ keepsShared: false })
    return 'had an error'
  }
}

/** The goals for the means apply only to the whole matrix. */
function missesMean(): boolean {
  const isWhole = [...variations, ...clientCells].every(cell => results.some(({ id }) => id === cell.id))
  return isWhole && matrixMeans(results).some(mean => verdict(mean) === 'fail')
}

async function main(): Promise<void> {
  if (values.write && (values.quick || values['peer-only']))
    refuse('--write stores real comparisons: leave out --quick and --peer-only')
  const chosen = chosenGroups()
  const missing = obstacles(values.folder, process.env.PATH ?? '')
  if (missing.length > 0) refuse(missing.join('\n'))
  const scale = values.quick ? 0.05 : 1
  for (const text of warnings(statfsSync(values.folder), scale)) console.log(`WARNING ${text}`)
  if (values.quick) console.log('WARNING With --quick, Kafka is cold. Figures and verdicts mean nothing.')
  await buildLoad()
  await ensureKafka()
  const folder = await mkdtemp(join(values.folder, 'loggerhead-bench-'))
  // This also runs after Ctrl-C, when the brokers have been killed.
  process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }))
  const bench = new Bench({
    folder,
    rounds: Number(values.rounds ?? (values.quick ? 1 : 6)),
    seconds: Number(values.seconds ?? (values.quick ? 0.3 : 1)),
    warmUpSecondsMax: Number(values['warm-up'] ?? (values.quick ? 0.1 : 25)),
    scale,
    peerOnly: values['peer-only'],
  })
  await installPackage(folder)
  const origin = await originOf(folder)
  const minutes = () => performance.now() / 60_000
  const failures = new Map<string, string[]>()
  for (const rows of chosen)
    for (const row of rows) {
      const isLate = minutes() > Number(values.minutes)
      const failure = isLate ? 'were not measured' : await attempt(row, bench, origin, row === rows.at(-1))
      if (failure) failures.set(failure, [...(failures.get(failure) ?? []), row.id])
    }
  await bench.endRow({ keepsShared: false })
  if (results.some(isCell)) console.log(`\n${matrixMarkdown(results)}\n`)
  if (!values.quick && missesMean()) failures.set('missed the goal for a mean', ['matrix'])
  console.log(`The run took ${figure(minutes())} minutes.`)
  for (const [failure, ids] of failures) console.log(`These rows ${failure}: --rows ${ids.join(',')}`)
  // A row with an error may have left a client that would try again for minutes.
  process.exit(failures.size > 0 ? 1 : 0)
}

if (values.help) console.log(usage)
else if (values.pages) writePages()
else await main()
