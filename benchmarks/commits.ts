/**
 * `npm run bench -- commits --base REF`: compares the checkout with an older commit, to see whether a change
 * makes the broker slower.
 *
 * Both brokers run at the same time, but only one is under load. The order alternates (A B, B A, …), so that
 * neither broker is always the second. The brokers are compared by their CPU time per request. On a shared
 * machine, CPU time varies far less than the number of requests per second. The exit code is 1 if the median
 * CPU time per request has increased by more than `--percent` percent in any load.
 *
 * Two starts of the same build can differ by 5 % for their whole life. More rounds do not average that out,
 * but `--starts` does.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { type Broker, prepareBroker, unsynced } from './brokers.ts'
import { median } from './finding.ts'
import { installCommit, installPackage } from './install.ts'
import { buildLoad, load } from './load.ts'
import { chooseLoads } from './loads.ts'
import { settleDisk } from './machine.ts'

const usage = `npm run bench -- commits --base REF [options]
  --loads a,b     small, wide, batches, bulk, fetch, tail, classic (all but fetch),
                  and start, which compares the time of a start, and the memory after 3 s and 90 s
  --rounds N      pairs of runs (10)
  --starts N      repeats all rounds this often, each time with new processes (1)
  --seconds N     seconds of a run (3)
  --percent N     the allowed increase in CPU time per request (3)
  --unsynced      acknowledge records before they are synced, as Kafka does
  --cluster       three nodes with three replicas, and the CPU time and memory of all of them
  --folder DIR    the folder for the brokers' data (the system's temporary folder)`

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    base: { type: 'string' },
    loads: { type: 'string', default: 'small,wide,batches,bulk,tail,classic' },
    rounds: { type: 'string', default: '10' },
    starts: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '3' },
    percent: { type: 'string', default: '3' },
    unsynced: { type: 'boolean', default: false },
    cluster: { type: 'boolean', default: false },
    folder: { type: 'string', default: tmpdir() },
    help: { type: 'boolean', default: false },
  },
})

type Loads = ReturnType<typeof chooseLoads>
/** A figure of each round. For a load, it is the CPU time per request in microseconds. */
type Samples = [now: number[], base: number[]]
type Start = { readonly broker: Broker; readonly ms: number; readonly mebibytes: number }

const BUILDS = ['now', 'base']
const STARTED_MS = 3_000
/** V8 returns the memory that the start has needed only after about 40 s. */
const IDLE_MS = 90_000

function prepareBuild(parent: string, name = 'broker'): Promise<Broker> {
  const settings = { 'group.initial.rebalance.delay.ms': '0', ...(values.unsynced && unsynced) }
  return prepareBroker(name, { kind: 'loggerhead', settings, nodes: values.cluster ? 3 : 1 }, parent)
}

async function residentMebibytes(broker: Broker): Promise<number> {
  return (await load('usage', broker)).residentBytes / 2 ** 20
}

/**
 * Starts each build with an empty folder in each round. The first round only warms the caches. The brokers
 * keep running, and are added to `brokers`, so that they all become idle at the same time.
 */
async function compareStarts(folder: string, brokers: Broker[]): Promise<[string, Samples][]> {
  const starts: [Start[], Start[]] = [[], []]
  for (let round = -1; round < Number(values.rounds); round++) {
    for (const index of round % 2 === 0 ? [0, 1] : [1, 0]) {
      const broker = await prepareBuild(join(folder, BUILDS[index]!), `round${round}`)
      brokers.push(broker)
      await settleDisk(folder)
      const ms = await broker.start()
      await sleep(STARTED_MS)
      if (round >= 0) starts[index]!.push({ broker, ms, mebibytes: await residentMebibytes(broker) })
    }
  }
  await sleep(IDLE_MS)
  const samples = async (figure: (start: Start) => number | Promise<number>): Promise<Samples> => [
    await Promise.all(starts[0].map(figure)),
    await Promise.all(starts[1].map(figure)),
  ]
  return [
    ['start (ms)', await samples(({ ms }) => ms)],
    ['memory after the start (MiB)', await samples(({ mebibytes }) => mebibytes)],
    ['idle memory (MiB)', await samples(({ broker }) => residentMebibytes(broker))],
  ]
}

async function main(base: string): Promise<number> {
  const names = values.loads.split(',')
  const chosen = chooseLoads(names.filter(name => name !== 'start'))
  const folder = await mkdtemp(join(values.folder, 'loggerhead-commits-'))
  const brokers: Broker[] = []
  try {
    await buildLoad()
    await installPackage(join(folder, 'now'))
    await installCommit(join(folder, 'base'), base)
    const samples = new Map(chosen.map(({ name }) => [name, [[], []] as Samples]))
    for (let start = 0; start < Number(values.starts); start++) {
      for (const name of BUILDS) brokers.push(await prepareBuild(join(folder, name)))
      for (const broker of brokers) await broker.start()
      for (const one of chosen) await alternate(one, brokers, folder, samples.get(one.name)!)
      for (const broker of brokers.splice(0)) await broker.remove()
    }
    const starts = names.includes('start') ? await compareStarts(folder, brokers) : []
    return compareLoads(new Map([...samples, ...starts]))
  } finally {
    for (const broker of brokers) await broker.remove()
    await rm(folder, { recursive: true, force: true })
  }
}

/**
 * Prints the comparison for each load. Returns the number of loads whose median CPU time per request has
 * increased by more than `--percent` percent.
 */
function compareLoads(samples: ReadonlyMap<string, Samples>): number {
  console.log(`| load | CPU µs a request, now | ${values.base} | ratio | its quartiles |`)
  console.log('| --- | --- | --- | --- | --- |')
  let costlier = 0
  for (const [name, [now, base]] of samples) {
    const ratios = now.map((value, round) => value / base[round]!).sort((a, b) => a - b)
    const quartiles = [0.25, 0.75].map(share => ratios[Math.round((ratios.length - 1) * share)]!.toFixed(3))
    const figures = [median(now).toFixed(1), median(base).toFixed(1), median(ratios).toFixed(3)]
    console.log(`| ${name} | ${figures.join(' | ')} | ${quartiles.join('–')} |`)
    if (median(ratios) > 1 + Number(values.percent) / 100) costlier++
  }
  return costlier
}

/** Measures one load on both brokers, and adds the rounds to `samples`. */
async function alternate(
  { name, mode, shape }: Loads[number],
  brokers: readonly Broker[],
  folder: string,
  samples: Samples,
): Promise<void> {
  const topic = name
  const run = (broker: Broker, seconds: number) => load(mode, broker, { ...shape, topic, seconds })
  for (const broker of brokers) {
    await broker.createTopic(topic, shape.partitions)
    if (mode === 'fetch') await load('produce', broker, { ...shape, topic, seconds: 60, 'bytes-max': 1e9 })
    // Warms up the broker, so that V8 has compiled the code before the first measurement.
    for (let slice = 0; slice < 3; slice++) await run(broker, 3)
  }
  for (let round = 0; round < Number(values.rounds); round++) {
    const order = round % 2 === 0 ? [0, 1] : [1, 0]
    for (const index of order) {
      await settleDisk(folder)
      samples[index]!.push((await run(brokers[index]!, Number(values.seconds))).cpuMicrosecondsPerRequest)
    }
  }
}

if (values.help) console.log(usage)
else if (!values.base) throw new Error(`--base is missing\n${usage}`)
else process.exitCode = (await main(values.base)) > 0 ? 1 : 0
