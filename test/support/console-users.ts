/** The users of the console's tests, with their rights in words, such as `READ TOPIC orders`. */
import { createAcls } from '../../src/client/admin/acls.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import {
  type Acl,
  CLUSTER_NAME,
  Operation,
  PatternType,
  Permission,
  ResourceType,
} from '../../src/security/acl.ts'

/** An operation and a resource. A name such as `orders*` is a prefix, and `*` alone means every name. */
export type Grant = `${keyof typeof Operation} ${'CLUSTER' | `${keyof typeof ResourceType} ${string}`}`

/** The rights of each user. There is also the super user `admin`. */
export type Users = Readonly<Record<string, readonly Grant[]>>

export const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
} as const

export const passwordOf = (user: string) => `secret of ${user}`

export function passwordsOf(users: Users): Record<string, string> {
  return Object.fromEntries(['admin', ...Object.keys(users)].map(user => [user, passwordOf(user)]))
}

/** Returns the value of the header `Authorization` with which a script logs in. */
export function basicLogin(user: string, password = passwordOf(user)): string {
  return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`
}

export function aclOf(user: string, grant: Grant): Acl {
  const [, operation, type, name = CLUSTER_NAME] = /^(\w+) (\w+)(?: (.*))?$/s.exec(grant)!
  const isPrefix = /.\*$/s.test(name)
  return {
    principal: `User:${user}`,
    host: '*',
    permission: Permission.ALLOW,
    operation: Operation[operation as keyof typeof Operation],
    resourceType: ResourceType[type as keyof typeof ResourceType],
    resourceName: isPrefix ? name.slice(0, -1) : name,
    patternType: isPrefix ? PatternType.PREFIXED : PatternType.LITERAL,
  }
}

export async function grant(client: KafkaClient, users: Users): Promise<void> {
  const acls = Object.entries(users).flatMap(([user, grants]) => grants.map(one => aclOf(user, one)))
  const error = acls.length > 0 && (await createAcls(client, acls)).find(Boolean)
  if (error) throw error
}
