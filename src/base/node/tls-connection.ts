/**
 * Implements `Connection` for a client that uses TLS.
 *
 * What is sent waits in a queue, and is encrypted in slices when the operating system has taken the last one.
 * So a client that does not read costs no second copy of its answers, a large answer does not block the event
 * loop, and the parts of many small answers share one record of TLS.
 */

import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { BufferPool, joinInto } from '../buffer-pool.ts'
import { guardEvents, type OnFault, runGuarded } from '../connection-fault.ts'
import { FifoQueue } from '../fifo-queue.ts'
import type { Address, Connection, ConnectionEvents } from '../network.ts'
import { socketAddressesOf } from './node-address.ts'
import { readIntoShared } from './read-into.ts'
import { faultHandlerOf } from './socket-guard.ts'
import { afterTick } from './time/real-time.ts'
import { certificateSubjectOf, type TlsAcceptor } from './tls-acceptor.ts'

/** Number of bytes that are encrypted at once. OpenSSL makes records of at most 16 KiB from them. */
const SLICE_BYTES = 128 << 10
/** Number of waiting bytes from which the owner of a connection hears that everything is sent. */
const DRAIN_BYTES_MIN = 64 << 10

/** The memory in which the parts of a slice are joined. */
const slices = new BufferPool(8 * SLICE_BYTES)

type SocketWithHandle = Socket & { _handle?: { fd?: number; writeQueueSize?: number } | null }

interface Part {
  readonly bytes: Uint8Array
  /** Called when these bytes, and all before them, are sent. */
  readonly onSent: (() => void) | undefined
}

/** Serves an accepted connection. The limits of `accept` apply before the handshake, which is expensive. */
export function serveWithTls(
  accepted: Socket,
  acceptor: TlsAcceptor,
  accept: (connection: Connection) => ConnectionEvents,
): Connection {
  const connection = new TlsConnection(accepted, () =>
    acceptor.begin(accepted, socket => connection.secured(socket, events)),
  )
  const events = guardEvents(() => accept(connection), connection.fail)
  accepted.once('close', () => connection.closed(events))
  connection.begin()
  return connection
}

/**
 * Takes over a connection after its handshake. Another server may have read from it, if it has put the bytes
 * back with `unshift`.
 */
export function adoptSecured(socket: TLSSocket, accept: (connection: Connection) => ConnectionEvents): void {
  const { _parent: accepted } = socket as TLSSocket & { readonly _parent: Socket }
  const connection = new TlsConnection(accepted, () => {})
  // Without a length, newer versions of Node return only the first chunk.
  const first: Buffer | null = socket.read(socket.readableLength || undefined)
  // The first bytes may already have a request, which needs the name.
  connection.certificateSubject = certificateSubjectOf(socket)
  const events = guardEvents(() => accept(connection), connection.fail)
  accepted.once('close', () => connection.closed(events))
  if (first) events.data(first)
  connection.secured(socket, events)
}

/** Returns the value `tls-exporter` of a session (RFC 9266 §2). Deno lacks the function. */
export function channelBindingOf(socket: TLSSocket): Buffer {
  return socket.exportKeyingMaterial?.(32, 'EXPORTER-Channel-Binding', Buffer.alloc(0)) ?? Buffer.alloc(0)
}

class TlsConnection implements Connection {
  readonly local: Address
  readonly remote: Address
  readonly descriptor: number | undefined
  certificateSubject: string | undefined
  pendingBytes = 0
  readonly #accepted: SocketWithHandle
  #shakeHands: (() => void) | undefined
  /** Undefined until the handshake has succeeded. */
  #socket: TLSSocket | undefined
  #events: ConnectionEvents | undefined
  /** Bytes that were decrypted already when the connection was paused. */
  #held: Buffer[] = []
  /** Whether the other side has closed the connection, while there are bytes that its owner has not got. */
  #isCloseHeld = false
  readonly #queue = new FifoQueue<Part>()
  /** The part of which the first `#position` bytes have been sent. */
  #current: Part | undefined
  #position = 0
  #isWriting = false
  #isPaused = false
  #isEnding = false
  #needsDrain = false

  constructor(accepted: Socket, shakeHands: () => void) {
    this.#accepted = accepted
    this.#shakeHands = shakeHands
    this.descriptor = this.#accepted._handle?.fd
    const { local, remote } = socketAddressesOf(accepted)
    this.local = local
    this.remote = remote
  }

