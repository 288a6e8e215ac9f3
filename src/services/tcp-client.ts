/**
 * Defines a connection to a port whose protocol is not HTTP. The service pulls bytes, so a client that sends
 * faster than the service works is slowed down by TCP. `server/tcp-connection` implements it.
 *
 * Invariant: after the connection has closed, every promise of it rejects with the reason of `signal`. Only
 * `read` still returns the bytes that a client has sent before it closed the connection.
 */
import type { Principal } from '../security/authorizer.ts'

export interface TcpClient {
  /** The IP address of the client. */
  readonly host: string
  /** Aborted when the connection has closed. TCP's keep-alive notices a machine that is gone. */
  readonly signal: AbortSignal
  /** Fills a buffer with the next bytes, and resolves with it. Only one call may wait at a time. */
  read(target: Buffer): Promise<Buffer>
  /** Waits while the port's other clients have used up this turn. Call it before each request begins. */
  turn(): Promise<void> | undefined
  /** Sends parts with nothing between them. Resolves when the caller may change them again. */
  send(parts: readonly Uint8Array[]): Promise<void>
  /**
   * Waits for room in the port's memory for requests, and returns a buffer of this size with any content.
   * Release it once, also after the connection has closed. A client loses its connection if others need the
   * memory, and it does not fill such a buffer or does not read. Never keep one buffer until a second one is
   * allocated: all connections could wait for each other.
   */
  allocate(bytes: number): Promise<{ readonly buffer: Buffer; release(): void }>
  /**
   * Sends `consent`, and makes the handshake of TLS. Resolves with the user of the client's certificate, if
   * it has shown one. Undefined unless the endpoint demands TLS, as `nbds://` does.
   */
  readonly startTls: ((consent: Uint8Array) => Promise<Principal | undefined>) | undefined
  /** Closes the connection at once. */
  close(): void
  /** Logs an exception of work that the handler does not await, and closes the connection. */
  fail(error: unknown): void
}

/** Ends a connection whose client breaks the protocol. The log gets the message, but no stack. */
export class ProtocolViolation extends Error {
  override name = 'ProtocolViolation'
}

/** Serves a connection. When the promise settles, the connection closes after the bytes that were sent. */
export type TcpHandler = (client: TcpClient) => Promise<void>
