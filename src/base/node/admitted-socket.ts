/** Asks whether an accepted connection may stay open, before anything is spent on it, such as a handshake. */
import type { Socket } from 'node:net'
import type { AdmitConnection } from '../network.ts'
import { socketAddressesOf } from './node-address.ts'

/** Returns what to call when the connection has closed. If it may not stay open, closes it. */
export function admitSocket(accepted: Socket, admit: AdmitConnection): (() => void) | undefined {
  const { _handle: handle } = accepted as Socket & { readonly _handle?: { readonly fd?: number } | null }
  const leave = admit({ remote: socketAddressesOf(accepted).remote, descriptor: handle?.fd })
  if (!leave) accepted.destroy()
  return leave
}
