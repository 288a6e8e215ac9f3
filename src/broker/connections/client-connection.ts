/**
 * Handles one client connection: receives requests, and sends the responses in the same order.
 *
 * The life of a request:
 *
 *   receive       a chunk of bytes arrives and is cut into frames, as far as the queue has room
 *   #accept       a complete frame joins the queue
 *   #startNext    the request starts when all earlier ones are answered. Only Produce requests may overlap,
 *                 so that the next batch is checked while the previous one is written to disk
 *   #start        the handler runs, and the frame's memory is released unless the handler still reads it
 *   #finish       the response is ready
 *   #flush        once per turn of the event loop, all responses that are next in order are sent together
 *
 * Other events:
 *
 *   #pause        a limit is reached (`connection-requests`) or the client is throttled: the broker no longer
 *                 reads from the socket, and TCP slows the client down
 *   suspend       a request waits for a later turn or for memory, and those after it wait too
 *   #holdBack     a service's client waits, because another one has exceeded the quota that they share
 *   drained       the client has read its responses, so waiting requests may start
 *   closeFor      the client is idle, sends too slowly, or does not read its responses (`connection-monitor`)
 *   end           the broker closes: requests that have started are answered, others are dropped
 *   disconnected  the client has left: what it has produced still starts
 *   closed        everything that the connection holds is released, except the requests that still run
 *   #settle       such a request ends. Until then it counts, so that reconnecting cannot pile up work
 */

import { InvariantError } from '../../base/assert.ts'
import type { BufferPool, BufferRef } from '../../base/buffer-pool.ts'
import { errorMessageOf, isPromise } from '../../base/built-ins.ts'
import type { Clock } from '../../base/clock.ts'
import { ConnectionClock } from '../../base/connection-fault.ts'
import { FrameMemory } from '../../base/frame-memory.ts'
import { networkOf } from '../../base/ip-address.ts'
import type { Logger } from '../../base/logger.ts'
import type { Address, Connection } from '../../base/network.ts'
import type { ReceivedBytes } from '../../base/received-bytes.ts'
import type { ClientActivity } from '../../base/scheduling/client-activity.ts'
import type { RunQueue } from '../../base/scheduling/run-queue.ts'
import { truncateName } from '../../protocol/errors.ts'
import { expectsResponse } from '../../protocol/expects-response.ts'
import { FrameAssembler } from '../../protocol/frame.ts'
import type { KafkaRelease } from '../../protocol/kafka-releases.ts'
import { ownerOf } from '../../security/authorizer.ts'
import type { Login } from '../../security/sasl/mechanism.ts'
import type { LimitHits } from '../../settings/limit-hits.ts'
import type { EncodedResponse, RequestDispatcher } from '../dispatch/dispatch.ts'
import type { KafkaHandler } from '../dispatch/handler.ts'
import { ConnectionUsage } from '../requests/connection-usage.ts'
import type { HeldMemory } from '../requests/request-context.ts'
import { flowOf } from '../requests/request-flow.ts'
import type { ResponseMemory } from '../requests/response-memory.ts'
import {
  ANONYMOUS,
  type ClientSession,
  type ClientSoftware,
  type SaslDialog,
  UNKNOWN_SOFTWARE,
} from '../requests/session.ts'
import { BLOCK_MS, type ConnectionLimits } from './connection-limits.ts'
import {
  type CloseCounters,
  type CloseReason,
  ConnectionMonitor,
  type MonitoredConnection,
} from './connection-monitor.ts'
import { ConnectionMute } from './connection-mute.ts'
import { ConnectionRequests, IN_FLIGHT_MIN } from './connection-requests.ts'
import { ConnectionResponses } from './connection-responses.ts'
import { ConnectionWaiters } from './connection-waiters.ts'
import { ReadWindow } from './read-window.ts'
import type { RequestMemory } from './request-memory.ts'
import type { SaslGate } from './sasl-gate.ts'

