/** The settings of all topics, groups and other resources, with the users who are responsible for them. */

import { LongKeyMap } from '../../base/collections/long-key-map.ts'
import { OwnerQuota, type QuotaOwner } from '../../base/owner-quota.ts'
import type { Principal } from '../../security/authorizer.ts'

type Configs = ReadonlyMap<string, string>

/** The users behind the settings of a resource. Imports and earlier builds have recorded none. */
export interface ConfigAuthorship {
  /** The user who has changed the settings last. They count towards that user's share of the memory. */
  readonly owner?: QuotaOwner
  /** The user with whose rights the broker writes a group's dead letters. */
  readonly runAs?: Principal | undefined
}

export interface StoredConfigs extends ConfigAuthorship {
  readonly value: Configs
}

export interface ResourceConfigChange extends ConfigAuthorship {
  readonly type: 'config'
  readonly resourceType: number
  readonly resourceName: string
  readonly value: Configs | null
}

const NONE: StoredConfigs = { value: new Map() }

export class ResourceConfigs {
  /** The memory of all settings, as `configBytesOf` estimates it. */
  readonly quota = new OwnerQuota()
  readonly #byType = new Map<number, Map<string, StoredConfigs>>()
  readonly #counts = new Map<number, OwnerQuota>()

  of(resourceType: number, resourceName: string): StoredConfigs {
    return this.#byType.get(resourceType)?.get(resourceName) ?? NONE
  }

  namesOf(resourceType: number): Iterable<string> {
    return this.#byType.get(resourceType)?.keys() ?? []
  }

  /** Returns how many resources of a type have settings. */
  countsOf(resourceType: number): OwnerQuota {
    return this.#counts.getOrInsertComputed(resourceType, () => new OwnerQuota())
  }

  replay({ resourceType, resourceName, value, owner, runAs }: ResourceConfigChange): void {
    const before = this.of(resourceType, resourceName)
    this.quota.add(before.owner, -configBytesOf(resourceName, before.value))
    if (before !== NONE) this.countsOf(resourceType).add(before.owner, -1)
    const resources = this.#byType.getOrInsertComputed(resourceType, () => new LongKeyMap())
    if (value?.size) {
      resources.set(resourceName, { value, owner, runAs })
      this.quota.add(owner, configBytesOf(resourceName, value))
      this.countsOf(resourceType).add(owner, 1)
    } else resources.delete(resourceName)
  }
}

/** Estimates the heap that the settings of one resource take. */
export function configBytesOf(resourceName: string, configs: Configs): number {
  if (configs.size === 0) return 0
  let bytes = 256 + 2 * resourceName.length
  for (const [name, value] of configs) bytes += 48 + 2 * (name.length + value.length)
  return bytes
}
