/**
 * Holds one lease after another. Each lease has a key. The holder renews the lease for some seconds, and then
 * leaves it to its end. Later, it asks every node to renew it once more, and waits for the answer even if the
 * node is paused. A lease that has ended must not come back.
 */

import { procedures } from '../../../src/cli/kv/etcd-client.ts'
import { StoreConnection } from '../../support/clients/store-connection.ts'
import { type Draw, drawFrom } from '../../support/harness/draw.ts'
import { sleep } from '../../support/harness/process.ts'
import type { KvRecorder, LeaseLife } from '../../workloads/kv/history.ts'

const renewalMs = 300
const heldMs = 12_000
/** Longer than a node is ever paused. */
const patienceMs = 20_000

/** Beginning of the names of keys with a lease, after the prefix of the round. */
export const leased = 'leased/'

export interface LeaseHolderOptions {
  readonly name: string
  readonly endpoints: readonly string[]
  readonly seed: number
  readonly prefix: string
  readonly recorder: KvRecorder
}

export class LeaseHolder {
  readonly #options: LeaseHolderOptions
  readonly #connection: StoreConnection
  readonly #draw: Draw
  #leases = 0
  /** Renewals of leases that were left to their end. */
  readonly #late = new Set<Promise<void>>()
  #isStopping = false
  #running: Promise<void> | undefined

  constructor(options: LeaseHolderOptions) {
    this.#options = options
    this.#connection = new StoreConnection(options.endpoints, options.seed)
    this.#draw = drawFrom(options.seed)
  }

  start(): void {
    this.#running = this.#run()
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
    await Promise.all(this.#late)
    this.#connection.renew()
  }

  async #run(): Promise<void> {
    const { recorder, name } = this.#options
    while (!this.#isStopping) {
      try {
        await this.#hold()
      } catch (error) {
        recorder.history.refusals.push(`${name}: ${error}`)
      }
      await sleep(renewalMs)
    }
  }

  async #hold(): Promise<void> {
    const { recorder, name, prefix } = this.#options
    const grantedAt = performance.now()
    const request = { ttl: 2 + this.#draw(3) }
    const granted = await this.#connection.attempt(client => client.call(procedures.grantLease, request))
    if (!granted) return
    const { id, ttl } = granted
    const life: LeaseLife = {
      key: `${prefix}${leased}${name}.${++this.#leases}`,
      ttlMs: ttl * 1_000,
      renewals: [grantedAt],
    }
    recorder.history.leases.push(life)
    // For the checker, a lease that runs out is a revocation without an answer.
    recorder.note({ revoke: Number(id) })
    recorder.note({ put: { key: life.key, value: '', lease: Number(id) } })
    const put = { key: Buffer.from(life.key), lease: id }
    // The lease may have ended before the node could answer.
    await this.#connection.attempt(client => client.call(procedures.put, put)).catch(() => {})
    const until = performance.now() + this.#draw(heldMs)
    while (!this.#isStopping && life.endedAt === undefined && performance.now() < until) {
      await this.#renew(this.#connection, life, id)
      await sleep(renewalMs)
    }
    void sleep(2 * life.ttlMs).then(() => this.#askAgain(life, id))
  }

  /** Asks every node to renew a lease that nobody has renewed for some time. */
  #askAgain(life: LeaseLife, id: bigint): void {
    if (this.#isStopping) return
    const { endpoints, recorder, name } = this.#options
    for (const endpoint of endpoints) {
      const connection = new StoreConnection([endpoint], 0, patienceMs)
      const asking = this.#renew(connection, life, id)
        .catch(error => void recorder.history.refusals.push(`${name}: ${error}`))
        .finally(() => {
          connection.renew()
          this.#late.delete(asking)
        })
      this.#late.add(asking)
    }
  }

  async #renew(connection: StoreConnection, life: LeaseLife, id: bigint): Promise<void> {
    const calledAt = performance.now()
    const answer = await connection.attempt(client => client.call(procedures.keepLeaseAlive, { id }))
    if (!answer) return
    if (answer.ttl > 0) life.renewals.push(calledAt)
    else life.endedAt ??= performance.now()
  }
}
