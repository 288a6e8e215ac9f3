/** Returns the two addresses of a socket in the form that the rest of the program uses. */
import type { Socket } from 'node:net'
import type { Address } from '../network.ts'

export function socketAddressesOf(socket: Socket): { local: Address; remote: Address } {
  return {
    local: { host: plainHost(socket.localAddress ?? ''), port: socket.localPort ?? 0 },
    remote: { host: plainHost(socket.remoteAddress ?? ''), port: socket.remotePort ?? 0 },
  }
}

/**
 * Converts the IPv6 form of an IPv4 address (`::ffff:1.2.3.4`) to IPv4. Returns any other address unchanged.
 */
export function plainHost(host: string): string {
  return host.startsWith('::ffff:') && host.includes('.') ? host.slice(7) : host
}
