/** Lists and changes access rules. */
import type { KafkaError } from '../../protocol/errors.ts'
import { CreateAcls } from '../../protocol/messages/create-acls.ts'
import { DeleteAcls } from '../../protocol/messages/delete-acls.ts'
import { DescribeAcls } from '../../protocol/messages/describe-acls.ts'
import type { Acl } from '../../security/acl.ts'
import type { AclFilter } from '../../security/acl-filter.ts'
import { aclKey } from '../../security/acls.ts'
import { errorOf, requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'

/** Creates rules. Returns the error for each of them, or undefined. */
export async function createAcls(
  client: KafkaClient,
  acls: readonly Acl[],
): Promise<(KafkaError | undefined)[]> {
  const { results } = await client.askController(CreateAcls, {
    creations: acls.map(({ patternType, permission, ...acl }) => ({
      ...acl,
      resourcePatternType: patternType,
      permissionType: permission,
    })),
  })
  return results.map(({ errorCode, errorMessage }) => errorOf(errorCode, errorMessage))
}

/** Returns the rules that match at least one of the filters. */
export async function findAcls(client: KafkaClient, filters: readonly AclFilter[]): Promise<Acl[]> {
  const found = new Map<string, Acl>()
  for (const filter of filters) {
    const { errorCode, errorMessage, resources } = await client.ask(DescribeAcls, requestOf(filter))
    requireSuccess(errorCode, errorMessage)
    for (const { acls, ...resource } of resources) {
      for (const { permissionType, ...rest } of acls) {
        const acl = { ...resource, ...rest, permission: permissionType }
        found.set(aclKey(acl), acl)
      }
    }
  }
  return [...found.values()]
}

/** Deletes the rules that match at least one of the filters, and returns them. */
export async function deleteAcls(client: KafkaClient, filters: readonly AclFilter[]): Promise<Acl[]> {
  const controller = await client.toController()
  const { filterResults } = await controller.request(DeleteAcls, { filters: filters.map(requestOf) })
  const deleted = new Map<string, Acl>()
  for (const { errorCode, errorMessage, matchingAcls } of filterResults) {
    requireSuccess(errorCode, errorMessage)
    for (const { errorCode: code, errorMessage: message, permissionType, ...rest } of matchingAcls) {
      requireSuccess(code, message)
      const acl = { ...rest, permission: permissionType }
      deleted.set(aclKey(acl), acl)
    }
  }
  return [...deleted.values()]
}

function requestOf({ resourceType, resourceName, patternType, principal, host, ...rest }: AclFilter) {
  return {
    resourceTypeFilter: resourceType,
    resourceNameFilter: resourceName,
    patternTypeFilter: patternType,
    principalFilter: principal,
    hostFilter: host,
    operation: rest.operation,
    permissionType: rest.permission,
  }
}
