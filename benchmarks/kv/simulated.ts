/**
 * `node benchmarks/kv/simulated.ts [clients] [puts]`: measures writes to the key-value
 * store of three simulated brokers, so that other programs on the machine do not disturb the latencies.
 *
 * A message takes up to 1 ms of simulated time, an operation of a disk up to 2 ms, and computing none. The
 * CPU time is real, and includes the simulation and its clients.
 */
import { pause } from '../../src/base/clock.ts'
import { PutRequest } from '../../src/kv/messages.ts'
import { encodeMessage } from '../../src/protocol/protobuf/protobuf-message.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'

const clients = Number(process.argv[2] ?? 99)
const puts = Number(process.argv[3] ?? 10_000)
const NODES = [1, 2, 3]
const THINK_MS = 3

const percentile = (times: readonly number[], share: number) =>
  times.toSorted((a, b) => a - b)[Math.floor(times.length * share)]!.toFixed(1)

await SimulatedCluster.play(async cluster => {
  const { clock } = cluster.client
  const random = new SeededRandom(1)
  const framesSent = () =>
    [...cluster.brokers.values()]
      .flatMap(({ context }) => context.cluster.quorum!.traffic)
      .reduce((sum, { sentFrames }) => sum + sentFrames, 0)

  /** Resolves with the time that a write through a broker takes. */
  const put = async (nodeId: number) => {
    const begin = clock.mono()
    const request = { key: Buffer.from(`bench/${random.below(10_000)}`), value: Buffer.alloc(100, 'x') }
    await cluster.portOf(nodeId).call('/etcdserverpb.KV/Put', encodeMessage(PutRequest, request))
    return clock.mono() - begin
  }

  for (const nodeId of NODES) {
    const times: number[] = []
    for (let i = 0; i < 50; i++) times.push(await put(nodeId))
    const role = cluster.leadersOf('__kv', 1)[0] === nodeId ? 'leader' : 'follower'
    console.log(`one client of the ${role}: ${percentile(times, 0.5)} ms`)
  }

  const load = async (count: number) => {
    const times: number[] = []
    let left = count
    const client = async (_: unknown, index: number) => {
      while (left-- > 0) {
        times.push(await put(NODES[index % NODES.length]!))
        await pause(clock, (random.below(1_000) * THINK_MS) / 1_000)
      }
    }
    await Promise.all(Array.from({ length: clients }, client))
    return times
  }
  await load(puts) // the code gets faster at first
  const [frames, cpu] = [framesSent(), process.cpuUsage()]
  const times = await load(puts)
  const { user, system } = process.cpuUsage(cpu)
  console.log(`${clients} clients: p50 ${percentile(times, 0.5)} ms, p99 ${percentile(times, 0.99)} ms`)
  console.log(`${((framesSent() - frames) / puts).toFixed(2)} messages between brokers for each write`)
  console.log(`${((user + system) / puts).toFixed(0)} µs of CPU time for each write`)
})
process.exit() // brokers run on
