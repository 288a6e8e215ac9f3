/**
 * Decides who may do what, by the access rules of the cluster's metadata.
 *
 * A rule that denies beats all rules that allow. What no rule allows is refused. Decisions are remembered
 * until the rules change, because a producer needs one for each partition of each request.
 */
import type { Logger } from '../base/logger.ts'
import { shortened } from '../protocol/errors.ts'
import { nameOf, Operation, Permission, ResourceType } from './acl.ts'
import { type Acls, type PatternIndex, type Rule, WILDCARD } from './acls.ts'

/** The number of refusals for each type of resource, before there was any. */
export const NO_REFUSALS: ReadonlyMap<string, number> = new Map(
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
export interface Principal {
  readonly user: string
  /** The client's address. It may begin with a slash, as in Kafka's responses. */
  readonly host: string
}

/** Operations by the names of resources. The code of an operation is the position of its bit. */
type Decisions = Map<string, number>

/** The principal of the rules that apply to everyone. */
const EVERYONE = 'User:*'
const ALL_OPERATIONS = 2 ** (Operation.TWO_PHASE_COMMIT + 1) - 2 ** Operation.ALL
/** The operation that each of these includes. Only rules that allow include others. */
const INCLUDED: ReadonlyMap<number, number> = new Map([
  [Operation.READ, Operation.DESCRIBE],
  [Operation.WRITE, Operation.DESCRIBE],
  [Operation.DELETE, Operation.DESCRIBE],
  [Operation.ALTER, Operation.DESCRIBE],
  [Operation.ALTER_CONFIGS, Operation.DESCRIBE_CONFIGS],
])
/** Decisions about longer names are not remembered. Topics have none. */
const NAME_LENGTH_MAX = 249

export class Authorizer {
  readonly #acls: Acls
  readonly #logger: Logger
  /** How often clients were refused something, by the name of the type of resource. */
  readonly refusals = new Map(NO_REFUSALS)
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

  constructor(acls: Acls, settings: AuthorizerSettings, logger: Logger) {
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
      const byPlace = entryOf(this.#decisions, user, () => new Map<string, Map<number, Decisions>>())
      const byType = entryOf(byPlace, place, () => new Map<number, Decisions>())
      entryOf(byType, resourceType, () => new Map<string, number>()).set(resourceName, operations)
    }
    return operations
  }

  /** Logs and counts that a client was refused something. */
  noteRefusal({ user, host }: Principal, operation: number, resourceType: number, name: string): void {
    const type = nameOf(ResourceType, resourceType)
    this.refusals.set(type, (this.refusals.get(type) ?? 0) + 1)
    const what = nameOf(Operation, operation)
    const resource = shortened(name)
    this.#logger.limited(
      `access-denied ${user} ${type}`,
      { event: 'access-denied', user, client: host, operation: what, resourceType: type, resource },
      `${user} has no right to ${what} on ${type} ${resource}`,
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
  #decide(
    user: string,
    place: string,
    resourceType: number,
    find: (rules: PatternIndex) => Generator<Rule, void>,
  ): number {
    const principal = principalOf(user)
    if (this.#settings.superUsers.has(principal)) return ALL_OPERATIONS
    if (this.#settings.allowsWithoutRules) {
      const all = this.#acls.ofAll(resourceType)
      if (all === undefined || find(all).next().done) return ALL_OPERATIONS
    }
    let allowed = 0
    let denied = 0
    for (const subject of [principal, EVERYONE]) {
      const rules = this.#acls.of(resourceType, subject)
      if (rules === undefined) continue
      for (const { acl, address } of find(rules)) {
        if (!place.startsWith(address)) continue
        if (acl.permission === Permission.ALLOW) allowed |= bitsOf(acl.operation, INCLUDED.get(acl.operation))
        else denied |= bitsOf(acl.operation)
      }
    }
    return allowed & ~denied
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

function bitsOf(operation: number, included = operation): number {
  return operation === Operation.ALL ? ALL_OPERATIONS : (1 << operation) | (1 << included)
}

/** Returns the value of a key. If there is none, adds the one that `create` returns. */
function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, create: () => Value): Value {
  let value = map.get(key)
  if (value === undefined) {
    value = create()
    map.set(key, value)
  }
  return value
}
