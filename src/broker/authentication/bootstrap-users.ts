/**
 * Creates the users in `loggerhead.users` when a cluster starts for the first time. Later starts only compare
 * the passwords, so that a deleted user does not return. The same goes for the users and ACLs that a file
 * declares, which also require that the cluster has no ACL and no topic.
 *
 * Invariant: the controller creates all of them in one batch, and only if no password was ever stored. So a
 * crash leaves all or none, and a broker that lags, retries or has lost its disk cannot undo a change.
 */

import type { Random } from '../../base/random.ts'
import { planAclCreation } from '../../cluster/controller/acl-alteration.ts'
import {
  type CredentialUpsertion,
  newDecoySecret,
  upsertCredentials,
} from '../../cluster/controller/credential-alteration.ts'
import type { MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { peerMethod, schemaCodec } from '../../protocol/peer-method.ts'
import { arrayOf, int8, string } from '../../protocol/schema.ts'
import { type Acl, aclText } from '../../security/acl.ts'
import { isPasswordOf, ScramMechanism, saltPassword } from '../../security/credentials.ts'
import { hasSasl } from '../../settings/listeners.ts'
import type { Config } from '../../settings/load.ts'
import { offeredMechanisms } from '../../settings/login-settings.ts'
import { type ConfiguredUser, parseUsers } from '../../settings/security/user-list.ts'
import type { BrokerCore } from '../requests/request-context.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

/** The users and ACLs of a file for `apply`. */
export interface DeclaredAccess {
  /** The users whose passwords can be read. */
  readonly knownUsers: readonly ConfiguredUser[]
  /** Only called in a new cluster, so later starts need no passwords. If it throws, the start fails. */
  readAccess(): { readonly users: readonly ConfiguredUser[]; readonly acls: readonly Acl[] }
}

interface BootstrapRequest {
  readonly upsertions: readonly CredentialUpsertion[]
  readonly declaredUpsertions: readonly CredentialUpsertion[]
  readonly acls: readonly Acl[]
}

const { upsertions: upsertionsField } = AlterUserScramCredentials.request.fields
const aclField = {
  resourceType: int8,
  resourceName: string,
  patternType: int8,
  principal: string,
  host: string,
  operation: int8,
  permission: int8,
}

/** Returns what this call has created. */
const bootstrapMethod = peerMethod<BootstrapRequest, 'nothing' | 'configured' | 'all'>('users.bootstrap', {
  input: schemaCodec({
    upsertions: upsertionsField,
    declaredUpsertions: upsertionsField,
    acls: arrayOf(aclField),
  }),
  idempotency: 'idempotent',
})
/** Nobody can log in without the users, so this waits out elections, and the controller's own start. */
const CALL_OPTIONS = { timeoutMs: 10_000, searchMs: 30_000 }

/** Returns the names and passwords in the settings. */
export function bootstrapUsersOf(config: Config): readonly ConfiguredUser[] {
  return parseUsers(config.value('loggerhead.users') ?? '') ?? []
}

export async function createBootstrapUsers(broker: BrokerCore, declared?: DeclaredAccess): Promise<void> {
  const { config, cluster, logger, random } = broker
  const { metadata, leaders, admin } = cluster
  leaders.handleAsController(bootstrapMethod, request =>
    admin.changeAccess(() => planBootstrap(metadata, request, random)),
  )
  const configured = bootstrapUsersOf(config)
  if (metadata.credentials.hasBeenUsed)
    return warnOfOtherPasswords(broker, new Map([...(declared?.knownUsers ?? []), ...configured]))
  const { users = [], acls = [] } = (isNewCluster(metadata) && declared?.readAccess()) || {}
  const others = users.filter(([name]) => !configured.some(([one]) => one === name))
  if (configured.length + others.length === 0) warnOfMissingUsers(broker)
  if (configured.length + others.length + acls.length === 0) return
  const salt = (list: readonly ConfiguredUser[]) =>
    Promise.all(
      Object.values(ScramMechanism).flatMap(mechanism =>
        list.map(user => upsertionOf(user, mechanism, random)),
      ),
    )
  try {
    const request = { upsertions: await salt(configured), declaredUpsertions: await salt(others), acls }
    const created = await leaders.callController(bootstrapMethod, request, CALL_OPTIONS)
    if (created === 'nothing') return
    const names = [...configured, ...(created === 'all' ? others : [])].map(([name]) => name)
    if (names.length > 0) logger.info({ event: 'first-users', users: names }, 'created the initial users')
    for (const acl of created === 'all' ? acls : [])
      logger.info({ event: 'apply', action: 'create-acl' }, `applied: create ACL ${aclText(acl)}`)
  } catch (error) {
    // If the broker went on and created topics, the cluster would no longer be new at the next start.
    if (others.length + acls.length > 0) throw error
    const { errorMessage } = wireErrorOf(error, broker)
    logger.error(
      { event: 'first-users', error: errorMessage },
      'could not create the users in loggerhead.users',
    )
  }
}

/**
 * A start cannot tell a new password from an outdated setting. If it replaced the stored one, a restart could
 * bring back a password that was changed because it had leaked.
 */
async function warnOfOtherPasswords({ cluster, logger }: BrokerCore, wanted: ReadonlyMap<string, string>) {
  const differing = Array.from(wanted, async ([user, password]) => {
    const stored = [...(cluster.metadata.credentials.credentialsOf(user) ?? [])]
    const fits = await Promise.all(stored.map(([mechanism, one]) => isPasswordOf(one, mechanism, password)))
    return fits.includes(false) ? [user] : []
  })
  const users = (await Promise.all(differing)).flat()
  if (users.length === 0) return
  logger.warn(
    { event: 'first-users', users },
    `the stored passwords of ${users.join(', ')} differ from the configured ones, and remain valid: to replace them, run loggerhead apply --yes or loggerhead user create NAME --replace`,
  )
}

/** Warns of the listeners whose clients need a stored password, although there is none. */
function warnOfMissingUsers({ config, logger }: BrokerCore): void {
  const hasOtherUsers = (listener: string, mechanism: string) =>
    mechanism === 'OAUTHBEARER' ||
    (mechanism === 'PLAIN' && config.valueFor(listener, 'sasl.jaas.config', mechanism))
  const listeners = config.listeners
    .filter(one => hasSasl(one) && !offeredMechanisms(one.name, config).some(m => hasOtherUsers(one.name, m)))
    .map(({ name }) => name)
  if (listeners.length === 0) return
  logger.warn(
    { event: 'no-users', listeners },
    'no client can authenticate on these listeners, because no user exists yet and there is no default user: set LOGGERHEAD_USERS=NAME:PASSWORD',
  )
}

function isNewCluster({ credentials, acls, partitionCount }: MetadataImage): boolean {
  return !credentials.hasBeenUsed && acls.count === 0 && partitionCount === 0
}

function planBootstrap(metadata: MetadataImage, request: BootstrapRequest, random: Random) {
  const { credentials } = metadata
  if (credentials.hasBeenUsed) return { changes: [], result: 'nothing' as const }
  if (!isNewCluster(metadata))
    return {
      changes: upsertCredentials(credentials, request.upsertions, random),
      result: 'configured' as const,
    }
  const rules = planAclCreation(metadata.acls, request.acls)
  const error = rules.result.find(Boolean)
  if (error) throw error
  const users = upsertCredentials(credentials, [...request.upsertions, ...request.declaredUpsertions], random)
  // This secret comes with the first password, and stays. Without it, deleted ACLs could make a cluster new.
  const secret = users.length === 0 ? [newDecoySecret(random)] : []
  return { changes: [...secret, ...users, ...rules.changes], result: 'all' as const }
}

export async function upsertionOf([name, password]: ConfiguredUser, mechanism: number, random: Random) {
  return { name, mechanism, ...(await saltPassword(mechanism, password, random)) }
}
