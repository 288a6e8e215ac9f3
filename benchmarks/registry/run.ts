/**
 * `npm run bench -- registry`: measures the schema registry, beside another one if the user provides it.
 * The same program loads both in turn, after rounds that warm them up.
 *
 * A figure is the median of its rounds, and a ratio that of the rounds' ratios. The peer's CPU time and
 * memory are those of its own process, without its broker.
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
import { prepareLoggerhead, preparePeer } from './servers.ts'

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    peer: { type: 'string' },
    'peer-command': { type: 'string' },
    rows: { type: 'string', default: Object.keys(rows).join(',') },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '3' },
    scale: { type: 'string', default: '1' },
    base: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})

const usage = `npm run bench -- registry [options]
  --peer URL              a registry to compare with. It keeps the many subjects that the benchmark adds
  --peer-command COMMAND  runs the peer until SIGTERM. Without it, the peer must be running, and its CPU time,
                          start and memory are not measured
  --rows a,b              ${Object.keys(rows).join(', ')}
  --rounds N              pairs of runs (5)
  --seconds N             seconds of a run (3)
  --scale N               multiplies the numbers of subjects and versions: 0.05 tries the rows out
  --base REF              a commit without the registry, for the row "unasked"`

async function measure(folder: string, wanted: readonly string[]): Promise<void> {
  const { peer, base } = values
  const baseFolder = base && join(folder, 'base')
  await Promise.all([installPackage(folder), buildLoad(), baseFolder && installCommit(baseFolder, base)])
  for (const fact of await hostFacts(folder, peer ?? 'no peer')) console.log(`- ${fact}`)
  const registries = [(await prepareLoggerhead(folder, 'loggerhead')).registry]
  if (peer) registries.push(preparePeer(folder, peer, values['peer-command']))
  const bench: Bench = {
    folder,
    baseFolder,
    registries,
    rounds: Number(values.rounds),
    seconds: Number(values.seconds),
    scaled: count => Math.ceil(count * Number(values.scale)),
  }
  try {
    for (const registry of registries) await registry.start()
    console.log('\n| | Loggerhead | against | ratio | must | |\n| --- | --- | --- | --- | --- | --- |')
    for (const name of wanted) for (const finding of await rows[name]!(bench)) printFinding(finding)
  } finally {
    for (const registry of registries) await registry.process?.end('SIGTERM')
  }
}

const wanted = values.rows.split(',')
const unknown = wanted.find(name => !Object.hasOwn(rows, name))
if (unknown !== undefined) throw new Error(`there is no row ${unknown}\n${usage}`)
if (values.help) console.log(usage)
else {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-registry-'))
  await measure(folder, wanted).finally(() => rm(folder, { recursive: true, force: true }))
}
