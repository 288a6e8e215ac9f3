/**
 * Merges the recent histories of all brokers into the points of charts.
 *
 * Invariant: what no broker knows is null, never 0. Each broker's window ends at its own present, so windows
 * fit together even if the clocks differ.
 */
import * as v from 'valibot'
import type { BrokerResult, ViewOutput } from '../../../broker/introspection/introspection.ts'
import { onGroup, onTopic } from '../../api/rights.ts'
import { kafkaString } from '../listing.ts'
import { route } from '../route.ts'

type Rates = [recordsIn: number, bytesIn: number, bytesOut: number]

/** Brokers take their newest samples at slightly different times. */
const SETTLING_SLOTS = 2

export const chartRoutes = {
  'GET /traffic': route({
    summary:
      'Returns the last 15 minutes of throughput for one topic, or for all that the caller can describe.',
    input: v.strictObject({ topic: v.optional(kafkaString) }),
    right: ({ topic }) => (topic === undefined ? [] : [onTopic(topic)]),
    async serve({ topic }, { host, principal }) {
      const windows = valuesOf(
        await host.unchecked.introspection.askAll('trafficHistory', { principal, topic }),
      )
      const slots = (windows[0]?.samples ?? []).map((_, at) =>
        sumOf(windows.map(({ samples }) => samples[at])),
      )
      const timeOf = timesOf(host.clock.wall(), slots.length, windows[0]?.slotMs)
      for (let count = 0; count < SETTLING_SLOTS && slots.length > 0 && !slots.at(-1)?.isWhole; count++)
        slots.pop()
      const lastPartial = slots.findLastIndex(slot => slot && !slot.isWhole)
      return {
        /** Each point has its time, and the records written, bytes written and bytes read per second. */
        points: pointsOf(
          slots.map(slot => (slot?.isWhole || slot?.rates.some(Boolean) ? slot.rates : null)),
          timeOf,
        ),
        /** Up to this time, the share of a broker is missing, because it is down or has restarted. */
        partialUntilMs: lastPartial < 0 ? null : timeOf(lastPartial),
        isOverLimit: windows.some(({ isOverLimit }) => isOverLimit),
      }
    },
  }),

  'GET /group/lag': route({
    summary: "Returns the last 15 minutes of a group's lag, over the topics that the caller can describe.",
    input: v.strictObject({ name: kafkaString }),
    right: ({ name }) => [onGroup(name)],
    async serve({ name: group }, { host, principal }) {
      const windows = valuesOf(await host.unchecked.introspection.askAll('lagHistory', { principal, group }))
      const deletedCount = Math.max(0, ...windows.map(({ deletedCount }) => deletedCount))
      const slots = (windows[0]?.lags ?? []).map((_, at) => {
        const lag = windows.map(({ lags }) => lags[at]).find(lag => typeof lag === 'number')
        return lag === undefined || at < deletedCount ? null : [lag]
      })
      const timeOf = timesOf(host.clock.wall(), slots.length, windows[0]?.slotMs)
      for (let count = 0; count < SETTLING_SLOTS && slots.at(-1) === null; count++) slots.pop()
      return { points: pointsOf(slots, timeOf), isOverLimit: windows.some(({ isOverLimit }) => isOverLimit) }
    },
  }),
}

function valuesOf<Value>(answers: readonly BrokerResult<Value>[]): Value[] {
  return answers.flatMap(answer => (answer.silence ? [] : [answer.value]))
}

/** Adds up the samples of one slot. The sum is whole if every broker that was up then has contributed. */
function sumOf(all: readonly (ViewOutput<'trafficHistory'>['samples'][number] | undefined)[]) {
  const samples = all.filter(sample => sample != null)
  if (samples.length === 0) return undefined
  const total = (series: 0 | 1 | 2) =>
    Math.round(100 * samples.reduce((sum, { rates }) => sum + rates[series], 0)) / 100
  const rates: Rates = [total(0), total(1), total(2)]
  return { rates, isWhole: samples.every(({ brokers }) => brokers <= samples.length) }
}

/** Returns a function that tells the time of each slot of a window that ends now. */
function timesOf(nowMs: number, count: number, slotMs = 1): (at: number) => number {
  return at => (Math.floor(nowMs / slotMs) - count + 1 + at) * slotMs
}

/** Returns the points from the first value on. A point with only a time is a gap. */
function pointsOf(slots: readonly (readonly number[] | null)[], timeOf: (at: number) => number) {
  const points = slots.map((values, at): [timeMs: number, ...values: number[]] => [
    timeOf(at),
    ...(values ?? []),
  ])
  const first = slots.findIndex(Boolean)
  return first < 0 ? [] : points.slice(first)
}
