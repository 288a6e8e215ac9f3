/**
 * Serves procedures with gRPC, and other requests with HTTP/2, over connections that others have accepted.
 *
 * All clients share a limited amount of memory, and wait if it is used up. A client that reads is never
 * disconnected for that. One that has stalled is, if it holds memory that others need.
 *
 * A connection without calls is closed after a while. The client hears of it, and connects again when it has
 * something to ask.
 */

import type { Clock, Timer } from '../clock.ts'
import { ConnectionClock, failConnection } from '../connection-fault.ts'
import type { HttpHandler, ServeOptions } from '../http/http.ts'
import { handleUnlessAbandoned } from '../http/http-exchange.ts'
import { HttpLanes } from '../http/http-lanes.ts'
import type { MemoryPool } from '../memory-pool.ts'
import type { Connection, ConnectionEvents } from '../network.ts'
import type { RpcLimits, RpcMethods } from '../rpc.ts'
import { SchedulingGroup } from '../scheduling/scheduling-group.ts'
import { STALL_CHECK_MS } from '../stall-monitor.ts'
import { GrpcCall, isGrpc } from './grpc-call.ts'
import { HttpCall } from './http-call.ts'
import { Http2Connection, type OpenStream } from './http2-connection.ts'
import { accountsOf, type Memory, poolsOf } from './http2-memory.ts'

/**
 * Longest time in milliseconds until a client makes its first call. Many clients connect to every server of a
 * cluster, and use some of the connections later, or never.
 */
const FIRST_CALL_MS = 60_000
/** The bytes of a new connection that overtake the backlog of others: enough for a login and a first call. */
const FIRST_BYTES = 2 << 10

/** How the requests without gRPC are served. */
type PlainHttp = Pick<ServeOptions, 'handler' | 'isUrgent'>

const ONLY_GRPC: PlainHttp = { handler: async () => ({ status: 415 }) }

export class GrpcServer {
  readonly memory: Memory<MemoryPool>
  readonly #methods: RpcMethods
  readonly #clock: Clock
  readonly #limits: RpcLimits
  readonly #handler: HttpHandler
  readonly #lanes: HttpLanes
  /** Anybody can send urgent requests, so heartbeats do not share their groups. */
  readonly #heartbeats: SchedulingGroup
  /** The groups for connections that overtake others. They may carry any call, so this is background work. */
  readonly #readers: { readonly [Kind in 'new' | 'heartbeats' | 'urgent']: SchedulingGroup }
  readonly #connections = new Set<Http2Connection>()
  #stallCheck: Timer | undefined

  constructor(methods: RpcMethods, clock: Clock, limits: RpcLimits, http = ONLY_GRPC) {
    this.memory = poolsOf(clock, limits.memoryBytes)
    this.#methods = methods
    this.#clock = clock
    this.#limits = limits
    this.#handler = http.handler
    this.#lanes = new HttpLanes(clock, http.isUrgent)
    this.#heartbeats = new SchedulingGroup(clock, 'foreground')
    const newReader = () => new SchedulingGroup(clock, 'background')
    this.#readers = { new: newReader(), heartbeats: newReader(), urgent: newReader() }
  }

  /** Serves a client. The caller passes on the events of the connection. */
  accept(client: Connection): ConnectionEvents {
    const clock = new ConnectionClock(this.#clock, error => failConnection(client, error))
    const methods = this.#methods
    const budget = this.#lanes.transfers
    const limits = this.#limits
    let receivedBytes = 0
    let reader: SchedulingGroup | undefined
    const turns = () => reader ?? (receivedBytes <= FIRST_BYTES ? this.#readers.new : this.#lanes.starts)
    const prioritize = () => {
      reader = this.#readers.heartbeats
      http2.expectHeartbeats()
      return this.#heartbeats
    }
    const open: OpenStream = (stream, headers) => {
      if (isGrpc(headers))
        return new GrpcCall({ stream, headers, methods, clock, budget, prioritize, limits, client })
      const lane = this.#lanes.laneOf(headers.get(':path')!, stream.contentLength)
      if (lane.isUrgent) reader ??= this.#readers.urgent
      const handle: HttpHandler = request =>
        lane.start.run(() => handleUnlessAbandoned(this.#handler, { ...request, prioritize }))
      return new HttpCall(stream, headers, handle, client, lane)
    }
    const http2 = new Http2Connection(client, clock, this.#limits, accountsOf(this.memory), open, turns)
    this.#checkStallsLater()
    this.#connections.add(http2)
    const watch = this.#watchIdle(http2)
    return {
      data(bytes) {
        receivedBytes += bytes.length
        http2.data(bytes)
      },
      drain() {},
      close: () => {
        watch.cancel()
        this.#connections.delete(http2)
        http2.close()
      },
    }
  }

  #checkStallsLater(): void {
    const check = () => {
      this.#stallCheck = undefined
      for (const connection of this.#connections) {
        try {
          connection.checkStalls()
        } catch (error) {
          connection.fail(error)
        }
      }
      if (this.#connections.size > 0) this.#checkStallsLater()
    }
    this.#stallCheck ??= this.#clock.after(STALL_CHECK_MS, check, 'grpc-stalls')
  }

  /** Closes a connection that has no calls during a whole interval between two checks. */
  #watchIdle(http2: Http2Connection): Timer {
    const { idleMs, onIdle } = this.#limits
    let timer: Timer
    const check = (usage: number | undefined) => {
      const now = http2.idleUsage
      if (now === undefined || now !== usage) return wait(idleMs, now)
      onIdle()
      this.#connections.delete(http2)
      void http2.end()
    }
    const wait = (ms: number, usage: number | undefined) => {
      timer = this.#clock.after(ms, () => check(usage), 'grpc-idle')
    }
    wait(Math.min(idleMs, FIRST_CALL_MS), http2.idleUsage)
    return { cancel: () => timer.cancel() }
  }

  /** Closes all connections. The clients learn which of their requests were not begun. */
  async close(): Promise<void> {
    const ending = Array.from(this.#connections, connection => connection.end())
    this.#connections.clear()
    this.#stallCheck?.cancel()
    await Promise.all(ending)
  }
}
