/** Lets a test lose or delay the calls of one method between brokers, while all other calls go on. */

import type { Peers } from '../../../src/cluster/links/peers.ts'
import type { PeerMethod } from '../../../src/protocol/peer-method.ts'

/**
 * Passes each call of a method that a broker makes to `intercept`. There, `send` makes the real call. Returns
 * the function that ends this.
 */
export function interceptCalls<Output>(
  peers: Peers,
  intercepted: PeerMethod<unknown, Output>,
  intercept: (send: () => Promise<Output>, timeoutMs: number) => Promise<Output>,
): () => void {
  const call = peers.call.bind(peers)
  peers.call = (nodeId, method, input, options) => {
    if (method.id !== intercepted.id) return call(nodeId, method, input, options)
    return intercept(() => call(nodeId, intercepted, input, options), options.timeoutMs) as Promise<never>
  }
  return () => {
    peers.call = call
  }
}
