/**
 * The program of the thread that runs a broker or a cluster for the options `thread` and `control`. For
 * `connectBroker`, the thread only passes messages between its program and a control port.
 */
import { NodeClock } from './base/node/node-clock.ts'
import { NodeNetwork } from './base/node/node-network.ts'
import { NodeRandom } from './base/node/node-random.ts'
import { parentChannel } from './base/node/threads/blocking-channel.ts'
import { CallServer, type ControlRoot, failureResponseOf } from './embedded/remote/call-server.ts'
import type { ControlAddress } from './embedded/remote/control-address.ts'
import { connectToControlPort, openControlPort } from './embedded/remote/control-port.ts'
import { ROOT_HANDLE } from './embedded/remote/protocol.ts'
import type { ThreadJob } from './embedded/remote/remote-brokers.ts'
import { decodeValue } from './embedded/remote/values.ts'
import { type BrokerOptions, createBroker, createCluster } from './index.ts'

const parent = parentChannel()
const job = parent.job as ThreadJob
const work =
  'connect' in job ? relay(job.connect) : start(job.start, decodeValue(job.options) as BrokerOptions)
work.catch(error => parent.send(failureResponseOf(ROOT_HANDLE, error)))

async function start(
  type: ControlRoot['type'],
  { thread: _, control, ...options }: BrokerOptions,
): Promise<void> {
  const object = await (type === 'broker' ? createBroker : createCluster)(options)
  const world = { network: new NodeNetwork(), clock: new NodeClock(), random: new NodeRandom() }
  const root = control ? await openControlPort({ type, object }, world) : { type, object }
  const server = new CallServer(root, parent.send)
  parent.listen(message => server.receive(message))
}

async function relay(address: ControlAddress): Promise<void> {
  const events = { message: parent.send, end: parent.end }
  parent.listen(await connectToControlPort(address, new NodeNetwork(), events))
}
