/**
 * Creates the users in `loggerhead.users` when a cluster starts for the first time. Later starts ignore the
 * setting, so that a deleted user does not return.
 *
 * Invariant: the controller creates all users in one batch, and only if no password was ever stored. So a
 * broker that lags or retries cannot undo a client's change.
 */

import type { Random } from '../../base/random.ts'
import {
  type CredentialUpsertion,
  upsertCredentials,
} from '../../cluster/controller/credential-alteration.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { peerMethod, schemaCodec } from '../../protocol/peer-method.ts'
import { ScramMechanism, saltPassword } from '../../security/credentials.ts'
import type { Config } from '../../settings/load.ts'
import { type ConfiguredUser, parseUsers } from '../../settings/security/user-list.ts'
import type { BrokerCore } from '../requests/request-context.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

/** Returns whether this call has created the users. */
const bootstrapMethod = peerMethod<{ upsertions: readonly CredentialUpsertion[] }, boolean>(
  'users.bootstrap',
  {
    input: schemaCodec({ upsertions: AlterUserScramCredentials.request.fields.upsertions }),
    idempotency: 'idempotent',
  },
)
/** Nobody can log in without the users, so this waits out elections, and the controller's own start. */
const CALL_OPTIONS = { timeoutMs: 10_000, searchMs: 30_000 }

/** Returns the names and passwords in the settings. */
export function bootstrapUsersOf(config: Config): readonly ConfiguredUser[] {
  return parseUsers(config.value('loggerhead.users') ?? '') ?? []
}

export async function createBootstrapUsers(broker: BrokerCore): Promise<void> {
  const { config, cluster, logger, random } = broker
  const { metadata, leaders, admin } = cluster
  leaders.handleAsController(bootstrapMethod, ({ upsertions }) =>
    admin.changeAccess(() => ({
      changes: metadata.credentials.hasBeenUsed
        ? []
        : upsertCredentials(metadata.credentials, upsertions, random),
      result: !metadata.credentials.hasBeenUsed,
    })),
  )
  const users = bootstrapUsersOf(config)
  if (users.length === 0 || metadata.credentials.hasBeenUsed) return
  const salted = Object.values(ScramMechanism).flatMap(mechanism =>
    users.map(user => upsertionOf(user, mechanism, random)),
  )
  try {
    const upsertions = await Promise.all(salted)
    if (await leaders.callController(bootstrapMethod, { upsertions }, CALL_OPTIONS))
      logger.info({ event: 'first-users', users: users.map(([name]) => name) }, 'created the first users')
  } catch (error) {
    const { errorMessage } = wireErrorOf(error, broker)
    logger.error(
      { event: 'first-users', error: errorMessage },
      'the users in loggerhead.users were not created',
    )
  }
}

export async function upsertionOf([name, password]: ConfiguredUser, mechanism: number, random: Random) {
  return { name, mechanism, ...(await saltPassword(mechanism, password, random)) }
}
