/**
 * Holds the access rules of the cluster's metadata, and finds those that apply to a resource.
 *
 * Every rule is kept as a whole until it is removed. No answer is derived from a summary that a removal would
 * have to correct, so removing a rule never affects another one. Apache Kafka had this defect
 * (CVE-2024-27309).
 */
import { adjustCount, setOrPrune } from '../base/collections/maps.ts'
import { ipPrefixOf } from '../base/ip-address.ts'
import { type Acl, PatternType } from './acl.ts'

/** The text that means all names, or all addresses, in a rule. */
export const WILDCARD = '*'

/** A rule with the clients to which it applies: all whose `addressOf` begins with `address`. */
export interface IndexedAcl {
  readonly acl: Acl
  readonly address: string
}

const NO_RULES: readonly IndexedAcl[] = []

export class Acls {
  readonly #rules = new Map<string, IndexedAcl>()
  /** The rules by type of resource and principal. */
  readonly #byPrincipal = new Map<string, PatternIndex>()
  /** The rules of all principals, by type of resource. */
  readonly #byType = new Map<string, PatternIndex>()
  /** The addresses and ranges that rules name, with the number of these rules. */
  readonly #addresses = new Map<string, number>()
  #changes = 0
  #bytes = 0

  get all(): readonly Acl[] {
    return Array.from(this.#rules.values(), ({ acl }) => acl)
  }

  get count(): number {
    return this.#rules.size
  }

  /** The size of the texts in all rules. */
  get bytes(): number {
    return this.#bytes
  }

  /** A number that grows with each change, so that others know when their conclusions are out of date. */
  get changes(): number {
    return this.#changes
  }

  /** Returns whether there is a rule with this `aclKey`. */
  has(key: string): boolean {
    return this.#rules.has(key)
  }

  /**
   * Returns the narrowest range that a rule names and that contains a host, in the form of
   * `IndexedAcl.address`. The same rules apply to all hosts with the same result.
   */
  placeOf(host: string): string {
    let place = addressOf(host)
    while (place !== '' && !this.#addresses.has(place)) place = place.slice(0, -1)
    return place
  }

  /** Returns the rules of a principal for a type of resource. */
  of(resourceType: number, principal: string): PatternIndex | undefined {
    return this.#byPrincipal.get(`${resourceType} ${principal}`)
  }

  /** Returns the rules of all principals for a type of resource. */
  ofAll(resourceType: number): PatternIndex | undefined {
    return this.#byType.get(`${resourceType}`)
  }

  replay(acl: Acl, isRemoved: boolean): void {
    const key = aclKey(acl)
    const present = this.#rules.get(key)
    if ((present === undefined) === isRemoved) return
    const rule = present ?? { acl, address: acl.host === WILDCARD ? '' : addressOf(acl.host) }
    if (isRemoved) this.#rules.delete(key)
    else this.#rules.set(key, rule)
    this.#changes++
    this.#bytes += isRemoved ? -aclBytes(acl) : aclBytes(acl)
    adjustCount(this.#addresses, rule.address, isRemoved ? -1 : 1)
    index(this.#byPrincipal, `${acl.resourceType} ${acl.principal}`, rule, isRemoved)
    index(this.#byType, `${acl.resourceType}`, rule, isRemoved)
  }
}

/** Some rules for one type of resource, by the names to which they apply. */
export class PatternIndex {
  readonly #literal = new Map<string, Set<IndexedAcl>>()
  readonly #prefixed = new Map<string, Set<IndexedAcl>>()
  /** The lengths of the prefixes, each with the number of rules. */
  readonly #lengths = new Map<number, number>()

  get isEmpty(): boolean {
    return this.#literal.size + this.#prefixed.size === 0
  }

  /** The names for which there are rules. A wildcard is one of them. */
  get names(): Iterable<string> {
    return this.#literal.keys()
  }

  /** The beginnings of names for which there are rules. */
  get prefixes(): Iterable<string> {
    return this.#prefixed.keys()
  }

  /** Yields the rules that apply to a resource. */
  *find(name: string): Generator<IndexedAcl, void> {
    if (name !== WILDCARD) yield* this.#literal.get(name) ?? NO_RULES
    yield* this.findForPrefix(name)
  }

  /** Yields the rules that apply to every resource whose name begins with `prefix`. */
  *findForPrefix(prefix: string): Generator<IndexedAcl, void> {
    yield* this.#literal.get(WILDCARD) ?? NO_RULES
    for (const length of this.#lengths.keys())
      if (length <= prefix.length) yield* this.#prefixed.get(prefix.slice(0, length)) ?? NO_RULES
  }

  replay(rule: IndexedAcl, isRemoved: boolean): void {
    const { patternType, resourceName } = rule.acl
    const isPrefix = patternType === PatternType.PREFIXED
    const byName = isPrefix ? this.#prefixed : this.#literal
    const rules = byName.get(resourceName) ?? new Set()
    if (isRemoved) rules.delete(rule)
    else rules.add(rule)
    setOrPrune(byName, resourceName, rules)
    if (isPrefix) adjustCount(this.#lengths, resourceName.length, isRemoved ? -1 : 1)
  }
}

/** Returns the prefix of an address or a range. Any other text is quoted, so that it only matches itself. */
function addressOf(host: string): string {
  return ipPrefixOf(host) ?? JSON.stringify(host)
}

/** Returns the size of the texts in a rule. */
export function aclBytes({ resourceName, principal, host }: Acl): number {
  return Buffer.byteLength(resourceName) + Buffer.byteLength(principal) + Buffer.byteLength(host)
}

/** Returns a text that differs between any two different rules. */
export function aclKey(acl: Acl): string {
  const { resourceType, resourceName, patternType, principal, host, operation, permission } = acl
  return JSON.stringify([resourceType, resourceName, patternType, principal, host, operation, permission])
}

function index(indexes: Map<string, PatternIndex>, key: string, rule: IndexedAcl, isRemoved: boolean): void {
  const rules = indexes.get(key) ?? new PatternIndex()
  rules.replay(rule, isRemoved)
  if (rules.isEmpty) indexes.delete(key)
  else indexes.set(key, rules)
}
