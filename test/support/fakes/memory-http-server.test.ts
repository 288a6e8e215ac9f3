/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { describeHttpServer } from '../../../src/base/http/http.contract.ts'
import { MemoryNetwork } from '../../../src/base/memory/memory-network.ts'
import { NodeClock } from '../../../src/base/node/node-clock.ts'
import { PortClient } from '../clients/port-client.ts'
import { Schedule } from '../harness/simulation/schedule.ts'
import { VirtualClock } from '../harness/simulation/virtual-clock.ts'
import { admitAll } from './admit-all.ts'
import { MemoryHttpServer } from './memory-http-server.ts'

describeHttpServer('in memory', clock => {
  const network = new MemoryNetwork({ clock: new NodeClock() }).host('a')
  return { server: new MemoryHttpServer(network, clock), network }
})

test('in a simulation, the server takes no virtual time, and repeats its trace', async () => {
  const simulate = async () => {
    const schedule = new Schedule()
    const clock = new VirtualClock(schedule, 'a')
    const network = new MemoryNetwork({ clock }).host('a')
    const { address } = await new MemoryHttpServer(network, clock).serve(
      { host: 'a', port: 0 },
      { admit: admitAll, handler: async ({ body }) => ({ status: 200, body: await body.read(1 << 20) }) },
    )
    const client = new PortClient(network, address)
    const sizes = [1, 30_000, 500_000]
    const responses = await schedule.finish(
      Promise.all(sizes.map(size => client.fetch('PUT /', Buffer.alloc(size)))),
    )
    expect([responses.map(({ body }) => body.length), schedule.now]).toEqual([sizes, 0])
    return schedule.traceHash
  }
  const alone = await simulate()
  expect(await Promise.all([simulate(), simulate()])).toEqual([alone, alone])
})
