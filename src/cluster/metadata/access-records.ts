/** Converts the changes of users, access rules and certificates to metadata records, and back. */
import { decode } from '../../protocol/codec.ts'
import {
  AccessKeyMetadataKey,
  AccessKeyMetadataValue,
  AclMetadataKey,
  AclMetadataValue,
  CertificateMetadataKey,
  CertificateMetadataValue,
  DelegationTokenMetadataKey,
  DelegationTokenMetadataValue,
  KvLoginMetadataKey,
  KvLoginMetadataValue,
  KvRoleMetadataKey,
  KvRoleMetadataValue,
  KvUserMetadataKey,
  KvUserMetadataValue,
  LoginKeysMetadataKey,
  LoginKeysMetadataValue,
  LogoutsMetadataKey,
  LogoutsMetadataValue,
  MetadataRecordType,
  RevocationsMetadataKey,
  RevocationsMetadataValue,
  ScramCredentialMetadataKey,
  ScramCredentialMetadataValue,
} from '../../protocol/internal/cluster-metadata.ts'
import type { AccessKey } from '../../security/access-keys.ts'
import type { Acl } from '../../security/acl.ts'
import type { ScramCredential } from '../../security/credentials.ts'
import type { DelegationToken } from '../../security/delegation-tokens.ts'
import type { KvPermission } from '../../security/kv-auth-state.ts'
import type { Logouts } from '../../security/login-records.ts'
import { encodeMetadataKey, encodeMetadataValue, type KeyedBytes } from './record-bytes.ts'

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

const VERSION = 0
const NOTHING = {}

export function encodeAccessChange(change: AccessChange): KeyedBytes {
  switch (change.type) {
    case 'scramCredential': {
      const { value } = change
      return {
        key: encodeMetadataKey(MetadataRecordType.SCRAM_CREDENTIAL, ScramCredentialMetadataKey, change),
        value: value && encodeMetadataValue(ScramCredentialMetadataValue, value),
      }
    }
    case 'acl':
      return {
        key: encodeMetadataKey(MetadataRecordType.ACL, AclMetadataKey, change.acl),
        value: change.isRemoved ? null : encodeMetadataValue(AclMetadataValue, NOTHING),
      }
    case 'delegationToken': {
      const { tokenId, value } = change
      return {
        key: encodeMetadataKey(MetadataRecordType.DELEGATION_TOKEN, DelegationTokenMetadataKey, { tokenId }),
        value: value && encodeMetadataValue(DelegationTokenMetadataValue, value),
      }
    }
    case 'accessKey':
      return {
        key: encodeMetadataKey(MetadataRecordType.ACCESS_KEY, AccessKeyMetadataKey, change),
        value: change.value && encodeMetadataValue(AccessKeyMetadataValue, change.value),
      }
    case 'loginKeys':
      return {
        key: encodeMetadataKey(MetadataRecordType.LOGIN_KEYS, LoginKeysMetadataKey, change),
        value: change.value && encodeMetadataValue(LoginKeysMetadataValue, { keys: change.value }),
      }
    case 'logouts':
      return {
        key: encodeMetadataKey(MetadataRecordType.LOGOUTS, LogoutsMetadataKey, change),
        value: change.value && encodeMetadataValue(LogoutsMetadataValue, change.value),
      }
    case 'revocations': {
      const { value: count } = change
      return {
        key: encodeMetadataKey(MetadataRecordType.REVOCATIONS, RevocationsMetadataKey, change),
        value: count === null ? null : encodeMetadataValue(RevocationsMetadataValue, { count }),
      }
    }
    case 'certificate': {
      const json = change.value && Buffer.from(JSON.stringify(change.value))
      return {
        key: encodeMetadataKey(MetadataRecordType.CERTIFICATE, CertificateMetadataKey, change),
        value: json && encodeMetadataValue(CertificateMetadataValue, { json }),
      }
    }
    case 'storeRole': {
      const { name, value: permissions } = change
      return {
        key: encodeMetadataKey(MetadataRecordType.STORE_ROLE, KvRoleMetadataKey, { name }),
        value: permissions && encodeMetadataValue(KvRoleMetadataValue, { permissions }),
      }
    }
    case 'storeUser': {
      const { name, value: roles } = change
      return {
        key: encodeMetadataKey(MetadataRecordType.STORE_USER, KvUserMetadataKey, { name }),
        value: roles && encodeMetadataValue(KvUserMetadataValue, { roles }),
      }
    }
    case 'storeLogin':
      return {
        key: encodeMetadataKey(MetadataRecordType.STORE_LOGIN, KvLoginMetadataKey, NOTHING),
        value: encodeMetadataValue(KvLoginMetadataValue, { isEnabled: change.isEnabled }),
      }
  }
}

