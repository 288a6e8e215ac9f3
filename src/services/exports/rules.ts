/**
 * The address lists of volumes and file systems. NBD and NFSv3 have no logins, so the address of a client
 * decides what it may do. Pure.
 */
import { ipPrefixOf } from '../../base/ip-address.ts'

/** Each call reads the list, so it must be short. */
export const RULES_MAX = 64

/** One line of a list. */
export interface ExportRule {
  /** An address, or a range such as `10.0.0.0/24`. */
  readonly range: string
  readonly isReadOnly?: boolean
  /** Whether user 0 keeps its rights, as with `no_root_squash`. Only for file systems. */
  readonly trustsRoot?: boolean
  /** Whether nobody has asked for this rule. It is no grant, so it lapses while there are logins or ACLs. */
  readonly isDefault?: boolean
}

/** A rule in the log. It has the result of `ipPrefixOf`, so that no call must compute that. */
export interface StoredRule extends ExportRule {
  readonly prefix: string
}

/** The list of an export for which nobody has made one. */
export const LOCALHOST_RULES: readonly ExportRule[] = ['127.0.0.0/8', '::1'].map(range => ({
  range,
  isDefault: true,
}))

/** Follows the address of a client to which no default rule applies. */
const NEEDS_GRANT = '!'

/** Returns a client's address as `findRule` takes it. The state machines know nothing of the listeners. */
export function ruleAddressOf(
  clientHost: string,
  { isProtected }: { readonly isProtected: boolean },
): string {
  return (ipPrefixOf(clientHost) ?? '') + (isProtected ? NEEDS_GRANT : '')
}

/** Returns rules as they are stored: the narrowest first. The caller has checked their ranges. */
export function toStoredRules(rules: readonly ExportRule[]): StoredRule[] {
  const stored = rules.map(rule => ({ ...rule, prefix: ipPrefixOf(rule.range)! }))
  return stored.sort((a, b) => b.prefix.length - a.prefix.length)
}

/** Returns the narrowest rule for a client. `address` is the result of `ruleAddressOf`. */
export function findRule(rules: readonly StoredRule[], address: string): StoredRule | undefined {
  return rules.find(
    ({ prefix, isDefault }) => address.startsWith(prefix) && !(isDefault && address.endsWith(NEEDS_GRANT)),
  )
}
