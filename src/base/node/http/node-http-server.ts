/**
 * Implements `HttpServer` with sockets. The first bytes of a connection show whether its client uses HTTP/1.1
 * or HTTP/2. Only HTTP/2 has gRPC; all other requests get the same answers with both.
 *
 * The libraries are loaded when the first client connects, because most brokers have no such clients.
 */

import type { Socket } from 'node:net'
import type { Clock } from '../../clock.ts'
import type { GrpcServer } from '../../grpc/grpc-server.ts'
import type { Http2Options, HttpServer, ServeOptions } from '../../http/http.ts'
import type { Address, Admission, Listener } from '../../network.ts'
import { runsOnNode } from '../../runtime.ts'
import { admitSocket } from '../admitted-socket.ts'
import { tuneHeapForHttp2 } from '../heap-tuning.ts'
import { NodeClock } from '../node-clock.ts'
import { NodeNetwork } from '../node-network.ts'
import { faultHandlerOf } from '../socket-guard.ts'
import { listenOnTcp } from '../tcp-listener.ts'
import { areImmediatesFaked, loadWithRealTimers } from '../time/real-time.ts'
import { TlsAcceptor } from '../tls-acceptor.ts'
import { ConnectionEvictor } from './connection-evictor.ts'
import type { Http1Server, Http1ServerLimits } from './http1-server.ts'

/** Beginning of a connection with HTTP/2, which gRPC uses. No request of HTTP/1.1 begins like this. */
const HTTP2_START = Buffer.from('PRI * HTTP/2.0')
/** The protocols that clients with TLS can choose. A proxy offers both, and needs HTTP/2 for gRPC. */
const PROTOCOLS = ['h2', 'http/1.1', 'http/1.0']
/** Time in milliseconds until a new client must have sent something. */
const SILENCE_MS = 10_000

interface NodeHttpServerOptions extends Partial<Http1ServerLimits> {
  readonly silenceMs?: number
  /** Whether only Loggerhead runs in this process. Then its timers are real, and V8 may be tuned. */
  readonly ownsProcess?: boolean
}

export class NodeHttpServer implements HttpServer {
  readonly #limits: Partial<Http1ServerLimits>
  readonly #silenceMs: number
  readonly #ownsProcess: boolean

  /** Only tests change the limits. */
  constructor({ silenceMs = SILENCE_MS, ownsProcess = false, ...limits }: NodeHttpServerOptions = {}) {
    this.#limits = limits
    this.#silenceMs = silenceMs
    this.#ownsProcess = ownsProcess
  }

