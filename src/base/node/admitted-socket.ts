/** Asks whether an accepted connection may stay open, before anything is spent on it, such as a handshake. */
import type { Socket } from 'node:net'
import { runGuarded } from '../connection-fault.ts'
import type { Admission, AdmitConnection } from '../network.ts'
import { socketAddressesOf } from './node-address.ts'
import { faultHandlerOf } from './socket-guard.ts'

/**
 * Calls `decided` at once or later, and closes the socket first if it is refused. Meanwhile it is in
 * `waiting`, so that a server that stops can close it. The socket must be paused.
 */
export function admitSocket(
  accepted: Socket,
  admit: AdmitConnection,
  waiting: Set<Socket>,
  decided: (admission: Admission) => void,
): void {
  const { _handle: handle } = accepted as Socket & { readonly _handle?: { readonly fd?: number } | null }
  const decide = (leave: Admission) => {
    if (!leave) accepted.destroy()
    decided(leave)
  }
  const admission = admit({ remote: socketAddressesOf(accepted).remote, descriptor: handle?.fd })
  if (typeof admission !== 'object') return void decide(admission)
  waiting.add(accepted)
  const cancel = admission.wait(leave => {
    waiting.delete(accepted)
    // Its event `close` may have come too late to end the wait.
    if (accepted.destroyed) leave?.()
    else runGuarded(() => decide(leave), faultHandlerOf(accepted))
  })
  accepted.once('close', () => waiting.delete(accepted) && cancel())
}
