/**
 * `npm run bench -- kv`: compares the key-value store with etcd, or with an older commit. Both run on the
 * same cores, and are loaded in turn by the same program, which uses the official client.
 *
 * A figure is the median of its rounds, and a ratio that of the rounds' ratios. On a machine that has other
 * work, the CPU time per request says more than the throughput. A row that cannot be measured says why, and
 * the next one gets new servers.
 *
 * The rows about regions have a table of their own, because they compare simulated clusters with each other.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { run } from '../../test/support/harness/process.ts'
import { printFinding } from '../figure-text.ts'
import { installCommit, installPackage, node } from '../install.ts'
import { hostFacts } from '../machine.ts'
import { REGION_ROWS } from './regions/rows.ts'
import { cpu, everydayRows, type Group, groupsOf, type Quantity, type Row } from './rows.ts'
import { type KvReport, type KvServers, type LoadOptions, startEtcd, startLoggerhead } from './servers.ts'

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    rows: { type: 'string' },
    nodes: { type: 'string', default: '1,3' },
    rounds: { type: 'string', default: '5' },
    starts: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '4' },
    scale: { type: 'string', default: '1' },
    base: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})
const { base } = values
const rounds = Number(values.rounds)
const seconds = Number(values.seconds)
const scaled = (size: number) => Math.ceil(size * Number(values.scale))
const groups = groupsOf(scaled)
const allRows = groups.flatMap(group => group.rows)
const regionRows = Object.keys(REGION_ROWS)

const usage = `npm run bench -- kv [options]
  --rows a,b      ${allRows.map(row => row.name).join(', ')}
                  simulated: ${regionRows.join(', ')}
  --nodes 1,3     numbers of nodes (1,3)
  --rounds N      pairs of runs (5)
  --starts N      repeats all rounds this often, each time with new processes (1)
  --seconds N     seconds of a run (4)
  --scale N       multiplies the numbers of keys, revisions, leases and idle watchers: 0.01 tries the rows out
  --base REF      compares the CPU time of the everyday rows with that of a commit, instead of etcd`

const asCheap: Quantity = { ...cpu, must: { of: 'ratio', atMost: 1.03 } }

/** One of the two programs that are compared. Its servers start when they are needed. */
class Side {
  readonly #start: () => Promise<KvServers>
  readonly #keys: number | undefined
  #servers: KvServers | undefined
  /** The options that the rows have prepared on these servers. */
  readonly #prepared = new Map<Row, LoadOptions | undefined>()

  constructor(start: () => Promise<KvServers>, keys?: number) {
    this.#start = start
    this.#keys = keys
  }

