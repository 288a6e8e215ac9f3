/**
 * Says on whose behalf a request is served: that of a client, or that of a broker of the cluster.
 *
 * Only the internal principal is above the access rules. Nothing else makes a request internal, whatever its
 * user or listener is called, and no client can become that principal.
 *
 * Between brokers, an empty listener name means the internal principal. The two functions of this file are
 * the only ones that know it.
 */

import { assert } from '../../base/assert.ts'
import { int32, string, struct } from '../../protocol/schema.ts'
import { ANONYMOUS, type ClientSession } from './session.ts'

export type RequestSender = Pick<
  ClientSession,
  'user' | 'userId' | 'clientHost' | 'clientPort' | 'listenerName' | 'isInternal'
>

/** The client on whose behalf a broker calls another one. The calling broker has authenticated it. */
export type PeerClient = Omit<RequestSender, 'userId' | 'isInternal'> & { readonly userId?: string | null }

export const peerClientField = struct({
  user: string,
  /** The id of the user, if the cluster stores its password. */
  userId: string.nullable().default(null),
  clientHost: string,
  clientPort: int32,
  listenerName: string,
})

/** The sender of requests that a broker makes for itself. They count towards no quota. */
export const INTERNAL_PRINCIPAL: RequestSender = {
  user: ANONYMOUS,
  clientHost: '',
  clientPort: 0,
  listenerName: '',
  isInternal: true,
}

/** Returns the fields with which a request tells another broker who has sent it. */
export function encodeSender(sender: RequestSender): PeerClient {
  const { user, userId, clientHost, clientPort, listenerName, isInternal } = sender
  assert(isInternal === (listenerName === ''), 'a client without a listener would get all rights')
  return { user, clientHost, clientPort, listenerName, ...(userId !== undefined && { userId }) }
}

export function decodeSender(client: PeerClient): RequestSender {
  return { ...client, userId: client.userId ?? undefined, isInternal: client.listenerName === '' }
}
