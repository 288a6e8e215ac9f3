/**
 * Counts what each user has added to the registry, so that one cannot fill it for all (`base/owner-quota`).
 *
 * Confluent's records name no user. So the leader counts the writes that it has decided itself, and after a
 * failover it must presume who holds the rest.
 */
import { OwnerQuota, type QuotaOwner } from '../../../base/owner-quota.ts'
import type { RegistryState } from './state.ts'

const KINDS = ['bytes', 'subjects', 'contexts'] as const

export type RegistryUsage = Record<(typeof KINDS)[number], number>

export function usageOf({ bytes, subjects, contexts }: RegistryState): RegistryUsage {
  return { bytes, subjects: subjects.size, contexts: contexts.size }
}

export class UsageByOwner {
  readonly #added = { bytes: new OwnerQuota(), subjects: new OwnerQuota(), contexts: new OwnerQuota() }

  /** Others may have deleted what a user has added, but nobody holds more than the registry has. */
  of(owner: QuotaOwner, total: RegistryUsage): RegistryUsage {
    const held = { ...total }
    for (const kind of KINDS)
      held[kind] = Math.min(total[kind], this.#added[kind].presumedHeldBy(owner, total[kind]))
    return held
  }

  /** Attributes a change of the registry's size to a user. */
  record(owner: QuotaOwner, before: RegistryUsage, after: RegistryUsage): void {
    for (const kind of KINDS) {
      const added = this.#added[kind]
      const held = Math.min(before[kind], added.heldBy(owner))
      added.add(owner, Math.max(0, held + after[kind] - before[kind]) - added.heldBy(owner))
    }
  }
}
