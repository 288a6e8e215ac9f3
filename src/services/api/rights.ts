/** Names the rights that the routes of a JSON API demand, and words the refusal. */
import { assert } from '../../base/assert.ts'
import { AclOperation, aclCodeName, CLUSTER_NAME, ResourceType } from '../../security/acl.ts'
import type { Principal } from '../../security/authorizer.ts'
import type { RequiredRight, ServiceHost } from '../service.ts'
import { type ApiFailure, apiError } from './failure.ts'
import type { RouteRight } from './route.ts'

interface Asker {
  readonly host: Pick<ServiceHost, 'auth'>
  readonly principal: Principal
}

export function onCluster(operation: number = AclOperation.DESCRIBE): RequiredRight {
  return { operation, resource: { type: ResourceType.CLUSTER, name: CLUSTER_NAME } }
}

export function onTopic(name: string, operation: number = AclOperation.DESCRIBE): RequiredRight {
  return { operation, resource: { type: ResourceType.TOPIC, name } }
}

/** A right to the contents of a blob log, such as a volume, through its service. */
export function onBlobLog(topic: string, operation: number): RequiredRight {
  return { ...onTopic(topic, operation), isOnBlobLog: true }
}

export function onGroup(name: string, operation: number = AclOperation.DESCRIBE): RequiredRight {
  return { operation, resource: { type: ResourceType.GROUP, name } }
}

/** Returns the failure for a user who lacks a right, and records the refusal. */
export function accessDeniedOf(right: RequiredRight, { host, principal }: Asker): ApiFailure | undefined {
  if (host.auth.authorize(principal, right)) return undefined
  const error = `${aclCodeName(ResourceType, right.resource.type)}_AUTHORIZATION_FAILED`
  return { error, message: accessDeniedTextOf(right, principal) }
}

/** Returns the sentence that says which right a user lacks. */
export function accessDeniedTextOf({ operation, resource }: RequiredRight, { user }: Principal): string {
  const type = aclCodeName(ResourceType, resource.type)
  const what = type === 'CLUSTER' ? 'the cluster' : `the ${type.toLowerCase()} ${resource.name}`
  return `the user ${user} needs the permission ${aclCodeName(AclOperation, operation)} on ${what}`
}

/** Throws a refusal with status 403 that names the first right which a user lacks. */
export function requireRights(rights: readonly RequiredRight[], asker: Asker): void {
  for (const right of rights) {
    const lack = accessDeniedOf(right, asker)
    if (lack) throw apiError(403, lack.error, lack.message)
  }
}

/** Throws unless an authenticated caller has the permission that a route declares. */
export function requireRouteRight<Input>(
  right: RouteRight<Input>,
  asker: Asker,
  input: Input,
  body?: unknown,
): void {
  assert(right !== undefined, 'a route must declare its permission')
  if (typeof right === 'function') requireRights(right(input, body), asker)
}
