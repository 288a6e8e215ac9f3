/** Serves requests that other brokers have passed on, or have sent on their own behalf. */

import type { ForwardedRequest, ForwardedResponse } from '../../cluster/links/forwarding.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { BrokerContext, ClientSoftware, Held, Session } from '../context.ts'
import type { EncodedResponse } from './dispatch.ts'
import { decodeSender } from './sender.ts'

const SIZE_BYTES = 4
const nothing = () => {}

interface RequestDispatcher {
  dispatch(
    frame: Buffer,
    session: Session,
    ref: null,
    holder: Held,
  ): EncodedResponse | Promise<EncodedResponse>
}

/**
 * Serves a client's request that only the controller can serve. Returns the response with the end of the
 * metadata that it reflects.
 */
export async function serveForwarded(
  context: BrokerContext,
  dispatcher: RequestDispatcher,
  request: ForwardedRequest,
): Promise<ForwardedResponse> {
  if (!context.cluster.isController) throw new KafkaError('NOT_CONTROLLER')
  return serveAnywhere(context, dispatcher, request)
}

/** Serves a request of another broker. */
export async function serveAnywhere(
  { cluster }: Pick<BrokerContext, 'cluster'>,
  dispatcher: RequestDispatcher,
  { frame, ...client }: ForwardedRequest,
): Promise<ForwardedResponse> {
  const session: Session = {
    ...decodeSender(client),
    software: UNKNOWN,
    advertised: { host: '', port: -1 }, // no request for the controller needs it
    isClosed: false,
    onClose: () => nothing,
    mute: nothing,
  }
  const answer = await dispatcher.dispatch(frame, session, null, { held: null, heldBytes: 0 })
  return {
    metadataEnd: cluster.metadataLog.replayedEnd,
    frame: Buffer.concat(answer ?? []).subarray(SIZE_BYTES),
  }
}

const UNKNOWN: ClientSoftware = { name: 'unknown', version: 'unknown' }
