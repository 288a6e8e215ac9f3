/** Tests that idle connections take little memory, and do not slow down other clients. */

import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { percentile } from '../support/checkers/trend.ts'
import { sleep } from '../support/harness/process.ts'
import { measured, type Report } from '../support/harness/report.ts'
import { LoadedBroker, mib, say } from './loaded-broker.ts'
import { problemsOf } from './polite-client.ts'

const CONNECTIONS = 5_000
const MEMORY_MIB_MAX = 150
/**
 * The duration of one measurement. The test compares the medians of several measurements, because other
 * processes on the machine can disturb a single one. For the same reason, half of the measurements without
 * idle connections are made before those with idle connections, and half are made after them.
 */
const STRETCH_MS = 2_000
/**
 * The maximum number of attempts. If the idle connections seem to slow down other clients, the test measures
 * again, because the machine may have been busy.
 */
const ATTEMPTS = 3
const AT_ONCE = 100

export async function idleConnections(isLong: boolean, report: Report): Promise<void> {
  const stretches = isLong ? 8 : 1
  const p99Max = (quietMs: number) => (isLong ? 2 * quietMs : 4 * quietMs + 5)
  const problems = await LoadedBroker.load({}, async broker => {
    const { polite } = broker
    await measure(broker, 1) // lets V8 compile the broker's code
    const found: string[] = []
    for (let attempt = 1; ; attempt++) {
      const before = await measure(broker, stretches)
      await connectMany(broker)
      const during = await measure(broker, 2 * stretches)
      const open = await broker.metric('loggerhead_connections')
      await broker.release()
      const after = await measure(broker, stretches)
      const without = percentile([...before.p99s, ...after.p99s], 0.5)
      const together = percentile(during.p99s, 0.5)
      const growthMiB = during.peakMiB - before.baseMiB
      say(`without: ${before.line}; ${after.line}`)
      say(`with:    ${during.line}, ${open} open`)
      say(
        `p99 ${without.toFixed(1)} without, ${together.toFixed(1)} ms with (medians of ${STRETCH_MS / 1_000} s)`,
      )
      found.push(...before.problems, ...during.problems, ...after.problems)
      if (open < CONNECTIONS) found.push(`only ${open} connections are open`)
      if (attempt === 1 && growthMiB > MEMORY_MIB_MAX) found.push(measured(`they take ${mib(growthMiB)}`))
      if (together <= p99Max(without)) break
      if (attempt < ATTEMPTS) continue
      found.push(measured(`p99 goes from ${without.toFixed(1)} to ${together.toFixed(1)} ms`))
      break
    }
    found.push(...(await polite.finish()))
    return found
  })
  report.judge(
    `${CONNECTIONS} idle connections: at most ${MEMORY_MIB_MAX} MiB, and other clients as fast as before`,
    problems,
  )
}

async function measure({ polite, watch }: LoadedBroker, stretches: number) {
  const p99s: number[] = []
  const problems: string[] = []
  await polite.take()
  watch.restart()
  const cpuBefore = watch.cpuSeconds
  for (let stretch = 0; stretch < stretches; stretch++) {
    await sleep(STRETCH_MS)
    const seen = await polite.take()
    p99s.push(seen.p99Ms)
    problems.push(...problemsOf(seen))
  }
  const cpuShare = (watch.cpuSeconds - cpuBefore) / ((stretches * STRETCH_MS) / 1_000)
  const line = `${mib(watch.memoryPeakMiB)}, ${Math.round(cpuShare * 100)} % of a core`
  return { p99s, problems, line, baseMiB: watch.memoryMiB, peakMiB: watch.memoryPeakMiB }
}

async function connectMany(broker: LoadedBroker): Promise<void> {
  for (let count = 0; count < CONNECTIONS; count += AT_ONCE) {
    const fresh = await Promise.all(Array.from({ length: AT_ONCE }, () => broker.connect()))
    await Promise.all(fresh.map(client => client.request(ApiVersions, 0, {})))
  }
}
