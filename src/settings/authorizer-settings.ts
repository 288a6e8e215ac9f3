/** Defines the settings for access rules. `authorizer.class.name` switches the rules on. */
import { boolean, string } from './setting.ts'

export const STANDARD_AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'

const authorizerClass = {
  test: new RegExp(`^(?:${STANDARD_AUTHORIZER.replaceAll('.', '\\.')})?$`),
  allowed: `${STANDARD_AUTHORIZER} (Loggerhead does not run Java classes), or empty to disable ACLs`,
}

const principals = {
  test: /^(?:[^:;]+:[^;]+(?:;|$))*$/,
  allowed: 'one or more User:NAME entries, separated by semicolons',
}

export const authorizerSettings = {
  'allow.everyone.if.no.acl.found': boolean(false, {
    mustAgree: true,
    doc: 'Whether a resource that no ACL matches is open to all users.',
  }),
  'authorizer.class.name': string('', {
    pattern: authorizerClass,
    mustAgree: true,
    doc: `Set to ${STANDARD_AUTHORIZER} to enforce ACLs. If empty, every client is allowed to do everything.`,
  }),
  'super.users': string('', {
    pattern: principals,
    mustAgree: true,
    doc: 'Users who bypass all ACLs, written as User:NAME;User:NAME.',
  }),
} as const

/**
 * Returns whether a setting belongs to Kafka's authorizer, and not to its broker. DescribeConfigs lists such
 * a setting only if it is set.
 */
export function isOnlyForAuthorizer(name: string): boolean {
  return name in authorizerSettings && name !== 'authorizer.class.name'
}
