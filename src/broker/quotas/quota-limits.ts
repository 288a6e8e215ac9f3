/**
 * Finds the quota that applies to a client. If several quotas match, the most specific one applies, in
 * Kafka's order:
 *
 *   user + client id → user + any client id → user → any user + client id →
 *   any user + any client id → any user → client id → any client id
 *
 * The quota also decides which clients share an account. A quota for a user applies to all clients of that
 * user together. Any other quota applies separately to each client id, or to each pair of user and client id.
 *
 * Most requests look up a quota, so this must be fast. `QuotaLimits` therefore keeps the quotas in maps, and
 * updates the maps when the cluster's quotas change.
 */

import { deleteNested } from '../../base/collections/maps.ts'
import { canonicalIp } from '../../base/ip-address.ts'
import { QuotaKey } from '../../cluster/controller/client-quota-alteration.ts'
import {
  addressNamed,
  type ClientQuota,
  type ClientQuotas,
  QuotaEntityType,
} from '../../cluster/metadata/client-quotas.ts'
import { truncateName } from '../../protocol/errors.ts'

export type ClientQuotaKey = Exclude<
  (typeof QuotaKey)[keyof typeof QuotaKey],
  typeof QuotaKey.CONNECTION_CREATION_RATE
>

/** The quota that applies to a client. */
export interface QuotaLimit {
  /** The allowed usage in units per second. */
  readonly limit: number
  /**
   * The name of the account on which usage is counted. Clients with the same account share the quota, as do
   * very long client ids with the same beginning.
   */
  readonly account: string
}

/**
 * The user name or client id to which a quota applies. Null means the default quota. Undefined means
 * that the quota does not depend on this name.
 */
type Name = string | null | undefined

/** Keeps the current quotas of all kinds. */
export class QuotaLimits {
  readonly #clients: Record<ClientQuotaKey, ClientLimits> = {
    [QuotaKey.PRODUCER_BYTE_RATE]: new ClientLimits(),
    [QuotaKey.CONSUMER_BYTE_RATE]: new ClientLimits(),
    [QuotaKey.REQUEST_PERCENTAGE]: new ClientLimits(),
    [QuotaKey.CONTROLLER_MUTATION_RATE]: new ClientLimits(),
  }
  readonly #addresses = new Map<string | null, number>()
  /** Called when the last quota of a kind has been removed. */
  onNone: (key: string) => void = () => {}

  constructor(quotas: ClientQuotas) {
    for (const quota of quotas.all) this.#add(quota)
    quotas.onChange.subscribe((before, after) => {
      if (before) this.#remove(before)
      if (after) this.#add(after)
      for (const key of before?.values.keys() ?? []) if (!this.#isUsed(key)) this.onNone(key)
    })
  }

  /** Returns whether any quota of this kind exists. */
  has(key: ClientQuotaKey): boolean {
    return this.#clients[key].size > 0
  }

  find(key: ClientQuotaKey, user: string, clientId: string): QuotaLimit | undefined {
    return this.#clients[key].find(user, clientId)
  }

  /** Returns the quota on new connections from an address, or undefined if there is none. */
  connectionsFrom(host: string): QuotaLimit | undefined {
    if (this.#addresses.size === 0) return undefined
    const account = canonicalIp(host) ?? host
    const limit = this.#addresses.get(account) ?? this.#addresses.get(null)
    return limit === undefined ? undefined : { limit, account }
  }

  #add({ entity, values }: ClientQuota): void {
    const address = entity.get(QuotaEntityType.IP)
    for (const [key, value] of values) {
      if (address !== undefined) this.#addresses.set(address && (addressNamed(address) ?? address), value)
      else this.#clients[key as ClientQuotaKey]?.set(userOf(entity), clientIdOf(entity), value)
    }
  }

  #remove({ entity, values }: ClientQuota): void {
    const address = entity.get(QuotaEntityType.IP)
    for (const key of values.keys()) {
      if (address !== undefined) this.#addresses.delete(address && (addressNamed(address) ?? address))
      else this.#clients[key as ClientQuotaKey]?.delete(userOf(entity), clientIdOf(entity))
    }
  }

  #isUsed(key: string): boolean {
    if (key === QuotaKey.CONNECTION_CREATION_RATE) return this.#addresses.size > 0
    return (this.#clients[key as ClientQuotaKey]?.size ?? 0) > 0
  }
}

const userOf = (entity: ClientQuota['entity']): Name => entity.get(QuotaEntityType.USER)
const clientIdOf = (entity: ClientQuota['entity']): Name => entity.get(QuotaEntityType.CLIENT_ID)

/** Keeps the quotas of one kind, by user and client id. */
class ClientLimits {
  readonly #byUser = new Map<Name, Map<Name, number>>()

  get size(): number {
    return this.#byUser.size
  }

  set(user: Name, clientId: Name, limit: number): void {
    this.#byUser.getOrInsertComputed(user, () => new Map()).set(clientId, limit)
  }

  delete(user: Name, clientId: Name): void {
    deleteNested(this.#byUser, user, clientId)
  }

  find(user: string, clientId: string): QuotaLimit | undefined {
    for (const name of [user, null]) {
      const ofUser = this.#byUser.get(name)
      if (!ofUser) continue
      // As in Kafka, a quota that depends on the client id does not apply to clients without an id.
      const ofBoth = clientId === '' ? undefined : (ofUser.get(clientId) ?? ofUser.get(null))
      if (ofBoth !== undefined)
        return { limit: ofBoth, account: `both ${user.length} ${user} ${truncateName(clientId)}` }
      const ofAll = ofUser.get(undefined)
      if (ofAll !== undefined) return { limit: ofAll, account: `user ${user}` }
    }
    if (clientId === '') return undefined
    const ofClients = this.#byUser.get(undefined)
    const limit = ofClients?.get(clientId) ?? ofClients?.get(null)
    return limit === undefined ? undefined : { limit, account: `client ${truncateName(clientId)}` }
  }
}
