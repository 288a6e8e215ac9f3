/**
 * Tells clients that begin with TLS from those that do not, so that one port can serve both for a while.
 *
 * A handshake of TLS begins with the byte 22. The greeting of a broker begins with its size, whose first byte
 * is 0.
 */
import type { Socket } from 'node:net'
import { nodeClock } from './node-clock.ts'

const HANDSHAKE = 22

/**
 * Calls `begin` when a client has sent its first bytes, which stay in the socket. Closes the connection if
 * none arrive in time. Until then, the connection does not keep the process alive.
 */
export function onFirstByte(accepted: Socket, timeoutMs: number, begin: (isTls: boolean) => void): void {
  const timer = nodeClock.after(timeoutMs, () => accepted.destroy())
  accepted.unref()
  const ignore = () => {} // nothing to do: a `close` event follows
  accepted.on('error', ignore)
  accepted.once('close', () => timer.cancel())
  accepted.once('data', first => {
    timer.cancel()
    accepted.pause()
    accepted.unshift(first)
    accepted.off('error', ignore)
    accepted.ref()
    begin(first[0] === HANDSHAKE)
  })
  accepted.resume()
}
