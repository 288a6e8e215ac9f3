/**
 * The interface to a simple HTTP server, which ignores request bodies and responds with text, and to small
 * documents on other servers. `base/node/node-http` implements it.
 */
import type { Address, AdmitConnection, Listener } from './network.ts'
import type { TlsServer } from './tls.ts'
import type { WebRequest, WebResponse } from './web.ts'

export type HttpRequest = Pick<WebRequest, 'method' | 'url' | 'clientHost' | 'header'>

export interface HttpResponse extends WebResponse {
  readonly body: string
}

/** Returns the response to a request. If the function throws an error, the client receives status 500. */
export type Respond = (request: HttpRequest) => HttpResponse | Promise<HttpResponse>

export interface DocumentLimits {
  readonly timeoutMs: number
  readonly bytesMax: number
}

export interface Http {
  /**
   * Starts a server, with TLS if `tls` is given. Rejects if the server cannot listen on the address. Closing
   * the returned listener also closes all open connections.
   */
  serve(address: Address, respond: Respond, admit: AdmitConnection, tls?: TlsServer): Promise<Listener>
  /** Reads a text from an address that begins with `https://` or `file://`. */
  read(url: string, limits: DocumentLimits): Promise<string>
}
