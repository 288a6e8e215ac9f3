/** The steps that the benchmarks of the services share. */
import { sleep } from '../test/support/harness/process.ts'
import type { Broker } from './brokers.ts'
import type { Finding, Must } from './finding.ts'
import { load, type Target } from './load.ts'

export const REST_MS = 3_000

/** A warm-up ends after this many times its minimum of runs. */
const WARM_UP_FACTOR = 6

export const atLeast = (bound: number, aim = bound): Must => ({ of: 'ratio', atLeast: bound, aim })
export const atMost = (bound: number, aim = bound): Must => ({ of: 'ratio', atMost: bound, aim })

/** Repeats some work `runs` times, and then while a JVM spends a tenth of its time on compiling. */
export async function warmUp(target: Target, runs: number, work: () => Promise<unknown>): Promise<void> {
  for (let run = 1; run <= runs * WARM_UP_FACTOR; run++) {
    const before = await load('usage', target)
    await work()
    const { compilerSeconds, cpuSeconds } = await load('usage', target)
    if (run >= runs && compilerSeconds - before.compilerSeconds <= (cpuSeconds - before.cpuSeconds) / 10)
      return
  }
}

/** Measures the sides in turn, and returns the samples of each. The order alternates. */
export async function inTurn<Side, Sample>(
  sides: readonly Side[],
  rounds: number,
  measure: (side: Side) => Promise<Sample>,
) {
  const samples = sides.map((): Sample[] => [])
  for (let round = 0; round < rounds; round++) {
    const order = [...sides.keys()]
    for (const index of round % 2 === 0 ? order.reverse() : order)
      samples[index]!.push(await measure(sides[index]!))
  }
  return samples
}

/** Returns one quantity of the samples of `inTurn`. Without a second side, a ratio has no goal. */
export function finding<Sample>(
  what: string,
  unit: string,
  [ours, theirs = []]: Sample[][],
  of: (sample: Sample) => number,
  must?: Must,
): Finding {
  const known = theirs.map(of).filter(Number.isFinite)
  const hasGoal = must && (must.of === 'value' || known.length > 0)
  return { what, unit, ours: ours!.map(of), theirs: known, ...(hasGoal && { must }) }
}

/** Compares the start and the idle memory of two kinds of new brokers. The first may need 3 % more. */
export async function compareIdle(what: string, sides: readonly (() => Promise<Broker>)[], rounds: number) {
  const samples = await inTurn(sides, rounds, async prepare => startIdle(await prepare()))
  return [
    finding(what, 'ms to start', samples, ({ ms }) => ms, atMost(1.03)),
    finding(what, 'MB', samples, ({ megabytes }) => megabytes, atMost(1.03)),
  ]
}

/** Starts a new broker, measures it, and removes it. */
export async function startIdle(broker: Broker) {
  const ms = await broker.start()
  await sleep(REST_MS)
  const { residentBytes } = await load('usage', broker)
  await broker.remove()
  return { ms, megabytes: residentBytes / 1e6 }
}
