/**
 * Finds out whether a user has a password, which no broker lets anybody read back. Loggerhead compares it for
 * a client that could replace it. Otherwise, as with Apache Kafka, only a login as that user can tell.
 */
import { DescribeUserScramCredentials } from '../../protocol/messages/describe-user-scram-credentials.ts'
import { credentialFrom, fingerprintOf, hashNameOf, SCRAM_ITERATIONS } from '../../security/credentials.ts'
import { hashPassword } from '../../security/hashes.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { type DescribedUser, mechanismName } from './users.ts'

/** Whether the password is the same, by mechanism. Undefined if that cannot be known. */
export type PasswordComparison = ReadonlyMap<number, boolean | undefined>

export async function comparePassword(
  client: KafkaClient,
  { name, mechanisms }: DescribedUser,
  password: string,
): Promise<PasswordComparison> {
  const compared = await compareOnBroker(client, name, password)
  for (const mechanism of mechanisms.filter(one => !compared.has(one))) {
    const login = { mechanism: mechanismName(mechanism), user: name, password }
    compared.set(mechanism, await client.acceptsLogin(login))
  }
  return compared
}

async function compareOnBroker(client: KafkaClient, name: string, password: string) {
  const describe = async (passwordGuesses: readonly { mechanism: number; fingerprint: Buffer }[]) => {
    const { results } = await client.ask(DescribeUserScramCredentials, { users: [{ name, passwordGuesses }] })
    return results[0]?.credentialInfos ?? []
  }
  const guesses = []
  for (const { mechanism, salt, iterations } of await describe([])) {
    if (!salt || iterations < SCRAM_ITERATIONS.min || iterations > SCRAM_ITERATIONS.max) continue
    const saltedPassword = await hashPassword(hashNameOf(mechanism), password, salt, iterations)
    const fingerprint = fingerprintOf(credentialFrom(mechanism, { saltedPassword, salt, iterations }))
    guesses.push({ mechanism, fingerprint })
  }
  const answers = guesses.length > 0 ? await describe(guesses) : []
  return new Map<number, boolean | undefined>(
    answers.filter(({ salt }) => salt).map(({ mechanism, isGuessed }) => [mechanism, isGuessed]),
  )
}
