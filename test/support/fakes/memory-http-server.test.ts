import { describeHttpServer } from '../../../src/base/http/http.contract.ts'
import { MemoryNetwork } from '../../../src/base/memory/memory-network.ts'
import { NodeClock } from '../../../src/base/node/node-clock.ts'
import { MemoryHttpServer } from './memory-http-server.ts'

describeHttpServer('in memory', clock => {
  const network = new MemoryNetwork({ clock: new NodeClock() }).host('a')
  return { server: new MemoryHttpServer(network, clock), network }
})
