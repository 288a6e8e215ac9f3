/** Creates, lists and deletes users who log in with a password. */
import type { Random } from '../../base/random.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { DescribeUserScramCredentials } from '../../protocol/messages/describe-user-scram-credentials.ts'
import type { EncodableRequestOf } from '../../protocol/schema.ts'
import { ScramMechanism, saltPassword } from '../../security/credentials.ts'
import { errorOf, requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'

/** A user, with the numbers of the mechanisms that the user can log in with. */
export interface User {
  readonly name: string
  readonly mechanisms: readonly number[]
}

export function mechanismName(mechanism: number): string {
  return mechanism === ScramMechanism.SHA_256 ? 'SCRAM-SHA-256' : 'SCRAM-SHA-512'
}

export async function listUsers(client: KafkaClient): Promise<User[]> {
  const answer = await client.ask(DescribeUserScramCredentials, { users: null })
  requireSuccess(answer.errorCode, answer.errorMessage)
  return answer.results.map(({ user, credentialInfos }) => ({
    name: user,
    mechanisms: credentialInfos.map(({ mechanism }) => mechanism),
  }))
}

/** Sets the password of a user, who need not exist yet, for all mechanisms. Returns the error, if any. */
export async function setPassword(
  client: KafkaClient,
  name: string,
  password: string,
  random: Random,
): Promise<KafkaError | undefined> {
  for (const mechanism of Object.values(ScramMechanism)) {
    const salted = await saltPassword(mechanism, password, random)
    const error = await alter(client, { deletions: [], upsertions: [{ name, mechanism, ...salted }] })
    if (error) return error
  }
  return undefined
}

/** Sets what the broker stores of a password. `keys` are the stored key and the server key. */
export function setCredential(
  client: KafkaClient,
  credential: { name: string; mechanism: number; iterations: number; salt: Buffer; keys: Buffer },
): Promise<KafkaError | undefined> {
  return alter(client, { deletions: [], upsertions: [{ ...credential, saltedPassword: Buffer.alloc(0) }] })
}

/** Deletes all passwords of a user, and thereby the user. Returns the error, if any. */
export async function deleteUser(
  client: KafkaClient,
  { name, mechanisms }: User,
): Promise<KafkaError | undefined> {
  for (const mechanism of mechanisms) {
    const error = await alter(client, { deletions: [{ name, mechanism }], upsertions: [] })
    if (error) return error
  }
  return undefined
}

/** Ends everything that was derived from the logins of a user of any kind. Returns the error, if any. */
export function revokeUser(client: KafkaClient, name: string): Promise<KafkaError | undefined> {
  return alter(client, { deletions: [], upsertions: [], revocations: [{ name }] })
}

/** Changes one password, because Kafka refuses requests that change two passwords of a user. */
async function alter(
  client: KafkaClient,
  request: EncodableRequestOf<typeof AlterUserScramCredentials>,
): Promise<KafkaError | undefined> {
  const controller = await client.toController()
  const { results } = await controller.request(AlterUserScramCredentials, request)
  // Apache Kafka ignores our own fields.
  if (!results[0]) return new KafkaError('UNSUPPORTED_VERSION', 'only Loggerhead supports this change')
  return errorOf(results[0].errorCode, results[0].errorMessage)
}
