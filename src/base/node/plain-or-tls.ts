/**
 * Tells clients that begin with TLS from those that do not, so that one port can serve both for a while.
 *
 * A handshake of TLS begins with the byte 22. The greeting of a broker begins with its size, whose first byte
 * is 0.
 */
import type { Socket } from 'node:net'
import { nodeClock } from './node-clock.ts'

const HANDSHAKE = 22
const HEADER_BYTES = 5
const RECORD_BYTES_MAX = 16 << 10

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

/**
 * Calls `begin` when the first record of TLS is whole, or when the bytes cannot be one. They stay in the
 * socket.
 */
export function onClientHello(accepted: Socket, begin: (hello: Buffer) => void): void {
  let hello: Buffer = Buffer.alloc(0)
  const read = (bytes: Buffer) => {
    hello = Buffer.concat([hello, bytes])
    if (hello.length < HEADER_BYTES) return
    const length = hello.readUInt16BE(3)
    if (hello[0] === HANDSHAKE && length <= RECORD_BYTES_MAX && hello.length < HEADER_BYTES + length) return
    accepted.off('data', read).pause().unshift(hello)
    begin(hello)
  }
  accepted.on('data', read).resume()
}
