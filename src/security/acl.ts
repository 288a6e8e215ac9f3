/** The numbers and names with which Kafka's protocol describes access rules (ACLs). */

/** A rule that allows or denies an operation. All codes are those of Kafka's protocol. */
export interface Acl {
  readonly resourceType: number
  readonly resourceName: string
  readonly patternType: number
  /** The user, as `User:NAME`. `User:*` means everyone. */
  readonly principal: string
  /** The address of the client, or a range such as `10.0.0.0/8`. `*` means any. */
  readonly host: string
  readonly operation: number
  readonly permission: number
}

export const ResourceType = {
  ANY: 1,
  TOPIC: 2,
  GROUP: 3,
  CLUSTER: 4,
  TRANSACTIONAL_ID: 5,
  DELEGATION_TOKEN: 6,
  USER: 7,
} as const

export const PatternType = { ANY: 1, MATCH: 2, LITERAL: 3, PREFIXED: 4 } as const

export const AclPermission = { ANY: 1, DENY: 2, ALLOW: 3 } as const

/** Each code is also the position of the operation's bit in `authorizedOperations`. */
export const AclOperation = {
  ANY: 1,
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
  CREATE_TOKENS: 13,
  DESCRIBE_TOKENS: 14,
  TWO_PHASE_COMMIT: 15,
} as const

/** The name of the only resource of type `CLUSTER`. */
export const CLUSTER_NAME = 'kafka-cluster'

/** Returns the name of a code in one of the tables above, or `UNKNOWN`. */
export function aclCodeName(table: Readonly<Record<string, number>>, code: number): string {
  return Object.keys(table).find(name => table[name] === code) ?? 'UNKNOWN'
}

/** Adds the type of a principal if it is missing. The name in a certificate can contain a colon itself. */
export function principalNamed(text: string): string {
  return /^[A-Za-z]+:/.test(text) ? text : `User:${text}`
}

/** Describes a rule for people, such as `ALLOW User:ann READ on TOPIC orders`. */
export function aclText(acl: Acl): string {
  const { principal, host, resourceName, patternType } = acl
  const from = host === '*' ? '' : ` from ${host}`
  const name = patternType === PatternType.PREFIXED ? `${resourceName}… (prefix)` : resourceName
  const what = `${aclCodeName(AclOperation, acl.operation)} on ${aclCodeName(ResourceType, acl.resourceType)} ${name}`
  return `${aclCodeName(AclPermission, acl.permission)} ${principal}${from} ${what}`
}
