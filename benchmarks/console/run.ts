/**
 * `npm run bench -- console`: measures the console against its budgets. Other consoles are separate servers
 * that cannot be installed here, so most goals are figures, and not ratios.
 *
 * A figure is the median of its rounds, and a ratio that of the rounds' ratios.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { printFinding } from '../figure-text.ts'
import { installCommit, installPackage } from '../install.ts'
import { buildLoad } from '../load.ts'
import { hostFacts } from '../machine.ts'
import { type Bench, rows } from './rows.ts'

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    rows: { type: 'string', default: Object.keys(rows).join(',') },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '3' },
    scale: { type: 'string', default: '1' },
    base: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})

const usage = `npm run bench -- console [options]
  --rows a,b    ${Object.keys(rows).join(', ')}. The row "tail" takes ten minutes
  --rounds N    pairs of runs (3)
  --seconds N   seconds of a run of producers (3)
  --scale N     multiplies topics, groups, bytes and the time of the tail: 0.01 tries the rows out
  --base REF    a commit without the console, for the row "unasked"
It needs Go, Chromium, kcat, and 11 GB in the folder for temporary files.`

async function measure(folder: string, wanted: readonly string[]): Promise<void> {
  const { base } = values
  const baseFolder = base && join(folder, 'base')
  await Promise.all([installPackage(folder), buildLoad(), baseFolder && installCommit(baseFolder, base)])
  for (const fact of await hostFacts(folder, 'kcat, Chromium')) console.log(`- ${fact}`)
  const bench: Bench = {
    folder,
    baseFolder,
    rounds: Number(values.rounds),
    seconds: Number(values.seconds),
    scaled: count => Math.ceil(count * Number(values.scale)),
  }
  console.log('\n| | Loggerhead | against | ratio | must | |\n| --- | --- | --- | --- | --- | --- |')
  for (const name of wanted) for (const finding of await rows[name]!(bench)) printFinding(finding)
}

const wanted = values.rows.split(',')
const unknown = wanted.find(name => !Object.hasOwn(rows, name))
if (unknown !== undefined) throw new Error(`there is no row ${unknown}\n${usage}`)
if (values.help) console.log(usage)
else {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-console-'))
  await measure(folder, wanted).finally(() => rm(folder, { recursive: true, force: true }))
}
