/**
 * Creates, deletes and finds the access keys of the S3 API; see `security/access-keys`.
 *
 * Invariants:
 * - A client that may not alter the cluster sees and deletes only its own keys. It creates one only if the
 *   cluster stores its password, because only then can an administrator delete it, and its keys with it.
 * - A secret leaves the broker once, in the response that creates its key.
 */

import { KafkaError } from '../../protocol/errors.ts'
import { type AccessKey, secretOfKey } from '../../security/access-keys.ts'
import { AclOperation } from '../../security/acl.ts'
import { SERVICE_LISTENER } from '../../settings/listeners.ts'
import { mayAlterCluster, requireClusterRight } from '../requests/access.ts'
import type { BrokerCore, RequestContext } from '../requests/request-context.ts'
import { admissionPolicyOf } from './admission.ts'
import type { Users } from './users.ts'

type BrokerWithUsers = BrokerCore & { readonly users: Users }

type Caller = Pick<RequestContext<BrokerWithUsers>, 'broker' | 'session'>

const KEYS_MAX = 10_000
/** One user must not take all of them. */
const USER_KEYS_MAX = 100
const NAME_LENGTH_MAX = 1_024
const SETTING = 'delegation.token.secret.key'
const NO_SECRET = `access keys require a secret when authentication or ACLs are enabled: set ${SETTING} on all nodes`
const NO_KEY = 'the access key does not exist, or this user may not delete it'

export function findAccessKey(broker: BrokerWithUsers, accessKeyId: string) {
  const key = broker.cluster.metadata.accessKeys.get(accessKeyId)
  if (!key || (key.isJaasUser && !broker.users.hasJaasUser(key.user))) return undefined
  const secret = secretOf(broker, accessKeyId, key)
  return secret ? { user: key.user, secret } : undefined
}

/** Returns whether the client may create a key for a user. Only then is its request passed on. */
export function mayCreateKey(caller: Caller, user: string): boolean {
  const { broker, session } = caller
  if (!mayUseKeys(caller)) return false
  const isOwn = user === session.user && broker.cluster.metadata.credentials.credentialsOf(user) !== undefined
  return isOwn || mayAlterCluster(caller)
}

export async function issueAccessKey(caller: Caller, user: string, isJaasUser: boolean) {
  const { cluster, config, clock, random } = caller.broker
  const { accessKeys } = cluster.metadata
  const id = `LH${random.bytes(9).toString('hex').toUpperCase()}`
  const key = {
    user,
    isJaasUser,
    createdAt: clock.wall(),
    seed: config.value(SETTING) ? null : random.bytes(32),
  }
  const secret = secretOf(caller.broker, id, key)
  if (!mayUseKeys(caller)) throw new KafkaError('DELEGATION_TOKEN_REQUEST_NOT_ALLOWED')
  const requireRight = () => mayCreateKey(caller, user) || requireClusterRight(caller, AclOperation.ALTER)
  requireRight()
  if (user.length > NAME_LENGTH_MAX) throw new KafkaError('INVALID_REQUEST')
  if (!secret) throw new KafkaError('DELEGATION_TOKEN_AUTH_DISABLED', NO_SECRET)
  await cluster.admin.changeAccess(() => {
    // The user may have been deleted while this change has waited for its turn.
    if (cluster.metadata.credentials.isRevoked(caller.session))
      throw new KafkaError('CLUSTER_AUTHORIZATION_FAILED')
    requireRight()
    const own = [...accessKeys.values()].filter(other => other.user === user)
    if (accessKeys.size >= KEYS_MAX || own.length >= USER_KEYS_MAX)
      throw new KafkaError(
        'POLICY_VIOLATION',
        'the user or the cluster has too many access keys: delete some',
      )
    return { changes: [{ type: 'accessKey', accessKeyId: id, value: key }], result: undefined }
  })
  log(caller, 'an access key was created', id, key)
  if (key.seed)
    caller.broker.logger.limited(
      'access-key-seed',
      { event: 'access-key-in-metadata', accessKeyId: id },
      `a backup would reveal the secret of this access key: to prevent that, set ${SETTING} on all nodes and replace the key`,
    )
  return { accessKeyId: id, secretAccessKey: secret, user }
}

export function mayDeleteKey(caller: Caller, accessKeyId: string): boolean {
  const isOwn = caller.broker.cluster.metadata.accessKeys.get(accessKeyId)?.user === caller.session.user
  return mayUseKeys(caller) && (isOwn || mayAlterCluster(caller))
}

export async function revokeAccessKey(caller: Caller, accessKeyId: string): Promise<void> {
  const { admin, metadata } = caller.broker.cluster
  if (!mayDeleteKey(caller, accessKeyId)) throw new KafkaError('DELEGATION_TOKEN_NOT_FOUND', NO_KEY)
  const key = await admin.changeAccess(() => {
    const result = metadata.accessKeys.get(accessKeyId)
    if (!result) throw new KafkaError('DELEGATION_TOKEN_NOT_FOUND', NO_KEY)
    return { changes: [{ type: 'accessKey', accessKeyId, value: null }], result }
  })
  log(caller, 'an access key was deleted', accessKeyId, key)
}

/** A stolen token, which expires, must not become a key, which does not. A service may have taken one too. */
export function mayUseKeys({ session }: Caller): boolean {
  return !session.login?.isByToken && session.listenerName !== SERVICE_LISTENER
}

function secretOf(broker: BrokerWithUsers, accessKeyId: string, { seed }: AccessKey): string | undefined {
  if (seed) return admissionPolicyOf(broker).isProtected ? undefined : secretOfKey(accessKeyId, seed)
  const master = broker.config.value(SETTING)
  return master ? secretOfKey(accessKeyId, Buffer.from(master)) : undefined
}

function log({ broker, session }: Caller, text: string, accessKeyId: string, { user }: AccessKey): void {
  broker.logger.info({ event: 'access-key-changed', accessKeyId, user, by: session.user }, text)
}
