/**
 * Carries the tunnels between the clients of this broker's services and all brokers, including this one.
 * Each chunk is a call of `deliverMethod`, in either direction.
 *
 * The peer link also carries Raft. So only a few chunks are in flight to each broker, however many tunnels
 * there are. Small chunks have a limit of their own, so that a heartbeat does not wait for others' records.
 *
 * Invariants:
 * - No id is used twice, not even after a restart. So a late chunk never reaches another user's tunnel.
 * - When a peer link is lost, both brokers close the tunnels that have used it.
 */

import type { Clock } from '../../base/clock.ts'
import type { Address, Connection } from '../../base/network.ts'
import type { Random } from '../../base/random.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { Peers } from '../../cluster/links/peers.ts'
import { peerMethod, schemaCodec } from '../../protocol/peer-method.ts'
import { bool, bytes, int8, string } from '../../protocol/schema.ts'
import type { ServiceEvents } from '../connections/socket-server.ts'
import { type PeerClient, peerClientField } from '../requests/request-sender.ts'
import { NO_BYTES, TunnelEnd, TunnelReceipt } from './tunnel-end.ts'

interface TunnelMessage extends Pick<Tunnel, 'id' | 'client'> {
  readonly isFromClient: boolean
  readonly kind: number
  /** The next bytes of the connection. If there are none, the sender asks whether the last ones were read. */
  readonly chunk: Buffer
}

const deliverMethod = peerMethod<TunnelMessage, { readonly receipt: number }>('service-clients.deliver', {
  input: schemaCodec({ id: string, client: peerClientField, isFromClient: bool, kind: int8, chunk: bytes }),
  output: schemaCodec({ receipt: int8 }),
})

export interface TunnelsOptions {
  readonly nodeId: number
  readonly peers: Peers
  readonly clock: Clock
  readonly random: Random
  /** Begins to serve the requests of a user on a new connection. */
  readonly accept: (connection: Connection, client: PeerClient) => ServiceEvents
}

/** A tunnel, as one of its two brokers knows it. */
interface Tunnel {
  readonly id: string
  /** The broker with the other end. */
  readonly nodeId: number
  readonly client: PeerClient
  readonly isClientEnd: boolean
}

const Kind = { OPEN: 0, DATA: 1, CLOSE: 2 } as const
const SMALL_CHUNK_BYTES = 4 << 10
/** The numbers of chunks in flight to one broker. Together they have at most 768 KiB. */
const SMALL_CHUNKS_MAX = 64
const LARGE_CHUNKS_MAX = 4
/** Time to wait for a receipt. A chunk that takes more than half of it to arrive is refused anyway. */
const RECEIPT_MS = 10_000

/** Returns the address under which a client knows a broker. Errors show it as `node:2`. */
export function tunnelAddressOf(nodeId: number): Address {
  return { host: 'node', port: nodeId }
}

export class Tunnels {
  readonly #options: TunnelsOptions
  readonly #ends = new Map<string, { readonly end: TunnelEnd; readonly nodeId: number }>()
  readonly #inFlight = new Map<number, { readonly small: Semaphore; readonly large: Semaphore }>()
  readonly #idPrefix: string
  /** The share of the event loop for all clients of services together. */
  readonly #turns: SchedulingGroup
  #lastId = 0

  constructor(options: TunnelsOptions) {
    this.#options = options
    options.peers.handle(deliverMethod, async ({ id, client, isFromClient, kind, chunk }, { nodeId }) => ({
      receipt: await this.#receive({ id, nodeId, client, isClientEnd: !isFromClient }, kind, chunk),
    }))
    this.#turns = new SchedulingGroup(options.clock, 'background')
    this.#idPrefix = options.random.bytes(12).toString('base64url')
    options.peers.onLost.subscribe(lostId => {
      for (const { end, nodeId } of this.#ends.values()) if (nodeId === lostId) end.close()
    })
  }

  /** Number of open ends on this broker. */
  get count(): number {
    return this.#ends.size
  }

  /** Returns the client's end of a new tunnel. The broker learns of it with the first chunk. */
  open(nodeId: number, client: PeerClient, isRevoked: () => boolean): TunnelEnd {
    return this.#add(
      { id: `${this.#idPrefix}${++this.#lastId}`, nodeId, client, isClientEnd: true },
      isRevoked,
    )
  }

