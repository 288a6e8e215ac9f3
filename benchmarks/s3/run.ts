/**
 * `npm run bench -- s3`: compares the object store with MinIO, SeaweedFS, Garage and moto.
 *
 * A figure is the median of its rounds, and a ratio that of the rounds' ratios. Each row has new servers. A
 * row that cannot be measured says why, and the next one goes on.
 */
import { mkdtemp, rm, statfs } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { TABLE_HEAD } from '../figure-text.ts'
import { installPackage } from '../install.ts'
import { buildLoad } from '../load.ts'
import { hostFacts } from '../machine.ts'
import { Bench, printFailure, type Row } from './bench.ts'
import { failover, memory, overwrite, producer } from './own-rows.ts'
import { get, large, list, put, start, three } from './peer-rows.ts'
import { buildGenerator, peers } from './servers.ts'

const rows: Readonly<Record<string, Row>> = {
  ...{ put, get, large, list, three, failover, start, memory, overwrite },
  producer: bench => producer(bench, 1),
  'producer-three': bench => producer(bench, 3),
}

/** The row "overwrite" needs this much if the broker frees nothing. */
const DISK_BYTES = 25e9

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    rows: { type: 'string', default: Object.keys(rows).join(',') },
    peers: { type: 'string', default: Object.keys(peers).join(',') },
    rounds: { type: 'string' },
    seconds: { type: 'string' },
    quick: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

const usage = `npm run bench -- s3 [options]
  --rows a,b    ${Object.keys(rows).join(', ')}
  --peers a,b   ${Object.keys(peers).join(', ')}; or none
  --rounds N    runs of each side (3)
  --seconds N   seconds of a run (2)
  --quick       only tries the rows out, with a hundredth of the sizes and one short round
It needs Go, Python, and ${DISK_BYTES / 1e9} GB in TMPDIR. moto comes from PyPI. The other peers come from the PATH, or
from conda-forge through micromamba.`

function namesIn(list: string, known: readonly string[]): string[] {
  const unknown = list.split(',').find(name => !known.includes(name))
  if (unknown !== undefined) throw new Error(`there is no row or peer ${unknown}\n${usage}`)
  return list.split(',')
}

async function measure(folder: string): Promise<void> {
  const wanted = namesIn(values.rows, Object.keys(rows))
  const options = {
    folder,
    peers: namesIn(values.peers, [...Object.keys(peers), 'none']),
    rounds: Number(values.rounds ?? (values.quick ? 1 : 3)),
    seconds: Number(values.seconds ?? (values.quick ? 0.3 : 2)),
    scale: values.quick ? 0.01 : 1,
  }
  const { bavail, bsize } = await statfs(folder)
  if (bavail * bsize < DISK_BYTES * options.scale) throw new Error(`${folder} has too little room\n${usage}`)
  await Promise.all([installPackage(folder), buildLoad(), buildGenerator()])
  const facts = await hostFacts(folder, `peers: ${options.peers.join(', ')}`)
  console.log(`${facts.map(fact => `- ${fact}\n`).join('')}\n${TABLE_HEAD}`)
  for (const name of wanted) {
    const began = performance.now()
    const bench = new Bench(options)
    await rows[name]!(bench).catch(error => printFailure(name, error))
    await bench[Symbol.asyncDispose]()
    console.error(`(${name} took ${Math.round((performance.now() - began) / 1_000)} s)`)
  }
}

if (values.help) console.log(usage)
else {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-s3-'))
  await measure(folder).finally(() => rm(folder, { recursive: true, force: true }))
}
