/**
 * `npm run bench -- scale`: measures large clusters, and fails if a row misses its goal.
 *
 *     --rows turns,kill    only these scenarios; `rows/index.ts` lists them
 *     --brokers 100        the size of the cluster
 *     --partitions 200000
 *     --write              replaces the measured rows in docs/reference/large-clusters.md
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { writePart } from '../document.ts'
import { repository } from '../install.ts'
import { SCENARIOS } from './rows/index.ts'
import { figure, type Row } from './scenario.ts'

const PAGE = 'docs/reference/large-clusters.md'
const HEAD = ['| `--rows` | Quantity | Measured |', '| --- | --- | --- |']
const all = Object.keys(SCENARIOS)

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    rows: { type: 'string', default: all.join() },
    brokers: { type: 'string', default: '100' },
    partitions: { type: 'string', default: '200000' },
    write: { type: 'boolean', default: false },
  },
})
const names = values.rows.split(',')
if (names.some(name => !all.includes(name))) refuse(`--rows is ${values.rows}; choose from ${all.join(', ')}`)
if (!(Number(values.brokers) >= 7)) refuse(`--brokers is ${values.brokers}; it must be at least 7`)
if (!(Number(values.partitions) >= 1_000))
  refuse(`--partitions is ${values.partitions}; it must be at least 1000`)

function refuse(text: string): never {
  console.error(text)
  process.exit(2)
}

async function measure(name: string): Promise<Row[]> {
  const execArgv = ['--expose-gc', '--max-old-space-size=8192']
  const child = fork(join(import.meta.dirname, 'measure.ts'), [name, values.brokers, values.partitions], {
    execArgv,
  })
  let rows: Row[] | undefined
  child.on('message', message => {
    rows = message as Row[]
  })
  await once(child, 'close')
  if (!rows) throw new Error(`the scenario ${name} has failed`)
  return rows
}

const isMissed = ({ value, max = Number.POSITIVE_INFINITY }: Row) => !(value <= max)

const amount = (value: number, { unit }: Row) => `${figure(value)} ${unit}`.trim()
const lineOf = (name: string, row: Row) => `| \`${name}\` | ${row.what} | ${amount(row.value, row)} |`

/** Only the terminal shows the goals. */
const goalOf = (row: Row) =>
  row.max === undefined ? '' : ` goal: ≤ ${amount(row.max, row)}${isMissed(row) ? ', MISSED' : ''}`

const measured = new Map<string, string[]>()
console.log(HEAD.join('\n'))
for (const name of names) {
  const rows = await measure(name)
  if (rows.some(isMissed)) process.exitCode = 1
  const lines = rows.map(row => lineOf(name, row))
  measured.set(name, lines)
  console.log(rows.map((row, index) => `${lines[index]}${goalOf(row)}`).join('\n'))
}
if (values.write) {
  const old = (await readFile(join(repository, PAGE), 'utf8')).split('\n')
  const linesOf = (name: string) =>
    measured.get(name) ?? old.filter(line => line.startsWith(`| \`${name}\` |`))
  await writePart(PAGE, 'scale table', [...HEAD, ...all.flatMap(linesOf)].join('\n'))
}
