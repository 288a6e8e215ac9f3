/**
 * Serves a broker's health and metrics over HTTP, at `loggerhead.http.host` and `loggerhead.http.port`.
 *
 * Without access rules, everyone who can reach the port can read everything. So the default is to listen on
 * the loopback addresses only.
 */
import { isError } from '../base/built-ins.ts'
import { hasCode } from '../base/disk.ts'
import type { Http, HttpRequest } from '../base/http.ts'
import { listenOnAll } from '../base/listen-on-all.ts'
import type { Address, AdmitConnection, Listener } from '../base/network.ts'
import { bindHosts, isLoopback } from '../broker/settings/listeners.ts'
import { openPortTls, type PortTlsOptions } from './port-tls.ts'
import { route, type Sources } from './routes.ts'
import { refusePages } from './web-pages.ts'

/** Thrown if the server cannot listen on its address. The message says what to do. */
export class HttpServerError extends Error {
  override name = 'HttpServerError'
}

export interface HttpServer {
  /**
   * The addresses on which the server listens. Empty if `loggerhead.http.port` is −1, or if this setting is
   * not set and the default port is in use.
   */
  readonly addresses: readonly Address[]
  close(): Promise<void>
}

const NO_SERVER: HttpServer = { addresses: [], close: async () => {} }

/**
 * Starts the server. Throws an `HttpServerError` if it cannot listen on its address. If the only reason is
 * that the default port is in use, logs a warning instead.
 */
export async function openHttpServer(
  options: PortTlsOptions & { readonly http: Pick<Http, 'serve'> },
  sources: Sources,
  admit: AdmitConnection,
): Promise<HttpServer> {
  const { config, http, logger } = options
  const host = config.value('loggerhead.http.host')
  const wanted = config.value('loggerhead.http.port')
  if (wanted < 0) return NO_SERVER
  const setting = 'loggerhead.http.tls'
  const tls = config.value(setting) ? await openPortTls(options, 'http', setting) : undefined
  const hasRules = config.value('authorizer.class.name') !== ''
  let listeners: readonly Listener[]
  try {
    const respond = (request: HttpRequest) => route(request, sources)
    const answer = refusePages(respond, config, async () => hasRules)
    listeners = await listenOnAll(bindHosts(host), wanted, address => http.serve(address, answer, admit, tls))
  } catch (error) {
    tls?.close()
    const problem = problemOf(error, host, wanted)
    // If the default port is in use, for example by another broker, this broker starts without HTTP.
    if (!hasCode(error, 'EADDRINUSE') || config.isChosen('loggerhead.http.port'))
      throw new HttpServerError(problem)
    const fields = { event: 'http-port-taken', port: wanted }
    logger.warn(fields, `health and metrics are not served over HTTP: ${problem}`)
    return NO_SERVER
  }
  if (!isLoopback(host) && !hasRules) {
    const { port } = listeners[0]!.address
    const text = `health and metrics on port ${port} are open to every client that can reach it, because authorizer.class.name is not set`
    logger.info({ event: 'http-open', host, port }, text)
  }
  return {
    addresses: listeners.map(({ address }) => address),
    async close() {
      tls?.close()
      await Promise.all(listeners.map(listener => listener.close()))
    },
  }
}

function problemOf(error: unknown, host: string, port: number): string {
  if (hasCode(error, 'EADDRINUSE')) {
    return `loggerhead.http.port=${port} is in use: stop the program that uses it, or choose another port, 0 for any free port, or -1 for none`
  }
  const reason = isError(error) ? error.message : String(error)
  return `cannot listen on loggerhead.http.host=${host} with loggerhead.http.port=${port} (${reason}): choose another address, or port -1 for none`
}
