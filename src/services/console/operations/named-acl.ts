/** Gives the codes of access rules their names in the API, such as `READ` and `TOPIC`. */
import * as v from 'valibot'
import {
  type Acl,
  AclOperation,
  AclPermission,
  aclCodeName,
  PatternType,
  ResourceType,
} from '../../../security/acl.ts'

/** `ANY` and `MATCH` occur only in filters. With them, one request could delete many rules. */
type NameIn<Table> = Exclude<keyof Table & string, 'ANY' | 'MATCH'>

/** Returns the schema of the names in one of the tables of `security/acl`. */
export function aclNamesSchema<Table extends Record<string, number>>(table: Table) {
  return v.picklist(Object.keys(table).filter(name => name !== 'ANY' && name !== 'MATCH') as NameIn<Table>[])
}

export function nameIn<Table extends Record<string, number>>(table: Table, code: number) {
  return aclCodeName(table, code) as NameIn<Table>
}

export type NamedAcl = ReturnType<typeof namedAclOf>

export function namedAclOf({ principal, host, resourceName: name, ...codes }: Acl) {
  return {
    permission: nameIn(AclPermission, codes.permission),
    principal,
    host,
    operation: nameIn(AclOperation, codes.operation),
    resourceType: nameIn(ResourceType, codes.resourceType),
    patternType: nameIn(PatternType, codes.patternType),
    name,
  }
}

export function aclOf({ principal, host, name: resourceName, ...names }: NamedAcl): Acl {
  return {
    permission: AclPermission[names.permission],
    principal,
    host,
    operation: AclOperation[names.operation],
    resourceType: ResourceType[names.resourceType],
    patternType: PatternType[names.patternType],
    resourceName,
  }
}