  async serve(address: Address, options: ServeOptions): Promise<Listener> {
    const { handler, http2, tls, evicts, isUrgent } = options
    // Otherwise the test's own client would load it first, with the fake.
    if (http2 && areImmediatesFaked()) loadWithRealTimers('node:http2')
    const { Http1Server } = await import('./http1-server.ts')
    const sockets = new Set<Socket>()
    const http1 = new Http1Server(handler, { ...options.http1, ...evicts, isUrgent, ...this.#limits })
    const network = new NodeNetwork()
    let opening: Promise<GrpcServer> | undefined
    let grpc: GrpcServer | undefined
    const accept = async (socket: Socket, leave = () => {}) => {
      let isAdopted = false
      sockets.add(socket)
      socket.once('close', () => {
        sockets.delete(socket)
        if (!isAdopted) leave()
      })
      socket.on('error', () => {}) // the client has gone
      try {
        const isHttp2 = await startsWithHttp2(socket, this.#silenceMs).catch(() => undefined)
        if (isHttp2 === undefined) return void socket.destroy()
        if (!isHttp2 || !http2) return http1.accept(socket)
        opening ??= openHttp2(http2, options, this.#ownsProcess, this.#limits.clock).catch(error => {
          opening = undefined // the next client tries again
          throw error
        })
        const opened = await opening.catch(() => undefined)
        if (!opened) return void socket.destroy()
        grpc = opened
        if (socket.destroyed) return // the client has gone while the procedures were opening
        network.adopt(socket, connection => {
          const events = opened.accept(connection)
          // The connection now has another socket, and goes on when this one closes.
          isAdopted = true
          const close = () => {
            leave()
            events.close()
          }
          return { ...events, close }
        })
      } catch (error) {
        faultHandlerOf(socket)(error)
      }
    }
    const acceptor = tls && new TlsAcceptor(tls, http2 ? PROTOCOLS : ['http/1.1'])
    const begin = admission(options, http1, acceptor, sockets, accept)
    const listener = await listenOnTcp(address, {
      accept: begin,
      failed: options.failed,
      pauseOnConnect: true,
      hasRoom: () => http1.hasRoom,
      // Without HTTP/2, the limit also holds for clients that have not shown their protocol yet.
      connectionsMax: http2 || evicts ? undefined : http1.connectionsMax,
      carriesHeartbeats: options.carriesHeartbeats,
    })
    return {
      address: listener.address,
      close: async () => {
        void listener.close()
        acceptor?.close()
        http1.close()
        // Procedures that are still opening may take any time. Their clients are only disconnected.
        await grpc?.close()
        for (const socket of sockets) socket.destroy()
      },
    }
  }
}

/** Returns the function that admits a new connection, and passes it to `accept` after its TLS handshake. */
function admission(
  { admit, evicts }: ServeOptions,
  http1: Http1Server,
  acceptor: TlsAcceptor | undefined,
  waiting: Set<Socket>,
  accept: (socket: Socket, leave?: () => void) => Promise<void>,
): (accepted: Socket) => void {
  const evictions = evicts && new ConnectionEvictor(http1.connectionsMax, evicts.prefers)
  const begin = (accepted: Socket, leave: Admission) => {
    // The process has no descriptor to spare. This client has lost, but its next attempt finds one.
    if (!leave) return evictions?.evict()
    let served = accepted
    evictions?.add(accepted, () => http1.lastRequestOf(served))
    if (!acceptor) return void accept(accepted, leave)
    accepted.once('close', leave)
    acceptor.begin(accepted, secured => {
      served = secured
      void accept(secured)
    })
  }
  return accepted => admitSocket(accepted, admit, waiting, leave => begin(accepted, leave))
}

/** Resolves when the first bytes of a client show which protocol it uses. They can be read again. */
function startsWithHttp2(socket: Socket, silenceMs: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    let start: Buffer = Buffer.alloc(0)
    const end = () => reject(new Error('the client sent no data'))
    const read = (bytes: Buffer) => {
      start = Buffer.concat([start, bytes])
      const length = Math.min(start.length, HTTP2_START.length)
      const isLikeHttp2 = start.compare(HTTP2_START, 0, length, 0, length) === 0
      if (isLikeHttp2 && length < HTTP2_START.length) return
      socket.pause()
      socket.off('data', read).off('timeout', end).off('close', end).setTimeout(0)
      socket.unshift(start)
      resolve(isLikeHttp2)
    }
    socket.setTimeout(silenceMs)
    socket.on('data', read).once('timeout', end).once('close', end).resume()
  })
}

async function openHttp2(
  open: () => Promise<Http2Options>,
  http: ServeOptions,
  ownsProcess: boolean,
  clock: Clock = new NodeClock(),
): Promise<GrpcServer> {
  loadWithRealTimers('node:http2')
  // The timers may be real again by now. Other runtimes have their own HTTP/2.
  if (!ownsProcess && runsOnNode()) await requireWorkingHttp2()
  const { methods, limits } = await open()
  const { GrpcServer } = await import('../../grpc/grpc-server.ts')
  // Last, because V8 refuses cached code after a change of its flags.
  if (ownsProcess && runsOnNode()) tuneHeapForHttp2()
  return new GrpcServer(methods, clock, limits, http)
}

async function requireWorkingHttp2(): Promise<void> {
  const { probeHttp2 } = await import('../../grpc/http2-probe.ts')
  const { duplexPair } = process.getBuiltinModule('node:stream')
  if (await probeHttp2(duplexPair(), new NodeClock())) return
  const error = new Error(
    'Loggerhead cannot serve gRPC or HTTP/2: node:tls or node:http2 was loaded while setImmediate was faked. Import your clients before enabling fake timers, do not fake setImmediate, or use the option thread: true.',
  )
  // The client learns only that its connection was closed.
  process.emitWarning(error)
  throw error
}
