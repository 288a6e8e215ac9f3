/**
 * The errors of the key-value API, with etcd's messages and status codes. Clients compare the messages.
 *
 * This file imports nothing, because the package's entry point loads it to export `KvError`.
 */

/** The status codes of gRPC that the store uses. */
export const KvStatus = {
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
} as const

const errors = {
  EMPTY_KEY: [KvStatus.INVALID_ARGUMENT, 'etcdserver: key is not provided'],
  KEY_NOT_FOUND: [KvStatus.INVALID_ARGUMENT, 'etcdserver: key not found'],
  VALUE_PROVIDED: [KvStatus.INVALID_ARGUMENT, 'etcdserver: value is provided'],
  LEASE_PROVIDED: [KvStatus.INVALID_ARGUMENT, 'etcdserver: lease is provided'],
  TOO_MANY_OPERATIONS: [KvStatus.INVALID_ARGUMENT, 'etcdserver: too many operations in txn request'],
  DUPLICATE_KEY: [KvStatus.INVALID_ARGUMENT, 'etcdserver: duplicate key given in txn request'],
  INVALID_SORT: [KvStatus.INVALID_ARGUMENT, 'etcdserver: invalid sort option'],
  COMPACTED: [KvStatus.OUT_OF_RANGE, 'etcdserver: mvcc: required revision has been compacted'],
  FUTURE_REVISION: [KvStatus.OUT_OF_RANGE, 'etcdserver: mvcc: required revision is a future revision'],
  REQUEST_TOO_LARGE: [KvStatus.INVALID_ARGUMENT, 'etcdserver: request is too large'],
  /** etcd has the first half of the text, from its library for gRPC. */
  ANSWER_TOO_LARGE: [
    KvStatus.RESOURCE_EXHAUSTED,
    'grpc: trying to send message larger than max: too many keys begin with this name',
  ],
  TOO_MANY_REPEATED_READS: [
    KvStatus.RESOURCE_EXHAUSTED,
    'grpc: trying to send message larger than max: the transaction was applied, but its ranges repeat more than 64 MiB; read each key once',
  ],
  TOO_MANY_COMPARISONS: [
    KvStatus.INVALID_ARGUMENT,
    'etcdserver: request is too large: a transaction can compare 1,000,000 keys, or 256 MiB',
  ],
  CHANGE_TOO_LARGE: [
    KvStatus.INVALID_ARGUMENT,
    'etcdserver: request is too large: it copies or replaces too many large values; change fewer keys at once',
  ],
  RESULT_COMPACTED: [
    KvStatus.OUT_OF_RANGE,
    'this write has already been applied, but the keys in its response have since been compacted',
  ],
  NO_SPACE: [KvStatus.RESOURCE_EXHAUSTED, 'etcdserver: mvcc: database space exceeded'],
  CORRUPT: [KvStatus.DATA_LOSS, 'etcdserver: corrupt cluster'],
  LEASE_NOT_FOUND: [KvStatus.NOT_FOUND, 'etcdserver: requested lease not found'],
  LEASE_EXISTS: [KvStatus.FAILED_PRECONDITION, 'etcdserver: lease already exists'],
  LEASE_TTL_TOO_LARGE: [KvStatus.OUT_OF_RANGE, 'etcdserver: too large lease TTL'],
  INVALID_HEADER: [KvStatus.INVALID_ARGUMENT, 'invalid request header'],
  /** The client has numbered a later write already. */
  OLD_SEQUENCE: [KvStatus.FAILED_PRECONDITION, 'the session has already used a later sequence number'],
  /** This replica has no complete state yet. */
  NOT_CAPABLE: [KvStatus.UNAVAILABLE, 'etcdserver: not capable'],
  NO_LEADER: [KvStatus.UNAVAILABLE, 'etcdserver: no leader'],
  LEADER_CHANGED: [KvStatus.UNAVAILABLE, 'etcdserver: leader changed'],
  TIMED_OUT: [KvStatus.UNAVAILABLE, 'etcdserver: request timed out'],
  STOPPED: [KvStatus.UNAVAILABLE, 'etcdserver: server stopped'],
  INVALID_CHANGE: [KvStatus.INVALID_ARGUMENT, 'the snapshot contains an invalid change'],
  NOT_EMPTY: [KvStatus.FAILED_PRECONDITION, 'a snapshot can only be restored into an empty store'],
  TOO_MANY_REQUESTS: [KvStatus.RESOURCE_EXHAUSTED, 'etcdserver: too many requests'],
  UNSORTED_STREAM: [KvStatus.UNIMPLEMENTED, 'RangeStream does not support custom sort orders'],
  UNFILTERED_STREAM: [KvStatus.UNIMPLEMENTED, 'RangeStream does not support revision filters'],
  MEMBER_NOT_FOUND: [KvStatus.NOT_FOUND, 'etcdserver: member not found'],
  MEMBER_URLS_INVALID: [KvStatus.INVALID_ARGUMENT, 'etcdserver: given member URLs are invalid'],
  MEMBER_NOT_LEARNER: [KvStatus.FAILED_PRECONDITION, 'etcdserver: can only promote a learner member'],
  MEMBER_EXISTS: [KvStatus.FAILED_PRECONDITION, 'etcdserver: member ID already exist'],
  MEMBER_URLS_EXIST: [KvStatus.FAILED_PRECONDITION, 'etcdserver: Peer URLs already exists'],
  MEMBER_NOT_IN_SYNC: [
    KvStatus.FAILED_PRECONDITION,
    'etcdserver: can only promote a learner member which is in sync with leader',
  ],
  MEMBERS_TOO_FEW: [
    KvStatus.FAILED_PRECONDITION,
    'etcdserver: re-configuration failed due to not enough started members',
  ],
  MEMBERS_ARE_BROKERS: [
    KvStatus.FAILED_PRECONDITION,
    'the members are the brokers of the cluster, and can be changed here only in `loggerhead etcd` with --initial-cluster',
  ],
  MEMBER_NOT_LEADING: [KvStatus.FAILED_PRECONDITION, 'etcdserver: not leader'],
  BAD_SUCCESSOR: [KvStatus.FAILED_PRECONDITION, 'etcdserver: bad leader transferee'],
  SUCCESSOR_LATE: [KvStatus.UNAVAILABLE, 'etcdserver: request timed out, leader transfer took too long'],
  VERSION_MALFORMED: [KvStatus.INVALID_ARGUMENT, 'etcdserver: wrong downgrade target version format'],
  VERSION_INVALID: [KvStatus.INVALID_ARGUMENT, 'etcdserver: invalid downgrade target version'],
  AUTH_NOT_ENABLED: [KvStatus.FAILED_PRECONDITION, 'etcdserver: authentication is not enabled'],
  USER_NOT_FOUND: [KvStatus.FAILED_PRECONDITION, 'etcdserver: user name not found'],
  ROLE_NOT_FOUND: [KvStatus.FAILED_PRECONDITION, 'etcdserver: role name not found'],
  USER_EMPTY: [KvStatus.INVALID_ARGUMENT, 'etcdserver: user name is empty'],
  USER_EXISTS: [KvStatus.FAILED_PRECONDITION, 'etcdserver: user name already exists'],
  ROLE_EMPTY: [KvStatus.INVALID_ARGUMENT, 'etcdserver: role name is empty'],
  ROLE_EXISTS: [KvStatus.FAILED_PRECONDITION, 'etcdserver: role name already exists'],
  ROLE_NOT_GRANTED: [KvStatus.FAILED_PRECONDITION, 'etcdserver: role is not granted to the user'],
  PERMISSION_MISSING: [KvStatus.INVALID_ARGUMENT, 'etcdserver: permission not given'],
  PERMISSION_NOT_GRANTED: [KvStatus.FAILED_PRECONDITION, 'etcdserver: permission is not granted to the role'],
  PERMISSION_DENIED: [KvStatus.PERMISSION_DENIED, 'etcdserver: permission denied'],
  ROOT_USER_MISSING: [KvStatus.FAILED_PRECONDITION, 'etcdserver: root user does not exist'],
  ROOT_ROLE_MISSING: [KvStatus.FAILED_PRECONDITION, 'etcdserver: root user does not have root role'],
  /** The change would lock out all administrators. */
  INVALID_ACCESS_CHANGE: [KvStatus.INVALID_ARGUMENT, 'etcdserver: invalid auth management'],
  /** Clients log in again after this error. */
  INVALID_TOKEN: [KvStatus.UNAUTHENTICATED, 'etcdserver: invalid auth token'],
  LOGIN_FAILED: [KvStatus.INVALID_ARGUMENT, 'etcdserver: authentication failed, invalid user ID or password'],
  LOGIN_REQUIRED: [
    KvStatus.FAILED_PRECONDITION,
    'clients of the key-value store must authenticate when authorizer.class.name is set or the Kafka ' +
      'listeners require authentication',
  ],
  ACCESS_NOT_CHANGED: [KvStatus.FAILED_PRECONDITION, 'users and roles cannot be changed now'],
  REGION_EXISTS: [KvStatus.FAILED_PRECONDITION, 'a region already starts at this key'],
  REGION_NOT_FOUND: [KvStatus.NOT_FOUND, 'there is no such region'],
  REGIONS_APART: [KvStatus.FAILED_PRECONDITION, 'only adjacent regions can be merged'],
  REGIONS_UNCHANGED: [KvStatus.FAILED_PRECONDITION, 'the regions have not changed'],
  REGION_NOT_MOVED: [KvStatus.FAILED_PRECONDITION, 'the region cannot be moved'],
  /** Regions tell these three to brokers, which then try again. */
  WRONG_REGION: [KvStatus.UNAVAILABLE, 'these keys belong to another region'],
  LOCKED: [KvStatus.UNAVAILABLE, 'a transaction has locked these keys'],
  ABORTED: [KvStatus.UNAVAILABLE, 'the attempt was aborted'],
  UNKNOWN_METHOD: [KvStatus.UNIMPLEMENTED, 'unknown method'],
  UNKNOWN_SERVICE: [KvStatus.NOT_FOUND, 'unknown service'],
  LOCK_LOST: [KvStatus.UNKNOWN, 'mutex: session is expired'],
  NOT_LEADER: [KvStatus.UNKNOWN, 'election: not leader'],
  NOBODY_LEADS: [KvStatus.UNKNOWN, 'election: no leader'],
  LEADER_MISSING: [KvStatus.UNKNOWN, '"leader" field must be provided'],
} as const satisfies Record<string, readonly [code: number, text: string]>

