/** The options with which a worker or a queue reaches its brokers, and the client that they describe. */
import {
  formatChoices,
  isObject,
  rejectArgument,
  requireInteger,
  requireOptions,
} from '../../base/arguments.ts'
import type { TlsClient } from '../../base/tls.ts'
import { parseAddress } from '../address.ts'
import type { ClientWorld } from '../broker-connection.ts'
import { KafkaClient } from '../kafka-client.ts'
import type { ClientLogin } from '../login.ts'

/** How to reach the brokers. */
export interface ConnectOptions {
  /** The addresses of some brokers, such as `['localhost:9092']`. The client finds the others. */
  brokers: readonly string[]
  /** The name by which the brokers know this client in logs and quotas. The default is `loggerhead`. */
  clientId?: string
  /**
   * The time to wait for a response, retries included, in milliseconds. The default is 10 seconds. If one
   * broker of a cluster has gone silent, its successor gets this time again.
   */
  timeoutMs?: number
  /** Encrypts the connections. With `true`, the client trusts the authorities of the operating system. */
  tls?: boolean | TlsOptions
  sasl?: SaslPassword | SaslToken
}

/** Certificates and keys, in the PEM format. */
export interface TlsOptions {
  /** The authorities to trust, in place of those of the operating system. */
  ca?: string | Buffer | undefined
  /** The certificate that the client shows, with those that lead to its authority. */
  cert?: string | Buffer | undefined
  /** The private key of `cert`, without a passphrase. */
  key?: string | Buffer | undefined
  /** With `false`, any certificate is accepted. Then a third party can read and change everything. */
  rejectUnauthorized?: boolean
}

/** A login with a password. */
export interface SaslPassword {
  mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
  username: string
  password: string
  /** Whether `username` and `password` are the id and the HMAC of a delegation token. This needs SCRAM. */
  isToken?: boolean
}

/** A login with a token (RFC 7628). */
export interface SaslToken {
  mechanism: 'OAUTHBEARER'
  /** Returns a token that is still valid. It is called for each login. */
  token: () => Promise<string>
  /** Further values for the broker, by name (KIP-342). */
  extensions?: Readonly<Record<string, string>>
}

export const CONNECT_OPTIONS = ['brokers', 'clientId', 'timeoutMs', 'tls', 'sasl'] as const
const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER']

/** Returns a client that has not connected yet. Throws a `TypeError` if an option is invalid. */
export function clientFor(options: ConnectOptions, world: ClientWorld): KafkaClient {
  const { brokers, clientId, timeoutMs, tls, sasl } = options
  if (!Array.isArray(brokers) || brokers.length === 0)
    rejectArgument('brokers', brokers, "a list with at least one address, such as ['localhost:9092']")
  if (timeoutMs !== undefined) requireInteger('timeoutMs', timeoutMs, 1, 0x7fffffff)
  return new KafkaClient({
    bootstrap: brokers.map(
      text => parseAddress(String(text)) ?? rejectArgument('a broker', text, 'host:port'),
    ),
    world,
    // Applications also run against Apache Kafka, so their tests must get what `kafkaVersion` allows.
    includeOwnApis: false,
    ...(clientId !== undefined && { clientId }),
    ...(timeoutMs !== undefined && { timeoutMs }),
    tls: tls ? tlsOf(tls === true ? {} : tls) : undefined,
    login: sasl && loginOf(sasl),
  })
}

function tlsOf(options: TlsOptions): TlsClient {
  if (!isObject(options)) rejectArgument('tls', options, 'true, false or an object')
  requireOptions(options, ['ca', 'cert', 'key', 'rejectUnauthorized'], 'tls')
  const { ca, cert, key, rejectUnauthorized } = options
  // Node's own options take a list of authorities too.
  const authorities = ca && [ca].flat().join('\n')
  const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
  const context = { authorities, certificate: cert?.toString(), key: key?.toString(), versions }
  return { context: () => context, checksName: true, acceptsAnyCertificate: rejectUnauthorized === false }
}

/** No message shows a password or a token. */
function loginOf(sasl: SaslPassword | SaslToken): ClientLogin {
  if (!MECHANISMS.includes(sasl.mechanism))
    rejectArgument('sasl.mechanism', sasl.mechanism, formatChoices(MECHANISMS))
  if (sasl.mechanism === 'OAUTHBEARER') {
    requireOptions(sasl, ['mechanism', 'token', 'extensions'], 'sasl')
    if (typeof sasl.token !== 'function') throw new TypeError('sasl.token must be a function')
    return sasl
  }
  requireOptions(sasl, ['mechanism', 'username', 'password', 'isToken'], 'sasl')
  const { mechanism, username, password, isToken = false } = sasl
  if (typeof username !== 'string') rejectArgument('sasl.username', username, 'a string')
  if (typeof password !== 'string') throw new TypeError('sasl.password must be a string')
  return { mechanism, user: username, password, isToken }
}
