/**
 * Lets a broker shake hands with itself, to learn whether brokers with the same trust store accept its
 * certificate. The library that judges the real links judges this one, so no rule of X.509 is repeated here.
 * The trial has a port of its own on the loopback address, and nothing is sent after the handshake.
 */
import type { Network } from '../base/network.ts'
import type { TlsContext, TlsServer } from '../base/tls.ts'

const IGNORE = { data() {}, drain() {}, close() {} }

/** Returns half a sentence that says why the handshake fails, or undefined if it succeeds. */
export async function validateHandshake(
  network: Network,
  tls: TlsContext,
  rules: Pick<TlsServer, 'clientCertificates' | 'handshakeMs'>,
): Promise<string | undefined> {
  const context = () => tls
  const accepted = Promise.withResolvers<string | undefined>()
  const server: TlsServer = { ...rules, context, failed: (_, reason) => accepted.resolve(reason) }
  const accept = () => ({ ...IGNORE, secured: () => accepted.resolve(undefined) })
  await using stops = new AsyncDisposableStack()
  try {
    const listener = await network.listen({ host: '127.0.0.1', port: 0 }, accept, undefined, server)
    stops.defer(() => listener.close())
    // The address of the trial is not the broker's host, so the caller checks the name.
    const client = { context, checksName: false }
    const connection = await network.connect(listener.address, () => IGNORE, undefined, client)
    stops.defer(() => connection.destroy())
    // In TLS 1.3, the client is done before the server has seen its certificate.
    return await accepted.promise
  } catch (error) {
    return (error as Error).message
  }
}