  /** Closes all tunnels. The other brokers notice it when the peer links close. */
  close(): void {
    for (const { end } of this.#ends.values()) end.close()
  }

  async #receive(tunnel: Tunnel, kind: number, chunk: Buffer): Promise<number> {
    if (kind === Kind.OPEN) {
      const end = this.#add(tunnel, () => false)
      end.events = this.#options.accept(end, tunnel.client)
    }
    const end = this.#ends.get(keyOf(tunnel))?.end
    if (kind === Kind.CLOSE) end?.close()
    return end ? end.receive(chunk) : TunnelReceipt.CLOSED
  }

  #add(tunnel: Tunnel, isRevoked: () => boolean): TunnelEnd {
    const { nodeId, client, isClientEnd } = tunnel
    const clientAddress = { host: client.clientHost, port: client.clientPort }
    let kind: number = isClientEnd ? Kind.OPEN : Kind.DATA
    const end: TunnelEnd = new TunnelEnd({
      clock: this.#options.clock,
      local: isClientEnd ? clientAddress : tunnelAddressOf(this.#options.nodeId),
      remote: isClientEnd ? tunnelAddressOf(nodeId) : clientAddress,
      isRevoked,
      deliver: async chunk => {
        const send = async () => (end.isClosed ? TunnelReceipt.CLOSED : this.#send(tunnel, kind, chunk))
        // The receipt for an empty chunk is held back. It must not keep other tunnels waiting.
        const receipt = await (chunk.length === 0 ? send() : this.#limitOf(nodeId, chunk).run(send))
        kind = Kind.DATA
        return receipt
      },
      onClosed: isKnown => {
        this.#ends.delete(keyOf(tunnel))
        const tell = () => this.#send(tunnel, Kind.CLOSE, NO_BYTES)
        // A link that has stalled refuses the first message as too late. If the second fails too, the other
        // end closes with the link, with its next chunk, or when it is idle.
        if (!isKnown) void tell().catch(() => tell().catch(() => {}))
      },
    })
    this.#ends.set(keyOf(tunnel), { end, nodeId })
    return end
  }

  async #send(tunnel: Tunnel, kind: number, chunk: Buffer): Promise<number> {
    const { id, nodeId, client, isClientEnd } = tunnel
    const { peers } = this.#options
    const isLocal = nodeId === this.#options.nodeId
    if (isLocal && kind === Kind.DATA && !isClientEnd) return this.#handOver(tunnel, chunk)
    // The broker keeps the bytes of a request, and a local call would not copy them.
    const message = {
      id,
      client,
      isFromClient: isClientEnd,
      kind,
      chunk: isLocal ? Buffer.from(chunk) : chunk,
    }
    // Without this, all chunks of a large response would pass in one turn of the event loop.
    if (isLocal) await this.#turns.yield()
    return (await peers.call(nodeId, deliverMethod, message, { timeoutMs: RECEIPT_MS })).receipt
  }

  /**
   * Passes a part of a response to a client of this broker. A client copies what it keeps, so it needs no
   * message. With a copy for each, the garbage collector took most of the time of a search.
   */
  async #handOver(tunnel: Tunnel, chunk: Buffer): Promise<number> {
    await this.#turns.wait()
    // An end that has closed has released its buffers.
    if (!this.#ends.has(keyOf(tunnel))) return TunnelReceipt.CLOSED
    return this.#receive({ ...tunnel, isClientEnd: true }, Kind.DATA, chunk)
  }

  #limitOf(nodeId: number, chunk: Buffer): Semaphore {
    let limits = this.#inFlight.get(nodeId)
    if (!limits) {
      limits = { small: new Semaphore(SMALL_CHUNKS_MAX), large: new Semaphore(LARGE_CHUNKS_MAX) }
      this.#inFlight.set(nodeId, limits)
    }
    return chunk.length > SMALL_CHUNK_BYTES ? limits.large : limits.small
  }
}

/** Returns the key of an end. A tunnel to this broker has both its ends here. */
function keyOf({ id, isClientEnd }: Tunnel): string {
  return `${id} ${isClientEnd}`
}
