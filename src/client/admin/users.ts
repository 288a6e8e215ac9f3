/** Creates, lists and deletes users who log in with a password. */

import type { Random } from '../../base/random.ts'
import type { KafkaError } from '../../protocol/errors.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { DescribeUserScramCredentials } from '../../protocol/messages/describe-user-scram-credentials.ts'
import { RevokeUsers } from '../../protocol/messages/revoke-users.ts'
import type { DecodedResponseOf, EncodableRequestOf } from '../../protocol/schema.ts'
import { ScramMechanism, saltPassword } from '../../security/credentials.ts'
import { errorOf, requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'

type UserErrors = Map<string, KafkaError>

/** A user, with the numbers of the mechanisms that the user can log in with. */
export interface DescribedUser {
  readonly name: string
  readonly mechanisms: readonly number[]
}

export function mechanismName(mechanism: number): 'SCRAM-SHA-256' | 'SCRAM-SHA-512' {
  return mechanism === ScramMechanism.SHA_256 ? 'SCRAM-SHA-256' : 'SCRAM-SHA-512'
}

export async function listUsers(client: KafkaClient): Promise<DescribedUser[]> {
  const answer = await client.ask(DescribeUserScramCredentials, { users: null })
  requireSuccess(answer.errorCode, answer.errorMessage)
  return answer.results.map(({ user, credentialInfos }) => ({
    name: user,
    mechanisms: credentialInfos.map(({ mechanism }) => mechanism),
  }))
}

/** Sets the password of a user, who need not exist yet. Returns the error, if any. */
export async function setPassword(
  client: KafkaClient,
  name: string,
  password: string,
  random: Random,
  mechanisms: readonly number[] = Object.values(ScramMechanism),
): Promise<KafkaError | undefined> {
  for (const mechanism of mechanisms) {
    const salted = await saltPassword(mechanism, password, random)
    const errors = await alter(client, { deletions: [], upsertions: [{ name, mechanism, ...salted }] })
    if (errors.has(name)) return errors.get(name)
  }
  return undefined
}

/** Sets what the broker stores of a password. `keys` are the stored key and the server key. */
export async function setCredential(
  client: KafkaClient,
  credential: { name: string; mechanism: number; iterations: number; salt: Buffer; keys: Buffer },
): Promise<KafkaError | undefined> {
  const upsertions = [{ ...credential, saltedPassword: Buffer.alloc(0) }]
  return (await alter(client, { deletions: [], upsertions })).get(credential.name)
}

/** Deletes all passwords of a user, and thereby the user. Returns the error, if any. */
export async function deleteUser(client: KafkaClient, user: DescribedUser): Promise<KafkaError | undefined> {
  return (await deleteUsers(client, [user])).get(user.name)
}

/**
 * Deletes users, and returns the errors by name. All lose their last password in the last request, because
 * the client's own user may be among them.
 */
export async function deleteUsers(client: KafkaClient, users: readonly DescribedUser[]): Promise<UserErrors> {
  const errors: UserErrors = new Map()
  for (let index = Object.keys(ScramMechanism).length - 1; index >= 0; index--) {
    const deletions = users
      .filter(({ name, mechanisms }) => index < mechanisms.length && !errors.has(name))
      .map(({ name, mechanisms }) => ({ name, mechanism: mechanisms[index]! }))
    if (deletions.length === 0) continue
    for (const [name, error] of await alter(client, { deletions, upsertions: [] })) errors.set(name, error)
  }
  return errors
}

/**
 * Ends everything that was derived from the logins of users of any kind, and returns the errors by name. It
 * takes one request, because the client's own user may be among them.
 */
export async function revokeUsers(client: KafkaClient, names: readonly string[]): Promise<UserErrors> {
  const controller = await client.toController()
  return errorsOf(await controller.request(RevokeUsers, { users: names }))
}

/** Kafka refuses a request that changes two passwords of one user. */
async function alter(
  client: KafkaClient,
  request: EncodableRequestOf<typeof AlterUserScramCredentials>,
): Promise<UserErrors> {
  const controller = await client.toController()
  return errorsOf(await controller.request(AlterUserScramCredentials, request))
}

function errorsOf({ results }: DecodedResponseOf<typeof RevokeUsers>): UserErrors {
  const errors: UserErrors = new Map()
  for (const { user, errorCode, errorMessage } of results) {
    const error = errorOf(errorCode, errorMessage)
    if (error) errors.set(user, error)
  }
  return errors
}