const SIZE_BYTES = 4
/** The assembler copies what it is given, and may stop again after one request. */
const BACKLOG_STEP_BYTES = 16 << 10
const REVOKED = 'the user was deleted or revoked'
const NO_FRAME = Buffer.alloc(0)

/** A request, from its arrival until its response is sent. */
interface Slot extends HeldMemory {
  frame: Buffer
  /** Size of the frame, as long as it counts towards the memory for requests. */
  bytes: number
  /**
   * The reference to the frame's memory. Null if the reference has been released, or if the frame never had
   * one.
   */
  ref: BufferRef | null
  handler: KafkaHandler | undefined
  answer: EncodedResponse
  receivedAt: number
  isDone: boolean
}

export interface ClientConnectionOptions {
  connection: Connection
  dispatcher: RequestDispatcher
  /** The gate that serves requests only after a login. Missing if the listener has no logins. */
  gate?: SaslGate | undefined
  /**
   * Returns the time in milliseconds for which a request must wait because of what other connections have
   * used. `frame` may be only its beginning. Missing for a socket, which waits only for its own usage.
   */
  waitMsOf?: ((frame: Buffer, session: ClientSession) => number) | undefined
  pool: BufferPool
  clock: Clock
  logger: Logger
  /**
   * The counter of the memory that requests occupy in the whole broker. `responses` counts the memory of
   * responses.
   */
  memory: RequestMemory
  responses: ResponseMemory
  /** Takes the place of `memory` until the login, so that strangers cannot hold up other clients. */
  loginMemory: RequestMemory
  scheduler: RunQueue
  /** Undefined for the client of a service, to which background work does not give way. */
  activity?: ClientActivity | undefined
  counters: CloseCounters
  limitHits: LimitHits
  received: ReceivedBytes
  limits: ConnectionLimits
  listenerName: string
  advertised: Address
  onClosed: () => void
  /** Called after `onClosed`, when the broker no longer works on any request of the connection. */
  onSettled: () => void
  /** Called if an invariant is broken while a request is handled. The caller must stop the broker. */
  onBroken: (error: InvariantError) => void
}

/** A connection as the console shows it. It keeps neither the socket nor a buffer in memory. */
export type ConnectionSummary = ReturnType<ClientConnection['summarize']>

/** A client's connection. Handlers use only the part of it that `ClientSession` defines. */
export class ClientConnection implements ClientSession, MonitoredConnection {
  readonly listenerName: string
  readonly isInternal = false
  readonly clientHost: string
  user = ANONYMOUS
  userId: string | undefined
  readonly login: SaslDialog | undefined
  readonly clientPort: number
  readonly advertised: Address
  readonly usage: ConnectionUsage
  readonly #options: ClientConnectionOptions
  /** For deferred work, whose exceptions close the connection. */
  readonly #clock: Clock
  readonly #connection: Connection
  readonly #frameMemory: FrameMemory
  readonly #assembler: FrameAssembler
  readonly #readWindow: ReadWindow
  readonly #waiters: ConnectionWaiters
  /** The requests in order of arrival. The first `#started` of them have started. */
  #slots: Slot[] = []
  #started = 0
  /** The rest of a chunk for whose requests the queue had no room. The connection is paused meanwhile. */
  #backlog: Buffer | undefined
  /** The requests that were running when the connection closed, and still are. */
  #orphans: Set<Slot> | undefined
  #pausedAt = 0
  /**
   * The time at which the event loop began its current work for this connection. With it, the broker finds
   * requests that block the event loop for too long.
   */
  #busySince = 0
  #isFlushing = false
  #isPaused = false
  #isEnding = false
  #suspensions = 0
  #outlivesClient = false
  /** Whether the socket is closed, but requests that arrived before are still to be started. */
  isDisconnected = false
  producesWithoutAcks = false
  #requests: ConnectionRequests
  readonly #responses: ConnectionResponses
  readonly #watch: ConnectionMonitor
  readonly #mute: ConnectionMute
  isClosed = false
  software: ClientSoftware = UNKNOWN_SOFTWARE
  release: KafkaRelease | undefined
  isAssigning = false
  newTopic: ClientSession['newTopic']
  roundTripMs: number | undefined
  #firstRequestAt: number | undefined
  #isAdmitted: boolean
  #isRevoked: Login['isRevoked']

