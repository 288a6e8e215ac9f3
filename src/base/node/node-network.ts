/**
 * Implements `Network` with TCP. Small responses are sent without delay, because Nagle's algorithm is turned
 * off. If a response has several parts, they are sent with one system call.
 *
 * Hot path: all accepted connections read into the same buffer. By default, Node allocates a new buffer for
 * each read, which causes a garbage collection for every 30 MB received
 * (docs/decisions/event-loop.md).
 */

import { writeSync, writevSync } from 'node:fs'
import { connect as dial, type Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { joinInto } from '../buffer-pool.ts'
import { guardEvents, guardScheduler, type OnFault, runGuarded } from '../connection-fault.ts'
import {
  type Address,
  type Connection,
  type ConnectionEvents,
  type Listener,
  type Network,
  SOCKET_READ_BYTES_MAX,
  SOCKET_READ_BYTES_MIN,
} from '../network.ts'
import type { TlsClient, TlsServer } from '../tls.ts'
import { DIAL_OPTIONS, ipAddressesOf } from './dns-cache.ts'
import { socketAddressesOf } from './node-address.ts'
import { withoutFirst } from './node-file.ts'
import { onFirstByte } from './plain-or-tls.ts'
import { isNodeSocket, readInto } from './read-into.ts'
import { faultHandlerOf, guardSocket, inheritGuard } from './socket-guard.ts'
import { listenOnTcp, TCP_KEEP_ALIVE_MS } from './tcp-listener.ts'
import { afterTick } from './time/real-time.ts'
import { TlsAcceptor } from './tls-acceptor.ts'
import { dialWithTls, tlsErrorOf } from './tls-client.ts'
import { adoptSecured, channelBindingOf, serveWithTls } from './tls-connection.ts'

/**
 * Buffers with fewer bytes than this are joined into one buffer before they are sent. Copying them takes less
 * time than passing each of them to the system call separately.
 */
const JOIN_BYTES_MAX = 1 << 10
/** What fits in here is copied, and written without the socket's stream. */
const joinBuffer = Buffer.allocUnsafeSlow(64 << 10)
/** A few larger parts need neither. The socket of a client that keeps up usually takes this much at once. */
const DIRECT_PARTS_MAX = 4
const DIRECT_BYTES_MAX = 512 << 10
const NOTHING: readonly Uint8Array[] = []
/** The acceptors for `startTls`. Each one has parsed its certificates. */
const acceptors = new WeakMap<TlsServer, TlsAcceptor>()

export class NodeNetwork implements Network {
  #readBuffer: Buffer | undefined

  async listen(
    address: Address,
    accept: (connection: Connection) => ConnectionEvents,
    failed?: (error: Error) => void,
    tls?: TlsServer,
  ): Promise<Listener> {
    const acceptor = tls && new TlsAcceptor(tls)
    const begin = (accepted: Socket) => {
      if (!acceptor) return this.#begin(accepted, accept)
      if (!tls.acceptsPlain) return void serveWithTls(accepted, acceptor, accept)
      onFirstByte(accepted, tls.handshakeMs, isTls => {
        if (isTls) serveWithTls(accepted, acceptor, accept)
        else this.adopt(accepted, accept)
      })
    }
    return listenOnTcp(address, { accept: begin, failed, pauseOnConnect: true })
  }

  connect(
    { host, port, ip = host }: Address & { readonly ip?: string },
    begin: (connection: Connection) => ConnectionEvents,
    signal?: AbortSignal,
    tls?: TlsClient,
  ): Promise<Connection> {
    return new Promise((resolve, reject) => {
      const socket = tls ? dialWithTls({ host, port }, tls, ip) : dial({ host: ip, port, ...DIAL_OPTIONS })
      const fail = (error: Error) => {
        socket.destroy()
        reject(tls ? tlsErrorOf(error) : error)
      }
      const abort = () => fail(signal!.reason)
      socket.once('error', fail)
      if (signal?.aborted) return abort()
      signal?.addEventListener('abort', abort)
      socket.once(tls ? 'secureConnect' : 'connect', () => {
        socket.off('error', fail)
        signal?.removeEventListener('abort', abort)
        socket.setNoDelay(true).setKeepAlive(true, TCP_KEEP_ALIVE_MS)
        let reason: Error | undefined
        guardSocket(socket, fault => {
          reason = fault
          reject(fault)
        })
        const connection = new NodeConnection(socket)
        const events = guardEvents(() => begin(connection), connection.fail)
        socket.on('data', events.data)
        socket.on('drain', events.drain)
        socket.on('error', error => {
          if (tls) reason = tlsErrorOf(error)
        })
        socket.on('close', () => events.close(reason))
        resolve(connection)
      })
    })
  }

  lookUp(host: string): Promise<string[]> {
    return ipAddressesOf(host)
  }

  /**
   * Takes over a connection that another server has accepted. That server may have read from it already, if
   * it has put the bytes back with `unshift`.
   */
  adopt(accepted: Socket, accept: (connection: Connection) => ConnectionEvents): void {
    if ('encrypted' in accepted) {
      adoptSecured(accepted as TLSSocket, accept)
      return
    }
    // Without a length, newer versions of Node return only the first chunk.
    const first: Buffer | null = accepted.read(accepted.readableLength || undefined)
    this.#begin(accepted, accept, first)
  }

  #begin(
    accepted: Socket,
    accept: (connection: Connection) => ConnectionEvents,
    first?: Buffer | null,
  ): void {
    this.#readBuffer ??= Buffer.allocUnsafeSlow(SOCKET_READ_BYTES_MAX)
    let events: ConnectionEvents | undefined
    let readBytes = SOCKET_READ_BYTES_MAX
    const socket = readInto(accepted, {
      buffer: this.#readBuffer,
      nextBytes: () => (events ? readBytes : SOCKET_READ_BYTES_MIN),
      receive: bytes => events?.data(bytes),
    })
    inheritGuard(socket, accepted)
    const onClose = () => events!.close()
    const connection: Connection = new NodeConnection(socket)
    connection.limitNextRead = bytes => (readBytes = Math.min(bytes, SOCKET_READ_BYTES_MAX))
    connection.startTls = tls => {
      // No authority begins without TLS, so no challenge is answered here.
      if (!acceptors.has(tls)) acceptors.set(tls, new TlsAcceptor(tls, [], null))
      socket.off('drain', events!.drain).off('close', onClose)
      return serveWithTls(socket, acceptors.get(tls)!, () => events!)
    }
    events = guardEvents(() => accept(connection), faultHandlerOf(socket))
    if (first) events.data(first)
    socket.on('drain', events.drain)
    socket.on('close', onClose)
    // `accept` may have paused the connection already.
    if (!socket.isPaused()) socket.resume()
  }
}

