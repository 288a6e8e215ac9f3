import { beforeEach, expect, test } from 'vitest'
import { readPrometheusText } from '../../../test/support/checkers/prometheus-text.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { type LiveBroker, startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AlterClientQuotas } from '../../protocol/messages/alter-client-quotas.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { SaslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import { ScramMechanism, saltPassword } from '../../security/credentials.ts'

let live: LiveBroker
beforeEach(async () => {
  live = await startLiveBroker({
    config: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'sasl.jaas.config': `PlainLoginModule required user_alice="secret" user_bob="secret" user_till='milk' /* user_former="secret" */;`,
      'connection.failed.authentication.delay.ms': 0,
    },
  })
})

const topics = { topics: [{ name: 't' }], allowAutoTopicCreation: false }

async function logIn(user: string, password = 'secret') {
  const client = await live.connect()
  await client.request(SaslHandshake, 1, { mechanism: 'PLAIN' })
  const authBytes = Buffer.from(`\0${user}\0${password}`)
  return { client, ...(await client.request(SaslAuthenticate, 2, { authBytes })) }
}

test('a user in a comment of sasl.jaas.config cannot log in', async () => {
  expect((await logIn('former')).errorCode).toBe(ErrorCode.SASL_AUTHENTICATION_FAILED)
})

test('single quotes in sasl.jaas.config are not part of the password', async () => {
  expect((await logIn('till', 'milk')).errorCode).toBe(ErrorCode.NONE)
  expect((await logIn('till', "'milk'")).errorCode).toBe(ErrorCode.SASL_AUTHENTICATION_FAILED)
})

test('a request in the middle of a login gets the error in the form of its API', async () => {
  const { client } = live
  await client.request(SaslHandshake, 1, { mechanism: 'PLAIN' })
  const answer = await client.request(Metadata, 4, topics)
  expect(answer.topics).toMatchObject([{ name: 't', errorCode: ErrorCode.ILLEGAL_SASL_STATE }])
  await client.closed
})

test('a user in the cluster can log in with PLAIN, with the password that was set last', async () => {
  const { client } = await logIn('bob')
  const carl = async (password: string) => (await logIn('carl', password)).errorCode
  for (const [mechanism, password] of [ScramMechanism.SHA_512, ScramMechanism.SHA_256].map(
    (number, index) => [number, `password ${index}`] as const,
  )) {
    const salted = await saltPassword(mechanism, password, new SeededRandom(mechanism))
    const upsertions = [{ name: 'carl', mechanism, ...salted }]
    await client.request(AlterUserScramCredentials, 0, { deletions: [], upsertions })
    expect(await carl(password)).toBe(ErrorCode.NONE)
  }
  expect(await carl('password 0')).toBe(ErrorCode.SASL_AUTHENTICATION_FAILED)
})

test('quotas apply to the user who has logged in', async () => {
  const [alice, bob] = [await logIn('alice'), await logIn('bob')]
  const entity = [{ entityType: 'user', entityName: 'alice' }]
  const ops = [{ key: 'request_percentage', value: 0.0001, remove: false }]
  await bob.client.request(AlterClientQuotas, 1, { entries: [{ entity, ops }], validateOnly: false })
  const throttleOf = async ({ client }: typeof alice) =>
    (await client.request(Metadata, 4, topics)).throttleTimeMs
  expect(await throttleOf(bob)).toBe(0)
  expect(await throttleOf(alice)).toBeGreaterThan(0)
})

test('metrics count logins by their outcome', async () => {
  await logIn('alice')
  const { client } = await logIn('alice', 'wrong')
  await client.closed
  const { samples } = readPrometheusText(await live.broker.metrics()).get('loggerhead_logins_total')!
  expect(Object.fromEntries(samples.map(({ labels, value }) => [labels.outcome, value]))).toEqual({
    succeeded: 1,
    failed: 1,
    expired: 0,
  })
})