  readonly fail: OnFault = error => {
    faultHandlerOf(this.#socket ?? this.#accepted)(error)
    this.destroy()
  }

  get sendProgress(): number {
    return this.#accepted.bytesWritten - (this.#accepted._handle?.writeQueueSize ?? 0)
  }

  channelBinding(): Buffer | undefined {
    return this.#socket && channelBindingOf(this.#socket)
  }

  /** Begins the handshake, unless the connection is paused or was refused. */
  begin(): void {
    if (this.#isPaused || this.#accepted.destroyed) return
    const shakeHands = this.#shakeHands
    this.#shakeHands = undefined
    shakeHands?.()
  }

  secured(socket: TLSSocket, events: ConnectionEvents): void {
    this.#socket = socket
    this.certificateSubject = certificateSubjectOf(socket)
    this.#events = events
    events.secured?.()
    if (!readIntoShared(socket, bytes => this.#receive(bytes)))
      socket.on('data', bytes => this.#receive(bytes as Buffer))
    if (this.#isPaused) socket.pause()
    else socket.resume()
    this.#write()
  }

  send(parts: readonly Uint8Array[], onSent?: () => void): void {
    const last = parts.length - 1
    if (this.#accepted.destroyed || last < 0) {
      onSent?.()
      return
    }
    for (let i = 0; i <= last; i++) {
      const bytes = parts[i]!
      this.pendingBytes += bytes.length
      this.#queue.push({ bytes, onSent: i === last ? onSent : undefined })
    }
    if (this.pendingBytes >= DRAIN_BYTES_MIN) this.#needsDrain = true
    if (!this.#isWriting) this.#write()
  }

  pause(): void {
    this.#isPaused = true
    this.#socket?.pause()
  }

  resume(): void {
    this.#isPaused = false
    // The caller may pause again at once, and a handshake that has begun cannot be held.
    if (!this.#socket) afterTick(() => runGuarded(() => this.begin(), this.fail))
    else if (this.#held.length === 0) this.#socket.resume()
    else afterTick(() => this.#deliverHeld())
  }

  end(): void {
    this.#isEnding = true
    if (!this.#socket) this.destroy()
    else if (!this.#isWriting) this.#socket.end()
  }

  destroy(): void {
    this.#held = []
    if (this.#isCloseHeld) this.#deliverHeld()
    // First ends the session of TLS. Otherwise OpenSSL reports an attack, and hides from the client why it is
    // refused.
    if (!this.#isWriting) this.#socket?.end()
    if (this.#socket) this.#socket.destroy()
    else this.#accepted.destroy()
  }

  /** Reports the end of everything that is still queued, and of the connection. */
  closed(events: ConnectionEvents): void {
    this.#isCloseHeld = this.#held.length > 0
    this.pendingBytes = 0
    for (let part = this.#take(); part; part = this.#take())
      if (part.onSent) runGuarded(part.onSent, this.fail)
    if (!this.#isCloseHeld) events.close()
  }

  #receive(bytes: Buffer): void {
    if (this.#isPaused || this.#held.length > 0) this.#held.push(Buffer.from(bytes))
    else this.#events!.data(bytes)
  }

  /** Passes on what has arrived during a pause, unless there is another pause. */
  #deliverHeld(): void {
    while (this.#held.length > 0) {
      if (this.#isPaused) return
      this.#events!.data(this.#held.shift()!)
    }
    if (this.#isCloseHeld) {
      this.#isCloseHeld = false
      this.#events!.close()
    } else if (!this.#isPaused) this.#socket!.resume()
  }

  #write(): void {
    if (!this.#socket || this.pendingBytes === 0) return
    const done: (() => void)[] = []
    const parts = this.#takeSlice(done)
    let bytes = parts[0]!
    if (parts.length > 1) {
      const ref = slices.acquire(Math.min(this.pendingBytes, SLICE_BYTES))
      bytes = ref.buffer.subarray(0, joinInto(ref.buffer, parts))
      done.push(() => ref.release())
    }
    this.#isWriting = true
    this.#socket.write(bytes, () => this.#written(bytes.length, done))
  }

  #written(bytes: number, done: readonly (() => void)[]): void {
    this.#isWriting = false
    const isOpen = !this.#accepted.destroyed
    if (isOpen) this.pendingBytes -= bytes
    for (const onSent of done) runGuarded(onSent, this.fail)
    if (!isOpen || this.#isWriting) return
    if (this.pendingBytes > 0) this.#write()
    else this.#drained()
  }

  #drained(): void {
    if (this.#isEnding) this.#socket?.end()
    if (!this.#needsDrain) return
    this.#needsDrain = false
    this.#events?.drain()
  }

  /** Returns the next bytes to send. Adds the callbacks of the parts that end with them to `done`. */
  #takeSlice(done: (() => void)[]): Uint8Array[] {
    const slice: Uint8Array[] = []
    for (let room = SLICE_BYTES; room > 0;) {
      const from = this.#position
      const part = this.#take()
      if (!part) break
      const { bytes, onSent } = part
      const end = Math.min(bytes.length, from + room)
      slice.push(end - from === bytes.length ? bytes : bytes.subarray(from, end))
      room -= end - from
      if (end < bytes.length) {
        this.#current = part
        this.#position = end
      } else if (onSent) done.push(onSent)
    }
    return slice
  }

  /** Returns the part that is to be sent next. The caller puts it back if something of it is left. */
  #take(): Part | undefined {
    const part = this.#current ?? this.#queue.shift()
    this.#current = undefined
    this.#position = 0
    return part
  }
}
