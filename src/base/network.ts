/** The interface to connections between processes. `base/node/node-network` implements it with TCP. */
import type { TlsClient, TlsServer } from './tls.ts'

/** A host name or IP address, and a TCP port. */
export interface Address {
  host: string
  port: number
}

/** Returns an address as people write it: `host:port`, or `[::1]:9092` for IPv6. */
export function formatAddress({ host, port }: { host: string; port: number | string }): string {
  return `${host.includes(':') && !host.startsWith('[') ? `[${host}]` : host}:${port}`
}

/** Returns the host and the port of a URL with `http` or `https`. An IPv6 address loses its brackets. */
export function addressOfUrl(url: URL | string): Address {
  const { protocol, hostname, port } = typeof url === 'string' ? new URL(url) : url
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || (protocol === 'https:' ? 443 : 80)) }
}

/** Tells whether a connection between two IP addresses stays on this machine. */
export function staysOnMachine(localIp: string, remoteIp: string): boolean {
  return localIp === remoteIp || remoteIp.startsWith('127.')
}

/** Returns a host name in lower case and without a final dot, so that equal names are equal strings. */
export function canonicalName(name: string): string {
  return name.toLowerCase().replace(/\.$/, '')
}

/** The size of the first read from an accepted connection, and that of later ones unless they are limited. */
export const SOCKET_READ_BYTES_MIN = 8 << 10
export const SOCKET_READ_BYTES_MAX = 256 << 10

export interface Connection {
  readonly local: Address
  readonly remote: Address
  /**
   * File descriptor of the connection, if it has one. The operating system assigns the lowest free number. So
   * this number shows how many descriptors the process was using when the connection was accepted.
   */
  readonly descriptor: number | undefined
  /** The subject of the other side's certificate, as in `CN=alice,O=Example`, if it has shown one. */
  readonly certificateSubject?: string | undefined
  /**
   * Returns a value that only the two ends of this open session of TLS know (RFC 9266). A relay has two
   * sessions, and so two values. Undefined without TLS, and empty if the runtime cannot tell it.
   */
  channelBinding?(): Buffer | undefined
  /**
   * Queues bytes for sending. Do not change the bytes until `onSent` is called. `onSent` is also called if
   * the connection closes before the bytes are sent.
   */
  send(parts: readonly Uint8Array[], onSent?: () => void): void
  /** Number of queued bytes that the operating system has not accepted yet. */
  readonly pendingBytes: number
  /** A number that changes whenever the peer accepts bytes, even in the middle of a large response. */
  readonly sendProgress: number
  /**
   * Stops the calls of `data` until `resume` is called. In the meantime, TCP makes the peer send more slowly.
   */
  pause(): void
  resume(): void
  /**
   * Limits the chunks of an accepted connection from the next one on. Call it during `data`. A connection
   * with TLS lacks this, because Node reads up to 64 KiB for it.
   */
  limitNextRead?(bytes: number): void
  /** Lets TCP ask after this time without traffic whether the peer lives, instead of after a minute. */
  keepAlive?(idleMs: number): void
  /**
   * Begins the handshake of TLS on an accepted connection without pending bytes. Returns the connection that
   * takes the place of this one. It has the same events, and is not paused. A network in memory lacks this.
   */
  startTls?(tls: TlsServer): Connection
  /** Closes the connection after all queued bytes have been sent. */
  end(): void
  /** Closes the connection immediately, and discards queued bytes. */
  destroy(): void
  /**
   * Reports an exception, and closes the connection. A network in memory lacks this; see `failConnection`.
   */
  fail?(error: unknown): void
}

/** Callbacks that the owner of a connection provides. If one throws, the connection is closed. */
export interface ConnectionEvents {
  /** Called when the handshake of TLS has succeeded, before any bytes arrive. */
  secured?(): void
  /**
   * Receives bytes from the peer. The bytes are valid only during the call, because the next read from any
   * connection may overwrite the memory.
   */
  data(bytes: Buffer): void
  /** Called when the operating system has accepted all queued bytes. */
  drain(): void
  /** Called when the connection has closed. `reason` says why, if the other side has told it with TLS. */
  close(reason?: Error): void
}

export interface Listener {
  readonly address: Address
  /** Stops accepting new connections. Existing connections stay open. */
  close(): Promise<void>
}

/** Undefined if a new connection must be closed, and otherwise what to call when it has closed. */
export type Admission = (() => void) | undefined

/** The answer for a connection that must wait for a limit. */
export interface DelayedAdmission {
  /** Calls `decided` later, unless the returned function is called first. `decided` must not throw. */
  wait(decided: (admission: Admission) => void): () => void
}

/** Decides whether a new connection may stay open. */
export type AdmitConnection = (
  connection: Pick<Connection, 'remote' | 'descriptor'>,
) => Admission | DelayedAdmission

export interface Network {
  /**
   * Listens for connections, with TLS if `tls` is given. An empty host means all addresses of the machine,
   * including IPv6. If a connection cannot be accepted, for example because there is no free file descriptor,
   * `failed` is called and the listener continues. It also gets the `ConnectionFault` of each
   * connection that an exception has closed.
   */
  listen(
    address: Address,
    accept: (connection: Connection) => ConnectionEvents,
    failed?: (error: Error) => void,
    tls?: TlsServer,
  ): Promise<Listener>
  /**
   * Opens a connection. `begin` is called before any bytes arrive. Rejects with the error of the operating
   * system, such as ECONNREFUSED or ENOTFOUND, or with a `TlsError`. If the signal is aborted first, rejects
   * with the reason of the signal. With an `ip`, only that address of the host is tried.
   */
  connect(
    address: Address & { readonly ip?: string },
    begin: (connection: Connection) => ConnectionEvents,
    signal?: AbortSignal,
    tls?: TlsClient,
  ): Promise<Connection>
  /** Returns all IP addresses that a host has now, at least one. Rejects with an error such as ENOTFOUND. */
  lookUp(host: string): Promise<string[]>
}
