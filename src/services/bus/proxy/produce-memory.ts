/**
 * Bounds the records that produce requests of v2 and streams of v3 have parsed. A record of three bytes takes
 * hundreds then, so the limit on bodies cannot do that.
 *
 * Invariant: a request gets at most half of what the others leave, and one user cannot take everything.
 */
import { OwnerQuota } from '../../../base/owner-quota.ts'
import { ownerOf, type Principal } from '../../../security/authorizer.ts'
import { apiError } from '../../api/failure.ts'

const BYTES_MAX = 256 << 20
/** The memory of a record beside its JSON, with its error and its part of the response. */
export const RECORD_BYTES = 1 << 10

/** Sets the bytes of one request. Throws if there is no room for more. */
export type HoldBytes = (bytes: number) => void

export class ProduceMemory {
  readonly #quota = new OwnerQuota()

  open({ user }: Principal): HoldBytes {
    const owner = ownerOf(user)
    let heldBytes = 0
    return bytes => {
      if (!this.#quota.allows(owner, bytes - heldBytes, BYTES_MAX - bytes))
        throw apiError(503, 'UNAVAILABLE', 'too many records are pending on this broker: try again later')
      this.#quota.add(owner, bytes - heldBytes)
      heldBytes = bytes
    }
  }
}
