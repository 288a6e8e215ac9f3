/** Lets a test lose or delay the calls of one method between brokers, while all other calls go on. */
import type { PeerMethod } from '../../../src/cluster/links/peer-methods.ts'
import type { Peers } from '../../../src/cluster/links/peers.ts'

/**
 * Passes each call of a method that a broker makes to `intercept`. There, `send` makes the real call. Returns
 * the function that ends this.
 */
export function interceptCalls(
  peers: Peers,
  intercepted: PeerMethod,
  intercept: (send: () => Promise<Buffer>, timeoutMs: number) => Promise<Buffer>,
): () => void {
  const call = peers.call.bind(peers)
  peers.call = (nodeId, method, body, timeoutMs, ...client) => {
    const send = () => call(nodeId, method, body, timeoutMs, ...client)
    return method === intercepted ? intercept(send, timeoutMs) : send()
  }
  return () => {
    peers.call = call
  }
}
