/**
 * Lets the requests of clients in, as far as the limits allow it.
 *
 * Commands wait for each other if they need more than the memory for requests, until their responses are
 * made. A large response takes no memory here, because it is streamed (see `KvResponder`).
 *
 * A command waits in its encoded form. Decoded, a transaction can take a hundred times the memory, and would
 * live long enough to reach the old generation of the garbage collector. So no caller awaits while it holds
 * the request.
 *
 * Commands of the store itself do not come through here. So leases end also when clients send too much.
 */

import { OwnerQuota, type QuotaOwner } from '../../base/owner-quota.ts'
import type { RpcCaller } from '../../base/rpc.ts'
import { KeyedSemaphore, Semaphore } from '../../base/semaphore.ts'
import { isKvError, KvError, KvStatus, requireCaller } from '../errors.ts'
import type { KvLimits } from '../limits.ts'
import { decodeCommand, encodeCommand, type NewKvCommand } from '../machine/command.ts'
import { chargeOfTxn, commandCostOf, countsOf, mayHaveLargeAnswer } from '../machine/cost.ts'
import type { CommandOutcome } from '../machine/kv-machine.ts'
import type { WriteSession } from '../machine/sessions.ts'
import type { TxnRequest } from '../messages.ts'
import { KV_KEY_BYTES_MAX } from '../mvcc/range.ts'
import { RESULT_BYTES_MAX } from '../mvcc/transaction.ts'
import { PLAN_LIMITS } from '../mvcc/transaction-plan.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import type { Contention } from './contention.ts'
import type { KvSpaceMonitor } from './kv-space-monitor.ts'

export interface RequestLimiterOptions {
  readonly region: RegionReplica
  readonly limits: KvLimits
  readonly space: KvSpaceMonitor
  readonly contention: Contention
  /** Carries out a transaction if the store is split. */
  readonly route: (encoded: Buffer, caller: RpcCaller | undefined) => Promise<CommandOutcome>
}

/** Memory for a comparison or an operation while it is decoded, and while its response is made. */
const ITEM_BYTES = 2 << 10
/** A transaction with up to this many of them stays decoded. */
const KEPT_ITEMS_MAX = 4
/** The part of the memory for requests that one user with a share may take. */
const OWNER_PART = 1 / 4
/** Leases count towards no share of the quota. So users get at most one for this many of its bytes. */
const QUOTA_BYTES_PER_LEASE = 256

/** Appended to an encoded command, this sets its field. */
const EXCEEDS_SHARE = encodeCommand({ exceedsShare: true })

/** The client of a write. */
export interface WriteCaller {
  readonly session?: WriteSession | undefined
  readonly caller?: RpcCaller | undefined
  /** The user towards whose share the write counts; see `ClientRights.keyOwner`. */
  readonly owner?: QuotaOwner
}

/** A command that the limits allow. */
interface Submission {
  readonly encoded: Buffer
  /** Bytes that it adds to the store, as far as they are known. */
  readonly cost: number
  /** Set if it needs room in the share of a user. */
  readonly charge: { readonly owner: string; readonly bytes: number; readonly copies: number } | undefined
  /** Bytes of the memory for requests that it takes. */
  readonly weight: number
  readonly owner: QuotaOwner
  readonly hasSession: boolean
  readonly isTxn: boolean
  /** Whether it is a transaction with comparisons, which may have to wait for its turn. */
  readonly competes: boolean
  /** Such a transaction, if it is small. */
  readonly txn: TxnRequest | undefined
}

export class RequestLimiter {
  readonly #options: RequestLimiterOptions
  /** One permit for each byte of the commands that are on their way. */
  readonly #memory: Semaphore
  /** The same for each user with a share, whose writes may wait long for a scan. Others must go on. */
  readonly #memoryByOwner: KeyedSemaphore<string>
  /** Waiting requests count too, so one user's backlog must not take all places. */
  readonly #requests = new OwnerQuota()
  #failed = 0

  constructor(options: RequestLimiterOptions) {
    this.#options = options
    this.#memory = new Semaphore(options.limits.max.requestMemory)
    this.#memoryByOwner = new KeyedSemaphore(options.limits.max.requestMemory * OWNER_PART)
  }

  /** Number of requests that are not answered yet. */
  get requests(): number {
    return this.#requests.used
  }

  /** Number of commands whose outcome is unknown, because they had no leader or were not applied in time. */
  get failedCount(): number {
    return this.#failed
  }

  /** Carries out a command of a client that is no transaction. */
  async propose(command: NewKvCommand): Promise<CommandOutcome> {
    return this.#submit(this.#prepare(command), undefined, async outcome => outcome)
  }

  /** Carries out a transaction, which may have to wait for its turn, and lets `respond` make its response. */
  async transact<T>(
    txn: TxnRequest,
    { session, caller, owner }: WriteCaller,
    respond: (outcome: CommandOutcome) => Promise<T>,
  ): Promise<T> {
    // The name is a part of an engine key.
    if (session?.user && Buffer.byteLength(session.user) > KV_KEY_BYTES_MAX)
      throw new KvError('REQUEST_TOO_LARGE')
    return this.#submit(this.#prepare({ txn, session, owner }, txn), caller, respond)
  }

