/**
 * Decides which access rules a CreateAcls or DeleteAcls request adds and removes, without side effects.
 *
 * Error codes and texts are Kafka's.
 */
import { ipPrefixOf } from '../../base/ip-address.ts'
import { KafkaError } from '../../protocol/errors.ts'
import {
  type Acl,
  AclOperation,
  AclPermission,
  aclCodeName,
  CLUSTER_NAME,
  PatternType,
  ResourceType,
} from '../../security/acl.ts'
import { type AclFilter, matchesAcl } from '../../security/acl-filter.ts'
import { type Acls, aclBytes, aclKey } from '../../security/acls.ts'
import type { AccessChange } from '../metadata/access-records.ts'

type AclChange = Extract<AccessChange, { type: 'acl' }>

/** Maximum number of access rules. */
export const ACLS_MAX = 10_000
/** Maximum size of the name, the principal and the address of a rule together. */
const ACL_BYTES_MAX = 2_000
/** Maximum size of all rules. One request can remove them all, and its records are one batch. */
const ALL_BYTES_MAX = 2_000_000
/** Maximum number of filters in one request. */
const FILTERS_MAX = 1_000
/** Maximum number of times that one request may compare a filter with a rule. */
const COMPARISONS_MAX = 1_000_000
/** Finding that an earlier filter has removed a rule takes as long as this many comparisons. */
const COMPARISONS_PER_REPEAT = 5
/** Each filter returns all rules that it matches, until the response has this many repetitions. */
const REPEATS_MAX = 1_000

/**
 * Returns the metadata changes, and the error for each rule, if there is one. Throws if the request alone has
 * more rules than there can be. The other brokers would take the controller for lost while it compares them.
 */
export function planAclCreation(
  acls: Acls,
  wanted: readonly Acl[],
): { changes: AclChange[]; result: (KafkaError | undefined)[] } {
  const wantedBytes = wanted.reduce((bytes, acl) => bytes + aclBytes(acl), 0)
  if (wanted.length > ACLS_MAX || wantedBytes > ALL_BYTES_MAX)
    throw new KafkaError(
      'POLICY_VIOLATION',
      `a request can add at most ${ACLS_MAX} ACLs and ${ALL_BYTES_MAX} bytes in total`,
    )
  const added = new Map<string, Acl>()
  let bytes = acls.bytes
  const result = wanted.map(acl => {
    const error = validateAcl(acl)
    const key = aclKey(acl)
    if (error || acls.has(key) || added.has(key)) return error
    if (acls.count + added.size >= ACLS_MAX)
      return new KafkaError('POLICY_VIOLATION', `the limit of ${ACLS_MAX} ACLs has been reached`)
    if (bytes + aclBytes(acl) > ALL_BYTES_MAX)
      return new KafkaError('POLICY_VIOLATION', `ACLs are limited to ${ALL_BYTES_MAX} bytes in total`)
    bytes += aclBytes(acl)
    added.set(key, acl)
    return undefined
  })
  const changes = Array.from(added.values(), acl => ({ type: 'acl' as const, acl, isRemoved: false }))
  return { changes, result }
}

export interface DeletedAcls {
  readonly error?: KafkaError
  /** The rules that the filter has selected. */
  readonly acls: readonly Acl[]
}

/** Returns the metadata changes, and for each filter the rules that it removes. */
export function planAclDeletion(
  acls: Acls,
  filters: readonly AclFilter[],
): { changes: AclChange[]; result: DeletedAcls[] } {
  if (filters.length > FILTERS_MAX)
    throw new KafkaError('INVALID_REQUEST', `a request can contain at most ${FILTERS_MAX} filters`)
  const { all } = acls
  const byName = Map.groupBy(all, ({ resourceName }) => resourceName)
  const byPrincipal = Map.groupBy(all, ({ principal }) => principal)
  /** Returns the rules that a filter might select. */
  const candidatesFor = ({ resourceName, patternType, principal }: AclFilter): readonly Acl[] => {
    if (resourceName !== null && patternType !== PatternType.MATCH) return byName.get(resourceName) ?? []
    return principal === null ? all : (byPrincipal.get(principal) ?? [])
  }
  const left = new Set(all)
  const changes: AclChange[] = []
  let comparisons = 0
  let repeats = 0
  const result = filters.map(filter => {
    const error = validateAclFilter(filter)
    if (error) return { error, acls: [] }
    const candidates = candidatesFor(filter)
    comparisons += candidates.length
    if (comparisons + COMPARISONS_PER_REPEAT * repeats > COMPARISONS_MAX)
      throw new KafkaError('INVALID_REQUEST', 'the filters match too many ACLs: send fewer in each request')
    const selected = candidates.filter(
      acl => matchesAcl(filter, acl) && (left.has(acl) || repeats++ < REPEATS_MAX),
    )
    for (const acl of selected) {
      if (left.delete(acl)) changes.push({ type: 'acl', acl, isRemoved: true })
    }
    return { acls: selected }
  })
  return { changes, result }
}

/** Returns the error for a rule that cannot be added. */
export function validateAcl(acl: Acl): KafkaError | undefined {
  const { resourceType, resourceName, patternType, principal, host, operation, permission } = acl
  if (resourceType === ResourceType.CLUSTER && resourceName !== CLUSTER_NAME)
    return refusal(`The only valid name for the CLUSTER resource is ${CLUSTER_NAME}`)
  if (resourceName === '') return refusal('Invalid empty resource name')
  const codes = [
    ['resourceType', aclCodeName(ResourceType, resourceType)],
    ['patternType', aclCodeName(PatternType, patternType)],
    ['operation', aclCodeName(AclOperation, operation)],
    ['permissionType', aclCodeName(AclPermission, permission)],
  ] as const
  const general = codes.find(([, name]) => ['UNKNOWN', 'ANY', 'MATCH'].includes(name))
  if (general) return refusal(`Invalid ${general.join(' ')}`)
  if (!principal.includes(':'))
    return refusal(
      `Could not parse principal from \`${principal}\` (no colon is present separating the principal type from the principal name)`,
    )
  if (aclBytes(acl) > ACL_BYTES_MAX) return refusal(`an ACL is limited to ${ACL_BYTES_MAX} bytes`)
  if (host === '') return refusal('Host pattern cannot be null or empty')
  if (host.includes('/') && ipPrefixOf(host) === undefined) return refusal(`Invalid CIDR notation '${host}'`)
  return undefined
}

/** Returns the error for a filter with codes that do not exist. */
function validateAclFilter(filter: AclFilter): KafkaError | undefined {
  const { resourceType, patternType, operation, permission } = filter
  const pattern = [aclCodeName(ResourceType, resourceType), aclCodeName(PatternType, patternType)]
  if (pattern.includes('UNKNOWN')) return refusal('Unknown patternFilter.')
  const entry = [aclCodeName(AclOperation, operation), aclCodeName(AclPermission, permission)]
  return entry.includes('UNKNOWN') ? refusal('Unknown entryFilter.') : undefined
}

function refusal(text: string): KafkaError {
  return new KafkaError('INVALID_REQUEST', text)
}
