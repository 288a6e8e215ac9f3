/**
 * Decides who may do what, by the access rules of the cluster's metadata.
 *
 * A rule that denies beats all rules that allow. What no rule allows is refused. Decisions are remembered
 * until the rules change, because a producer needs one for each partition of each request.
 */

import { adjustCount } from '../base/collections/maps.ts'
import type { Logger } from '../base/logger.ts'
import type { QuotaOwner } from '../base/owner-quota.ts'
import { truncateMessage } from '../protocol/errors.ts'
import { type Acl, AclOperation, AclPermission, aclCodeName, ResourceType } from './acl.ts'
import { type Acls, type IndexedAcl, type PatternIndex, WILDCARD } from './acls.ts'
import type { UserIdentity } from './credentials.ts'
import type { AccessAttempt, AccessDecision, DenialLog } from './denial-log.ts'

/** The number of refusals for each type of resource, before there was any. */
export const NO_DENIALS: ReadonlyMap<string, number> = new Map(
  Object.keys(ResourceType).flatMap(name => (name === 'ANY' ? [] : [[name, 0]])),
)

export interface AuthorizerSettings {
  /** The principals that may do everything, each as `User:NAME`. */
  readonly superUsers: ReadonlySet<string>
  /** Whether everyone may use a resource to which no rule applies. */
  readonly allowsWithoutRules: boolean
  /** The number of decisions and addresses to remember. Above it, all are forgotten. */
  readonly rememberedMax?: number
}

/** The client that wants to do something. */
export interface Principal extends UserIdentity {
  /** The client's address. It may begin with a slash, as in Kafka's responses. */
  readonly host: string
}

/** Operations by the names of resources. The code of an operation is the position of its bit. */
type Decisions = Map<string, number>
type FindRules = (rules: PatternIndex) => Generator<IndexedAcl, void>

/** The principal of the rules that apply to everyone. */
const EVERYONE = 'User:*'
const ALL_OPERATIONS = 2 ** (AclOperation.TWO_PHASE_COMMIT + 1) - 2 ** AclOperation.ALL
/** The operation that each of these includes. Only rules that allow include others. */
const INCLUDED: ReadonlyMap<number, number> = new Map([
  [AclOperation.READ, AclOperation.DESCRIBE],
  [AclOperation.WRITE, AclOperation.DESCRIBE],
  [AclOperation.DELETE, AclOperation.DESCRIBE],
  [AclOperation.ALTER, AclOperation.DESCRIBE],
  [AclOperation.ALTER_CONFIGS, AclOperation.DESCRIBE_CONFIGS],
])
/** Decisions about longer names are not remembered. Topics have none. */
const NAME_LENGTH_MAX = 249

export class Authorizer {
  readonly #acls: Acls
  readonly #logger: Logger
  /** How often clients were refused something, by the name of the type of resource. */
  readonly refusals = new Map(NO_DENIALS)
  readonly log: DenialLog | undefined
  readonly #settings: Required<AuthorizerSettings>
  /** The decisions by user, address and type of resource. */
  readonly #decisions = new Map<string, Map<string, Map<number, Decisions>>>()
  /** The operations that a client may carry out on some resource, by user, address and type of resource. */
  readonly #anywhere = new Map<string, number>()
  /** The result of `Acls.placeOf` for the addresses of clients. */
  readonly #places = new Map<string, string>()
  #rememberedCount = 0
  /** The state of the rules from which everything remembered follows. */
  #changes = 0

  constructor(acls: Acls, settings: AuthorizerSettings, logger: Logger, log?: DenialLog) {
    this.log = log
    this.#logger = logger
    this.#acls = acls
    this.#settings = { rememberedMax: 100_000, ...settings }
  }

  /** Returns whether a client may carry out an operation on a resource. */
  allows(client: Principal, operation: number, resourceType: number, resourceName: string): boolean {
    return (this.operationsOn(client, resourceType, resourceName) & (1 << operation)) !== 0
  }

  /** Returns whether there can be a resource of a type on which a client may carry out an operation. */
  allowsAny({ user, host }: Principal, operation: number, resourceType: number): boolean {
    const place = this.#placeOf(host)
    const key = `${resourceType} ${place} ${user}`
    let operations = this.#anywhere.get(key)
    if (operations === undefined) {
      operations = this.#decideAnywhere(user, place, resourceType)
      this.#remember()
      this.#anywhere.set(key, operations)
    }
    return (operations & (1 << operation)) !== 0
  }

