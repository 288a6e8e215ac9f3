/**
 * Carries the connections between the nodes of a cluster, and can cut them or slow them down.
 *
 * Each ordered pair of nodes has its own TCP proxy. Node 1 reaches node 2 through the proxy 1→2, and node 2
 * reaches node 1 through the proxy 2→1. A connection carries bytes both ways, so what node 1 sends to node 2
 * passes both proxies: requests in one of them, and responses in the other.
 *
 * A cut is like a pulled cable. The nodes notice no error, but their bytes do not arrive. When the cut is
 * healed, all bytes arrive late, in their original order. A connection that a node closes meanwhile seems
 * open to the other node until then.
 *
 * A stall is like a congested link. It lets a little through now and then, so the nodes do not miss each
 * other, and keep their connection.
 */
import { connect, createServer, type Server, type Socket } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { Bottleneck, type LinkSpeed } from '../../../../src/base/memory/bottleneck.ts'

/** Number of bytes of one connection that may be on a slow link, like the buffer of a socket. */
const IN_FLIGHT_BYTES_MAX = 4 << 20
/** A slow link delivers bytes in portions of this size. */
const PORTION_BYTES = 8 << 10

/** Time between two pieces that pass a stalled link. Nodes miss each other after a second. */
const trickleMs = 400

/** Lets events pass in order, or holds them until it is opened again. */
class Gate {
  /** Undefined while the way is fast. */
  bottleneck: Bottleneck | undefined
  #held: (() => void)[] | undefined
  #trickle: NodeJS.Timeout | undefined

  get isStalled(): boolean {
    return this.#trickle !== undefined
  }

  pass(event: () => void): void {
    if (this.#held) this.#held.push(event)
    else event()
  }

  close(): void {
    this.#held ??= []
  }

  stall(): void {
    this.close()
    this.#trickle ??= setInterval(() => this.#held!.shift()?.(), trickleMs).unref()
  }

  open(): void {
    clearInterval(this.#trickle)
    this.#trickle = undefined
    const held = this.#held ?? []
    this.#held = undefined
    for (const event of held) event()
  }
}

/** One direction of a connection. Its events pass the bottleneck of its gate, and then the gate, in order. */
class Line {
  /** Number of bytes that are in the bottleneck. */
  bytes = 0
  readonly #gate: Gate
  #events = 0
  #last: Promise<unknown> = Promise.resolve()

  constructor(gate: Gate) {
    this.#gate = gate
  }

  carry(bytes: number, event: () => void): void {
    const delayMs = this.#gate.bottleneck?.take(bytes)
    if (delayMs === undefined && this.#events === 0) {
      this.#gate.pass(event)
      return
    }
    this.bytes += bytes
    this.#events++
    this.#last = Promise.all([this.#last, setTimeout(delayMs, null, { ref: false })]).then(() => {
      this.bytes -= bytes
      this.#events--
      this.#gate.pass(event)
    })
  }
}

const routeOf = (from: number, to: number) => `${from}→${to}`

export class PeerNetwork {
  readonly #gates = new Map<string, Gate>()
  readonly #ports = new Map<string, number>()
  readonly #servers: Server[] = []
  readonly #sockets = new Set<Socket>()

  private constructor() {}

  /** Opens the proxies. `ports` has the port on which each node listens for the others, by node id. */
  static async create(host: string, ports: ReadonlyMap<number, number>): Promise<PeerNetwork> {
    const network = new PeerNetwork()
    for (const from of ports.keys())
      for (const [to, port] of ports) if (from !== to) await network.#open(from, to, { host, port })
    return network
  }

  /** Returns the port at which the node `from` reaches the node `to`. */
  portFor(from: number, to: number): number {
    return this.#ports.get(routeOf(from, to))!
  }

  /** Holds everything that the node `from` sends to the node `to`. */
  cut(from: number, to: number): void {
    this.#gate(from, to).close()
  }

  /** Delays what the node `from` sends to the node `to`, by more and more. */
  stall(from: number, to: number): void {
    this.#gate(from, to).stall()
  }

  /** Gives a node a slow link, which all its connections with `others` share. */
  slowDown(node: number, others: readonly number[], speed: LinkSpeed): void {
    const [up, down] = [0, 1].map(() => new Bottleneck(speed, () => performance.now()))
    for (const other of others) {
      this.#gate(node, other).bottleneck = up
      this.#gate(other, node).bottleneck = down
    }
  }

  /** Ends all cuts and stalls, and makes all links fast. */
  heal(): void {
    for (const gate of this.#gates.values()) {
      gate.bottleneck = undefined
      gate.open()
    }
  }

  close(): void {
    for (const server of this.#servers) server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #gate(from: number, to: number): Gate {
    const route = routeOf(from, to)
    const gate = this.#gates.get(route) ?? new Gate()
    this.#gates.set(route, gate)
    return gate
  }

  async #open(from: number, to: number, target: { host: string; port: number }): Promise<void> {
    const server = createServer({ allowHalfOpen: true }, caller => {
      const callee = connect({ ...target, allowHalfOpen: true })
      this.#join(caller, callee, this.#gate(from, to))
      this.#join(callee, caller, this.#gate(to, from))
    })
    this.#servers.push(server)
    await new Promise<void>((resolve, reject) => {
      server.on('error', reject)
      server.listen(0, target.host, resolve)
    })
    this.#ports.set(routeOf(from, to), (server.address() as { port: number }).port)
  }

  /**
   * Passes everything that arrives from `source` on to `sink`. The proxy reads no more from `source` until
   * `sink` has taken the bytes, so a cut fills the buffers of the sender, as a pulled cable does.
   */
  #join(source: Socket, sink: Socket, gate: Gate): void {
    this.#sockets.add(source)
    source.setNoDelay(true)
    const line = new Line(gate)
    source.on('data', (chunk: Buffer) => {
      // After a pause, the next piece of a stalled link would have all that was sent meanwhile.
      const mayGoOn = gate.isStalled || (gate.bottleneck && line.bytes <= IN_FLIGHT_BYTES_MAX)
      if (!mayGoOn) source.pause()
      const portionBytes = gate.bottleneck ? PORTION_BYTES : chunk.length
      for (let at = 0; at < chunk.length; at += portionBytes) {
        const portion = chunk.subarray(at, at + portionBytes)
        line.carry(portion.length, () => {
          if (sink.destroyed) source.resume()
          else sink.write(portion, () => source.resume())
        })
      }
    })
    source.on('end', () => line.carry(0, () => sink.end()))
    // An error is followed by the event 'close'.
    source.on('error', () => {})
    source.on('close', () => {
      this.#sockets.delete(source)
      line.carry(0, () => sink.destroySoon())
    })
  }
}
