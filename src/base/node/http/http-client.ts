/**
 * Sends requests with HTTP/1.1, and reads each response whole. Unlike `fetch`, it takes the certificates of a
 * `TlsClient`. It follows no redirect, so a password reaches only the server for which it is meant.
 */
import type { IncomingMessage } from 'node:http'
import type { TlsClient } from '../../tls.ts'
import { DIAL_OPTIONS } from '../name-cache.ts'
import { tlsErrorOf, tlsOptionsOf } from '../tls-client.ts'

export interface OutgoingRequest {
  readonly method: string
  /** Path and query. They are sent as they are, also with a segment such as `..`. */
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | undefined
  /** Time for which the server may be silent. */
  readonly timeoutMs: number
  /** The certificates for `https:`. By default, those of Node are trusted. */
  readonly tls: TlsClient | undefined
}

/**
 * Returns the response of a server. Rejects with a `TlsError`, or with an error that has a code such as
 * ECONNREFUSED or ETIMEDOUT. An idle connection is used again, and does not keep the process alive.
 */
export async function sendRequest(
  server: URL,
  { body, timeoutMs, tls, ...options }: OutgoingRequest,
): Promise<{ status: number; body: string }> {
  const isSecure = server.protocol === 'https:'
  const { request } = isSecure ? await import('node:https') : await import('node:http')
  const security = isSecure && tls ? tlsOptionsOf(server.hostname, tls) : {}
  return new Promise((resolve, reject) => {
    const fail = (error: Error) => reject(tlsErrorOf(error))
    const read = (response: IncomingMessage) =>
      response
        .toArray()
        .then(parts => resolve({ status: response.statusCode!, body: String(Buffer.concat(parts)) }), fail)
    const sent = request(
      server.origin,
      { ...options, ...DIAL_OPTIONS, ...security, timeout: timeoutMs },
      read,
    )
    sent.on('timeout', () =>
      sent.destroy(Object.assign(new Error('it does not answer'), { code: 'ETIMEDOUT' })),
    )
    sent.on('error', fail).end(body)
  })
}
