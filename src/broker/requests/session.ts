/** Defines a client's connection and its identity, as the code that serves its requests sees them. */

import type { Address } from '../../base/network.ts'
import type { KafkaRelease } from '../../protocol/kafka-releases.ts'
import type { SaslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import type { SaslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import type { ConnectionUsage } from './connection-usage.ts'

/** The user name of all clients that have not logged in. */
export const ANONYMOUS = 'ANONYMOUS'

export interface ClientSoftware {
  readonly name: string
  readonly version: string
}

export const UNKNOWN_SOFTWARE: ClientSoftware = { name: 'unknown', version: 'unknown' }

export type HandshakeResponse = ResponseOf<typeof SaslHandshake>
export type LoginResponse = ResponseOf<typeof SaslAuthenticate>

/** The logins on one connection. */
export interface SaslDialog {
  /** Whether the client has logged in with a delegation token. */
  readonly isByToken: boolean
  /** Begins a login with a mechanism. */
  handshake(mechanism: string, version: number): Promise<HandshakeResponse>
  /** Takes in a message of the login. */
  authenticate(message: Buffer): Promise<LoginResponse>
}

/** A client's connection, as handlers see it. */
export interface ClientSession {
  readonly listenerName: string
  /**
   * Whether a broker of the cluster asks on its own behalf. It may do everything; see
   * `requests/request-sender`.
   */
  readonly isInternal: boolean
  /** The client's address in Kafka's notation, for example `/127.0.0.1`. */
  readonly clientHost: string
  /** The user whose quotas apply to this client. */
  readonly user: string
  /** See `UserIdentity`. Missing if the client has not authenticated. */
  readonly userId?: string | undefined
  /** How clients log in. Missing if the listener has no logins. */
  readonly login?: SaslDialog | undefined
  readonly clientPort: number
  /** The name and version that the client sent in ApiVersions (KIP-511), or `unknown` if it sent none. */
  software: ClientSoftware
  /**
   * The release of Apache Kafka to which the client is limited (`loggerhead.kafka.version`). Never set for
   * brokers and services. Loggerhead's own command lifts it with ApiVersions.
   */
  release?: KafkaRelease | undefined
  /** Whether the client has sent JoinGroup on this connection, and no SyncGroup since. */
  isAssigning?: boolean
  /** The last topic that the client created by using it in that time, and when; see `handlers/metadata`. */
  newTopic?: { readonly name: string; readonly createdAt: number } | undefined
  /**
   * The time between the first two requests. Clients wait for the response to ApiVersions, and then go on at
   * once, so this estimates the round trip. Missing before the second request.
   */
  readonly roundTripMs?: number | undefined
  /** Missing if another broker has passed the request on. That one has the connection. */
  readonly usage?: ConnectionUsage
  /** The address of this broker that the client gets in responses. */
  readonly advertised: Address
  /** Whether the connection is closed. Responses to a closed connection are dropped. */
  readonly isClosed: boolean
  /**
   * Registers a callback for an operation that waits on the client's behalf, such as a long poll. The
   * callback runs when the connection closes, or when the broker begins to close it. Returns a function that
   * removes the callback.
   */
  onClose(run: () => void): () => void
  /**
   * Throttles the client for `ms` milliseconds. During this time, the broker reads nothing from the client
   * and starts none of its requests. Requests in progress are still answered.
   */
  mute(ms: number): void
  /**
   * Starts no further request of the connection until the returned function is called. With `outlivesClient`,
   * the session stays open meanwhile, even if the client disconnects. Missing if another broker has passed
   * the request on.
   */
  suspend?(outlivesClient: boolean): () => void
  /** Whether the client has gone, although requests that it has sent may still start. */
  readonly isDisconnected?: boolean
  /** Set by Produce with acks=0. Such a client may leave before its requests have started. */
  producesWithoutAcks?: boolean
}
