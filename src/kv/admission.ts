/**
 * Lets the requests of clients in, as far as the limits allow it.
 *
 * Commands wait for each other if their sizes together exceed the memory for requests. Responses take no
 * memory here: a large one is streamed (see `Responder`).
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
  async propose(command: NewCommand, caller?: RpcCaller): Promise<Outcome> {
    return this.#run(command, caller, propose => propose())
  }

  /** Carries out a transaction, which may have to wait for its turn. */
  async transact(txn: TxnRequest, session?: Session, caller?: RpcCaller): Promise<Outcome> {
    const { region, contention, featureLevel } = this.#options
    // The name is a part of an engine key.
    if (session?.user && Buffer.byteLength(session.user) > KEY_BYTES_MAX)
      throw new KvError('REQUEST_TOO_LARGE')
    const newest = FeatureLevel.LARGE_KV_TRANSACTIONS
    const command = { txn, session, level: featureLevel() >= newest ? newest : 0 }
    if (txn.compare.length === 0) return this.propose(command, caller)
    return this.#run(command, caller, propose => {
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

  /** Writes the command of a client to the log; see `Region.propose`. */
  async #run(
    command: NewCommand,
    caller: RpcCaller | undefined,
    run: (propose: () => Promise<Outcome>) => Promise<Outcome>,
  ): Promise<Outcome> {
    const { region, limits, space } = this.#options
    const encoded = encodeCommand(command)
    const { max } = limits
    if (encoded.length > max.requestBytes) limits.refuse('requestBytes', 'REQUEST_TOO_LARGE')
    if (command.grant && region.leases.count >= max.leases) limits.refuse('leases', 'TOO_MANY_REQUESTS')
    const cost = costOf(command)
    // The quota learns of copied values only afterwards. So not too many of them must be on their way.
    const copiedBytes = Math.min(copiesOf(command) * max.requestBytes, PLAN_LIMITS.copiedBytes)
    return this.run(encoded.length + copiedBytes, async () => {
      // The client may have sent its next write meanwhile.
      if (caller?.hasGone) throw new KvError('TIMED_OUT')
      if (cost > 0) await this.#requireSpace(cost, command)
      const outcome = await run(() =>
        region.proposeEncoded(encoded).catch(error => {
          if (error instanceof KvError && error.code === Status.UNAVAILABLE) this.#failed++
          throw error
        }),
      )
      if (outcome.hiddenBytes) await space.require(outcome.hiddenBytes).catch(() => {}) // it raises the alarm
      return outcome
    })
  }

  async #requireSpace(bytes: number, { session }: NewCommand): Promise<void> {
    try {
      await this.#options.space.require(bytes)
    } catch (error) {
      // The machine knows whether this repeats a write that was carried out when there was room.
      if (!session) throw error
    }
  }
}
