/**
 * A receiver of webhooks that can fail in every way. It reads the bytes of HTTP/1.1 from any `Network`, so it
 * runs in a simulation and on sockets.
 */
import type { Clock } from '../../../src/base/clock.ts'
import type { MemoryNetwork } from '../../../src/base/memory/memory-network.ts'
import type { Address, Connection, ConnectionEvents, Listener, Network } from '../../../src/base/network.ts'

/** A public address, because a simulated broker refuses all others. */
export const SINK_IP = '93.184.216.34'
const TRICKLE_MS = 100

export interface ReceivedRequest {
  readonly path: string
  /** By their names in lower case. */
  readonly headers: Readonly<Record<string, string>>
  readonly body: Buffer
}

/** A status, a response, or a fault. With `trickle`, the head of a response comes byte by byte, forever. */
export type SinkAction =
  number | { status: number; headers?: Record<string, string>; body?: string } | 'hang' | 'trickle' | 'reset'

type Respond = (request: ReceivedRequest) => SinkAction | Promise<SinkAction>

export class MemorySink {
  readonly requests: ReceivedRequest[] = []
  readonly connections = new Set<Connection>()
  respond: Respond
  readonly #clock: Clock
  #listener!: Listener

  private constructor(clock: Clock, respond: Respond) {
    this.#clock = clock
    this.respond = respond
  }

  static async listen(
    network: MemoryNetwork | Network,
    clock: Clock,
    respond: Respond = () => 200,
    address: Address = { host: SINK_IP, port: 0 },
  ): Promise<MemorySink> {
    const sink = new MemorySink(clock, respond)
    const own = 'host' in network ? network.host(address.host) : network
    sink.#listener = await own.listen(address, connection => sink.#accept(connection))
    return sink
  }

  get url(): string {
    const { host, port } = this.#listener.address
    return `http://${host}:${port}/hook`
  }

  async close(): Promise<void> {
    await this.#listener.close()
    for (const connection of this.connections) connection.destroy()
  }

  #accept(connection: Connection): ConnectionEvents {
    this.connections.add(connection)
    let received = Buffer.alloc(0)
    const data = (bytes: Buffer) => {
      received = Buffer.concat([received, bytes])
      const headEnd = received.indexOf('\r\n\r\n')
      if (headEnd < 0) return
      const [first, ...lines] = received.toString('latin1', 0, headEnd).split('\r\n')
      const fields = lines.map(line => /^(.*?): (.*)$/.exec(line)!)
      const headers = Object.fromEntries(fields.map(([, name, value]) => [name!.toLowerCase(), value!]))
      const body = received.subarray(headEnd + 4)
      if (body.length < Number(headers['content-length'])) return
      received = Buffer.alloc(0)
      void this.#serve(connection, { path: first!.split(' ')[1]!, headers, body })
    }
    return { data, drain() {}, close: () => void this.connections.delete(connection) }
  }

  async #serve(connection: Connection, request: ReceivedRequest): Promise<void> {
    this.requests.push(request)
    const action = await this.respond(request)
    if (action === 'reset') connection.destroy()
    else if (action === 'trickle') this.#trickle(connection, 'HTTP/1.1 200 OK\r\nx-slow: ')
    else if (action !== 'hang') {
      const { status, headers = {}, body = '' } = typeof action === 'number' ? { status: action } : action
      const fields = Object.entries({ ...headers, 'content-length': Buffer.byteLength(body) })
      const head = fields.map(([name, value]) => `${name}: ${value}\r\n`).join('')
      connection.send([Buffer.from(`HTTP/1.1 ${status} Status\r\n${head}\r\n${body}`)])
    }
  }

  #trickle(connection: Connection, text: string): void {
    if (!this.connections.has(connection)) return
    connection.send([Buffer.from(text)])
    this.#clock.after(TRICKLE_MS, () => this.#trickle(connection, '.'), 'trickle')
  }
}
