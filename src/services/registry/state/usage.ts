/**
 * Counts what each user has added to the registry, so that one cannot fill it for all (`base/owner-quota`).
 *
 * Confluent's records name no user. So the leader counts the writes that it has decided itself, and after a
 * failover everybody begins at zero, with a share of what is still free.
 */
import { type Owner, OwnerQuota } from '../../../base/owner-quota.ts'
import type { RegistryState } from './state.ts'

const KINDS = ['bytes', 'subjects', 'contexts'] as const

export type Usage = Record<(typeof KINDS)[number], number>

export function usageOf({ bytes, subjects, contexts }: RegistryState): Usage {
  return { bytes, subjects: subjects.size, contexts: contexts.size }
}

export class UsageByOwner {
  readonly #added = { bytes: new OwnerQuota(), subjects: new OwnerQuota(), contexts: new OwnerQuota() }

  /** Others may have deleted what a user has added, but nobody holds more than the registry has. */
  of(owner: Owner, total: Usage): Usage {
    const held = { ...total }
    for (const kind of KINDS) held[kind] = Math.min(total[kind], this.#added[kind].heldBy(owner))
    return held
  }

  /** Attributes a change of the registry's size to a user. */
  note(owner: Owner, before: Usage, after: Usage): void {
    const held = this.of(owner, before)
    for (const kind of KINDS) {
      const added = this.#added[kind]
      added.add(owner, Math.max(0, held[kind] + after[kind] - before[kind]) - added.heldBy(owner))
    }
  }
}