  constructor(options: ClientConnectionOptions) {
    const { connection, limits } = options
    this.#options = options
    this.#clock = new ConnectionClock(options.clock, error => this.#refuse(error))
    this.#waiters = new ConnectionWaiters(this.#clock)
    this.#connection = connection
    this.usage = new ConnectionUsage(options.clock)
    this.listenerName = options.listenerName
    this.advertised = options.advertised
    this.clientHost = `/${connection.remote.host}`
    this.clientPort = connection.remote.port
    this.#frameMemory = new FrameMemory(options.pool, options.received)
    this.#readWindow = new ReadWindow(options.memory)
    this.#assembler = new FrameAssembler({
      frameBytesMax: limits.frameBytesMax,
      frameBytesMin: options.gate && 1, // an old client sends the messages of a login without a header
      deliver: frame => this.#accept(options.received.unpin(frame)),
      mayBegin: bytes => !this.isClosed && this.#requests.mayBegin(bytes),
      allocate: bytes => this.#frameMemory.allocate(bytes),
      keep: (chunk, start) => options.received.keep(chunk, start),
    })
    this.#mute = new ConnectionMute(this.#clock, () => this.drained())
    this.#requests = this.#countRequestsIn(options.gate ? options.loginMemory : options.memory)
    this.#responses = new ConnectionResponses({
      connection,
      limits,
      memory: options.responses,
      usage: this.usage,
    })
    this.#watch = new ConnectionMonitor(this.#clock, limits, this)
    this.login = options.gate
    this.#isAdmitted = !options.gate
    if (!options.gate) return
    this.#assembler.frameBytesMax = limits.loginFrameBytesMax
    this.#assembler.limit = 'sasl.server.max.receive.size'
    this.#requests.bytesMax = Math.min(limits.loginFrameBytesMax, limits.requestBytesMax)
    options.gate.guard(this)
  }

  /** Notes who has logged in. From now on, requests may be large, and many may wait. */
  admit({ user, userId, isRevoked }: Login): void {
    this.user = user
    this.userId = userId
    this.#isRevoked = isRevoked
    if (this.#isAdmitted) return
    this.#isAdmitted = true
    this.#assembler.frameBytesMax = this.#options.limits.frameBytesMax
    this.#assembler.limit = 'socket.request.max.bytes'
    if (this.isClosed) return
    const before = this.#requests
    this.#requests = this.#countRequestsIn(this.#options.memory)
    for (const { bytes } of this.#slots) {
      this.#requests.add(bytes)
      before.remove(bytes)
    }
    before.close()
  }

  #countRequestsIn(memory: RequestMemory): ConnectionRequests {
    const { limits } = this.#options
    return new ConnectionRequests({
      limits,
      memory,
      mute: this.#mute,
      clock: this.#clock,
      owner: () => ownerOf(this.user) ?? `/${networkOf(this.#connection.remote.host)}`,
      isEvictable: () => !this.producesWithoutAcks && expectsResponse(this.#assembler.beginning),
      evict: () => this.#evict(),
      resume: () => this.#resumeIfRoom(),
      isBlocked: () => this.#isBlocked,
    })
  }

  /** Whether the next request that arrives could not start, even if it were one that overlaps. */
  get #isBlocked(): boolean {
    const { length } = this.#slots
    if (this.#suspensions > 0 || this.#started < length || !this.#responses.hasRoom) return true
    return length > 0 && !this.#slots[length - 1]!.handler?.overlaps
  }

  get pendingBytes(): number {
    return this.#connection.pendingBytes
  }

  get sendProgress(): number {
    return this.#connection.sendProgress
  }

  get unfinishedBytes(): number {
    return this.#assembler.pendingBytes
  }

  get hasRequests(): boolean {
    return this.#slots.length > 0
  }

  get declaredBytes(): number {
    return this.#assembler.declaredBytes
  }

  get requests(): MonitoredConnection['requests'] {
    return this.#requests
  }

  get isPaused(): boolean {
    return this.#isPaused && !this.#mute.isOn
  }

  get isParked(): boolean {
    return (this.isPaused || this.isDisconnected) && this.#slots[0]?.handler?.waits === true
  }

  get isMuted(): boolean {
    return this.#mute.isOn
  }

  summarize() {
    const { listenerName, user, clientHost, clientPort, usage, isClosed, isMuted } = this
    const software = { name: truncateName(this.software.name), version: truncateName(this.software.version) }
    const mutedMs = this.#mute.totalMs
    return { listenerName, user, clientHost, clientPort, software, usage, isClosed, isMuted, mutedMs }
  }

  measureUnread(): void {
    this.#responses.measureUnread()
  }

  onClose(run: () => void): () => void {
    return this.#waiters.add(run)
  }

  /**
   * Looks at a chunk before it is read, and pauses the connection if the chunk begins a request that must
   * wait. So this request takes none of the memory that the requests of all clients share.
   */
  peek(chunk: Buffer): void {
    if (this.#assembler.pendingBytes === 0) this.#holdBack(chunk.subarray(SIZE_BYTES))
  }

  receive(chunk: Buffer): void {
    if (this.isClosed || this.#isEnding) return
    if (this.#backlog) {
      this.#backlog = Buffer.concat([this.#backlog, chunk])
      return
    }
    const leftBytes = this.#assemble(chunk)
    if (leftBytes > 0) this.#backlog = Buffer.from(chunk.subarray(-leftBytes))
    if (!this.isClosed) this.#limitNextRead(chunk.length, leftBytes)
  }

  #limitNextRead(readBytes: number, backlogBytes: number): void {
    if (this.#isAdmitted) this.#readWindow.afterRead(readBytes, backlogBytes)
    // The rest of a request needs no window, as long as a read at most doubles the memory that is counted.
    const { pendingBytes, declaredBytes } = this.#assembler
    const restBytes = Math.max(0, Math.min(declaredBytes - pendingBytes, pendingBytes))
    this.#connection.limitNextRead?.(this.#readWindow.bytes + restBytes)
  }

  /** Cuts a chunk into requests, and returns how many of its bytes must wait. */
  #assemble(chunk: Buffer): number {
    const now = this.#options.clock.mono()
    this.#busySince = now
    this.#watch.lastActivity = now
    if (this.#assembler.pendingBytes === 0) this.#watch.beginRequest()
    let leftBytes = 0
    try {
      leftBytes = this.#assembler.push(chunk)
    } catch (error) {
      this.#refuse(error)
    }
    if (this.isClosed) return 0
    if (!this.#requests.measureUnfinished(this.#assembler) || leftBytes > 0) this.#pause()
    else if (this.#assembler.pendingBytes > 0 && this.#options.scheduler.isOverrun(now))
      this.#readInNextTurn()
    this.#watch.hurry()
    return leftBytes
  }

  #readBacklog(): void {
    while (this.#backlog && !this.#isPaused) {
      const backlog = this.#backlog
      const step = backlog.subarray(0, BACKLOG_STEP_BYTES)
      const readBytes = step.length - this.#assemble(step)
      this.#backlog &&= readBytes < backlog.length ? backlog.subarray(readBytes) : undefined
    }
    if (this.isDisconnected) this.disconnected()
    else if (!this.#isPaused && !this.isClosed) this.#connection.resume()
  }

  /** One turn could otherwise copy megabytes from each of hundreds of sockets. */
  #readInNextTurn(): void {
    this.#pause()
    this.#options.clock.soon(() => this.#resumeIfRoom())
  }

  #accept(frame: Buffer): void {
    // An earlier request in the same chunk might have closed the connection.
    if (this.isClosed) return
    if (this.#firstRequestAt === undefined) this.#firstRequestAt = this.#watch.lastActivity
    else this.roundTripMs ??= this.#watch.lastActivity - this.#firstRequestAt
    const ref = this.#frameMemory.refOf(frame)
    const handler = this.#options.dispatcher.handlerOf(frame)
    this.#slots.push({
      frame,
      bytes: frame.length,
      ref,
      handler,
      answer: null,
      isDone: false,
      isExpensive: false,
      held: null,
      heldBytes: 0,
      receivedAt: this.#watch.lastActivity,
    })
    this.#requests.add(frame.length)
    this.#watch.beginRequest()
    this.#startNext()
    if (!this.#isPaused && !this.#requests.mayRead()) this.#pause()
  }

  #startNext(hasTurn = false): void {
    while (this.#started < this.#slots.length && this.#mayStart(this.#slots[this.#started]!)) {
      const slot = this.#slots[this.#started]!
      if (this.#holdBack(slot.frame)) return
      if (!hasTurn && !this.#options.scheduler.hasTime(this.#busySince)) {
        this.#awaitTurn(slot)
        return
      }
      hasTurn = false
      this.#started++
      this.#start(slot)
      if (this.isClosed) return
    }
  }

  #awaitTurn({ handler }: Slot): void {
    const resume = this.suspend(handler?.overlaps === true)
    this.#options.scheduler
      .nextTurn(flowOf(handler?.api.name ?? '', this))
      .then(resume)
      .catch(error => this.#refuse(error))
  }

  suspend(outlivesClient: boolean): () => void {
    this.#outlivesClient = outlivesClient
    this.#suspensions++
    return () => {
      this.#suspensions--
      this.#busySince = this.#options.clock.mono()
      this.#freeFrameOfWaiter()
      this.#startNext(true)
      this.#resumeIfRoom()
    }
  }

  /** Throttles the connection if a request must wait, and returns whether it must. */
  #holdBack(frame: Buffer): boolean {
    const waitMs = this.#options.waitMsOf?.(frame, this) ?? 0
    if (waitMs > 0) this.mute(waitMs)
    return waitMs > 0
  }

  #mayStart(slot: Slot): boolean {
    if (this.#suspensions > 0 || this.#mute.isOn) return false
    // A client could otherwise keep an overdraft for as long as it reads its responses slowly.
    if (this.#started === 0) return this.#responses.hasRoom || this.#requests.hasCompleteOverdraft
    if (!this.#responses.hasRoom) return false
    if (this.#started >= IN_FLIGHT_MIN && this.#slots[this.#started - IN_FLIGHT_MIN]!.isExpensive)
      return false
    return slot.handler?.overlaps === true && this.#slots[this.#started - 1]!.handler === slot.handler
  }

  #start(slot: Slot): void {
    try {
      // A gate checks this itself, because it lets the client log in again.
      if (!this.login && this.#isRevoked?.()) throw new Error(REVOKED)
      const answer = this.#options.dispatcher.dispatch(slot.frame, this, slot.ref, slot)
      if (!slot.handler?.keepsFrame) releaseFrame(slot)
      if (isPromise(answer)) {
        answer.then(
          parts => this.#finish(slot, parts),
          error => this.#fail(slot, error),
        )
      } else {
        this.#finish(slot, answer)
      }
    } catch (error) {
      this.#fail(slot, error)
    }
    const now = this.#clock.mono()
    if (now - this.#busySince > BLOCK_MS) this.#logLoopBlock(slot, Math.round(now - this.#busySince))
    this.#options.activity?.record(this.#busySince, now)
    this.#busySince = now
    this.#freeFrameOfWaiter()
  }

  /** A client chooses how long such a request waits. Its frame must not fill the shared memory meanwhile. */
  #freeFrameOfWaiter(): void {
    const slot = this.#started > 0 ? this.#slots[0]! : undefined
    if (!slot?.handler?.waits || this.#suspensions > 0) return
    const { bytes } = slot
    slot.frame = NO_FRAME
    slot.bytes = 0
    this.#requests.free(bytes)
  }

  #fail(slot: Slot, error: unknown): void {
    this.#refuse(error)
    this.#settle(slot)
  }

  #settle(slot: Slot): void {
    this.#responses.drop(slot)
    if (!this.#orphans?.delete(slot)) return
    this.#release(slot)
    if (this.#orphans.size === 0) this.#options.onSettled()
  }

  #finish(slot: Slot, answer: EncodedResponse): void {
    if (slot.handler?.waits && this.#isRevoked?.()) this.#refuse(new Error(REVOKED))
    if (this.isClosed) {
      this.#settle(slot)
      return
    }
    slot.answer = answer
    slot.isDone = true
    if (this.#isFlushing) return
    this.#isFlushing = true
    this.#clock.soon(() => this.#flush())
  }

  /**
   * Sends all responses that are next in order. Then starts the requests that had to wait for these
   * responses.
   */
  #flush(): void {
    this.#isFlushing = false
    if (this.isClosed) return
    let done = 0
    const now = this.#options.clock.mono()
    this.#busySince = now
    while (done < this.#started && this.#slots[done]!.isDone) {
      const slot = this.#slots[done++]!
      this.#options.dispatcher.record(slot.handler, now - slot.receivedAt)
      if (slot.answer && !this.isDisconnected) this.#responses.add(slot.answer, slot)
      this.#release(slot)
    }
    if (done > 0) {
      this.#slots.splice(0, done)
      this.#started -= done
    }
    if (this.#responses.send()) this.#watch.lastActivity = now
    if (this.#isEnding && this.#slots.length === 0 && !this.isDisconnected) {
      this.#connection.end()
      return
    }
    this.#startNext()
    this.#resumeIfRoom()
  }

  #release(slot: Slot): void {
    this.#requests.remove(slot.bytes)
    releaseFrame(slot)
    this.#responses.drop(slot)
  }

  #pause(): void {
    if (this.#isPaused || this.isClosed) return
    this.#isPaused = true
    this.#pausedAt = this.#options.clock.mono()
    this.#connection.pause()
    this.#requests.waitForRoom()
  }

  #resumeIfRoom(): void {
    if (this.isDisconnected) this.#clock.soon(() => this.disconnected())
    // An overdraft may have been granted while the connection was reading, or be granted by `mayResume`.
    this.#watch.hurry()
    if (!this.#isPaused || this.isClosed || this.#isEnding || this.#mute.isOn) return
    if (!this.#requests.mayResume()) {
      this.#requests.waitForRoom()
      return
    }
    this.#isPaused = false
    this.#watch.resumed(this.#options.clock.mono() - this.#pausedAt)
    this.#watch.hurry()
    // Not at once: the caller may be another connection, in the middle of a chunk in the shared slab.
    if (this.#backlog) this.#clock.soon(() => this.#readBacklog())
    else this.#connection.resume()
  }

  /** Starts waiting requests, after the client has read its responses or is no longer throttled. */
  drained(): void {
    this.#busySince = this.#options.clock.mono()
    this.#responses.measureUnread()
    this.#startNext()
    this.#resumeIfRoom()
  }

  mute(ms: number): void {
    if (this.isClosed || this.#isEnding) return
    this.#mute.extend(ms)
    this.#pause()
  }

  /** Logs that a request blocked the event loop, and thereby all clients, for `ms` milliseconds. */
  #logLoopBlock({ handler, bytes }: Slot, ms: number): void {
    const { logger } = this.#options
    const api = handler?.api.name ?? 'unknown'
    const fields = { event: 'request-blocked', api, ms, bytes, client: this.clientHost }
    logger.limited(`block ${api}`, fields, `one ${api} request blocked the event loop for ${ms} ms`)
  }

  /** Closes the connection, because it received a request that cannot be served. */
  #refuse(error: unknown): void {
    if (error instanceof InvariantError) {
      this.#options.onBroken(error)
      return
    }
    if (this.isClosed) return
    const { logger, counters, limitHits } = this.#options
    counters.refusedRequests++
    limitHits.recordError(error)
    const reason = errorMessageOf(error)
    logger.limited(
      this.clientHost,
      { event: 'connection-refused', client: this.clientHost, reason },
      'closing a connection',
    )
    this.destroy()
  }

  /** Waits for a turn, because thousands of connections may be evicted together. */
  #evict(): void {
    this.#requests.leaveLine()
    this.#options.scheduler
      .nextTurn(flowOf('', this))
      .then(() => this.isClosed || this.closeFor('slowRequests'))
      .catch(error => this.#refuse(error))
  }

  closeFor(reason: CloseReason): void {
    this.#options.counters[reason]++
    if (reason === 'slowRequests') this.#requests.onStalled()
    this.destroy()
  }

  /** Answers the requests that have started, drops the others, and closes the connection. */
  end(): void {
    if (this.isClosed || this.#isEnding) return
    this.#isEnding = true
    // Keep reading, but drop the bytes. Otherwise a disconnection by the client would go unnoticed.
    if (this.#isPaused || this.#backlog) this.#connection.resume()
    this.#backlog = undefined
    this.#mute.cancel()
    for (const slot of this.#slots.splice(this.#started)) this.#release(slot)
    this.#waiters.end()
    if (this.isDisconnected) this.disconnected()
    else if (this.#slots.length === 0) this.#connection.end()
  }

  /** Closes the connection immediately. Responses that have not been sent are dropped. */
  destroy(): void {
    this.#connection.destroy()
    this.closed()
  }

  /**
   * Must be called when the socket has closed. A producer with acks=0 may leave as soon as it has sent, so
   * Produce requests that have arrived still start.
   */
  disconnected(): void {
    this.isDisconnected = true
    if (this.#suspensions > 0 && this.#outlivesClient) return
    const unstarted = this.#slots.slice(this.#started)
    const mayHaveRecords = this.producesWithoutAcks
      ? unstarted.length > 0 || this.#backlog !== undefined
      : unstarted.some(({ handler }) => handler?.overlaps)
    // A service that has given up on a throttled write must not use up the quota of its user later.
    const isAbandoned = this.#options.waitMsOf !== undefined && this.#mute.isOn && !this.producesWithoutAcks
    if (!mayHaveRecords || isAbandoned) this.closed()
  }

  /** Releases everything that the connection holds, after the socket has been closed. */
  closed(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.#watch.cancel()
    this.#mute.cancel()
    // A request that waits for other clients is no work, and may take minutes.
    const running = this.#slots.slice(0, this.#started).filter(slot => !slot.isDone && !slot.handler?.waits)
    this.#orphans = new Set(running)
    for (const slot of this.#slots) if (!this.#orphans.has(slot)) this.#release(slot)
    this.#backlog = undefined
    this.#slots = []
    this.#started = 0
    this.#responses.close()
    this.#assembler.clear()
    this.#frameMemory.close()
    this.#readWindow.close()
    this.#requests.close()
    this.#waiters.end()
    this.#options.gate?.closed()
    this.#options.onClosed()
    if (running.length === 0) this.#options.onSettled()
  }
}

function releaseFrame(slot: Slot): void {
  slot.ref?.release()
  slot.ref = null
}
