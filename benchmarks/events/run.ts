/**
 * `npm run bench -- events`: measures the event bus. Publishing and consuming are compared with a REST proxy
 * that the user provides, streams and push with small programs on Apache Kafka.
 *
 * A figure is the median of its rounds, and a ratio in the terminal that of the rounds' ratios.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { writeRows } from '../document.ts'
import { TABLE_HEAD, tableRowOf } from '../figure-text.ts'
import { installCommit, installPackage } from '../install.ts'
import { buildLoad } from '../load.ts'
import { hostFacts } from '../machine.ts'
import { Bench, type Row, unused } from './bench.ts'
import { consume, publishLarge, publishSmall } from './proxy-rows.ts'
import { failover, isolation, push, sinkDown } from './push-rows.ts'
import { streams } from './stream-row.ts'

const rows: Readonly<Record<string, Row>> = {
  small: publishSmall,
  large: publishLarge,
  consume,
  streams,
  push,
  isolation,
  down: sinkDown,
  failover,
  unused,
}

const PAGE = 'docs/reference/performance.md'

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    peer: { type: 'string' },
    'peer-pids': { type: 'string' },
    rows: { type: 'string', default: Object.keys(rows).join(',') },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '2' },
    scale: { type: 'string', default: '1' },
    base: { type: 'string' },
    write: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

const usage = `npm run bench -- events [options]
  --peer URL       a running REST proxy to compare with. Its cluster must create topics, and keeps some GB in them
  --peer-pids A,B  the processes of the peer and its broker. With them, their CPU time is measured, and their
                   warm-up lasts until they have stopped compiling
  --rows a,b       ${Object.keys(rows).join(', ')}
  --rounds N       pairs of runs (3)
  --seconds N      seconds of a run (2)
  --scale N        multiplies the numbers of events and streams: 0.02 tries the rows out
  --base REF       a commit without the event bus, for the row "unused"
  --write          puts the measured rows into ${PAGE}, and keeps the others
It needs Go. The rows "streams" and "push" start Apache Kafka, which needs Java 25 and Maven.`

async function measure(folder: string, wanted: readonly string[]): Promise<void> {
  const { peer, base } = values
  const baseFolder = base && join(folder, 'base')
  await Promise.all([installPackage(folder), buildLoad(), baseFolder && installCommit(baseFolder, base)])
  const facts = await hostFacts(folder, peer ? 'with a proxy' : 'without a proxy')
  console.log(`${facts.map(fact => `- ${fact}\n`).join('')}\n${TABLE_HEAD}`)
  const pids = values['peer-pids']?.split(',').map(Number) ?? []
  await using bench = new Bench({
    folder,
    baseFolder,
    peer: peer ? { url: peer, address: new URL(peer).host, pids } : undefined,
    rounds: Number(values.rounds),
    seconds: Number(values.seconds),
    scale: Number(values.scale),
  })
  for (const name of wanted) {
    const findings = await rows[name]!(bench)
    console.log(findings.map(tableRowOf).join('\n'))
    // That row compares two builds, which tells a user nothing.
    if (values.write && name !== 'unused') await writeRows(PAGE, 'events', findings, facts[0]!)
  }
}

const wanted = values.rows.split(',')
const unknown = wanted.find(name => !Object.hasOwn(rows, name))
if (unknown !== undefined) throw new Error(`there is no row ${unknown}\n${usage}`)
if (values.help) console.log(usage)
else {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-events-'))
  await measure(folder, wanted).finally(() => rm(folder, { recursive: true, force: true }))
}
