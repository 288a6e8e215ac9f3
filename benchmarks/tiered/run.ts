/**
 * `npm run bench -- tiered`: measures tiered storage. Each row says what it is compared with: Loggerhead
 * without tiering, Apache Kafka, or rclone.
 *
 * A figure is the median of its rounds, and a ratio in the terminal that of the rounds' ratios.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { writeRows } from '../document.ts'
import { TABLE_HEAD, tableRowOf } from '../figure-text.ts'
import { installPackage } from '../install.ts'
import { kafkaVersion } from '../kafka-release.ts'
import { buildLoad } from '../load.ts'
import { hostFacts } from '../machine.ts'
import { Bench, type Row } from './bench.ts'
import { manyPieces } from './many-pieces.ts'
import { firstRecord, readFolder, readS3 } from './read-rows.ts'
import { newReplica, produce } from './write-rows.ts'

const rows: Readonly<Record<string, Row>> = {
  produce: bench => produce(bench, 'folder'),
  'produce-s3': bench => produce(bench, 's3'),
  folder: readFolder,
  s3: readS3,
  first: firstRecord,
  replica: newReplica,
  pieces: manyPieces,
}

const PAGE = 'docs/reference/performance.md'

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    rows: { type: 'string', default: Object.keys(rows).join(',') },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '2' },
    'read-mb': { type: 'string', default: '2000' },
    'replica-mb': { type: 'string', default: '5000' },
    pieces: { type: 'string', default: '100000' },
    write: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

const usage = `npm run bench -- tiered [options]
  --rows a,b       ${Object.keys(rows).join(', ')}
  --rounds N       pairs of runs (3)
  --seconds N      seconds of a run of producers (2)
  --read-mb N      size of a topic that is read from the bucket (2000)
  --replica-mb N   size of the partition that gets a new replica (5000). A fiftieth of it is its tail
  --pieces N       pieces of the partition with which a broker starts (100000)
  --write          puts the measured rows into ${PAGE}, and keeps the others
It needs Go. The row "folder" needs Java 25 and Maven. SeaweedFS and rclone come from the PATH, or from
conda-forge through micromamba.`

async function measure(folder: string, wanted: readonly string[]): Promise<void> {
  await Promise.all([installPackage(folder), buildLoad()])
  const facts = await hostFacts(folder, `Apache Kafka ${kafkaVersion}`)
  console.log(`${facts.map(fact => `- ${fact}\n`).join('')}\n${TABLE_HEAD}`)
  for (const name of wanted) {
    await using bench = new Bench({
      folder,
      rounds: Number(values.rounds),
      seconds: Number(values.seconds),
      readBytes: Number(values['read-mb']) * 1e6,
      replicaBytes: Number(values['replica-mb']) * 1e6,
      pieces: Number(values.pieces),
    })
    const began = performance.now()
    const findings = await rows[name]!(bench)
    console.log(findings.map(tableRowOf).join('\n'))
    console.error(`(${name} took ${Math.round((performance.now() - began) / 1_000)} s)`)
    if (values.write) await writeRows(PAGE, 'tiered', findings, facts[0]!)
  }
}

const wanted = values.rows.split(',')
const unknown = wanted.find(name => !Object.hasOwn(rows, name))
if (unknown !== undefined) throw new Error(`there is no row ${unknown}\n${usage}`)
if (values.help) console.log(usage)
else {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-tiered-'))
  await measure(folder, wanted).finally(() => rm(folder, { recursive: true, force: true }))
}
