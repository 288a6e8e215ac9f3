/**
 * Implements `Http` with Node's HTTP server. Limits the number of connections, the size of headers, and the
 * time for receiving a request, for sending a response, and for an idle connection.
 *
 * Request bodies are not read. If a request has a body, the client receives a response and then its
 * connection is closed. If a client sends another request before it has received a response, its connection
 * is closed immediately, because unread responses would fill the memory. The module `node:http` is loaded
 * when the first server starts, because most embedded brokers have no HTTP server.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { createServer as createDoor, type Server as Door } from 'node:net'
import type { DocumentLimits, Http, HttpRequest, HttpResponse, Respond } from '../http.ts'
import type { Address, AdmitConnection, Listener } from '../network.ts'
import type { TlsServer } from '../tls.ts'
import { admitSocket } from './admitted-socket.ts'
import { bindAddressOf } from './name-cache.ts'
import { readDocument } from './read-document.ts'
import { TlsAcceptor } from './tls-acceptor.ts'

export interface NodeHttpLimits {
  readonly connectionsMax: number
  /** Longest time in milliseconds that a client may take to send a request. */
  readonly requestMs: number
  /**
   * If a client neither reads its response nor sends a request for this number of milliseconds, its
   * connection is closed.
   */
  readonly stalledMs: number
}

const HEADER_BYTES_MAX = 16 << 10
/**
 * Default limits. Idle connections stay open for 75 s, which is longer than the usual interval between two
 * requests for metrics.
 */
const LIMITS: NodeHttpLimits = { connectionsMax: 100, requestMs: 10_000, stalledMs: 75_000 }

export class NodeHttp implements Http {
  readonly #limits: NodeHttpLimits

  constructor(limits: Partial<NodeHttpLimits> = {}) {
    this.#limits = { ...LIMITS, ...limits }
  }

  read(url: string, limits: DocumentLimits): Promise<string> {
    return readDocument(url, limits)
  }

  async serve(
    { host, port }: Address,
    respond: Respond,
    admit: AdmitConnection,
    tls?: TlsServer,
  ): Promise<Listener> {
    const { createServer } = await import('node:http')
    const { connectionsMax, requestMs, stalledMs } = this.#limits
    const busy = new WeakSet<object>()
    const server = createServer(
      {
        maxHeaderSize: HEADER_BYTES_MAX,
        headersTimeout: requestMs,
        requestTimeout: requestMs,
        keepAliveTimeout: stalledMs,
        connectionsCheckingInterval: requestMs,
      },
      (request, response) => {
        const { socket } = request
        if (busy.has(socket)) return void socket.destroy()
        busy.add(socket)
        response.once('finish', () => busy.delete(socket))
        void answer(request, response, respond)
      },
    )
    server.setTimeout(stalledMs)
    const acceptor = tls && new TlsAcceptor(tls, ['http/1.1'])
    const door = doorTo(server, admit, acceptor)
    door.maxConnections = connectionsMax
    await listen(door, host, port)
    const bound = door.address()
    if (bound === null || typeof bound === 'string') throw new Error('no address was bound')
    return {
      address: { host: bound.address, port: bound.port },
      close: async () => {
        door.close()
        acceptor?.close()
        server.close()
        server.closeAllConnections()
      },
    }
  }
}

/** Returns a server that passes connections on when they are admitted, and their handshake has succeeded. */
function doorTo(server: Server, admit: AdmitConnection, acceptor: TlsAcceptor | undefined): Door {
  // Node begins to check the time limits of requests when a server listens, which this one never does.
  server.emit('listening')
  return createDoor({ noDelay: true }, accepted => {
    const leave = admitSocket(accepted, admit)
    if (!leave) return
    accepted.once('close', leave)
    if (acceptor) acceptor.begin(accepted, socket => server.emit('connection', socket))
    else server.emit('connection', accepted)
  })
}

async function listen(server: Door, name: string, port: number): Promise<void> {
  const host = await bindAddressOf(name)
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    server.listen({ host, port }, () => {
      // After the server has started, an error affects only a single connection, and must not end the
      // process.
      server.off('error', reject)
      server.on('error', () => {})
      resolve()
    })
  })
}

async function answer(request: IncomingMessage, response: ServerResponse, respond: Respond): Promise<void> {
  const { method = '', url = '', socket } = request
  const header = (name: string) => request.headers[name]?.toString()
  const clientHost = socket.remoteAddress ?? ''
  const { status, body, headers } = await respondOr500(respond, { method, url, clientHost, header })
  if (response.destroyed) return
  const bytes = Buffer.from(body)
  const hasBody = 'transfer-encoding' in request.headers || Number(request.headers['content-length'] ?? 0) > 0
  response.writeHead(status, {
    'content-length': bytes.length,
    'cache-control': 'no-store',
    ...(hasBody && { connection: 'close' }),
    ...headers,
  })
  response.end(method === 'HEAD' ? undefined : bytes)
}

async function respondOr500(respond: Respond, request: HttpRequest): Promise<HttpResponse> {
  try {
    return await respond(request)
  } catch {
    const headers = { 'content-type': 'text/plain; charset=utf-8' }
    return { status: 500, headers, body: 'the broker could not answer\n' }
  }
}
