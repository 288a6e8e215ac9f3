/**
 * Creates the users in `loggerhead.users` when a cluster starts for the first time. Later starts ignore the
 * setting, so that a deleted user does not return.
 */

import {
  alterCredentials,
  type CredentialAlterations,
} from '../../cluster/controller/credential-alteration.ts'
import { retryAtLeader } from '../../cluster/leader-router.ts'
import { ErrorCode, errorName, KafkaError } from '../../protocol/errors.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import type { DecodedResponseOf } from '../../protocol/schema.ts'
import { type Credentials, isPasswordOf, ScramMechanism, saltPassword } from '../../security/credentials.ts'
import type { Config } from '../../settings/load.ts'
import { type ConfiguredUser, parseUsers } from '../../settings/security/user-list.ts'
import { askController } from '../requests/forward.ts'
import type { BrokerCore } from '../requests/request-context.ts'
import { INTERNAL_PRINCIPAL } from '../requests/request-sender.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

/** Once any password is stored, no later start makes up for a failure. So this waits out an election. */
const RETRIES = {
  subject: 'the metadata',
  idempotency: 'idempotent',
  searchesAfterFailure: true,
  backoff: { minMs: 100, maxMs: 1_000 },
} as const

/** Returns the names and passwords in the settings. */
export function bootstrapUsersOf(config: Config): readonly ConfiguredUser[] {
  return parseUsers(config.value('loggerhead.users') ?? '') ?? []
}

export async function createBootstrapUsers(broker: BrokerCore): Promise<void> {
  const { config, cluster, clock, logger } = broker
  const { credentials } = cluster.metadata
  const users = bootstrapUsersOf(config)
  if (users.length === 0 || credentials.hasBeenUsed) return
  let hasFailed = false
  try {
    for (const mechanism of Object.values(ScramMechanism))
      await retryAtLeader(clock, RETRIES, async () => {
        // During the wait, another broker may have created the users, and a client may have changed them.
        if (hasFailed) await cluster.metadataReadIndex()
        const due = hasFailed && credentials.hasBeenUsed ? await halfCreatedUsers(credentials, users) : users
        const missing = due.filter(([name]) => !credentials.credentialsOf(name)?.has(mechanism))
        try {
          if (missing.length > 0) await setPasswords(broker, mechanism, missing)
        } catch (error) {
          hasFailed = true
          throw error
        }
      })
    logger.info({ event: 'first-users', users: users.map(([name]) => name) }, 'created the first users')
  } catch (error) {
    const { errorMessage } = wireErrorOf(error, broker)
    logger.error(
      { event: 'first-users', error: errorMessage },
      'the users in loggerhead.users were not created',
    )
  }
}

/** Returns the users who have only their first credential, with the configured password. */
async function halfCreatedUsers(credentials: Credentials, users: readonly ConfiguredUser[]) {
  const halfCreated: ConfiguredUser[] = []
  for (const [name, password] of users) {
    const stored = credentials.credentialsOf(name)
    const first = stored?.size === 1 && stored.get(ScramMechanism.SHA_256)
    if (first && (await isPasswordOf(first, ScramMechanism.SHA_256, password)))
      halfCreated.push([name, password])
  }
  return halfCreated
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
    const api = AlterUserScramCredentials
    const response = await askController(broker, api, 0, INTERNAL_PRINCIPAL, null, { ...request })
    for (const { errorCode, errorMessage } of (response as DecodedResponseOf<typeof api>).results)
      if (errorCode !== ErrorCode.NONE)
        throw new KafkaError(errorName(errorCode) ?? 'UNKNOWN_SERVER_ERROR', errorMessage ?? undefined)
    return
  }
  const altered = await cluster.admin.changeAccess(() =>
    alterCredentials(cluster.metadata.credentials, request, random),
  )
  for (const { error } of altered) if (error) throw error
}
