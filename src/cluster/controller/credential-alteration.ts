/**
 * Decides which passwords an AlterUserScramCredentials request changes, without side effects. Error codes and
 * texts are Kafka's.
 */
import type { Random } from '../../base/random.ts'
import { KafkaError } from '../../protocol/errors.ts'
import {
  type Credentials,
  credentialFrom,
  DECOY_SECRET,
  SCRAM_ITERATIONS,
  type ScramCredential,
  ScramMechanism,
  USER_NAME_LENGTH_MAX,
  USERS_MAX,
} from '../../security/credentials.ts'
import type { AccessChange } from '../metadata/access-records.ts'

/** Maximum length of a salt and of a salted password, in bytes. */
const LENGTH_MAX = 255
/** A revoked name is kept for good. It may be the subject of a certificate. */
const REVOKED_MAX = { names: 20_000, nameBytes: 1_024 } as const
const SECRET_BYTES = 32

export interface CredentialDeletion {
  readonly name: string
  readonly mechanism: number
}

/** A new password, which the client has salted and hashed. */
export interface CredentialUpsertion extends CredentialDeletion {
  readonly iterations: number
  readonly salt: Buffer
  readonly saltedPassword: Buffer
  /** The stored key and the server key. A restore sends them, because it has no password. */
  readonly keys?: Buffer | null
}

export interface CredentialAlterations {
  readonly deletions: readonly CredentialDeletion[]
  readonly upsertions: readonly CredentialUpsertion[]
  readonly revocations?: readonly { readonly name: string }[]
}

export interface AlteredCredential {
  readonly user: string
  readonly error: KafkaError | null
}

/**
 * Returns the metadata changes, and one result for each user. As in Kafka, a request can change only one
 * password of a user.
 */
export function alterCredentials(
  credentials: Credentials,
  { deletions, upsertions, revocations = [] }: CredentialAlterations,
  random: Random,
): { changes: AccessChange[]; result: AlteredCredential[] } {
  const decided = new Map<string, AccessChange | KafkaError>()
  const decide = (user: string, change: () => AccessChange) => {
    const earlier = decided.get(user)
    if (earlier instanceof KafkaError) return
    decided.set(user, earlier ? twice() : outcomeOf(change))
  }
  for (const { name: user, mechanism } of deletions) {
    decide(user, () => {
      checkNames(user, mechanism)
      if (!credentials.credentialsOf(user)?.has(mechanism))
        throw new KafkaError('RESOURCE_NOT_FOUND', 'Attempt to delete a user credential that does not exist')
      return { type: 'scramCredential', user, mechanism, value: null }
    })
  }
  const newUsers = new Set<string>()
  for (const upsertion of upsertions)
    decide(upsertion.name, () => planUpsertion(credentials, upsertion, newUsers))
  let revokedNames = credentials.revocations.size
  for (const { name: user } of revocations) {
    decide(user, () => {
      const { names, nameBytes } = REVOKED_MAX
      const before = credentials.revocations.get(user) ?? 0
      if (user === '' || Buffer.byteLength(user) > nameBytes)
        throw new KafkaError('UNACCEPTABLE_CREDENTIAL', `Username must be 1 to ${nameBytes} bytes long`)
      if ((user === 'ANONYMOUS' || user === '*') && !credentials.credentialsOf(user))
        throw new KafkaError(
          'UNACCEPTABLE_CREDENTIAL',
          `${user} is not a single user: specify each user, or deny ${user} with an ACL`,
        )
      if (before === 0 && ++revokedNames > names)
        throw new KafkaError(
          'POLICY_VIOLATION',
          `the limit of ${names} revoked names has been reached: deny this user with ACLs instead`,
        )
      return { type: 'revocations', user, value: before + 1 }
    })
  }
  const result = Array.from(decided, ([user, one]) => ({
    user,
    error: one instanceof KafkaError ? one : null,
  }))
  const changes = [...decided.values()].flatMap(one => (one instanceof KafkaError ? [] : [one]))
  // A new user with the same name must not get the roles of a deleted one.
  for (const { name } of deletions)
    if (credentials.credentialsOf(name)?.size === 1 && !(decided.get(name) instanceof KafkaError))
      changes.push({ type: 'storeUser', name, value: null })
  return { changes: withDecoySecret(credentials, changes, random), result }
}

