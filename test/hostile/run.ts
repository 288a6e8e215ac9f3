/**
 * Sends generated hostile requests to brokers with large state and a heap of 512 MiB: each request alone, and
 * then 500 copies at once.
 *
 *     npm run hostile                 a sample; checks survival, memory and counted work
 *     npm run hostile -- --long       all requests; also checks the CPU time of the longest turn
 *
 * `--suite` chooses suites by a regular expression, `--only` requests by words, `--sample` sets the number of
 * requests for each suite, `--copies 1` leaves out the floods, and `--sources` tests another checkout.
 *
 * The last line of the output is `N passed, N failed`.
 */

import { setMaxListeners } from 'node:events'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { currentBuild } from '../../scripts/current-build.ts'
import { findDefects, parseLog } from '../support/checkers/log-defects.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { isServing } from '../support/harness/broker.ts'
import { lastLines, until } from '../support/harness/process.ts'
import { measured } from '../support/harness/report.ts'
import { waitedMs } from '../support/harness/stopwatch.ts'
import { startSuite } from '../support/harness/suite.ts'
import { batchSuite } from './batches.ts'
import { kafkaSuites } from './kafka/suites.ts'
import type { Usage } from './probe.ts'
import { combineUsage, type ProbedBroker, startProbedBroker, startProbedCluster } from './probed-broker.ts'
import { hugeRecordsSuite, securedServicesSuite, servicesSuite } from './services.ts'
import type { HostileRequest, HostileSuite } from './suite.ts'

const SUITES: readonly HostileSuite[] = [
  ...kafkaSuites,
  batchSuite,
  servicesSuite,
  securedServicesSuite,
  hugeRecordsSuite,
]

const TURN_CPU_MS_MAX = 250
const TURN_CPU_MS_TARGET = 20
const TURN_ALLOCATED_BYTES_MAX = 256 << 20
const EXTERNAL_BYTES_MAX = 1 << 30
/**
 * A flood has shown its cost when the peak of memory has not risen by `GROWTH_BYTES` for this much CPU time.
 */
const PLATEAU_CPU_MS = 500
const GROWTH_BYTES = 16 << 20
/** A single request runs until it is answered, or for this long. So does what a round leaves behind. */
const FOLLOW_CPU_MS = 15_000
const POLL_MS = 50
const IDLE_CPU_MS = 10

const runner = startSuite({
  long: { type: 'boolean', default: false },
  suite: { type: 'string', default: '' },
  sample: { type: 'string' },
  copies: { type: 'string', default: '500' },
  sources: { type: 'string' },
})
const { values, seed, report } = runner
const mebibytes = (bytes: number) => `${Math.round(bytes / 2 ** 20)} MiB`
/** The longest turn of each request that was sent alone. */
const turnsMs: number[] = []

if (!values.sources) currentBuild()
for (const suite of SUITES)
  if (new RegExp(values.suite).test(suite.name) && (values.long || !(suite.nodes || suite.isLongOnly)))
    await runSuite(suite)
const withinTarget = turnsMs.filter(ms => ms <= TURN_CPU_MS_TARGET).length
console.log(
  `seed ${seed}: ${withinTarget} of ${turnsMs.length} requests had no turn above ${TURN_CPU_MS_TARGET} ms; ` +
    `the longest took ${Math.round(Math.max(0, ...turnsMs))} ms`,
)
process.exit(runner.finish())

async function runSuite(suite: HostileSuite): Promise<void> {
  const start = async () => {
    const { sources } = values
    const options = await Array.fromAsync({ length: suite.nodes ?? 1 }, async (_, index) => ({
      ...(await suite.options(index)),
      ...(sources && { sources }),
    }))
    const broker = await (suite.nodes ? startProbedCluster(options) : startProbedBroker(options[0]!))
    return { broker, requests: await suite.generate(broker) }
  }
  let target = await start()
  for (const index of choose(suite, target.requests)) {
    const request = target.requests[index]!
    const name = `${suite.name}: ${request.name}`
    try {
      await runRequest(target.broker, request, name)
    } catch (error) {
      report.fail(name, [
        `the broker has ended or hangs: ${error}`,
        ...target.broker.nodes.map(({ logFile }) => lastLines(logFile).slice(-2_000)),
      ])
      for (const node of target.broker.nodes) await node.remove()
      target = await start()
    }
  }
  const { nodes } = target.broker
  const log = nodes.flatMap(({ logFile }) => parseLog(readFileSync(logFile, 'utf8')))
  report.judge(`${suite.name}: the log shows no defect`, findDefects(log))
  // A profile is written only at an orderly stop.
  if (process.env.HOSTILE_NODE_OPTIONS) await Promise.all(nodes.map(node => node.stop()))
  for (const node of nodes) await node.remove()
}

