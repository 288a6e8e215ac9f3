/** Fetches the certificate authorities that a client of a cluster must trust, over Kafka's port alone. */
import type { AuthorityStatus } from '../../certificates/certificate-status.ts'
import { ConnectionError } from '../../client/connection-error.ts'
import { KafkaClient } from '../../client/kafka-client.ts'
import { InputError } from '../failure.ts'
import { type ClientSettings, FINGERPRINT } from './client-settings.ts'
import {
  type ClusterFlags,
  type ConnectTerminal,
  clientOptionsFrom,
  timeoutOptionsOf,
} from './cluster-flags.ts'
import { describeServices } from './service-discovery.ts'

/** The codes with which a listener refuses a client that has shown no login and no certificate. */
const NEEDS_PROOF = ['login-required', 'refused-certificate']

/**
 * Returns the authority that signs, and during a rotation the other ones. With a fingerprint, the first one
 * needs no login, and may also be one from a file.
 */
export async function fetchAuthorities(
  settings: ClientSettings,
  options: ClusterFlags,
  terminal: ConnectTerminal,
  { logsIn = true } = {},
): Promise<readonly AuthorityStatus[]> {
  const brokers = await clientOptionsFrom(settings, terminal, timeoutOptionsOf(options), { logsIn })
  const chain = settings.get(FINGERPRINT) && brokers.tls?.context().authorities
  const pinned = chain ? [{ role: 'current', chain } as const] : []
  const client = new KafkaClient(brokers)
  try {
    await client.refresh([])
    const own = ((await describeServices(await client.toAny()))?.authorities ?? []) as AuthorityStatus[]
    // The links between brokers may have the cluster's authority, while this listener has another one.
    if (chain) return own.some(one => one.chain === chain) ? own : pinned
    if (own.length > 0) return own
    throw new InputError(
      'the cluster has no authority of its own: that needs loggerhead.certificates.source=cluster',
    )
  } catch (error) {
    if (!chain || !(error instanceof ConnectionError) || !NEEDS_PROOF.includes(error.code ?? '')) throw error
    terminal.note('this is the authority that signs now. During a rotation, log in to get its successor too')
    return pinned
  } finally {
    await client.close()
  }
}