/** Returns the changes that set all these passwords at once. Throws if one of them is unacceptable. */
export function upsertCredentials(
  credentials: Credentials,
  upsertions: readonly CredentialUpsertion[],
  random: Random,
): AccessChange[] {
  const newUsers = new Set<string>()
  const changes = upsertions.map(upsertion => planUpsertion(credentials, upsertion, newUsers))
  return withDecoySecret(credentials, changes, random)
}

/** Returns the change that sets a password. `newUsers` collects the users that the same batch creates. */
function planUpsertion(
  credentials: Credentials,
  upsertion: CredentialUpsertion,
  newUsers: Set<string>,
): AccessChange {
  const { name: user, mechanism } = upsertion
  checkNames(user, mechanism)
  checkPassword(upsertion)
  if (!credentials.credentialsOf(user)) {
    newUsers.add(user)
    if (credentials.count + newUsers.size > USERS_MAX)
      throw new KafkaError('POLICY_VIOLATION', `the limit of ${USERS_MAX} users has been reached`)
  }
  return { type: 'scramCredential', user, mechanism, value: credentialOf(upsertion) }
}

function withDecoySecret(credentials: Credentials, changes: AccessChange[], random: Random): AccessChange[] {
  const hasFirstPassword = !credentials.hasBeenUsed && changes.some(({ type }) => type === 'scramCredential')
  return hasFirstPassword ? [newDecoySecret(random), ...changes] : changes
}

function outcomeOf(change: () => AccessChange): AccessChange | KafkaError {
  try {
    return change()
  } catch (error) {
    if (error instanceof KafkaError) return error
    throw error
  }
}

function twice(): KafkaError {
  const text = 'A user credential cannot be altered twice in the same request'
  return new KafkaError('DUPLICATE_RESOURCE', text)
}

function checkNames(user: string, mechanism: number): void {
  if (user === '') throw new KafkaError('UNACCEPTABLE_CREDENTIAL', 'Username must not be empty')
  if (!Object.values<number>(ScramMechanism).includes(mechanism))
    throw new KafkaError('UNSUPPORTED_SASL_MECHANISM', 'Unknown SCRAM mechanism')
}

function checkPassword({
  name,
  mechanism,
  iterations,
  salt,
  saltedPassword,
  keys,
}: CredentialUpsertion): void {
  const refuse = (text: string) => {
    throw new KafkaError('UNACCEPTABLE_CREDENTIAL', text)
  }
  if (iterations < SCRAM_ITERATIONS.min) refuse('Too few iterations')
  if (iterations > SCRAM_ITERATIONS.max) refuse('Too many iterations')
  if (name.length > USER_NAME_LENGTH_MAX)
    refuse(`Username must be at most ${USER_NAME_LENGTH_MAX} characters long`)
  if (salt.length === 0 || salt.length > LENGTH_MAX) refuse(`The salt must be 1 to ${LENGTH_MAX} bytes long`)
  if (!keys && saltedPassword.length === 0) refuse('The password must not be empty')
  if (saltedPassword.length > LENGTH_MAX)
    refuse(`The salted password must be at most ${LENGTH_MAX} bytes long`)
  const keyBytes = mechanism === ScramMechanism.SHA_256 ? 32 : 64
  if (keys && keys.length !== 2 * keyBytes) refuse(`Each key must be ${keyBytes} bytes long`)
}

function credentialOf(upsertion: CredentialUpsertion): ScramCredential {
  const { mechanism, salt, iterations, keys } = upsertion
  if (!keys) return credentialFrom(mechanism, upsertion)
  const half = keys.length / 2
  return { salt, iterations, storedKey: keys.subarray(0, half), serverKey: keys.subarray(half) }
}

/** Returns the change that makes the secret of the decoys. The first password of a cluster needs it. */
export function newDecoySecret(random: Random): AccessChange {
  const none = Buffer.alloc(0)
  const value = { salt: none, storedKey: random.bytes(SECRET_BYTES), serverKey: none, iterations: 0 }
  return { type: 'scramCredential', ...DECOY_SECRET, value }
}
