/**
 * `loggerhead start --tls`: encrypts the listeners without any preparation. The certificates come from an
 * authority in the data folder. The log says how clients trust it. If `loggerhead.certificates.source` names
 * another source, the option only turns TLS on.
 */

import type { Clock } from '../base/clock.ts'
import type { Logger } from '../base/logger.ts'
import { type Address, formatAddress } from '../base/network.ts'
import {
  type LocalCertificates,
  localCertificatesIn,
  renewLocalCertificates,
} from '../base/node/local-authority.ts'
import { logFingerprint } from '../security/key-store/fingerprint.ts'
import { hasSasl, isLoopback, type SecurityProtocol } from '../settings/listeners.ts'
import type { Config } from '../settings/load.ts'
import { UsageError } from './failure.ts'
import type { StartLog } from './start-log.ts'

const FOLDER = 'tls'
const DAY_MS = 86_400_000
const KEYSTORES = ['ssl.keystore.location', 'ssl.keystore.key'] as const

const secured: Record<SecurityProtocol, SecurityProtocol> = {
  PLAINTEXT: 'SSL',
  SSL: 'SSL',
  SASL_PLAINTEXT: 'SASL_SSL',
  SASL_SSL: 'SASL_SSL',
}

/** Returns where the certificates are, or undefined if they have another source. */
export function localCertificatesOf(config: Config): LocalCertificates | undefined {
  return config.value('loggerhead.certificates.source') === 'file'
    ? localCertificatesIn(folderOf(config))
    : undefined
}

/**
 * Returns the settings with which the listeners for clients use the certificates. With `hasLocalPeers`, the
 * brokers of the cluster also show them to each other.
 */
export function localTlsSettings(config: Config, hasLocalPeers = false): Record<string, string> {
  const local = localCertificatesOf(config)
  const own = local && KEYSTORES.find(name => config.isGiven(name))
  if (own) {
    const hint = 'remove one of the two'
    throw new UsageError(
      `--tls generates a certificate, but ${own} (${config.origin(own)}) specifies another: ${hint}`,
    )
  }
  const protocols = config.listeners.map(({ name, protocol }) => `${name}:${secured[protocol]}`)
  const controller = config.quorum?.listener
  if (controller)
    protocols.push(
      `${controller.name}:${hasLocalPeers && local ? secured[controller.protocol] : controller.protocol}`,
    )
  if (!local) return { 'listener.security.protocol.map': protocols.join(',') }
  const { authority, server } = local
  const trust = `listener.name.${controller?.name.toLowerCase()}.ssl.truststore`
  return {
    'listener.security.protocol.map': protocols.join(','),
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': server,
    ...(hasLocalPeers && { [`${trust}.type`]: 'PEM', [`${trust}.location`]: authority }),
  }
}

/** Makes the certificates. Looks every day whether they end soon, and then replaces them. */
export async function keepCertificates(config: Config, clock: Clock, logger: Logger): Promise<void> {
  if (!localCertificatesOf(config)) return
  const renew = () => renewLocalCertificates(folderOf(config), hostsOf(config), clock.wall())
  const renewLater = () => void clock.after(DAY_MS, renewAgain, 'certificates')
  const renewAgain = () => {
    const report = (error: unknown) =>
      logger.error({ event: 'certificate-not-renewed', error }, "the broker's certificate cannot be renewed")
    renew().catch(report).finally(renewLater)
  }
  logFingerprint(logger, await renew())
  renewLater()
}

/** Logs how clients connect. */
export function logTrust(
  { host, port }: Address,
  config: Config,
  { logger, isPretty }: Pick<StartLog, 'logger' | 'isPretty'>,
): void {
  const { authority } = localCertificatesOf(config) ?? {}
  if (!authority) return
  const text = `clients must use TLS and trust ${authority}`
  if (!isPretty) {
    logger.info({ event: 'tls', authority }, text)
    return
  }
  const broker = formatAddress({ host: isLoopback(host) ? 'localhost' : host, port })
  const needsLogin = hasSasl(config.listeners[0]!)
  const lines = [
    `${text}:`,
    `  kcat -b ${broker} -X security.protocol=${needsLogin ? 'sasl_ssl' : 'ssl'} -X ssl.ca.location=${authority} -L`,
    `  new Kafka({ brokers: ['${broker}'], ssl: { ca: readFileSync('${authority}', 'utf8') } })  // kafkajs`,
    ...(needsLogin
      ? ['they also need a SASL mechanism, a user and a password; see docs/guides/authentication.md']
      : []),
  ]
  for (const line of lines) logger.info({ event: 'tls' }, line)
}

function folderOf({ logDirs }: Config): string {
  return `${logDirs[0]}/${FOLDER}`
}

/** Returns the hosts by which clients may know the broker. */
function hostsOf({ listeners }: Config): string[] {
  const hosts = listeners.flatMap(({ host, advertised }) => [host, advertised?.host ?? ''])
  return hosts.filter(host => !['', '0.0.0.0', '::'].includes(host))
}
