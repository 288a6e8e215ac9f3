/** How links between brokers are encrypted, and when certificates take the place of the cluster's secret. */
import { type TlsClient, TlsError, type TlsServer } from '../../base/tls.ts'

/** The certificates of the links. Both sides show one, unless the secret is what lets a broker in. */
export interface PeerTls {
  readonly server: TlsServer
  readonly client: TlsClient
  /** Whether this broker also accepts and opens plain links, because others do not have TLS yet. */
  readonly isOptional: boolean
  /** Whether a certificate never takes the place of the secret, because the settings promise a login. */
  readonly needsSecret?: boolean
  /** Returns whether the certificate with a subject may replace the secret. By default, each may. */
  readonly isBroker?: (subject: string) => boolean
}

/**
 * Returns whether the other side of a link must prove the secret. It need not if it has shown a certificate,
 * and this broker has no secret, or may meet brokers that have none yet.
 */
export function needsProof(
  own: { secret: string | null; tls: PeerTls | null },
  isEncrypted: boolean,
): boolean {
  if (own.tls?.needsSecret || own.tls?.client.acceptsAnyCertificate) return true
  return !isEncrypted || (own.secret !== null && own.tls?.isOptional === false)
}

export const UNBOUND_PROOF =
  'its runtime cannot bind the proof of the cluster secret to TLS: use Node on all brokers'

/**
 * Returns the channel binding that both proofs on a link cover. It is empty in a runtime that has none, which
 * is safe only if certificates are checked. The other side has no say, or a relay would turn it off.
 */
export function bindingFor(tls: PeerTls | null, binding: Buffer | undefined): Buffer | undefined {
  if (binding?.length === 0 && tls?.client.acceptsAnyCertificate)
    throw new Error(
      'this runtime cannot bind the proof of the cluster secret to TLS: use Node, or configure a key store',
    )
  return binding?.length ? binding : undefined
}

/** Returns why a link has failed, with the remedy if this broker may have changed its links before others. */
export function explainFailure(error: NodeJS.ErrnoException, tls: PeerTls | null): string {
  const problem = error instanceof TlsError ? error.problem : undefined
  const remedy = 'set loggerhead.cluster.tls.optional=true on this node until all nodes have switched'
  if (problem === 'no-tls' && !tls?.isOptional)
    return `${error.message}. If it does not use TLS yet, ${remedy}`
  if (problem === 'refused-certificate' && tls?.client.acceptsAnyCertificate)
    return (
      `${error.message}. If it still uses certificate files for connections between nodes, keep the key ` +
      `store, and ${remedy}`
    )
  return error.message
}
