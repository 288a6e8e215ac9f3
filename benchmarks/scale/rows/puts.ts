/**
 * Measures the CPU time of a put of the key-value store in clusters of three sizes. Only three or five
 * brokers vote on it, but the leader sends it to all, and all apply it.
 */
import { PutRequest } from '../../../src/kv/messages.ts'
import { encodeMessage } from '../../../src/protocol/protobuf/protobuf-message.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { controllerOf, QUIET } from '../large-cluster.ts'
import type { Row, Scenario } from '../scenario.ts'

const SIZES = [3, 9, 25]
const CLIENTS = 99
const PUTS = 2_000
const KEYS = 1_000
/** The first rounds warm the code. The median of the others counts. */
const WARM_ROUNDS = 2
const ROUNDS = 3

export const puts: Scenario = async () => {
  const rows: Row[] = []
  await measure(SIZES[0]!, false) // otherwise, the first size would run on cold code
  for (const brokers of SIZES) rows.push(...(await measure(brokers, false)))
  return [...rows, ...(await measure(SIZES.at(-1)!, true))]
}

/** With `allVote`, there are no observers. */
async function measure(brokers: number, allVote: boolean): Promise<Row[]> {
  const times = { 'the leader': [] as number[], 'all brokers': [] as number[] }
  const settings = { ...QUIET, ...(allVote && { 'loggerhead.metadata.voters': 'all' }) }
  await SimulatedCluster.playOn({ brokers, listed: 3, settings }, async cluster => {
    await putMany(cluster, 1, 1)
    const voters = allVote ? brokers : brokers < 7 ? 3 : 5
    const image = () => controllerOf(cluster).metadata.findTopic('__kv')!.partitions[0]!
    await cluster.until(
      () => image().voters.length === voters && image().observers.length === brokers - voters,
    )
    await cluster.pause(1_000)
    const leader = cluster.leadersOf('__kv', 1)[0]!
    const microsOf = (id: number) => (1_000 * cluster.hosts.get(id)!.clock.busyMs) / PUTS
    cluster.chargeCpuTime()
    for (let round = -WARM_ROUNDS; round < ROUNDS; round++) {
      for (const { clock } of cluster.hosts.values()) clock.busyMs = 0
      await putMany(cluster, leader, PUTS)
      if (round < 0) continue
      times['the leader'].push(microsOf(leader))
      times['all brokers'].push(cluster.nodes.reduce((sum, id) => sum + microsOf(id), 0))
    }
  })
  return Object.entries(times).map(([who, all]) => ({
    what: `a put among ${brokers} brokers${allVote ? ' that all vote' : ''}: CPU time of ${who}`,
    value: all.sort((a, b) => a - b)[ROUNDS >> 1]!,
    unit: 'µs',
  }))
}

/** Sends puts to a broker with gRPC. Each client waits for its answer before it sends the next. */
async function putMany(cluster: SimulatedCluster, nodeId: number, count: number): Promise<void> {
  const value = Buffer.alloc(100, 'x')
  let left = count
  const client = async () => {
    while (left-- > 0) {
      const request = encodeMessage(PutRequest, { key: Buffer.from(`bench/${left % KEYS}`), value })
      await cluster.portOf(nodeId).call('/etcdserverpb.KV/Put', request)
    }
  }
  await Promise.all(Array.from({ length: CLIENTS }, client))
}
