/** Converts the options of `loggerhead acl` to rules, or to filters that select rules. */
import { ipPrefixOf } from '../../../base/ip-address.ts'
import {
  type Acl,
  AclOperation,
  AclPermission,
  aclCodeName,
  CLUSTER_NAME,
  PatternType,
  principalNamed,
  ResourceType,
} from '../../../security/acl.ts'
import type { AclFilter } from '../../../security/acl-filter.ts'
import type { ClusterFlags } from '../../connect/cluster-flags.ts'
import { UsageError } from '../../failure.ts'

export interface AclOptions extends ClusterFlags {
  allowPrincipal: string[]
  denyPrincipal: string[]
  allowHost: string[]
  denyHost: string[]
  operation: string[]
  topic: string[]
  group: string[]
  transactionalId: string[]
  delegationToken: string[]
  userPrincipal: string[]
  cluster?: boolean
  resourcePatternType?: string
}

type Resource = Pick<Acl, 'resourceType' | 'resourceName'>
type Subject = Pick<AclFilter, 'permission' | 'principal' | 'host'>

/** Returns one rule for each combination of a resource, a user with an address, and an operation. */
export function newRulesFrom(options: AclOptions): Acl[] {
  const resources = resourcesFrom(options)
  const operations = operationsFrom(options)
  const subjects = [
    ...subjectsFrom(AclPermission.ALLOW, options.allowPrincipal, options.allowHost),
    ...subjectsFrom(AclPermission.DENY, options.denyPrincipal, options.denyHost),
  ]
  if (resources.length === 0)
    throw new UsageError('acl create requires a resource, such as --topic, --group or --cluster')
  if (operations.length === 0)
    throw new UsageError('acl create requires --operation, such as --operation read')
  if (options.allowPrincipal.length + options.denyPrincipal.length === 0)
    throw new UsageError('acl create requires --allow-principal or --deny-principal, such as User:ann')
  const patternType = patternTypeFrom(options) ?? PatternType.LITERAL
  return resources.flatMap(resource =>
    subjects.flatMap(({ permission, principal, host }) =>
      operations.map(operation => ({
        ...resource,
        ...{
          patternType,
          principal: requireUser(principal),
          host: requireAddress(host),
          operation,
          permission,
        },
      })),
    ),
  )
}

/** Returns filters that select the rules which match all given options. */
export function filtersFrom(options: AclOptions): AclFilter[] {
  const patternType = patternTypeFrom(options) ?? PatternType.ANY
  const allowed = subjectsFrom(AclPermission.ALLOW, options.allowPrincipal, options.allowHost)
  const denied = subjectsFrom(AclPermission.DENY, options.denyPrincipal, options.denyHost)
  const anyResource = { resourceType: ResourceType.ANY, resourceName: null }
  const resources = orAny<Pick<AclFilter, 'resourceType' | 'resourceName'>>(
    resourcesFrom(options),
    anyResource,
  )
  const subjects = orAny([...allowed, ...denied], {
    permission: AclPermission.ANY,
    principal: null,
    host: null,
  })
  return resources.flatMap(resource =>
    subjects.flatMap(subject =>
      orAny(operationsFrom(options), AclOperation.ANY).map(operation => ({
        ...{ patternType, operation },
        ...resource,
        ...subject,
      })),
    ),
  )
}

/** Returns whether the filters select all rules. */
export function selectsAll(filters: readonly AclFilter[]): boolean {
  return filters.some(
    ({ resourceType, patternType, principal, host, operation, permission }) =>
      resourceType === ResourceType.ANY &&
      patternType === PatternType.ANY &&
      principal === null &&
      host === null &&
      operation === AclOperation.ANY &&
      permission === AclPermission.ANY,
  )
}

function orAny<T>(items: readonly T[], any: T): readonly T[] {
  return items.length > 0 ? items : [any]
}

function resourcesFrom(options: AclOptions): Resource[] {
  const { TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID, DELEGATION_TOKEN, USER } = ResourceType
  const named: [resourceType: number, names: readonly string[]][] = [
    [TOPIC, options.topic],
    [GROUP, options.group],
    [CLUSTER, options.cluster ? [CLUSTER_NAME] : []],
    [TRANSACTIONAL_ID, options.transactionalId],
    [DELEGATION_TOKEN, options.delegationToken],
    [USER, options.userPrincipal.map(principalNamed)],
  ]
  return named.flatMap(([resourceType, names]) => names.map(resourceName => ({ resourceType, resourceName })))
}

function subjectsFrom(
  permission: number,
  principals: readonly string[],
  hosts: readonly string[],
): Subject[] {
  if (principals.length + hosts.length === 0) return []
  return orAny<string | null>(principals.map(principalNamed), null).flatMap(principal =>
    orAny<string | null>(hosts, null).map(host => ({ permission, principal, host })),
  )
}

/** Returns the principal of a new rule. It is missing if only the address is given. */
function requireUser(principal: string | null): string {
  if (principal !== null) return principal
  throw new UsageError('--allow-host requires --allow-principal, and --deny-host requires --deny-principal')
}

/** Returns the address of a new rule, which is any address if none is given. */
function requireAddress(host: string | null): string {
  if (host === null || host === '*') return '*'
  if (ipPrefixOf(host) !== undefined) return host
  throw new UsageError(
    `${host}: must be an IP address or a range such as 10.0.0.0/8, because ACLs do not support host names`,
  )
}

function operationsFrom({ operation }: AclOptions): number[] {
  return operation.flatMap(text => text.split(',')).map(text => codeFrom(AclOperation, text, 'operation'))
}

function patternTypeFrom({ resourcePatternType: text }: AclOptions): number | undefined {
  return text === undefined ? undefined : codeFrom(PatternType, text, 'resource-pattern-type')
}

/** Finds a code by its name. Accepts `describe-configs`, `DescribeConfigs` and `DESCRIBE_CONFIGS`. */
function codeFrom(table: Readonly<Record<string, number>>, text: string, option: string): number {
  const plain = (name: string) => name.replaceAll(/[-_]/g, '').toLowerCase()
  const code = Object.entries(table).find(([name]) => plain(name) === plain(text.trim()))?.[1]
  if (code !== undefined) return code
  const names = Object.values(table).map(one => wordFor(table, one))
  throw new UsageError(`--${option} ${text}: must be one of ${names.join(', ')}`)
}

/** Returns the name of a code as users type it, such as `describe-configs`. */
export function wordFor(table: Readonly<Record<string, number>>, code: number): string {
  return aclCodeName(table, code).toLowerCase().replaceAll('_', '-')
}
