/**
 * Creates the users in `loggerhead.users` when a cluster starts for the first time. Later starts ignore the
 * setting, so that a deleted user does not return.
 */

import {
  alterCredentials,
  type CredentialAlterations,
} from '../../cluster/controller/credential-alteration.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { ScramMechanism, saltPassword } from '../../security/credentials.ts'
import type { Config } from '../../settings/load.ts'
import { type ConfiguredUser, parseUsers } from '../../settings/security/user-list.ts'
import { askController } from '../requests/forward.ts'
import type { BrokerCore } from '../requests/request-context.ts'
import { INTERNAL_PRINCIPAL } from '../requests/request-sender.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

/** Returns the names and passwords in the settings. */
export function bootstrapUsersOf(config: Config): readonly ConfiguredUser[] {
  return parseUsers(config.value('loggerhead.users') ?? '') ?? []
}

export async function createBootstrapUsers(broker: BrokerCore): Promise<void> {
  const { config, cluster, logger } = broker
  const users = bootstrapUsersOf(config)
  if (users.length === 0 || cluster.metadata.credentials.hasBeenUsed) return
  try {
    for (const mechanism of Object.values(ScramMechanism)) await setPasswords(broker, mechanism, users)
    logger.info({ event: 'first-users', users: users.map(([name]) => name) }, 'created the first users')
  } catch (error) {
    const { errorMessage } = wireErrorOf(error, broker)
    logger.error(
      { event: 'first-users', error: errorMessage },
      'the users in loggerhead.users were not created',
    )
  }
}

/** Sets the passwords of users for one mechanism of SCRAM. */
export async function setPasswords(
  broker: BrokerCore,
  mechanism: number,
  users: readonly ConfiguredUser[],
): Promise<void> {
  const salted = users.map(async ([name, password]) => {
    return { name, mechanism, ...(await saltPassword(mechanism, password, broker.random)) }
  })
  await alter(broker, { deletions: [], upsertions: await Promise.all(salted) })
}

async function alter(broker: BrokerCore, request: CredentialAlterations): Promise<void> {
  const { cluster, random } = broker
  if (!cluster.isController) {
    await askController(broker, AlterUserScramCredentials, 0, INTERNAL_PRINCIPAL, null, { ...request })
    return
  }
  const altered = await cluster.admin.changeAccess(() =>
    alterCredentials(cluster.metadata.credentials, request, random),
  )
  for (const { error } of altered) if (error) throw error
}
