/**
 * Reads what clients can say beyond etcd's messages, in the headers of a call:
 *
 *     read-level: log | index | lease | local   how a read is made sure of what it sees
 *     max-staleness: 500ms                the read may miss the writes of this time
 *     min-revision: 42                    the read sees this revision, such as that of the client's last write
 *     client-id: 694d9b1b2c3d4e5f         the lease that is the client's session, as etcdctl prints it
 *     sequence: 7                         the number of a write; the same number is carried out once
 */
import type { RpcHeaders } from '../../../base/rpc.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { KvError } from '../../../kv/errors.ts'
import type { WriteSession } from '../../../kv/machine/sessions.ts'
import type { ReadConsistency, ReadLevel } from '../../../kv/replica/read-barrier.ts'

const LEVELS: readonly string[] = ['log', 'index', 'lease', 'local'] satisfies ReadLevel[]

/** Returns how fresh a read has to be. `isSerializable` is what the request says itself. */
export function readConsistencyOf(headers: RpcHeaders, isSerializable: boolean): ReadConsistency {
  const maxStalenessMs = millisecondsOf(headers, 'max-staleness')
  const minRevision = numberOf(headers, 'min-revision')
  const isBounded = maxStalenessMs !== undefined || minRevision !== undefined
  const level = headers('read-level') ?? (isSerializable || isBounded ? 'local' : 'index')
  if (!LEVELS.includes(level))
    throw new KvError('INVALID_HEADER', 'read-level must be log, index, lease or local')
  return { level: level as ReadLevel, maxStalenessMs, minRevision }
}

/** Returns the session in which a write is sent, if the client has one. It belongs to the client's user. */
export async function sessionOf(
  headers: RpcHeaders,
  authorizer: KvAuthorizer,
): Promise<WriteSession | undefined> {
  const client = headers('client-id')
  const sequence = numberOf(headers, 'sequence')
  if (client === undefined && sequence === undefined) return undefined
  const lease = leaseOfHex(client ?? '')
  if (lease === undefined) throw new KvError('INVALID_HEADER', 'client-id must be a lease id in hexadecimal')
  if (sequence === undefined) throw new KvError('INVALID_HEADER', 'sequence is missing')
  // Two larger numbers could be rounded to the same one, and the second write would be skipped.
  if (!Number.isSafeInteger(sequence))
    throw new KvError('INVALID_HEADER', `sequence must not exceed ${Number.MAX_SAFE_INTEGER}`)
  const user = authorizer.isOpenTo(headers) ? undefined : await authorizer.userOf(headers)
  return { lease, sequence, ...(user !== undefined && { user }) }
}

/** Returns the id of a lease. A negative one has a sign, as etcdctl prints it, or is its 64 bits. */
export function leaseOfHex(text: string): bigint | undefined {
  const [, sign, digits] = /^(-?)([\da-f]{1,16})$/i.exec(text) ?? []
  return digits === undefined ? undefined : BigInt.asIntN(64, BigInt(`0x${digits}`) * (sign ? -1n : 1n))
}

function numberOf(headers: RpcHeaders, name: string): number | undefined {
  const text = headers(name)
  if (text === undefined) return undefined
  const value = /^\d{1,19}$/.test(text) ? Number(text) : 0
  if (value < 1) throw new KvError('INVALID_HEADER', `${name} must be a positive integer`)
  return value
}

function millisecondsOf(headers: RpcHeaders, name: string): number | undefined {
  const text = headers(name)
  if (text === undefined) return undefined
  const [, number, unit] = /^(\d+(?:\.\d+)?)(ms|s)$/.exec(text) ?? []
  if (number === undefined)
    throw new KvError('INVALID_HEADER', `${name} must be a duration such as 500ms or 2s`)
  return Number(number) * (unit === 's' ? 1_000 : 1)
}
