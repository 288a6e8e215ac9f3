import type { AccessChange } from '../../../src/cluster/metadata/access-records.ts'
import type { MetadataImage } from '../../../src/cluster/metadata/metadata-image.ts'

/** Returns a controller that applies changes of users, rules and tokens to the metadata at once. */
export function accessController(metadata: MetadataImage) {
  return {
    metadata,
    isController: true,
    admin: {
      async changeAccess<T>(decide: () => { changes: readonly AccessChange[]; result: T }): Promise<T> {
        const { changes, result } = decide()
        metadata.replayAll(changes)
        return result
      },
    },
  }
}
