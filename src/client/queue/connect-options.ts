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

/** Options for connecting to the brokers. */
export interface ConnectOptions {
  /** The bootstrap addresses, such as `['localhost:9092']`. The client discovers the other brokers. */
  brokers: readonly string[]
  /** The client ID, which brokers use in logs and quotas. The default is `loggerhead`. */
  clientId?: string
  /**
   * How long to wait for a response, including retries, in milliseconds. The default is 10 seconds. If a
   * broker in a cluster stops responding, the timeout restarts for the broker that takes over.
   */
  timeoutMs?: number
  /** Enables TLS. With `true`, the client trusts the operating system's certificate authorities. */
  tls?: boolean | TlsOptions
  sasl?: SaslPassword | SaslToken
}

/** TLS certificates and keys, in PEM format. */
export interface TlsOptions {
  /** The CA certificates to trust instead of the operating system's. */
  ca?: string | Buffer | undefined
  /** The client certificate, followed by any intermediate certificates. */
  cert?: string | Buffer | undefined
  /** The private key for `cert`. It must not be encrypted. */
  key?: string | Buffer | undefined
  /** With `false`, any server certificate is accepted, so an attacker could read and alter all traffic. */
  rejectUnauthorized?: boolean
}

/** SASL authentication with a username and password. */
export interface SaslPassword {
  mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
  username: string
  password: string
  /** Whether `username` and `password` are the ID and HMAC of a delegation token. Requires SCRAM. */
  isToken?: boolean
}

/** SASL authentication with an OAuth bearer token (RFC 7628). */
export interface SaslToken {
  mechanism: 'OAUTHBEARER'
  /** Returns a valid token. Called each time the client authenticates. */
  token: () => Promise<string>
  /** SASL extensions to send to the broker (KIP-342). */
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
