/** Selects access rules, as DescribeAcls and DeleteAcls do. */
import { type Acl, AclOperation, AclPermission, PatternType, ResourceType } from './acl.ts'
import { WILDCARD } from './acls.ts'

/** A rule in which a null, or the code for any value, matches everything. */
export interface AclFilter {
  readonly resourceType: number
  readonly resourceName: string | null
  /** `MATCH` selects all rules that apply to the resource with this name. */
  readonly patternType: number
  readonly principal: string | null
  readonly host: string | null
  readonly operation: number
  readonly permission: number
}

export function matchesAcl(filter: AclFilter, acl: Acl): boolean {
  const { resourceType, principal, host, operation, permission } = filter
  return (
    (resourceType === ResourceType.ANY || resourceType === acl.resourceType) &&
    (principal === null || principal === acl.principal) &&
    (host === null || host === acl.host) &&
    (operation === AclOperation.ANY || operation === acl.operation) &&
    (permission === AclPermission.ANY || permission === acl.permission) &&
    matchesPattern(filter, acl)
  )
}

function matchesPattern({ patternType, resourceName: name }: AclFilter, acl: Acl): boolean {
  if (patternType !== PatternType.MATCH) {
    const isType = patternType === PatternType.ANY || patternType === acl.patternType
    return isType && (name === null || name === acl.resourceName)
  }
  if (name === null || name === acl.resourceName) return true
  return acl.patternType === PatternType.PREFIXED
    ? name.startsWith(acl.resourceName)
    : acl.resourceName === WILDCARD
}