/** Returns the indexes of the requests to send. */
function choose(suite: HostileSuite, requests: readonly HostileRequest[]): number[] {
  const names = new Set(runner.select(requests.map(({ name }) => name)))
  const indexes = [...requests.keys()].filter(index => names.has(requests[index]!.name))
  const count = Number(values.sample ?? (values.long || values.only ? Infinity : 2))
  const random = new SeededRandom(seed).fork(suite.name)
  while (indexes.length > count) indexes.splice(random.below(indexes.length), 1)
  return indexes
}

async function runRequest(broker: ProbedBroker, request: HostileRequest, name: string): Promise<void> {
  const problems = new Set<string>()
  const figures: string[] = []
  for (const copies of new Set([1, Number(values.copies)])) {
    const usage = (await runRound(broker, request, copies, problems)).reduce(combineUsage)
    const turnMs = Math.round(usage.turnCpuMsMax)
    if (copies === 1) turnsMs.push(turnMs)
    figures.push(
      `×${copies}: turn ${turnMs} of ${Math.round(usage.cpuMs)} ms, heap ${mebibytes(usage.heapBytesMax)}, ` +
        `buffers ${mebibytes(usage.externalBytesMax)}`,
    )
    if (values.long && turnMs > TURN_CPU_MS_MAX)
      problems.add(measured(`×${copies}: a turn took ${turnMs} ms`))
    if (usage.turnAllocatedBytesMax > TURN_ALLOCATED_BYTES_MAX)
      problems.add(`×${copies}: a turn allocated ${mebibytes(usage.turnAllocatedBytesMax)}`)
    if (usage.externalBytesMax > EXTERNAL_BYTES_MAX)
      problems.add(`×${copies}: buffers took ${mebibytes(usage.externalBytesMax)}`)
  }
  report.judge(`${name} (${figures.join('; ')})`, [...problems])
}

/** Sends copies of a request at once. Throws unless the broker serves another client afterwards. */
async function runRound(
  broker: ProbedBroker,
  request: HostileRequest,
  copies: number,
  problems: Set<string>,
) {
  await request.prepare?.()
  await broker.takeUsage()
  const round = new AbortController()
  setMaxListeners(0, round.signal)
  const send = () =>
    request.send(round.signal).catch(error => round.signal.aborted || problems.add(`${error}`))
  const answered = Promise.all(Array.from({ length: copies }, send))
  const readings: Usage[] = []
  try {
    // A service's single copy consists of all variants of a route, one after another.
    const late = sleep(copies === 1 ? 300_000 : 60_000, 'late', { ref: false })
    if ((await Promise.race([request.whenSent?.(), answered, late])) === 'late')
      problems.add('the copies were never sent')
    const plateauCpuMs = copies === 1 ? FOLLOW_CPU_MS : PLATEAU_CPU_MS
    readings.push(...(await observe(broker, { plateauCpuMs, idlePolls: 4, answered })))
  } finally {
    round.abort()
  }
  // Work that outlives its clients belongs to this request, not to the next one.
  readings.push(...(await observe(broker, { plateauCpuMs: FOLLOW_CPU_MS, idlePolls: 1 })))
  const isServed = async () => {
    const isUp = await isServing(broker.host, broker.port)
    readings.push(await broker.takeUsage())
    return isUp
  }
  await until('the broker to serve another client', isServed, 60_000)
  return readings
}

/**
 * Returns readings until the requests are answered, the broker's memory no longer grows, or the broker is
 * idle. Some requests rightly wait for ever, such as long polls.
 */
async function observe(
  broker: ProbedBroker,
  end: { plateauCpuMs: number; idlePolls: number; answered?: Promise<unknown> },
): Promise<Usage[]> {
  // On a busy machine, a broker that uses no CPU may only be waiting for one.
  const starvedMs = () => waitedMs(broker.pid) + waitedMs(process.pid)
  const readings = [await broker.takeUsage()]
  let peakBytes = 0
  let plateauCpuMs = 0
  let idlePolls = 0
  while (plateauCpuMs < end.plateauCpuMs && idlePolls < end.idlePolls) {
    const starvedBeforeMs = starvedMs()
    if (await Promise.race([end.answered ?? sleep(POLL_MS), sleep(POLL_MS)])) break
    const usage = await broker.takeUsage()
    readings.push(usage)
    idlePolls =
      usage.cpuMs + (starvedMs() - starvedBeforeMs) / 8 < IDLE_CPU_MS * broker.nodes.length
        ? idlePolls + 1
        : 0
    plateauCpuMs += Math.max(usage.cpuMs, IDLE_CPU_MS)
    const bytes = usage.heapBytesMax + usage.externalBytesMax
    if (bytes < peakBytes + GROWTH_BYTES) continue
    peakBytes = bytes
    plateauCpuMs = 0
  }
  return readings
}
