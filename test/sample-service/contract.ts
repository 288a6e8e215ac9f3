/** What the guestbook offers to other services. */
import { contract } from '../../src/services/contract.ts'

export interface GuestbookApi {
  /** Returns how many entries the caller has written. */
  count(): Promise<number>
}

export const Guestbook = contract<GuestbookApi>('guestbook')