class NodeConnection implements Connection {
  readonly local: Address
  readonly remote: Address
  readonly descriptor: number | undefined
  readonly fail: OnFault
  readonly #afterTick: (run: () => void) => void
  readonly #socket: Socket
  /** The descriptor, if bytes may be written to it without the socket's stream; otherwise −1. */
  readonly #direct: number
  #directBytes = 0

  constructor(socket: Socket) {
    this.#socket = socket
    this.fail = faultHandlerOf(socket)
    this.#afterTick = guardScheduler(afterTick, this.fail)
    this.descriptor = (socket as Socket & { _handle?: { fd?: number } | null })._handle?.fd
    this.#direct = isNodeSocket(socket) && !('encrypted' in socket) ? (this.descriptor ?? -1) : -1
    const { local, remote } = socketAddressesOf(socket)
    this.local = local
    this.remote = remote
  }

  get pendingBytes(): number {
    return this.#socket.writableLength
  }

  get sendProgress(): number {
    const socket = this.#socket as Socket & { _handle?: { writeQueueSize?: number } | null }
    const queued = socket.writableLength + (socket._handle?.writeQueueSize ?? 0)
    return this.#directBytes + socket.bytesWritten - queued
  }

  send(parts: readonly Uint8Array[], onSent?: () => void): void {
    const left = this.#sendDirectly(parts)
    const joined = left.length <= 1 ? left : [...join(left)]
    if (this.#socket.destroyed || joined.length === 0) {
      if (onSent) this.#afterTick(onSent)
      return
    }
    if (joined.length > 1) this.#socket.cork()
    for (let i = 0; i < joined.length - 1; i++) this.#socket.write(joined[i]!)
    if (onSent) this.#socket.write(joined[joined.length - 1]!, runGuarded.bind(undefined, onSent, this.fail))
    else this.#socket.write(joined[joined.length - 1]!)
    if (joined.length > 1) this.#socket.uncork()
  }

  /**
   * Writes parts to the descriptor, which never blocks. Returns what is left for the stream. Hot path:
   * the stream allocates a request and a callback for each write, even if the write ends at once.
   */
  #sendDirectly(parts: readonly Uint8Array[]): readonly Uint8Array[] {
    const socket = this.#socket
    if (this.#direct < 0 || socket.writableLength > 0 || !socket.writable) return parts
    let length = 0
    for (const part of parts) length += part.length
    const isSmall = length <= joinBuffer.length
    if (isSmall) joinInto(joinBuffer, parts)
    else if (parts.length > DIRECT_PARTS_MAX || length > DIRECT_BYTES_MAX) return parts
    try {
      const count = isSmall ? writeSync(this.#direct, joinBuffer, 0, length) : writevSync(this.#direct, parts)
      this.#directBytes += count
      return count === length ? NOTHING : withoutFirst(parts, count)
    } catch {
      return parts // the stream waits if the socket is full, and reports any other error
    }
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  channelBinding(): Buffer | undefined {
    return 'encrypted' in this.#socket ? channelBindingOf(this.#socket as TLSSocket) : undefined
  }

  keepAlive(idleMs: number): void {
    this.#socket.setKeepAlive(true, idleMs)
  }

  end(): void {
    this.#socket.end()
  }

  destroy(): void {
    this.#socket.destroy()
  }
}

/** Joins consecutive small buffers into one buffer. Leaves large buffers unchanged. */
function* join(parts: readonly Uint8Array[]): Iterable<Uint8Array> {
  let small: Uint8Array[] = []
  for (const part of parts) {
    if (part.length < JOIN_BYTES_MAX) {
      small.push(part)
      continue
    }
    if (small.length > 0) yield small.length === 1 ? small[0]! : Buffer.concat(small)
    small = []
    yield part
  }
  if (small.length > 0) yield small.length === 1 ? small[0]! : Buffer.concat(small)
}
