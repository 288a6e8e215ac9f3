/** Creates the authorizer from the broker's settings, and warns if nobody could write the first rule. */

import type { Clock } from '../base/clock.ts'
import type { Logger } from '../base/logger.ts'
import { AclOperation, AclPermission, CLUSTER_NAME, ResourceType } from '../security/acl.ts'
import type { Acls } from '../security/acls.ts'
import { Authorizer } from '../security/authorizer.ts'
import { DenialLog } from '../security/denial-log.ts'
import type { SettingsReader } from '../settings/broker-settings.ts'
import { superUsersOf } from '../settings/security/super-users.ts'

/** Returns undefined if the broker checks no access rules. */
export function openAuthorizer(
  settings: SettingsReader,
  acls: Acls,
  logger: Logger,
  clock: Clock,
): Authorizer | undefined {
  const superUsers = superUsersOf(settings)
  if (settings.value('authorizer.class.name') === '') {
    if (superUsers.size > 0)
      logger.warn(
        { event: 'no-access-rules' },
        'super.users has no effect, because authorization is disabled: set authorizer.class.name',
      )
    return undefined
  }
  const allowsWithoutRules = settings.value('allow.everyone.if.no.acl.found')
  if (superUsers.size === 0 && !allowsWithoutRules && !hasAdministrator(acls))
    logger.warn(
      { event: 'no-administrator' },
      'no user has permission to create ACLs: set super.users=User:NAME and restart',
    )
  return new Authorizer(acls, { superUsers, allowsWithoutRules }, logger, new DenialLog(clock))
}

/** Returns whether a rule may allow somebody to change the rules. */
function hasAdministrator(acls: Acls): boolean {
  const rules = [...(acls.ofAll(ResourceType.CLUSTER)?.find(CLUSTER_NAME) ?? [])]
  return rules.some(
    ({ acl: { operation, permission } }) =>
      permission === AclPermission.ALLOW &&
      (operation === AclOperation.ALTER || operation === AclOperation.ALL),
  )
}
