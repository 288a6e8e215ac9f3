/**
 * Lets the requests of clients in, as far as the limits allow it.
 *
 * Commands wait for each other if their sizes together exceed the memory for requests. Responses take no
 * memory here: a large one is streamed (see `Responder`).
 *
 * A command waits in its encoded form. Decoded, a transaction takes five times the memory, and lives long
 * enough to reach the old generation of the garbage collector. So no caller awaits while it holds the
 * request.
 *
 * Commands of the store itself do not come through here. So leases end also when clients send too much.
 */
import { Lanes } from '../base/lanes.ts'
import type { RpcCaller } from '../base/rpc.ts'
import { FeatureLevel } from '../cluster/feature-level.ts'
import { encodeCommand, type NewCommand } from './command.ts'
import type { Contention } from './contention.ts'
import { copiesOf, costOf } from './cost.ts'
import { KvError, Status } from './errors.ts'
import type { Limits } from './limits.ts'
import type { Outcome } from './machine.ts'
import type { TxnRequest } from './messages.ts'
import { KEY_BYTES_MAX } from './range.ts'
import type { Region } from './region.ts'
import type { Session } from './sessions.ts'
import type { StoreSpace } from './store-space.ts'
import { PLAN_LIMITS } from './transaction-plan.ts'

export interface AdmissionOptions {
  readonly region: Region
  readonly limits: Limits
  readonly space: StoreSpace
  readonly contention: Contention
  /** Returns the feature level of the cluster. */
  readonly featureLevel: () => number
}

/** A command that the limits allow. */
interface Submission {
  readonly encoded: Buffer
  /** Bytes that it adds to the store, as far as they are known. */
  readonly cost: number
  /** Bytes of the memory for requests that it takes. */
  readonly weight: number
  readonly hasSession: boolean
}

export class Admission {
  readonly #options: AdmissionOptions
  /** One lane for each byte of the commands that are on their way. */
  readonly #memory: Lanes
  #requests = 0
  #failed = 0

  constructor(options: AdmissionOptions) {
    this.#options = options
    this.#memory = new Lanes(options.limits.max.requestMemory)
  }

  /** Number of requests that are not answered yet. */
  get requests(): number {
    return this.#requests
  }

  /** Number of commands whose outcome is unknown, because they had no leader or were not applied in time. */
  get failedCount(): number {
    return this.#failed
  }

  /** Carries out the command of a client, which may have to wait for its turn. */
  async propose(command: NewCommand): Promise<Outcome> {
    return this.#submit(this.#prepare(command), undefined)
  }

  /** Carries out a transaction, which may have to wait for its turn. */
  async transact(txn: TxnRequest, session?: Session, caller?: RpcCaller): Promise<Outcome> {
    const { region, contention, featureLevel } = this.#options
    // The name is a part of an engine key.
    if (session?.user && Buffer.byteLength(session.user) > KEY_BYTES_MAX)
      throw new KvError('REQUEST_TOO_LARGE')
    const newest = FeatureLevel.LARGE_KV_TRANSACTIONS
    const submission = this.#prepare({ txn, session, level: featureLevel() >= newest ? newest : 0 })
    if (txn.compare.length === 0) return this.#submit(submission, caller)
    return this.#submit(submission, caller, propose => {
      // The first answer to a repeated write is in the log.
      const fail = async () =>
        (session ? undefined : await region.machine.transactUnchanged(txn)) ?? propose()
      const catchUp = () => region.whenCurrent()
      return contention.run(txn, caller, { propose, catchUp, fail })
    })
  }

  /** Serves a request that takes some bytes of memory until it is answered. Waits until they are free. */
  async run<T>(bytes: number, serve: () => Promise<T>): Promise<T> {
    const { limits } = this.#options
    if (this.#requests >= limits.max.requests) limits.refuse('requests', 'TOO_MANY_REQUESTS')
    this.#requests++
    const waiting = bytes > 0 ? this.#memory.enter(bytes) : undefined
    try {
      if (waiting) limits.note('requestMemory')
      if (waiting) await waiting
      return await serve()
    } finally {
      this.#requests--
      this.#memory.leave(bytes)
    }
  }

  #prepare(command: NewCommand): Submission {
    const { region, limits } = this.#options
    const encoded = encodeCommand(command)
    const { max } = limits
    if (encoded.length > max.requestBytes) limits.refuse('requestBytes', 'REQUEST_TOO_LARGE')
    if (command.grant && region.leases.count >= max.leases) limits.refuse('leases', 'TOO_MANY_REQUESTS')
    const copies = copiesOf(command)
    // The quota learns of copied values only afterwards. So not too many of them must be on their way.
    const copiedBytes = copies > 0 ? Math.min(copies * max.requestBytes, PLAN_LIMITS.copiedBytes) : 0
    const weight = encoded.length + copiedBytes
    return { encoded, cost: costOf(command), weight, hasSession: command.session !== undefined }
  }

  /** Writes the command of a client to the log; see `Region.propose`. `run` can decide when, and whether. */
  #submit(
    { encoded, cost, weight, hasSession }: Submission,
    caller: RpcCaller | undefined,
    run?: (propose: () => Promise<Outcome>) => Promise<Outcome>,
  ): Promise<Outcome> {
    const { region, space } = this.#options
    const propose = () => region.proposeEncoded(encoded).catch(this.#noteFailure)
    return this.run(weight, async () => {
      // The client may have sent its next write meanwhile.
      if (caller?.hasGone) throw new KvError('TIMED_OUT')
      // The machine knows whether a session repeats a write that was carried out when there was room.
      if (cost > 0) await (hasSession ? space.require(cost).catch(() => {}) : space.require(cost))
      const outcome = await (run ? run(propose) : propose())
      if (outcome.hiddenBytes) await space.require(outcome.hiddenBytes).catch(() => {}) // it raises the alarm
      return outcome
    })
  }

  readonly #noteFailure = (error: unknown): never => {
    if (error instanceof KvError && error.code === Status.UNAVAILABLE) this.#failed++
    throw error
  }
}