/** Decodes a record without the numbers of its type and version. Returns undefined if the type is another. */
export function decodeAccessChange(
  type: number,
  key: Buffer,
  value: Buffer | undefined,
): AccessChange | undefined {
  switch (type) {
    case MetadataRecordType.SCRAM_CREDENTIAL: {
      const credential = value ? decode(ScramCredentialMetadataValue, VERSION, value) : null
      return {
        type: 'scramCredential',
        ...decode(ScramCredentialMetadataKey, VERSION, key),
        value: credential,
      }
    }
    case MetadataRecordType.ACL:
      return { type: 'acl', acl: decode(AclMetadataKey, VERSION, key), isRemoved: value === undefined }
    case MetadataRecordType.DELEGATION_TOKEN: {
      const token = value ? decode(DelegationTokenMetadataValue, VERSION, value) : null
      return { type: 'delegationToken', ...decode(DelegationTokenMetadataKey, VERSION, key), value: token }
    }
    case MetadataRecordType.ACCESS_KEY: {
      const accessKey = value ? decode(AccessKeyMetadataValue, VERSION, value) : null
      return { type: 'accessKey', ...decode(AccessKeyMetadataKey, VERSION, key), value: accessKey }
    }
    case MetadataRecordType.LOGIN_KEYS: {
      const keys = value ? decode(LoginKeysMetadataValue, VERSION, value).keys : null
      return { type: 'loginKeys', ...decode(LoginKeysMetadataKey, VERSION, key), value: keys }
    }
    case MetadataRecordType.LOGOUTS: {
      const logouts = value ? decode(LogoutsMetadataValue, VERSION, value) : null
      return { type: 'logouts', ...decode(LogoutsMetadataKey, VERSION, key), value: logouts }
    }
    case MetadataRecordType.REVOCATIONS: {
      const count = value ? decode(RevocationsMetadataValue, VERSION, value).count : null
      return { type: 'revocations', ...decode(RevocationsMetadataKey, VERSION, key), value: count }
    }
    case MetadataRecordType.CERTIFICATE: {
      const state = value ? JSON.parse(String(decode(CertificateMetadataValue, VERSION, value).json)) : null
      return { type: 'certificate', ...decode(CertificateMetadataKey, VERSION, key), value: state }
    }
    case MetadataRecordType.STORE_ROLE: {
      const permissions = value ? decode(KvRoleMetadataValue, VERSION, value).permissions : null
      return { type: 'storeRole', ...decode(KvRoleMetadataKey, VERSION, key), value: permissions }
    }
    case MetadataRecordType.STORE_USER: {
      const roles = value ? decode(KvUserMetadataValue, VERSION, value).roles : null
      return { type: 'storeUser', ...decode(KvUserMetadataKey, VERSION, key), value: roles }
    }
    case MetadataRecordType.STORE_LOGIN: {
      const { isEnabled } = decode(KvLoginMetadataValue, VERSION, value ?? Buffer.alloc(0))
      return { type: 'storeLogin', isEnabled }
    }
    default:
      return undefined
  }
}
