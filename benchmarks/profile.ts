/**
 * `node benchmarks/profile.ts [--load small] [--unsynced] [--seconds 10] [--top 25] [--keep
 * FILE]`: takes a CPU profile of Loggerhead under one load. Prints a table with the self time of each
 * function per request. `--read FILE` prints the table for a profile that another benchmark has left.
 *
 * The table counts only samples that were taken during the load. V8 profiles only the thread of the event
 * loop. The line below the table shows the CPU time of the whole process. This includes other threads, such
 * as libuv's thread pool.
 */
import { copyFile, mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { prepareBroker, unsynced } from './brokers.ts'
import { installPackage } from './install.ts'
import { buildLoad, type LoadReport, load } from './load.ts'
import { chooseLoads } from './loads.ts'

const { values } = parseArgs({
  options: {
    load: { type: 'string', default: 'small' },
    unsynced: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '10' },
    top: { type: 'string', default: '25' },
    keep: { type: 'string' },
    read: { type: 'string' },
  },
})

/** The fields of a .cpuprofile file that are used here. Times are in microseconds of the monotonic clock. */
interface Profile {
  startTime: number
  samples: number[]
  timeDeltas: number[]
  nodes: { id: number; callFrame: { functionName: string; url: string; lineNumber: number } }[]
}

type SelfTimes = Map<string, number>

function selfTimes(profile: Profile, from: number, to: number): SelfTimes {
  const names = new Map(
    profile.nodes.map(({ id, callFrame: { functionName, url, lineNumber } }) => {
      const file = url.replace(/^.*\/(dist|src|node_modules)\//, '')
      return [id, url ? `${functionName || '(anonymous)'} ${file}:${lineNumber + 1}` : functionName]
    }),
  )
  const times: SelfTimes = new Map()
  let at = profile.startTime
  for (const [index, id] of profile.samples.entries()) {
    const delta = profile.timeDeltas[index]!
    at += delta
    if (at < from || at > to) continue
    const name = names.get(id)!
    times.set(name, (times.get(name) ?? 0) + delta)
  }
  return times
}

/** Prints the functions with the most time, divided by `divisor`. Returns the whole and the idle time. */
function printTable(times: SelfTimes, top: number, unit: string, divisor: number) {
  const total = [...times.values()].reduce((sum, time) => sum + time, 0)
  const idle = times.get('(idle)') ?? 0
  times.delete('(idle)')
  const sorted = [...times].sort(([, a], [, b]) => b - a).slice(0, top)
  console.log(`| function | share of busy time | ${unit} |\n| --- | --- | --- |`)
  for (const [name, time] of sorted) {
    const share = ((time / (total - idle)) * 100).toFixed(1)
    console.log(`| \`${name}\` | ${share} % | ${(time / divisor).toFixed(2)} |`)
  }
  return { total, idle }
}

function print(times: SelfTimes, report: LoadReport, top: number): void {
  const { total, idle } = printTable(times, top, 'µs/request', report.requests)
  const busy = (total - idle) / report.requests
  console.log(
    `\n${Math.round(report.requestsPerSecond)} requests/s; the loop is busy ${((1 - idle / total) * 100).toFixed(0)} % ` +
      `of the time, ${busy.toFixed(1)} µs a request; the process uses ${report.cpuMicrosecondsPerRequest.toFixed(1)} µs of CPU`,
  )
}

const nowMicroseconds = () => Number(process.hrtime.bigint() / 1_000n)

async function main(): Promise<void> {
  const [{ mode, shape }] = chooseLoads([values.load]) as [ReturnType<typeof chooseLoads>[0]]
  const seconds = Number(values.seconds)
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-profile-'))
  try {
    await buildLoad()
    await installPackage(folder)
    const broker = await prepareBroker(
      'profiled',
      {
        kind: 'loggerhead',
        settings: values.unsynced ? unsynced : {},
        nodeFlags: ['--cpu-prof', `--cpu-prof-dir=${folder}`, '--cpu-prof-interval=500'],
      },
      folder,
    )
    const topic = 'profile'
    await broker.start({ topic, partitions: shape.partitions ?? 1 })
    if (mode === 'fetch') await load('produce', broker, { ...shape, topic, seconds: 60, 'bytes-max': 2e9 })
    await load(mode, broker, { ...shape, topic, seconds: 3 })
    const from = nowMicroseconds()
    const report = await load(mode, broker, { ...shape, topic, seconds })
    const to = nowMicroseconds()
    await broker.stop()
    const file = (await readdir(folder)).find(name => name.endsWith('.cpuprofile'))
    if (!file) throw new Error('the broker left no profile')
    const profile = JSON.parse(await readFile(join(folder, file), 'utf8')) as Profile
    print(selfTimes(profile, from, to), report, Number(values.top))
    if (values.keep) await copyFile(join(folder, file), values.keep)
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

if (values.read) {
  const profile = JSON.parse(await readFile(values.read, 'utf8')) as Profile
  printTable(selfTimes(profile, 0, Infinity), Number(values.top), 'ms', 1_000)
} else await main()
