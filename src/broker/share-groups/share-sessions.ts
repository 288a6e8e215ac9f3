/**
 * The share sessions of this broker (KIP-932). A session has the partitions that one member fetches here, and
 * an epoch that counts its requests. Epoch 0 opens it, and −1 closes it.
 *
 * A session belongs to its connection. When either closes, the member's records are released, and that counts
 * as a delivery. It does not count if this broker closes the connection because it stops.
 */
import type { HostProcess } from '../../base/host-process.ts'
import { OwnerQuota, type QuotaOwner } from '../../base/owner-quota.ts'
import { KafkaError, LimitError } from '../../protocol/errors.ts'
import { ownerOf } from '../../security/authorizer.ts'
import type { ClientSession } from '../requests/session.ts'
import { SuspectTurn } from './member-drain.ts'
import type { ShareQueue } from './share-queue.ts'

export const OPEN_EPOCH = 0
export const CLOSE_EPOCH = -1

const SESSIONS_MAX = 'group.share.max.share.sessions'
/** The number of partitions in all sessions together, for each session that the broker may have. */
const PARTITIONS_PER_SESSION = 500
/** The heap for each of these partitions. One takes about 256 bytes, so together they get an eighth. */
const HEAP_BYTES_PER_PARTITION = 2_048
/** A session can always have this many partitions, so that small sessions do not suffer from large ones. */
const GUARANTEED_PARTITIONS = 50
const INT32_MAX = 0x7fff_ffff

type ShareConnection = Pick<ClientSession, 'user' | 'onClose'>

export interface ShareSessionPartition {
  readonly topicId: string
  readonly index: number
  /** The queue that this session retains. It may have ended. */
  queue: ShareQueue | undefined
  /** Whether the next response must name the partition: it is new, or has had an error. */
  isNews: boolean
}

export function sessionPartitionKey(topicId: string, index: number): string {
  return `${topicId} ${index}`
}

export class ShareSession {
  readonly groupId: string
  readonly memberId: string
  readonly owner: QuotaOwner
  /** In the order in which the next fetch looks at them. */
  readonly partitions = new Map<string, ShareSessionPartition>()
  /** The queues of former partitions, in which the member may still have locks. */
  formerQueues = new Map<string, ShareQueue>()
  /** The queue from which the member has got a suspect, and no record since. */
  suspectQueue: ShareQueue | undefined
  /** The same for the last delivery of a record that is no suspect. */
  lastDeliveryQueue: ShareQueue | undefined
  readonly suspectTurn = new SuspectTurn()
  nextEpoch = 1
  isOver = false
  /** Set while a fetch waits. Ends the wait. */
  wake: (() => void) | undefined
  connection: ShareConnection | undefined
  stopListening = () => {}

  constructor(groupId: string, memberId: string, owner: QuotaOwner) {
    this.owner = owner
    this.groupId = groupId
    this.memberId = memberId
  }

  /** The queues in which the member may have locks. */
  get queues(): ShareQueue[] {
    return [
      ...this.formerQueues.values(),
      ...this.partitions.values().flatMap(({ queue }) => (queue ? [queue] : [])),
    ]
  }

  get holdsRecords(): boolean {
    return this.queues.some(({ core }) => core?.hasLocksOf(this.memberId))
  }

  get holdsSuspect(): boolean {
    return this.suspectQueue?.core?.hasLocksOf(this.memberId) ?? false
  }

  /** Called when the member has other work, which could be the reason if a last delivery fails. */
  markOtherWork(): void {
    this.lastDeliveryQueue?.core?.markNeighbours(this.memberId)
    this.lastDeliveryQueue = undefined
  }
}

export class ShareSessions {
  readonly #sessions = new Map<string, ShareSession>()
  readonly #sessionsMax: number
  readonly #host: HostProcess
  readonly #counts = new OwnerQuota()
  readonly #partitions = new OwnerQuota()
  #isStopping = false

  constructor(sessionsMax: number, host: HostProcess) {
    this.#host = host
    this.#sessionsMax = sessionsMax
  }

  get size(): number {
    return this.#sessions.size
  }

  find(groupId: string, memberId: string): ShareSession | undefined {
    return this.#sessions.get(nameOf(groupId, memberId))
  }

