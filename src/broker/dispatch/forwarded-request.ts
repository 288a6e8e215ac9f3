/** Serves requests that other brokers have passed on, or have sent on their own behalf. */

import { brokerRequestMethod } from '../../cluster/inter-broker-client.ts'
import { forwardMethod } from '../requests/forward.ts'
import { ForwardedLoad } from '../requests/forwarded-load.ts'
import type { BrokerCore } from '../requests/request-context.ts'
import { flowOf } from '../requests/request-flow.ts'
import { decodeSender, type PeerClient } from '../requests/request-sender.ts'
import { type ClientSession, UNKNOWN_SOFTWARE } from '../requests/session.ts'
import type { RequestDispatcher } from './dispatch.ts'

const SIZE_BYTES = 4
const NO_CLIENT: PeerClient = { user: '', clientHost: '', clientPort: 0, listenerName: '' }
const nothing = () => {}

/** Begins to serve the requests of Kafka's protocol that come from brokers, this one included. */
export function serveBrokerRequests(
  { cluster, clock, resources }: BrokerCore,
  dispatcher: RequestDispatcher,
): void {
  const load = new ForwardedLoad(clock)
  cluster.leaders.handleAsController(forwardMethod, ({ client, frame }) => {
    const run = () => serve(dispatcher, frame, client)
    if (decodeSender(client).isInternal) return run()
    const flow = flowOf(`API ${frame.readUInt16BE(0)}`, client)
    return load.run(flow, frame.length, resources.scheduler.isOverrun(clock.mono()), run)
  })
  cluster.peers.handle(brokerRequestMethod, frame => serve(dispatcher, frame, NO_CLIENT))
}

/** Both frames are without their size. */
async function serve(dispatcher: RequestDispatcher, frame: Buffer, client: PeerClient): Promise<Buffer> {
  const session: ClientSession = {
    ...decodeSender(client),
    software: UNKNOWN_SOFTWARE,
    advertised: { host: '', port: -1 }, // no request for the controller needs it
    isClosed: false,
    onClose: () => nothing,
    mute: nothing,
  }
  const answer = await dispatcher.dispatch(frame, session, null, { held: null, heldBytes: 0 })
  return Buffer.concat(answer ?? []).subarray(SIZE_BYTES)
}