/** The names of the key-value store's errors, such as `LEASE_NOT_FOUND`. */
export type KvErrorName = keyof typeof errors

/**
 * An error from the key-value store, with the same status code and message as in etcd.
 *
 * @example
 * ```ts
 * import { createBroker, KvError } from 'loggerhead'
 *
 * await using broker = await createBroker()
 * try {
 *   await broker.kv.get('config', { revision: 1_000 })
 * } catch (error) {
 *   if (!(error instanceof KvError && error.error === 'FUTURE_REVISION')) throw error
 * }
 * ```
 */
export class KvError extends Error {
  override name = 'KvError'
  readonly error: KvErrorName
  /** The gRPC status code. */
  readonly code: number
  readonly detail: string | undefined

  constructor(error: KvErrorName, detail?: string) {
    const [code, text] = errors[error]
    super(detail === undefined ? text : `${text}: ${detail}`)
    this.error = error
    this.detail = detail
    this.code = code
  }
}

export function isKvError(error: unknown, ...names: KvErrorName[]): error is KvError {
  return error instanceof KvError && names.includes(error.error)
}

/** Throws if the client of a request has gone, so that no more work is done for it. */
export function requireCaller(caller: { readonly hasGone: boolean } | undefined): void {
  if (caller?.hasGone) throw new KvError('TIMED_OUT')
}
