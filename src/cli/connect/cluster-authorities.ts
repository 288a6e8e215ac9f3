/** Fetches the certificate authorities that a client of a cluster must trust, over Kafka's port alone. */

import type { AuthorityStatus } from '../../certificates/certificate-status.ts'
import { ConnectionError } from '../../client/connection-error.ts'
import { KafkaClient } from '../../client/kafka-client.ts'
import { fingerprintOf } from '../../security/key-store/fingerprint.ts'
import { InputError } from '../failure.ts'
import { type ClientSettings, FINGERPRINT } from './client-settings.ts'
import {
  type ClusterFlags,
  type ConnectTerminal,
  clientOptionsFrom,
  timeoutOptionsOf,
} from './cluster-flags.ts'
import { chainShownBy, findAuthority } from './pinned-authority.ts'
import { describeServices } from './service-discovery.ts'

/** The codes with which a listener refuses a client that has shown no login and no certificate. */
const NEEDS_PROOF = ['login-required', 'refused-certificate']

/**
 * Returns the authority that signs, and during a rotation the other ones. The first one may also come from
 * a key store. With a fingerprint, it needs no login.
 */
export async function fetchAuthorities(
  settings: ClientSettings,
  options: ClusterFlags,
  terminal: ConnectTerminal,
  { logsIn = true } = {},
): Promise<readonly AuthorityStatus[]> {
  const brokers = await clientOptionsFrom(settings, terminal, timeoutOptionsOf(options), { logsIn })
  const chain = settings.get(FINGERPRINT) && brokers.tls?.context().authorities
  const client = new KafkaClient(brokers)
  try {
    await client.refresh([])
    const broker = await client.toAny()
    const own = requireCertificates(
      ((await describeServices(broker))?.authorities ?? []) as AuthorityStatus[],
    )
    const shown = brokers.tls && (await chainShownBy(broker.address, brokers.tls, client.timeoutMs)).chain
    // The links between brokers may have the cluster's authority, while this listener has another one.
    if (own.some(one => !shown || shown.map(String).includes(one.chain))) return own
    const other = chain ?? (shown && findAuthority(shown)?.toString())
    if (other) return [{ role: 'current', chain: other }]
    if (own.length > 0) return own
    throw new InputError(
      'the cluster has no CA of its own: this requires loggerhead.certificates.source=cluster',
    )
  } catch (error) {
    if (!chain || !(error instanceof ConnectionError) || !NEEDS_PROOF.includes(error.code ?? '')) throw error
    terminal.note(
      'this is the CA that currently signs. During a rotation, authenticate to also get the next CA',
    )
    return [{ role: 'current', chain }]
  } finally {
    await client.close()
  }
}

/** Returns the authorities that a server has sent. Throws if one is not a certificate. */
export function requireCertificates<List extends readonly AuthorityStatus[]>(authorities: List): List {
  try {
    for (const { chain } of authorities) fingerprintOf(chain)
    return authorities
  } catch {
    throw new InputError('the broker sent an invalid CA certificate')
  }
}