  /** Returns the operations that a client may carry out on a resource, as a field of bits. */
  operationsOn({ user, host }: Principal, resourceType: number, resourceName: string): number {
    const place = this.#placeOf(host)
    const known = this.#decisions.get(user)?.get(place)?.get(resourceType)?.get(resourceName)
    if (known !== undefined) return known
    const operations = this.#decide(user, place, resourceType, rules => rules.find(resourceName))
    if (resourceName.length <= NAME_LENGTH_MAX) {
      this.#remember()
      const byPlace = this.#decisions.getOrInsertComputed(
        user,
        () => new Map<string, Map<number, Decisions>>(),
      )
      const byType = byPlace.getOrInsertComputed(place, () => new Map<number, Decisions>())
      byType.getOrInsertComputed(resourceType, () => new Map<string, number>()).set(resourceName, operations)
    }
    return operations
  }

  /** Returns the reason for what `allows` decides. */
  explain({ user, host, operation, resourceType, name }: Omit<AccessAttempt, 'isNamed'>): AccessDecision {
    const find = (rules: PatternIndex) => rules.find(name)
    if (this.#settings.superUsers.has(principalOf(user))) return { reason: 'super-user' }
    if (this.#isUnguarded(resourceType, find)) return { reason: 'unguarded' }
    let verdict: AccessDecision = { reason: 'no-rule' }
    for (const rule of this.#rulesFor(user, this.#placeOf(host), resourceType, find)) {
      if ((operationsOf(rule) & (1 << operation)) === 0) continue
      if (rule.permission !== AclPermission.ALLOW) return { reason: 'deny', rule }
      if (!verdict.rule) verdict = { reason: 'allow', rule }
    }
    return verdict
  }

  /** Logs and counts that a client was refused something. */
  recordDenial(
    { user, host }: Principal,
    operation: number,
    resourceType: number,
    name: string,
    isNamed = false,
  ): void {
    const attempt = { user, host, operation, resourceType, name, isNamed }
    this.log?.add(attempt, this.explain(attempt))
    const type = aclCodeName(ResourceType, resourceType)
    adjustCount(this.refusals, type, 1)
    const what = aclCodeName(AclOperation, operation)
    const resource = truncateMessage(name)
    this.#logger.limited(
      `access-denied ${user} ${type}`,
      { event: 'access-denied', user, client: host, operation: what, resourceType: type, resource },
      `${user} does not have ${what} permission on ${type} ${resource}`,
    )
  }

  #decideAnywhere(user: string, place: string, resourceType: number): number {
    let operations = this.#decide(user, place, resourceType, rules => rules.findForPrefix(''))
    for (const principal of [principalOf(user), EVERYONE]) {
      const rules = this.#acls.of(resourceType, principal)
      for (const name of rules?.names ?? [])
        if (name !== WILDCARD) operations |= this.#decide(user, place, resourceType, all => all.find(name))
      for (const prefix of rules?.prefixes ?? [])
        operations |= this.#decide(user, place, resourceType, all => all.findForPrefix(prefix))
    }
    return operations
  }

  /** Returns the operations that follow from the rules which `find` selects. */
  #decide(user: string, place: string, resourceType: number, find: FindRules): number {
    if (this.#settings.superUsers.has(principalOf(user))) return ALL_OPERATIONS
    if (this.#isUnguarded(resourceType, find)) return ALL_OPERATIONS
    let allowed = 0
    let denied = 0
    for (const acl of this.#rulesFor(user, place, resourceType, find)) {
      if (acl.permission === AclPermission.ALLOW) allowed |= operationsOf(acl)
      else denied |= operationsOf(acl)
    }
    return allowed & ~denied
  }

  #isUnguarded(resourceType: number, find: FindRules): boolean {
    if (!this.#settings.allowsWithoutRules) return false
    const all = this.#acls.ofAll(resourceType)
    return all === undefined || find(all).next().done === true
  }

  /** Yields the rules that `find` selects, and that apply to a user at an address. */
  *#rulesFor(user: string, place: string, resourceType: number, find: FindRules): Generator<Acl> {
    for (const subject of [principalOf(user), EVERYONE]) {
      const rules = this.#acls.of(resourceType, subject)
      if (rules === undefined) continue
      for (const { acl, address } of find(rules)) if (place.startsWith(address)) yield acl
    }
  }

  /** Returns the address by which rules must be chosen, and forgets decisions that are out of date. */
  #placeOf(host: string): string {
    if (this.#changes !== this.#acls.changes) this.#forget()
    let place = this.#places.get(host)
    if (place === undefined) {
      place = this.#acls.placeOf(host.startsWith('/') ? host.slice(1) : host)
      this.#remember()
      this.#places.set(host, place)
    }
    return place
  }

  /** Makes room for one more decision or address. */
  #remember(): void {
    if (++this.#rememberedCount > this.#settings.rememberedMax) this.#forget()
  }

  #forget(): void {
    this.#decisions.clear()
    this.#anywhere.clear()
    this.#places.clear()
    this.#rememberedCount = 0
    this.#changes = this.#acls.changes
  }
}

function principalOf(user: string): string {
  return `User:${user}`
}

/** Returns the operations that a rule allows or denies, as a field of bits. */
function operationsOf({ operation, permission }: Acl): number {
  const included = (permission === AclPermission.ALLOW && INCLUDED.get(operation)) || operation
  return operation === AclOperation.ALL ? ALL_OPERATIONS : (1 << operation) | (1 << included)
}

/** Returns who owns the state that a user creates. Clients without a login cannot be told apart. */
export function ownerOf(user: string): QuotaOwner {
  return user === 'ANONYMOUS' ? undefined : user
}
