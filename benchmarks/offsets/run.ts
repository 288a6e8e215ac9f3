/**
 * `npm run bench -- offsets`: measures a broker that has a million committed offsets in ten thousand groups.
 * For each engine that can store offsets, it measures:
 *
 * - the time until the coordinator is ready, after `kill -9` and after a clean stop;
 * - the broker's memory, minus that of an empty broker;
 * - the rates of commits and fetches through kafkajs, compared with the engine `memory`.
 *
 * The exit code is 1 if a goal is missed.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { type Broker, prepareBroker } from '../brokers.ts'
import { installPeers, peerVersions } from '../engines/peers.ts'
import { mustText, spread } from '../figure-text.ts'
import { type Finding, ratios, verdict } from '../finding.ts'
import { installPackage } from '../install.ts'
import { buildLoad, load } from '../load.ts'
import { hostFacts, settleDisk } from '../machine.ts'
import { Committer, type Rates } from './committer.ts'
import { commitMany } from './many-offsets.ts'

const usage = `npm run bench -- offsets [options]
  --groups N      groups with 100 offsets each (10000)
  --rounds N      rounds of kafkajs, one engine after another (5)
  --seconds N     seconds for each engine (3)`

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    groups: { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '3' },
    help: { type: 'boolean', default: false },
  },
})

const PARTITIONS = 100
const durable = ['lsm', 'btree'] as const
const engines = [...durable, 'memory'] as const
type Engine = (typeof engines)[number]

interface Start {
  readyMs: number
  residentMiB: number
}

const portOf = ({ address }: Broker) => Number(address.split(':')[1])

/** The maximum time that a starting broker may take to load all offsets. */
const LOADED_MS_MAX = 30_000

/**
 * Starts the broker, and measures its start time and memory. If the broker has groups, this function waits
 * until they are loaded.
 */
async function measureStart(broker: Broker, hasGroups: boolean): Promise<Start> {
  const logFile = join(broker.folder, 'broker.log')
  const before = await readFile(logFile, 'utf8').catch(() => '')
  const loads = async (): Promise<number[]> => {
    const after = await readFile(logFile, 'utf8')
    const lines = (after.startsWith(before) ? after.slice(before.length) : after).split('\n')
    return lines.filter(line => line.includes('groups are loaded')).map(line => JSON.parse(line).ms)
  }
  await broker.start()
  const deadline = performance.now() + LOADED_MS_MAX
  while (hasGroups && (await loads()).length === 0) {
    if (performance.now() > deadline) throw new Error(`${logFile} does not say that the groups are loaded`)
    await setTimeout(100)
  }
  await setTimeout(2_000)
  const residentMiB = (await load('usage', broker)).residentBytes / 2 ** 20
  return { readyMs: Math.max(0, ...(await loads())), residentMiB }
}

function prepare(engine: Engine, folder: string): Promise<Broker> {
  // After kill -9, the starting broker reads the journal into memory. The journal is kept small here, so that
  // it hardly adds to the measured memory.
  const settings = { 'loggerhead.offsets.engine': engine, 'loggerhead.journal.bytes': '4194304' }
  // A broker logs a quick load of its groups only at the level debug.
  const flags = ['--json', '--log-level', 'debug']
  return prepareBroker(engine, { kind: 'loggerhead', settings, flags }, folder)
}

async function measureStarts(broker: Broker, groups: number) {
  const empty = await measureStart(broker, false)
  await commitMany(portOf(broker), groups, PARTITIONS)
  await broker.kill()
  const crashed = await measureStart(broker, true)
  await broker.stop()
  const stopped = await measureStart(broker, true)
  return { empty, crashed, stopped }
}

async function measureClients(brokers: ReadonlyMap<Engine, Broker>, folder: string) {
  const rates = new Map<Engine, Rates[]>(engines.map(engine => [engine, []]))
  const committers = new Map<Engine, Committer>()
  for (const [engine, { address }] of brokers) committers.set(engine, await Committer.join(address, 'member'))
  const seconds = Number(values.seconds)
  for (const committer of committers.values()) await committer.measure('group-7', seconds)
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const [engine, committer] of committers) {
      await settleDisk(folder)
      rates.get(engine)!.push(await committer.measure('group-7', seconds))
    }
  }
  for (const committer of committers.values()) await committer.leave()
  return rates
}

function text(finding: Finding): string {
  const { what, unit, ours, theirs } = finding
  const beside = theirs.length > 0 ? `, memory ${spread(theirs)}, ratio ${spread(ratios(finding))}` : ''
  const mark = { pass: 'pass', fail: 'FAIL', '–': '    ' }[verdict(finding)]
  return `${mark} ${what}: ${spread(ours)} ${unit}${beside}  must ${mustText(finding)}`
}

async function main(): Promise<number> {
  installPeers()
  await buildLoad()
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-offsets-'))
  const brokers = new Map<Engine, Broker>()
  const findings: Finding[] = []
  const tell = (finding: Finding) => {
    findings.push(finding)
    console.log(text(finding))
  }
  const groups = Number(values.groups)
  try {
    await installPackage(folder)
    console.log((await hostFacts(folder, peerVersions().join(', '))).join('\n'))
    console.log(`${groups} groups with ${PARTITIONS} offsets each`)
    for (const engine of engines) {
      const broker = await prepare(engine, folder)
      brokers.set(engine, broker)
      const { empty, crashed, stopped } = await measureStarts(broker, groups)
      const isJudged = engine !== 'memory'
      for (const [how, start] of [['kill -9', crashed] as const, ['a stop', stopped] as const]) {
        const readyMust = isJudged && { must: { of: 'value', atMost: 300 } as const }
        const memoryMust = isJudged && { must: { of: 'value', atMost: 64 } as const }
        const ready = { what: `${engine}: ready after ${how}`, unit: 'ms', ours: [start.readyMs], theirs: [] }
        const more = start.residentMiB - empty.residentMiB
        const memory = { what: `${engine}: memory after ${how}, beyond an empty broker`, unit: 'MiB' }
        tell({ ...ready, ...readyMust })
        tell({ ...memory, ours: [more], theirs: [], ...memoryMust })
      }
    }
    const rates = await measureClients(brokers, folder)
    for (const engine of durable) {
      for (const call of ['commits', 'fetches'] as const) {
        const of = (which: Engine) => rates.get(which)!.map(one => one[call])
        const must = { of: 'ratio', atLeast: 0.83 } as const
        tell({
          what: `${engine}: ${call} through kafkajs`,
          unit: '/s',
          ours: of(engine),
          theirs: of('memory'),
          must,
        })
      }
    }
  } finally {
    for (const broker of brokers.values()) await broker.remove()
    await rm(folder, { recursive: true, force: true })
  }
  return findings.some(finding => verdict(finding) === 'fail') ? 1 : 0
}

if (values.help) console.log(usage)
else process.exitCode = await main()
