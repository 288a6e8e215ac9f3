/**
 * Passes requests that change the cluster to the controller, and returns its response to the client.
 *
 * Clients may send such requests to any broker. The asked broker answers when it has replayed the outcome
 * itself, so that the client finds it there with its next request.
 */

import { pause } from '../../base/clock.ts'
import { readResponse, requestFrameOf } from '../../cluster/inter-broker-client.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { bytesCodec, peerMethod, schemaCodec } from '../../protocol/peer-method.ts'
import { type AnyApi, bytes, type DecodedResponseOf } from '../../protocol/schema.ts'
import { BUSY_RETRY_MS_MAX, CONTROLLER_BUSY } from './forwarded-load.ts'
import { refuseAll } from './refuse-all.ts'
import type { AnyBody, BrokerCore, RequestContext } from './request-context.ts'
import { encodeSender, type PeerClient, peerClientField, type RequestSender } from './request-sender.ts'
import { wireErrorOf } from './wire-error.ts'

/** Time to wait for an answer, if the request names none. */
const TIMEOUT_MS = 30_000
/** Time to wait until the cluster has a controller. */
const ELECTION_MS = 3_000
const RETRY_MS = 20

export const forwardMethod = peerMethod<{ client: PeerClient; frame: Buffer }, Buffer>('kafka.forward', {
  input: schemaCodec({ client: peerClientField, frame: bytes }),
  output: bytesCodec,
})

/** Sends a request to the controller, and returns its response. If that fails, returns an error response. */
export async function forwardToController(
  api: AnyApi,
  request: AnyBody,
  context: RequestContext,
  check?: () => Promise<void> | undefined,
): Promise<AnyBody> {
  const { broker, session, version, clientId } = context
  try {
    await check?.()
    return await askController(broker, api, version, session, clientId, request)
  } catch (error) {
    return refuseAll(api, request, context, wireErrorOf(error, broker))
  }
}

/**
 * Serves a request on the controller. Before it responds, it makes sure that it still is the controller:
 * otherwise it might refuse a request for a reason that is no longer true.
 */
export async function serveConfirmed(
  api: AnyApi,
  request: AnyBody,
  context: RequestContext,
  handle: () => Promise<AnyBody | null>,
): Promise<AnyBody | null> {
  const response = await handle()
  const { cluster } = context.broker
  // A request may outlast the leadership, for example one that removes this node from the voters.
  if (!cluster.metadataLog.replica.isLeader) return response
  try {
    await cluster.confirmController()
    return response
  } catch {
    return refuseAll(api, request, context, wireErrorOf(new KafkaError('NOT_CONTROLLER'), context.broker))
  }
}

/** The broker's parts that a request to the controller needs. */
export type ControllerCaller = Pick<BrokerCore, 'cluster' | 'clock'>

/**
 * Sends a request to the controller. Waits for a moment if the cluster has none, and while it is busy.
 * Rejects with REQUEST_TIMED_OUT if it is unknown whether the request was carried out.
 */
export async function askController<A extends AnyApi>(
  { cluster, clock }: ControllerCaller,
  api: A,
  version: number,
  sender: RequestSender & { readonly isClosed?: boolean },
  clientId: string | null,
  request: AnyBody,
): Promise<DecodedResponseOf<A>> {
  const frame = requestFrameOf(api, version, clientId, request)
  const client = encodeSender(sender)
  const beganMs = clock.mono()
  const timeoutMs = typeof request.timeoutMs === 'number' ? Math.max(request.timeoutMs, 1_000) : TIMEOUT_MS
  for (;;) {
    try {
      const options = { timeoutMs, searchMs: beganMs + ELECTION_MS - clock.mono() }
      const response = await cluster.leaders.callController(forwardMethod, { client, frame }, options)
      return readResponse(api, version, response) as DecodedResponseOf<A>
    } catch (error) {
      // A busy controller has not begun the request.
      if (errorCodeOf(error) !== CONTROLLER_BUSY.code) throw error
      const waitedMs = clock.mono() - beganMs
      if (waitedMs >= timeoutMs) throw new KafkaError('REQUEST_TIMED_OUT', CONTROLLER_BUSY.message)
      await pause(clock, Math.min(RETRY_MS + waitedMs / 2, BUSY_RETRY_MS_MAX), 'busy-controller')
      // The client chooses the timeout, so its request could otherwise begin days after it has left.
      if (sender.isClosed) throw new KafkaError('REQUEST_TIMED_OUT', CONTROLLER_BUSY.message)
    }
  }
}