  async servers(): Promise<KvServers> {
    if (this.#servers) return this.#servers
    const servers = await this.#start()
    this.#servers = servers
    // Servers get faster in their first seconds, most of all those with a just-in-time compiler.
    const warmUp = { keys: scaled(10_000), seconds: servers.name === 'etcd' ? seconds : 2 * seconds }
    for (const mode of ['put', 'get']) await servers.load(mode, warmUp)
    if (this.#keys) await servers.load('fill', { keys: this.#keys })
    return servers
  }

  async prepare(row: Row): Promise<void> {
    const servers = await this.servers()
    if (!this.#prepared.has(row)) this.#prepared.set(row, await row.prepare?.(servers))
  }

  async load(row: Row): Promise<KvReport> {
    await this.prepare(row)
    return this.#servers!.load(row.mode, { seconds, ...row.options, ...this.#prepared.get(row) })
  }

  async remove(): Promise<void> {
    await this.#servers?.remove()
    this.#servers = undefined
    this.#prepared.clear()
  }
}

type Pair<T> = readonly [ours: T, theirs: T]

function sidesOf(folder: string, nodes: number, keys?: number): Pair<Side> {
  const theirs = () => (base ? startLoggerhead(join(folder, 'base'), nodes, base) : startEtcd(folder, nodes))
  return [new Side(() => startLoggerhead(folder, nodes), keys), new Side(theirs, keys)]
}

/** Adds the rounds of a row to `reports`. The order alternates, so that neither side is always the second. */
async function measure(row: Row, { singleUseRounds }: Group, sides: Pair<Side>, reports: Pair<KvReport[]>) {
  if (!singleUseRounds) for (const side of sides) await side.prepare(row)
  for (let round = 0; round < Math.min(rounds, singleUseRounds ?? rounds); round++) {
    for (const index of reports[0].length % 2 === 0 ? [1, 0] : [0, 1]) {
      reports[index]!.push(await sides[index]!.load(row))
      if (singleUseRounds) await sides[index]!.remove()
    }
  }
}

/** Measures rows of one group, and prints each of them as soon as it is complete. */
async function compare(rows: readonly Row[], group: Group, folder: string, nodes: number): Promise<void> {
  const sides = sidesOf(folder, nodes, group.keys)
  const reports = new Map(rows.map(row => [row, [[], []] as Pair<KvReport[]>]))
  const titleOf = ({ what }: Row) => `${nodes === 1 ? 'one node' : `${nodes} nodes`}: ${what}`
  for (let left = Number(values.starts); left > 0; left--) {
    for (const [row, found] of reports) {
      try {
        await measure(row, group, sides, found)
        if (left === 1) print(titleOf(row), base ? [asCheap] : row.quantities, found)
      } catch (error) {
        console.log(`| ${titleOf(row)} | – | – | – | – | fail: ${(error as Error).message.split('\n')[0]} |`)
        process.exitCode = 1
        reports.delete(row)
        for (const side of sides) await side.remove()
      }
    }
    for (const side of sides) await side.remove()
  }
}

function print(what: string, quantities: readonly Quantity[], reports: Pair<KvReport[]>): void {
  for (const { unit, of, must } of quantities) {
    const [ours, theirs] = [reports[0].map(of), reports[1].map(of)]
    printFinding({ what, unit, ours, theirs, ...(must && { must }) })
  }
}

function wantedRows(): string[] {
  const known = [...allRows.map(row => row.name), ...regionRows]
  const wanted = values.rows?.split(',') ?? (base ? everydayRows.map(row => row.name) : known)
  const unknown = wanted.find(name => !known.includes(name))
  if (unknown !== undefined) throw new Error(`there is no row ${unknown}\n${usage}`)
  return wanted
}

async function printTables(folder: string, nodeCounts: readonly number[]): Promise<void> {
  const wanted = wantedRows()
  const simulated = regionRows.filter(name => wanted.includes(name))
  if (wanted.some(name => !simulated.includes(name))) await printTable(wanted, folder, nodeCounts)
  if (simulated.length > 0) await printRegions(simulated)
}

async function printRegions(names: readonly string[]): Promise<void> {
  console.log('\n| | measured | against | ratio | must | |\n| --- | --- | --- | --- | --- | --- |')
  const program = join(import.meta.dirname, 'regions/measure.ts')
  for (const name of names) {
    const args = ['--expose-gc', program, name, values.rounds, values.scale]
    const { code, stdout, stderr } = await run(node, args, { timeoutMs: 900_000 })
    if (code === 0) for (const finding of JSON.parse(stdout)) printFinding(finding)
    else {
      console.log(`| ${name} | – | – | – | – | fail: ${/^\w*Error.*/m.exec(stderr)?.[0] ?? `exit ${code}`} |`)
      process.exitCode = 1
    }
  }
}

async function printTable(
  wanted: readonly string[],
  folder: string,
  nodeCounts: readonly number[],
): Promise<void> {
  if (base) await installCommit(join(folder, 'base'), base)
  console.log(
    `\n| | Loggerhead | ${base ?? 'etcd'} | ratio | must | |\n| --- | --- | --- | --- | --- | --- |`,
  )
  for (const nodes of nodeCounts) {
    for (const group of groups) {
      const rows = group.rows.filter(row => wanted.includes(row.name) && row.nodes.includes(nodes))
      await compare(rows, group, folder, nodes)
    }
  }
}

async function main(): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-kv-'))
  try {
    await installPackage(folder)
    for (const fact of await hostFacts(folder, base ?? 'etcd 3.7')) console.log(`- ${fact}`)
    await printTables(folder, values.nodes.split(',').map(Number))
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

if (values.help) console.log(usage)
else await main()
