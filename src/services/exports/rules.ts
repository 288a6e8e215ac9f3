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
}

/** A rule in the log. It has the result of `ipPrefixOf`, so that no call must compute that. */
export interface StoredRule extends ExportRule {
  readonly prefix: string
}

/** The list of an export for which nobody has made one. */
export const THIS_MACHINE: readonly ExportRule[] = [{ range: '127.0.0.0/8' }, { range: '::1' }]

/** Returns rules as they are stored: the narrowest first. The caller has checked their ranges. */
export function toStored(rules: readonly ExportRule[]): StoredRule[] {
  const stored = rules.map(rule => ({ ...rule, prefix: ipPrefixOf(rule.range)! }))
  return stored.sort((a, b) => b.prefix.length - a.prefix.length)
}

/** Returns the narrowest rule for a client. `address` is the result of `ipPrefixOf`. */
export function findRule(rules: readonly StoredRule[], address: string): StoredRule | undefined {
  return rules.find(({ prefix }) => address.startsWith(prefix))
}
