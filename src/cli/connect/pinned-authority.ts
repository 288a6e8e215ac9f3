/**
 * Gets the certificate of a cluster's authority from a broker, given its fingerprint.
 *
 * A broker sends its authority in each handshake of TLS. So this needs no login and no other port, and
 * nothing but handshakes is sent. The first one is not verified, and only supplies the certificate with the
 * right fingerprint. Anybody can show that certificate, so a second handshake, which trusts nothing else,
 * proves that it has signed the server's own.
 */

import { type Address, formatAddress } from '../../base/network.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { type ShownChain, shakeHands } from '../../base/node/tls-handshake.ts'
import { type TlsClient, TlsError } from '../../base/tls.ts'
import { ConnectionError } from '../../client/connection-error.ts'
import { Backoff } from '../../client/retry.ts'
import { fingerprintOf, parseFingerprint } from '../../security/key-store/fingerprint.ts'
import { InputError, UsageError } from '../failure.ts'
import type { ClientSetting } from './client-settings.ts'

/** The servers that may be asked, and how long to wait for them. */
export interface TlsServers {
  readonly addresses: readonly Address[]
  readonly timeoutMs: number
  readonly waitsForStart: boolean
}

/** Returns the authority with this fingerprint as PEM, after it has proved to sign a server's certificate. */
export async function fetchPinnedAuthority(
  { text, origin }: ClientSetting,
  servers: TlsServers,
  client: TlsClient,
): Promise<string> {
  const wanted = parseFingerprint(text)
  if (!wanted)
    throw new UsageError(
      `${origin} ${text}: must be sha256: followed by 64 hexadecimal digits, as printed by loggerhead ` +
        'certificate fingerprint',
    )
  return withAnyServer(servers, async address => {
    const server = formatAddress(address)
    const { chain } = await chainShownBy(
      address,
      { ...client, acceptsAnyCertificate: true },
      servers.timeoutMs,
    )
    const authority = chain.find(one => fingerprintOf(one) === wanted)
    // The message omits the fingerprint that the server has, because the user would paste it.
    if (!authority)
      throw new InputError(
        `${server} presented no certificate with the fingerprint of ${origin}. Either it is a different ` +
          "server, or the CA was rotated: run loggerhead certificate fingerprint on a broker's host, and " +
          'compare',
      )
    const context = { ...client.context(), authorities: authority.toString() }
    const trusting = { context: () => context, checksName: client.checksName }
    await chainShownBy(address, trusting, servers.timeoutMs).catch(error => {
      if (!(error instanceof ConnectionError) || error.code !== 'unknown-authority') throw error
      throw new InputError(
        `${server} presented the CA of ${origin}, but its own certificate was not issued by that CA: ` +
          'someone may be intercepting the connection',
      )
    })
    return context.authorities
  })
}

/** Returns the first result of `ask`. If all servers fail, prefers the error of one that has answered. */
export async function withAnyServer<T>(
  servers: TlsServers,
  ask: (address: Address) => Promise<T>,
): Promise<T> {
  const pauses = new Backoff(
    new NodeClock({ keepsAlive: true }),
    servers.waitsForStart ? servers.timeoutMs : 0,
  )
  for (;;) {
    const errors: unknown[] = []
    for (const address of servers.addresses) {
      try {
        return await ask(address)
      } catch (error) {
        errors.push(error)
      }
    }
    const telling = errors.find(error => !(error instanceof ConnectionError) || error.code !== 'ECONNREFUSED')
    if (telling || !(await pauses.next())) throw telling ?? errors[0]
  }
}

/** Shows the client's certificate only if there is no handshake without it, as with TLS 1.2. */
export async function chainShownBy(
  address: Address,
  client: TlsClient,
  timeoutMs: number,
): Promise<ShownChain> {
  const { key, certificate, ...anonymous } = client.context()
  try {
    return await shakeHands(address, { ...client, context: () => anonymous }, timeoutMs).catch(error => {
      if (certificate === undefined || !(error instanceof TlsError)) throw error
      return shakeHands(address, client, timeoutMs)
    })
  } catch (error) {
    const { message, code = '' } = error as NodeJS.ErrnoException
    throw new ConnectionError(address, message, { code: error instanceof TlsError ? error.problem : code })
  }
}

/** Returns the certificate at the end of a chain, unless that is only a server's own from some authority. */
export function findAuthority(chain: ShownChain['chain']): ShownChain['chain'][number] | undefined {
  const last = chain.at(-1)
  return last && (last.ca || last.issuer === last.subject) ? last : undefined
}
