/**
 * Makes a comparison fair. Each broker is warmed up with the very load that is then measured. After that the
 * sides take turns, and none of them is always the first, or always follows the same other side.
 */
import type { Broker } from '../brokers.ts'
import { type LoadReport, load } from '../load.ts'
import { settleDisk } from '../machine.ts'
import { type Bench, isBroker, type Server } from './bench.ts'

export type Speed = Pick<LoadReport, 'requestsPerSecond' | 'cpuMicrosecondsPerRequest'>

/** One run of a warm-up. */
export interface Slice extends Speed {
  /** The share of a core that the JVM's compilers took. */
  compilerShare: number
}

const SLICE_SECONDS = 1.5
const CALM_SLICES = 2
const GAIN = 1.03
const COMPILER_SHARE_MAX = 0.05
/** A new JVM needs several times as long as one that only meets a new load. */
const FIRST_WARM_UP = { secondsMin: 45, factor: 4 }

/**
 * Tells whether the last slices were neither faster nor cheaper than the best one before them, and the
 * compilers were idle. Speed alone misleads: on few cores a JVM stays on a plateau for many seconds, because
 * its compilers take the time that their code saves.
 */
export function isWarm(slices: readonly Slice[]): boolean {
  const earlier = slices.slice(0, -CALM_SLICES)
  const fastest = Math.max(...earlier.map(slice => slice.requestsPerSecond))
  const cheapest = Math.min(...earlier.map(slice => slice.cpuMicrosecondsPerRequest))
  const isCalm = (slice: Slice) =>
    slice.requestsPerSecond <= fastest * GAIN &&
    slice.cpuMicrosecondsPerRequest >= cheapest / GAIN &&
    slice.compilerShare <= COMPILER_SHARE_MAX
  return earlier.length > 0 && slices.slice(-CALM_SLICES).every(isCalm)
}

export type Run<S, T> = (server: S, seconds: number) => Promise<T>

const warmedBefore = new WeakSet<Broker>()

/**
 * Repeats a load on each broker until the broker is warm, and notes how long that took. `share` shortens the
 * time that the options allow. Each broker gets at least `secondsMin`, even if that is longer.
 */
export async function warmUp(
  bench: Bench,
  servers: Readonly<Record<string, Server>>,
  run: Run<Broker, Speed>,
  { share = 1, secondsMin = 0 } = {},
): Promise<void> {
  // Kafka is first. V8 drops optimized code when it is idle for a minute, and a JVM does not.
  for (const side of ['kafka', 'ours']) {
    const broker = servers[side]
    if (!broker || !isBroker(broker)) continue
    const isNewJvm = broker.kind === 'kafka' && !warmedBefore.has(broker)
    warmedBefore.add(broker)
    const secondsMax = share * bench.options.warmUpSecondsMax * (isNewJvm ? FIRST_WARM_UP.factor : 1)
    const secondsDue = Math.max(secondsMin, isNewJvm ? Math.min(FIRST_WARM_UP.secondsMin, secondsMax) : 0)
    const slices: Slice[] = []
    let total = 0
    while (total < secondsDue || (total < secondsMax && !isWarm(slices))) {
      const [before, began] = [await load('usage', broker), performance.now()]
      const speed = await run(broker, Math.min(SLICE_SECONDS, secondsMax))
      const seconds = (performance.now() - began) / 1_000
      const { compilerSeconds } = await load('usage', broker)
      slices.push({ ...speed, compilerShare: (compilerSeconds - before.compilerSeconds) / seconds })
      total += seconds
    }
    bench.warmUp.seconds.set(side, (bench.warmUp.seconds.get(side) ?? 0) + total)
    if (!isWarm(slices)) bench.warmUp.unfinished.add(side)
  }
}

/**
 * Returns the order of a round. Every second round reverses the one before it, and each pair of rounds begins
 * one side later. Six rounds have all orders of three sides.
 */
export function orderOf<T>(sides: readonly T[], round: number): T[] {
  const first = (round >> 1) % sides.length
  const rotated = [...sides.slice(first), ...sides.slice(0, first)]
  return round % 2 === 0 ? rotated : rotated.reverse()
}

export interface Turns {
  /** The number of rounds in relation to the option, which is 6 by default. */
  roundsFactor?: number
  /**
   * Whether the disk is synced before each run, so that one side does not write the dirty pages of another.
   * That is the default. Without it, the disk is synced once.
   */
  settles?: boolean
}

/** Measures each side in each round. Returns the results of each side in the order of the rounds. */
export async function inTurn<Side extends string, S, T>(
  bench: Bench,
  sides: Readonly<Record<Side, S>>,
  run: Run<S, T>,
  { roundsFactor = 1, settles = true }: Turns = {},
): Promise<Record<Side, T[]>> {
  const { folder, rounds, seconds } = bench.options
  const names = Object.keys(sides) as Side[]
  const results = Object.fromEntries(names.map(name => [name, [] as T[]])) as Record<Side, T[]>
  await settleDisk(folder)
  for (let round = 0; round < Math.max(1, Math.round(rounds * roundsFactor)); round++) {
    for (const name of orderOf(names, round)) {
      if (settles) await settleDisk(folder)
      results[name].push(await run(sides[name], seconds))
    }
  }
  return results
}

/** Warms up the brokers among the sides, then measures all sides in turn. */
export async function compare<Side extends string, S extends Server, T extends Speed>(
  bench: Bench,
  sides: Readonly<Record<Side, S>>,
  run: Run<S, T>,
  turns?: Turns,
): Promise<Record<Side, T[]>> {
  await warmUp(bench, sides, run as Run<Server, T>)
  return inTurn(bench, sides, run, turns)
}