  /** Opens a session. If the member has one, that ends, but the member keeps its locks. */
  open(groupId: string, memberId: string, connection: ShareConnection): ShareSession {
    const name = nameOf(groupId, memberId)
    const old = this.#sessions.get(name)
    if (old) this.#end(old)
    const owner = ownerOf(connection.user)
    if (!this.#counts.allows(owner, 1, this.#sessionsMax))
      throw this.#full(`${this.#sessions.size} share sessions`)
    const session = new ShareSession(groupId, memberId, owner)
    this.#counts.add(owner, 1)
    if (old) session.formerQueues = old.formerQueues
    session.suspectQueue = old?.suspectQueue
    session.lastDeliveryQueue = old?.lastDeliveryQueue
    this.#sessions.set(name, session)
    this.#bind(session, connection)
    return session
  }

  /** Returns the session of a request that does not open one, and counts the request. */
  resume(groupId: string, memberId: string, epoch: number, connection: ShareConnection): ShareSession {
    const session = this.#sessions.get(nameOf(groupId, memberId))
    if (!session) throw new KafkaError('SHARE_SESSION_NOT_FOUND')
    if (epoch === CLOSE_EPOCH) return session
    if (epoch !== session.nextEpoch)
      throw new KafkaError(
        'INVALID_SHARE_SESSION_EPOCH',
        `Expected epoch ${session.nextEpoch}, not ${epoch}.`,
      )
    session.nextEpoch = epoch === INT32_MAX ? 1 : epoch + 1
    if (session.connection !== connection) this.#bind(session, connection)
    return session
  }

  /**
   * Adds a partition, unless the session has it. If the broker has no room, closes the session and throws.
   */
  add(session: ShareSession, topicId: string, index: number): void {
    const key = sessionPartitionKey(topicId, index)
    if (session.partitions.has(key)) return
    const isLarge = session.partitions.size >= GUARANTEED_PARTITIONS
    if (isLarge && !this.#partitions.allows(session.owner, 1, this.#partitionsMax)) {
      void this.close(session)
      throw this.#full(`${this.#partitions.used} partitions in share sessions`)
    }
    session.partitions.set(key, { topicId, index, queue: undefined, isNews: true })
    this.#partitions.add(session.owner, 1)
  }

  forget(session: ShareSession, key: string): void {
    const queue = session.partitions.get(key)?.queue
    if (queue?.core?.ranges.sizes.acquired) session.formerQueues.set(key, queue)
    queue?.release()
    if (session.partitions.delete(key)) this.#partitions.add(session.owner, -1)
  }

  /** Ends a session, and releases its records. Resolves when that is durable, or has failed. */
  async close(session: ShareSession): Promise<void> {
    if (session.isOver) return
    const saves = []
    for (const queue of this.#isStopping ? [] : session.queues) {
      if (!queue.core) continue
      queue.change((core, now) => core.releaseAll(session.memberId, now))
      saves.push(queue.saved())
    }
    this.#end(session)
    await Promise.allSettled(saves)
  }

  /** Must be called before the broker closes its connections. */
  stop(): void {
    this.#isStopping = true
  }

  get #partitionsMax(): number {
    return Math.min(
      PARTITIONS_PER_SESSION * this.#sessionsMax,
      this.#host.heapBytesMax / HEAP_BYTES_PER_PARTITION,
    )
  }

  #bind(session: ShareSession, connection: ShareConnection): void {
    session.stopListening()
    session.connection = connection
    session.stopListening = connection.onClose(
      () => session.connection === connection && void this.close(session),
    )
  }

  #end(session: ShareSession): void {
    session.isOver = true
    this.#counts.add(session.owner, -1)
    session.stopListening()
    this.#sessions.delete(nameOf(session.groupId, session.memberId))
    for (const key of session.partitions.keys()) this.forget(session, key)
    session.wake?.()
  }

  #full(what: string): LimitError {
    const text = `The broker has ${what}, and ${SESSIONS_MAX} is ${this.#sessionsMax}.`
    return new LimitError(SESSIONS_MAX, 'SHARE_SESSION_LIMIT_REACHED', text)
  }
}

function nameOf(groupId: string, memberId: string): string {
  return `${memberId.length} ${memberId}${groupId}`
}
