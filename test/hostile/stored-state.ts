/**
 * Fills every kind of stored state of one broker with a heap of 512 MiB, and restarts it with that state:
 * `node test/hostile/stored-state.ts`. The broker has its default limits, and the names are as large as
 * possible.
 */
import { NodeClock } from '../../src/base/node/node-clock.ts'
import { NodeNetwork } from '../../src/base/node/node-network.ts'
import { NodeRandom } from '../../src/base/node/node-random.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { fillers, prepareFillers } from '../support/clients/state-fillers.ts'
import { startProbedBroker } from './probed-broker.ts'

const ITEMS = 3_000
const CLIENTS = 20

const broker = await startProbedBroker({ settings: { 'group.initial.rebalance.delay.ms': '0' } })
const world = { clock: new NodeClock(), network: new NodeNetwork(), random: new NodeRandom() }
const clients = Array.from(
  { length: CLIENTS },
  () => new KafkaClient({ bootstrap: [broker], world, timeoutMs: 120_000 }),
)

async function report(what: string): Promise<void> {
  const { heapBytesMax, externalBytesMax } = await broker.takeUsage()
  console.log(
    `${what}: heap ${heapBytesMax >> 20} MiB, buffers ${Math.round(externalBytesMax / 2 ** 20)} MiB`,
  )
}

try {
  for (const client of clients) await prepareFillers(client)
  // Kinds that share a limit take turns, so that each gets a part of it.
  const stored = Object.fromEntries(Object.keys(fillers).map(kind => [kind, 0]))
  let next = 0
  const fill = async (client: KafkaClient) => {
    for (let index = next++; index < ITEMS; index = next++) {
      // With the euro sign, V8 needs two bytes for each character.
      for (const [kind, add] of Object.entries(fillers))
        if ((await add(client, `${index} ${kind} €`.padEnd(32_000, 'x'))) === 0) stored[kind]!++
      if (index % 1_000 === 999) await report(`${index + 1} of each kind`)
    }
  }
  await Promise.all(clients.map(fill))
  console.log('stored:', stored)
  if (Object.values(stored).includes(0)) throw new Error('a kind of state was never stored')
  await broker.kill()
  await broker.start()
  await report('after a restart')
} finally {
  await Promise.all(clients.map(client => client.close()))
  await broker.remove()
}
