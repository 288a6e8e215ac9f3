/** The steps that the benchmarks of the services share. */
import { sleep } from '../compat-tests/support/process.ts'
import type { Broker } from './brokers.ts'
import { load } from './load.ts'

export const REST_MS = 3_000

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

/** Starts a new broker, measures it, and removes it. */
export async function startIdle(broker: Broker) {
  const ms = await broker.start()
  await sleep(REST_MS)
  const { residentBytes } = await load('usage', broker)
  await broker.remove()
  return { ms, megabytes: residentBytes / 1e6 }
}
