/** Connects with TLS only to see the server's certificates. No data follows the handshake. */

import { X509Certificate } from 'node:crypto'
import type { DetailedPeerCertificate } from 'node:tls'
import type { Address } from '../network.ts'
import { staysOnMachine } from '../network.ts'
import type { TlsClient } from '../tls.ts'
import { nodeClock } from './node-clock.ts'
import { dialWithTls, tlsErrorOf } from './tls-client.ts'

export interface ShownChain {
  /** The server's own certificate, followed by the issuer of each. */
  readonly chain: readonly X509Certificate[]
  /** Whether the connection has not left this machine. */
  readonly isLocal: boolean
}

/** Rejects with a `TlsError`, or with an error that has a code such as ECONNREFUSED or ETIMEDOUT. */
export async function shakeHands(
  address: Address,
  client: TlsClient,
  timeoutMs: number,
): Promise<ShownChain> {
  const socket = dialWithTls(address, client)
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const timer = nodeClock.after(timeoutMs, () =>
    reject(Object.assign(new Error('no response'), { code: 'ETIMEDOUT' })),
  )
  socket.on('error', error => reject(tlsErrorOf(error)))
  socket.once('secureConnect', resolve)
  try {
    await promise
    const shown = new Set<DetailedPeerCertificate>()
    // A root is its own issuer.
    for (let one = socket.getPeerCertificate(true); one?.raw && !shown.has(one); one = one.issuerCertificate)
      shown.add(one)
    const { localAddress = '', remoteAddress = '' } = socket
    const isLocal = localAddress !== '' && staysOnMachine(localAddress, remoteAddress)
    return { chain: [...shown].map(({ raw }) => new X509Certificate(raw)), isLocal }
  } finally {
    timer.cancel()
    // An orderly end keeps a warning out of the broker's log. The server must not delay the command, though.
    socket.destroySoon()
    socket.unref()
  }
}