  /** Serves a request that takes some bytes of memory until it is answered. Waits until they are free. */
  async run<T>(bytes: number, serve: () => Promise<T>, owner?: QuotaOwner): Promise<T> {
    const { limits } = this.#options
    if (!this.#requests.allows(owner, 1, limits.max.requests)) limits.refuse('requests', 'TOO_MANY_REQUESTS')
    this.#requests.add(owner, 1)
    if (owner && bytes > 0) await this.#memoryByOwner.acquire(owner, bytes)
    const waiting = bytes > 0 ? this.#memory.acquire(bytes) : undefined
    try {
      if (waiting) limits.recordHit('requestMemory')
      if (waiting) await waiting
      return await serve()
    } finally {
      this.#requests.add(owner, -1)
      this.#memory.release(bytes)
      if (owner && bytes > 0) this.#memoryByOwner.release(owner, bytes)
    }
  }

  #prepare(command: NewKvCommand, txn?: TxnRequest): Submission {
    const { region, limits } = this.#options
    const encoded = encodeCommand(command)
    const { max } = limits
    if (encoded.length > max.requestBytes) limits.refuse('requestBytes', 'REQUEST_TOO_LARGE')
    const leasesMax = command.grant?.owner
      ? Math.min(max.leases, max.quota / QUOTA_BYTES_PER_LEASE)
      : max.leases
    if (command.grant && !region.leases.hasRoomFor(command.grant.owner, leasesMax))
      limits.refuse('leases', 'TOO_MANY_REQUESTS')
    const { items, copies } = countsOf(txn ?? {})
    // The quota learns of copied values only afterwards. So not too many of them must be on their way.
    // A user's share has reserved them already, and that user must not take all memory with one request.
    const copiedBytesMax = command.owner ? max.requestMemory * OWNER_PART : PLAN_LIMITS.copiedBytes
    const copiedBytes = copies > 0 ? Math.min(copies * max.requestBytes, copiedBytesMax) : 0
    return {
      encoded,
      cost: commandCostOf(command),
      charge:
        txn && command.owner ? this.#chargeOf(txn, command.owner, command.session !== undefined) : undefined,
      weight: encoded.length + items * ITEM_BYTES + copiedBytes,
      owner: command.owner,
      hasSession: command.session !== undefined,
      isTxn: txn !== undefined,
      competes: txn !== undefined && txn.compare.length > 0,
      txn: txn?.compare.length && items <= KEPT_ITEMS_MAX ? txn : undefined,
    }
  }

  #chargeOf(txn: TxnRequest, owner: string, hasSession: boolean): Submission['charge'] {
    // In a store that is split, each region admits its own puts. The sessions stay in the root.
    const putBytes = this.#options.region.machine.shard ? 0 : chargeOfTxn(txn)
    const bytes = putBytes + (hasSession && mayHaveLargeAnswer(txn) ? RESULT_BYTES_MAX : 0)
    return bytes > 0 || hasSession
      ? { owner, bytes, copies: putBytes > 0 ? countsOf(txn).copies : 0 }
      : undefined
  }

  /** Writes the command of a client to the log; see `RegionReplica.propose`. */
  #submit<T>(
    submission: Submission,
    caller: RpcCaller | undefined,
    respond: (outcome: CommandOutcome) => Promise<T>,
  ) {
    const { encoded, cost, charge, weight, owner, hasSession, competes, isTxn } = submission
    const { space, region } = this.#options
    const { shares } = space.size
    const serve = async () => {
      const release = charge && (await shares.reserve(charge.owner, charge.bytes, charge.copies))
      try {
        // The client may have sent its next write meanwhile.
        requireCaller(caller)
        if (charge && !release) return respond(await this.#refuse(submission))
        // The machine knows whether a session repeats a write that was carried out when there was room.
        const room = cost > 0 ? space.require(cost, isTxn && region.machine.shard !== undefined) : undefined
        if (room) await (hasSession ? room.catch(() => {}) : room)
        const outcome = await (competes
          ? this.#compete(submission, caller)
          : this.#propose(encoded, isTxn, caller))
        // This raises the alarm.
        if (outcome.hiddenBytes) await space.require(outcome.hiddenBytes).catch(() => {})
        return respond(outcome)
      } finally {
        release?.()
      }
    }
    return this.run(weight, serve, owner)
  }

  /** Refuses a write that exceeds its user's share. A session that repeats one gets its first answer. */
  #refuse({ encoded, hasSession }: Submission): Promise<CommandOutcome> {
    this.#options.limits.recordHit('quota')
    if (!hasSession) throw new KvError('NO_SPACE')
    return this.#propose(Buffer.concat([encoded, EXCEEDS_SHARE]), true)
  }

  #compete(
    { encoded, hasSession, txn: kept }: Submission,
    caller: RpcCaller | undefined,
  ): Promise<CommandOutcome> {
    const { region, contention } = this.#options
    const txn = kept ?? decodeCommand(encoded).txn!
    const propose = () => this.#propose(encoded, true, caller)
    // The first answer to a repeated write is in the log.
    const fail = async () =>
      (hasSession ? undefined : await region.machine.transactUnchanged(txn)) ?? propose()
    return contention.run(txn, caller, { propose, catchUp: () => region.whenCurrent(), fail })
  }

  #propose(encoded: Buffer, isTxn: boolean, caller?: RpcCaller): Promise<CommandOutcome> {
    const { region } = this.#options
    if (isTxn && region.machine.shard) return this.#route(encoded, caller)
    return region.proposeEncoded(encoded).catch(error =>
      // The store was split while the command was on its way.
      isTxn && isKvError(error, 'WRONG_REGION') ? this.#route(encoded, caller) : this.#recordFailure(error),
    )
  }

  #route(encoded: Buffer, caller: RpcCaller | undefined): Promise<CommandOutcome> {
    // A write that is dropped because its client has gone says nothing about the store.
    return this.#options
      .route(encoded, caller)
      .catch(error => (caller?.hasGone ? Promise.reject(error) : this.#recordFailure(error)))
  }

  #recordFailure(error: unknown): never {
    if (error instanceof KvError && error.code === KvStatus.UNAVAILABLE) this.#failed++
    throw error
  }
}
