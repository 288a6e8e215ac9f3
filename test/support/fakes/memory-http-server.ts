/**
 * Implements `HttpServer` for a network in memory, so that a simulation can call HTTP and gRPC in virtual
 * time, and through the faults of its network.
 *
 * The connections are served by the code that serves real ones with HTTP/2, with its flow control and its
 * limits. HTTP/1.1 needs Node's sockets. So every port speaks HTTP/2 here, even one that has not asked for
 * it.
 */
import { serveWhenAdmitted } from '../../../src/base/admitted-connection.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { GrpcServer } from '../../../src/base/grpc/grpc-server.ts'
import type { Http2Options, HttpServer, ServeOptions } from '../../../src/base/http/http.ts'
import type { Address, Connection, ConnectionEvents, Listener, Network } from '../../../src/base/network.ts'
import { DEFAULT_RPC_LIMITS } from '../../../src/base/rpc.ts'
import { VirtualClock } from '../harness/simulation/virtual-clock.ts'

const withoutGrpc = async (): Promise<Http2Options> => ({ methods: new Map(), limits: DEFAULT_RPC_LIMITS })

export class MemoryHttpServer implements HttpServer {
  readonly #network: Network
  readonly #clock: Clock

  constructor(network: Network, clock: Clock) {
    this.#network = network
    this.#clock = clock
  }

  async serve(address: Address, options: ServeOptions): Promise<Listener> {
    const { admit, http2 = withoutGrpc, tls } = options
    const connections = new Set<Connection>()
    const schedule = this.#clock instanceof VirtualClock ? this.#clock.schedule : undefined
    let opening: Promise<GrpcServer> | undefined
    let server: GrpcServer | undefined
    const open = async () => {
      const { methods, limits } = await http2()
      if (schedule) schedule.awaitsImmediates = true
      server = new GrpcServer(methods, this.#clock, limits, options)
      return server
    }
    const serve = (connection: Connection, leave: () => void): ConnectionEvents => {
      let events: ConnectionEvents | undefined
      const begin = (opened: GrpcServer) => {
        if (!connections.has(connection)) return
        events = opened.accept(connection)
        schedule?.cleanups.add(events.close)
        connection.resume()
      }
      connections.add(connection)
      connection.pause()
      opening ??= open()
      opening.then(begin, () => {
        opening = undefined // the next client tries again
        connection.destroy()
      })
      return {
        data: bytes => events?.data(bytes),
        drain: () => events?.drain(),
        close() {
          connections.delete(connection)
          leave()
          events?.close()
          if (events) schedule?.cleanups.delete(events.close)
        },
      }
    }
    const accept = (connection: Connection) =>
      serveWhenAdmitted(connection, admit(connection), connections, leave => serve(connection, leave))
    const listener = await this.#network.listen(address, accept, undefined, tls)
    const close = async () => {
      await listener.close()
      await server?.close()
      for (const connection of connections) connection.destroy()
      connections.clear()
    }
    return { address: listener.address, close }
  }
}
