/**
 * Holds the consumer instances of this broker, and finds those of the others.
 *
 * An instance lives in the memory of the broker that created it. A generated name contains that broker's id.
 * For a name that the client has chosen, a broker asks all others once, and remembers the owner.
 *
 * Invariants:
 * - The user is part of an instance's key, so no other user can reach it or take its name.
 * - Brokers that reach each other never hold the same key. Of two that claim it at once, the lower id wins.
 */

import { LRUCache } from 'lru-cache'
import type { Timer } from '../../../base/clock.ts'
import { hasRoomAmong, OwnerQuota } from '../../../base/owner-quota.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { ownerOf, type Principal } from '../../../security/authorizer.ts'
import { apiError, apiFailureOf } from '../../api/failure.ts'
import { type Bus, reportLimit } from '../core/context.ts'
import { brokerMethod } from '../core/remote.ts'
import { proxyError } from './call.ts'
import { type ConsumerConfig, ConsumerInstance } from './consumer-instance.ts'

const LIMIT = 'loggerhead.events.consumers.max'
const IDLE_MS = 300_000
const SEARCH_MS = 2_000
const OWNERS_MAX = 10_000
/** The average memory for what an instance subscribes to or is assigned, and the overhead of each entry. */
const BYTES_PER_INSTANCE = 128 << 10
const NAME_BYTES = 256
const GENERATED_NAME = /^rest-consumer-(\d{1,9})-/

export function instanceKey({ user, userId }: Principal, group: string, name: string): string {
  return JSON.stringify([user, userId, group, name])
}

function userOfKey(key: string): string {
  return JSON.parse(key)[0]
}

/** Returns whether a broker has an instance. `claimant` is a broker that wants to create it. */
export const findInstance = brokerMethod(
  'proxy.find',
  async (input: { key: string; claimant?: number }, bus) => ({
    isHere: bus.part(ConsumerInstances).holds(input.key, input.claimant),
  }),
)

export class ConsumerInstances {
  readonly #bus: Bus
  readonly #instances = new Map<string, { consumer: ConsumerInstance; expiry: Timer }>()
  readonly #reserved = new WeakMap<ConsumerInstance, number>()
  /** The keys about which this broker is asking the others. */
  readonly #claims = new Map<string, { isLost: boolean }>()
  readonly #owners = new LRUCache<string, number>({ max: OWNERS_MAX })

  constructor(bus: Bus) {
    this.#bus = bus
  }

  get size(): number {
    return this.#instances.size
  }

