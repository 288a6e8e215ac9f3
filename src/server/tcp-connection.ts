/**
 * Implements `TcpClient` on a `Connection`.
 *
 * Hot path: bytes that arrive are copied straight into the buffer of the read that waits. The others wait in
 * a pooled buffer. All that is sent in one turn of the event loop becomes one write, unless it is large.
 *
 * Invariants:
 * - An idle connection holds no buffer, and is never closed.
 * - No promise of `send` settles while the network may still read its parts.
 * - No byte that has arrived without TLS is read after `startTls`.
 */

import { assert } from '../base/assert.ts'
import type { BufferPool, BufferRef } from '../base/buffer-pool.ts'
import type { Clock, Timer } from '../base/clock.ts'
import { ConnectionClock, failConnection } from '../base/connection-fault.ts'
import type { MemoryAccount } from '../base/memory-pool.ts'
import type { Connection, ConnectionEvents } from '../base/network.ts'
import type { OwnerQuota } from '../base/owner-quota.ts'
import type { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import { StallMonitor } from '../base/stall-monitor.ts'
import type { TlsServer } from '../base/tls.ts'
import type { Principal } from '../security/authorizer.ts'
import { ProtocolViolation, type TcpClient } from '../services/tcp-client.ts'

/** Number of unread bytes from which the connection pauses. Below it, a close is noticed at once. */
const UNREAD_BYTES_MAX = 64 << 10
const SMALL_BYTES_MAX = 64 << 10
/** So many bytes are written at once, while they are still in the processor's cache. */
const FLUSH_BYTES = 128 << 10
/** Size of the smallest buffer of a pool. */
const COUNTED_BYTES_MIN = 4 << 10
/** Time without traffic until TCP sends probes. Node closes the connection after ten more seconds. */
const KEEP_ALIVE_MS = 5_000
/** Time in which a client can read its last bytes. */
const LINGER_MS = 5_000

/** A client's memory for requests of up to `SMALL_BYTES_MAX`, and for larger ones. */
export type TcpMemoryAccounts = Readonly<Record<'small' | 'large', MemoryAccount>>

/** The parts that the connections of a port share. */
export interface TcpPortContext {
  readonly clock: Clock
  readonly buffers: BufferPool
  readonly turns: SchedulingGroup
  /** The buffers of bytes that no read has taken yet, by the client's address. */
  readonly unread: OwnerQuota
  readonly unreadBytesMax: number
  accountsOf(host: string): TcpMemoryAccounts
  /** Returns the user with a certificate's subject, if a rule names one. */
  userOf(subject: string): string | undefined
  logViolation(host: string, reason: string): void
}

export class TcpConnection implements TcpClient {
  readonly host: string
  readonly signal: AbortSignal
  readonly startTls: TcpClient['startTls']
  readonly events: ConnectionEvents
  #connection: Connection
  readonly #clock: Clock
  readonly #shared: TcpPortContext
  readonly #closing = new AbortController()
  readonly #accounts: TcpMemoryAccounts
  /** The memory of the buffers from `allocate`, with the account that counts it. */
  readonly #allocated = new Map<ArrayBufferLike, MemoryAccount>()
  readonly #stall = new StallMonitor()
  /** The promises that wait for the network. */
  readonly #waits = new Set<PromiseWithResolvers<void>>()
  #reading: (PromiseWithResolvers<Buffer> & { readonly target: Buffer; filled: number }) | undefined
  /** The bytes that no read has taken are those of `#unread` from `#start` to `#end`. */
  #unread: BufferRef | undefined
  #start = 0
  #end = 0
  #receivedBytes = 0
  #isPaused = false
  #batch:
    | { readonly parts: Uint8Array[]; bytes: number; readonly sent: PromiseWithResolvers<void> }
    | undefined
  #onSecured: (() => void) | undefined
  /** Set when the handler has ended. */
  #linger: Timer | undefined

  constructor(
    connection: Connection,
    shared: TcpPortContext,
    tls: TlsServer | undefined,
    onClose: () => void,
  ) {
    this.host = connection.remote.host
    this.signal = this.#closing.signal
    this.startTls = tls && (consent => this.#startTls(tls, consent))
    this.#connection = connection
    this.#shared = shared
    this.#clock = new ConnectionClock(shared.clock, error => this.fail(error))
    this.#accounts = shared.accountsOf(this.host)
    connection.keepAlive?.(KEEP_ALIVE_MS)
    this.events = {
      secured: () => this.#onSecured?.(),
      data: bytes => this.#receive(bytes),
      drain() {},
      close: () => {
        this.#abort()
        onClose()
      },
    }
  }

  read(target: Buffer): Promise<Buffer> {
    assert(!this.#reading, 'only one read may wait')
    const filled = this.#unread?.buffer.copy(target, 0, this.#start, this.#end) ?? 0
    this.#skip(filled)
    if (filled === target.length) return Promise.resolve(target)
    if (this.signal.aborted) return Promise.reject(this.signal.reason)
    const { promise, resolve, reject } = Promise.withResolvers<Buffer>()
    this.#reading = { promise, resolve, reject, target, filled }
    return promise
  }

  turn(): Promise<void> | undefined {
    return this.#shared.turns.wait()
  }

  send(parts: readonly Uint8Array[]): Promise<void> {
    const isFirst = !this.#batch
    this.#batch ??= { parts: [], bytes: 0, sent: this.#newWait() }
    const batch = this.#batch
    for (const part of parts) {
      batch.parts.push(part)
      batch.bytes += part.length
    }
    if (batch.bytes >= FLUSH_BYTES) this.#flush()
    else if (isFirst) this.#clock.soon(() => this.#flush())
    return batch.sent.promise
  }

  async allocate(bytes: number): ReturnType<TcpClient['allocate']> {
    const account = this.#accounts[bytes > SMALL_BYTES_MAX ? 'large' : 'small']
    const counted = Math.max(bytes, COUNTED_BYTES_MIN)
    if (!(await account.take(counted, this.signal))) throw this.signal.reason
    const held = this.#shared.buffers.acquire(bytes)
    const memory = held.buffer.buffer
    this.#allocated.set(memory, account)
    const release = () => {
      held.release()
      this.#allocated.delete(memory)
      account.add(-counted)
    }
    return { buffer: held.buffer.subarray(0, bytes), release }
  }

  fail(error: unknown): void {
    failConnection(this.#connection, error)
  }

  close(): void {
    this.#connection.destroy()
    this.#abort()
    this.#skip(this.#end - this.#start)
  }

  /** Closes the connection after the bytes that were sent. */
  end(): void {
    this.#skip(this.#end - this.#start)
    if (this.signal.aborted) return
    this.#flush()
    this.#linger = this.#clock.after(LINGER_MS, () => this.close(), 'tcp-linger')
    this.#connection.end()
  }

  /** Closes the connection if it stalls with memory that others need. Call it every `STALL_CHECK_MS`. */
  checkProgress(): void {
    const { pendingBytes, sendProgress } = this.#connection
    // A read into other memory waits for the next request, which a client need not send.
    const isFilling = this.#reading !== undefined && this.#allocated.has(this.#reading.target.buffer)
    this.#stall.check(isFilling || pendingBytes > 0, this.#receivedBytes + sendProgress)
    if (!this.#stall.isStalled || !this.#allocated.values().some(account => account.isInTheWay)) return
    this.#shared.logViolation(
      this.host,
      'the client is holding memory that other clients need, and is making no progress',
    )
    this.close()
  }

  #receive(bytes: Buffer): void {
    if (this.#linger || this.signal.aborted) return
    this.#receivedBytes += bytes.length
    const reading = this.#reading
    const taken = reading ? bytes.copy(reading.target, reading.filled) : 0
    if (reading) reading.filled += taken
    if (reading && reading.filled === reading.target.length) {
      this.#reading = undefined
      reading.resolve(reading.target)
    }
    if (taken < bytes.length) this.#keep(bytes, taken)
  }

  #keep(bytes: Buffer, from: number): void {
    const old = this.#unread
    const count = bytes.length - from
    if (this.#end + count > (old?.buffer.length ?? 0)) {
      const { buffers, unread, unreadBytesMax } = this.#shared
      // A socket hands over its bytes before it can be paused, so only closing it bounds them.
      if (!unread.allows(this.host, count, unreadBytesMax)) {
        this.#shared.logViolation(
          this.host,
          'too many connections are sending faster than they can be served: raise ' +
            'loggerhead.requests.memory.bytes',
        )
        this.close()
        return
      }
      this.#unread = buffers.acquire(this.#end - this.#start + count)
      unread.add(this.host, this.#unread.buffer.length - (old?.buffer.length ?? 0))
      this.#end = old?.buffer.copy(this.#unread.buffer, 0, this.#start, this.#end) ?? 0
      this.#start = 0
      old?.release()
    }
    this.#end += bytes.copy(this.#unread!.buffer, this.#end, from)
    if (this.#end - this.#start < UNREAD_BYTES_MAX) return
    this.#isPaused = true
    this.#connection.pause()
  }

  /** Forgets unread bytes. The connection resumes when none is left, so the next ones need no second copy. */
  #skip(count: number): void {
    this.#start += count
    if (this.#start < this.#end) return
    if (this.#unread) this.#shared.unread.add(this.host, -this.#unread.buffer.length)
    this.#unread?.release()
    this.#unread = undefined
    this.#start = this.#end = 0
    if (this.#isPaused && !this.signal.aborted) this.#connection.resume()
    this.#isPaused = false
  }

  #flush(): void {
    const batch = this.#batch
    this.#batch = undefined
    if (!batch || this.#linger || this.signal.aborted) return
    this.#connection.send(batch.parts, () => {
      this.#waits.delete(batch.sent)
      batch.sent.resolve()
    })
  }

  /** Returns a promise that rejects when the connection closes. */
  #newWait(): PromiseWithResolvers<void> {
    const wait = Promise.withResolvers<void>()
    wait.promise.catch(() => {}) // a caller need not wait for what it has sent
    if (this.signal.aborted) wait.reject(this.signal.reason)
    else this.#waits.add(wait)
    return wait
  }

  async #startTls(tls: TlsServer, consent: Uint8Array): Promise<Principal | undefined> {
    // The handshake begins as soon as the client has the consent, and must not be read here.
    this.#connection.pause()
    if (!this.#unread) await this.send([consent])
    if (this.#unread) throw new ProtocolViolation('the client sent more data before the TLS handshake')
    this.signal.throwIfAborted()
    const secured = this.#newWait()
    this.#onSecured = secured.resolve
    this.#connection = this.#connection.startTls!(tls)
    await secured.promise
    const subject = this.#connection.certificateSubject
    if (subject === undefined) return undefined
    const user = this.#shared.userOf(subject)
    if (user === undefined)
      throw new ProtocolViolation(`ssl.principal.mapping.rules has no rule for ${subject}`)
    return { user, host: this.host }
  }

  #abort(): void {
    if (this.signal.aborted) return
    this.#linger?.cancel()
    this.#closing.abort(new Error('the connection has closed'))
    for (const wait of this.#waits) wait.reject(this.signal.reason)
    this.#reading?.reject(this.signal.reason)
    this.#reading = undefined
  }
}
