/** Measures the plans of the balancer. They need no brokers, so the plan runs alone. */

import { plan } from '../../../src/cluster/balance/plan.ts'
import type { LayoutBroker, PlacedPartition } from '../../../src/cluster/balance/replica-layout.ts'
import { placeReplicas } from '../../../src/cluster/controller/placement.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { figure, type Row, type Scenario } from '../scenario.ts'

const PARTITIONS_PER_TOPIC = 100

export const plans: Scenario = async ({ brokers, partitions }) => {
  const all = Array.from({ length: brokers + 1 }, (_, at) => ({ id: at + 1, host: '', rack: null }))
  const present = all.slice(0, brokers)
  const placeable = present.map(one => ({ ...one, nodeId: one.id, isAlive: true }))
  const random = new SeededRandom(1)
  const placed = Array.from({ length: partitions / PARTITIONS_PER_TOPIC }).flatMap((_, at) =>
    placeReplicas(placeable, PARTITIONS_PER_TOPIC, 3, random).map((replicas, partition) => {
      return { topic: `topic-${at}`, partition, replicas }
    }),
  )
  const cases = { 'nothing to do': present, 'a new broker': all, 'a lost broker': present.slice(1) }
  return Object.entries(cases).flatMap(([name, goal]) =>
    measure(`plan for ${figure(partitions)} partitions, ${name}`, placed, goal),
  )
}

function measure(what: string, placed: readonly PlacedPartition[], brokers: readonly LayoutBroker[]): Row[] {
  const steps = plan(placed, { brokers, tolerance: 0.1 })
  let [longestMs, totalMs] = [0, 0]
  for (let isDone = false; !isDone;) {
    const before = process.threadCpuUsage()
    isDone = steps.next().done === true
    const { user, system } = process.threadCpuUsage(before)
    longestMs = Math.max(longestMs, (user + system) / 1_000)
    totalMs += (user + system) / 1_000
  }
  return [
    { what: `${what}: longest turn`, value: longestMs, unit: 'ms', max: 20 },
    { what: `${what}: CPU time`, value: totalMs, unit: 'ms' },
  ]
}