  /** Creates an instance on this broker, and returns its name. */
  async create(config: ConsumerConfig, chosen: string | undefined): Promise<string> {
    const { host, signal } = this.#bus
    const { nodeId } = host.membership
    const name = chosen ?? `rest-consumer-${nodeId}-${host.random.bytes(16).toString('hex')}`
    const key = instanceKey(config.principal, config.group, name)
    const taken = () => proxyError('INSTANCE_EXISTS', `the group already has a consumer instance ${name}`)
    if (this.#instances.has(key) || this.#claims.has(key)) throw taken()
    this.#requireRoom(config.principal)
    const claim = { isLost: false }
    this.#claims.set(key, claim)
    try {
      if (chosen !== undefined && (await this.#search({ key, claimant: nodeId })) !== undefined) throw taken()
      const consumer = new ConsumerInstance(this.#bus, await host.topics.client(config.principal), config)
      if (claim.isLost || signal.aborted) {
        await consumer.close('processed')
        throw claim.isLost ? taken() : new KafkaError('BROKER_NOT_AVAILABLE', 'the broker is shutting down')
      }
      this.#instances.set(key, { consumer, expiry: this.#expireLater(key) })
      return name
    } finally {
      this.#claims.delete(key)
    }
  }

  /** Throws unless there is memory for the topics or partitions that an instance is about to read. */
  reserve(consumer: ConsumerInstance, topics: readonly string[]): void {
    const bytes = topics.reduce((sum, topic) => sum + NAME_BYTES + 2 * topic.length, 0)
    const owner = ownerOf(consumer.config.principal.user)
    const others = new OwnerQuota()
    for (const { consumer: other } of this.#instances.values())
      if (other !== consumer) others.add(ownerOf(other.config.principal.user), this.#reserved.get(other) ?? 0)
    const { host } = this.#bus
    const limit = host.settings.value(LIMIT)
    if (
      bytes > (this.#reserved.get(consumer) ?? 0) &&
      !others.allows(owner, bytes, limit * BYTES_PER_INSTANCE)
    ) {
      const problem = 'the consumer instances on this broker refer to too many topics and partitions'
      throw apiError(429, 'TOO_MANY_REQUESTS', reportLimit(host, LIMIT, problem, 'delete one'))
    }
    this.#reserved.set(consumer, bytes)
  }

  holds(key: string, claimant: number | undefined): boolean {
    const claim = this.#claims.get(key)
    if (!claim || claimant === undefined) return this.#instances.has(key)
    if (claimant < this.#bus.host.membership.nodeId) claim.isLost = true
    return !claim.isLost
  }

  /** Returns an instance of this broker, and postpones its expiry. */
  use(key: string): ConsumerInstance {
    const instance = this.#instances.get(key)
    if (!instance) throw notFound()
    instance.expiry.cancel()
    instance.expiry = this.#expireLater(key)
    return instance.consumer
  }

  async delete(key: string, mark: 'position' | 'processed'): Promise<void> {
    const instance = this.#instances.get(key)
    this.#instances.delete(key)
    instance?.expiry.cancel()
    await instance?.consumer.close(mark)
  }

  /** Runs a call with the id of the broker that has an instance. */
  async atOwner<T>(key: string, name: string, call: (nodeId: number) => Promise<T>): Promise<T> {
    const { host } = this.#bus
    if (this.#instances.has(key)) return call(host.membership.nodeId)
    const guess = this.#owners.get(key) ?? Number(GENERATED_NAME.exec(name)?.[1] ?? -1)
    let failure: unknown
    try {
      if (guess >= 0) return await call(guess)
    } catch (error) {
      if (!(error instanceof KafkaError) && apiFailureOf(error, host).error !== 'INSTANCE_NOT_FOUND')
        throw error
      failure = error
    }
    this.#owners.delete(key)
    const owner = await this.#search({ key })
    if (owner === undefined) throw notFound()
    this.#owners.set(key, owner)
    // The call may have run there, so only the client can decide to repeat it.
    if (owner === guess) throw failure
    return call(owner)
  }

  reset(): Promise<void> {
    return this.close()
  }

  async close(): Promise<void> {
    await Promise.all([...this.#instances.keys()].map(key => this.delete(key, 'processed')))
  }

  /** Returns the other broker that has an instance. A broker that does not respond has lost its instances. */
  #search(input: { key: string; claimant?: number }): Promise<number | undefined> {
    const { membership } = this.#bus.host
    const others = membership.members().filter(one => one.hasStarted && one.nodeId !== membership.nodeId)
    const ask = async ({ nodeId }: { nodeId: number }) => {
      const { isHere } = await findInstance.call(this.#bus, nodeId, input, SEARCH_MS)
      return isHere ? nodeId : Promise.reject()
    }
    return Promise.any(others.map(ask)).catch(() => undefined)
  }

  #requireRoom({ user }: Principal): void {
    const { host } = this.#bus
    const limit = host.settings.value(LIMIT)
    const holders = [...this.#instances.keys(), ...this.#claims.keys()].map(userOfKey)
    if (hasRoomAmong(holders, ownerOf(user), limit)) return
    const message = reportLimit(host, LIMIT, 'this broker has too many consumer instances', 'delete one')
    throw apiError(429, 'TOO_MANY_REQUESTS', message)
  }

  #expireLater(key: string): Timer {
    return this.#bus.host.clock.after(IDLE_MS, () => void this.delete(key, 'processed'), 'proxy-expiry')
  }
}

function notFound() {
  const reasons = 'an instance is lost when its broker stops, or after 5 minutes without a request'
  return proxyError('INSTANCE_NOT_FOUND', `you have no such consumer instance: ${reasons}`)
}
