/** Defines the changes of users, access rules and certificates. `metadata-records` stores them. */
import type { AccessKey } from '../../security/access-keys.ts'
import type { Acl } from '../../security/acl.ts'
import type { ScramCredential } from '../../security/credentials.ts'
import type { DelegationToken } from '../../security/delegation-tokens.ts'
import type { KvPermission } from '../../security/kv-auth-state.ts'
import type { Logouts } from '../../security/login-records.ts'

/** A change of who may do what. A null value removes the object. */
export type AccessChange =
  | { type: 'scramCredential'; user: string; mechanism: number; value: ScramCredential | null }
  | { type: 'acl'; acl: Acl; isRemoved: boolean }
  | { type: 'delegationToken'; tokenId: string; value: DelegationToken | null }
  | { type: 'accessKey'; accessKeyId: string; value: AccessKey | null }
  | { type: 'loginKeys'; nodeId: number; value: readonly string[] | null }
  | { type: 'logouts'; account: string; value: Logouts | null }
  | { type: 'revocations'; user: string; value: number | null }
  | { type: 'certificate'; name: string; value: object | null }
  | { type: 'storeRole'; name: string; value: readonly KvPermission[] | null }
  | { type: 'storeUser'; name: string; value: readonly string[] | null }
  | { type: 'storeLogin'; isEnabled: boolean }
