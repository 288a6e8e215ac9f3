import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { exportJWK, generateKeyPair, SignJWT, UnsecuredJWT } from 'jose'
import { expect, test } from 'vitest'
import type { RawClient } from '../../../test/support/clients/raw-client.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { type ClientLogin, logIn } from '../../client/login.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { CreateDelegationToken } from '../../protocol/messages/create-delegation-token.ts'
import { DescribeDelegationToken } from '../../protocol/messages/describe-delegation-token.ts'
import { ExpireDelegationToken } from '../../protocol/messages/expire-delegation-token.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { SaslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../protocol/messages/sasl-handshake.ts'

const withLogins = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
  'connection.failed.authentication.delay.ms': 0,
}

/** Logs in, and returns the length of the session in milliseconds. */
function logInTo(client: RawClient, login: ClientLogin): Promise<number> {
  return logIn(login, {
    address: { host: '127.0.0.1', port: 0 },
    ask: (api, body) => client.request(api, api.versions[1], body),
    random: new SeededRandom(1),
  })
}

const bearer = (token: string): ClientLogin => ({ mechanism: 'OAUTHBEARER', token: async () => token })

test('a client logs in with a token that the identity provider has signed, until it expires', async () => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const path = join(await temporaryFolder(), 'keys.json')
  writeFileSync(path, JSON.stringify({ keys: [await exportJWK(publicKey)] }))
  const { client, connect } = await startLiveBroker({
    config: {
      ...withLogins,
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'sasl.oauthbearer.jwks.endpoint.url': pathToFileURL(path).href,
      'sasl.oauthbearer.expected.audience': 'kafka',
      'sasl.oauthbearer.expected.issuer': 'us',
      'sasl.oauthbearer.clock.skew.seconds': 0,
    },
  })
  const claims = { sub: 'alice', aud: 'kafka', iss: 'us' }
  const signed = new SignJWT(claims)
    .setProtectedHeader({ alg: 'ES256' })
    .setIssuedAt()
    .setExpirationTime('1h')
  const sessionMs = await logInTo(client, bearer(await signed.sign(privateKey)))
  expect(sessionMs).toBeGreaterThan(0)
  expect(sessionMs).toBeLessThanOrEqual(3_600_000)
  expect((await client.request(Metadata, 9, { topics: [] })).brokers).toHaveLength(1)
  const forged = new UnsecuredJWT(claims).setIssuedAt().setExpirationTime('1h').encode()
  await expect(logInTo(await connect(), bearer(forged))).rejects.toThrow('invalid_token')
})

test('a broker with only the URL of the keys does not start, because it would accept tokens for others', async () => {
  const { publicKey } = await generateKeyPair('ES256')
  const path = join(await temporaryFolder(), 'keys.json')
  writeFileSync(path, JSON.stringify({ keys: [await exportJWK(publicKey)] }))
  const config = {
    ...withLogins,
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    'sasl.oauthbearer.jwks.endpoint.url': pathToFileURL(path).href,
  }
  await expect(startLiveBroker({ config })).rejects.toThrow(/expected\.audience .*expected\.issuer /s)
})

test('a client that ignores the refusal of its token gets an error with its next request', async () => {
  const { client } = await startLiveBroker({
    config: {
      ...withLogins,
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'loggerhead.oauthbearer.unsigned.enable': true,
    },
  })
  await client.request(SaslHandshake, 1, { mechanism: 'OAUTHBEARER' })
  const authBytes = Buffer.from('n,,\x01auth=Bearer a.b.c\x01\x01')
  const answer = await client.request(SaslAuthenticate, 2, { authBytes })
  expect([answer.errorCode, String(answer.authBytes)]).toEqual([0, '{"status":"invalid_token"}'])
  const { topics } = await client.request(Metadata, 9, { topics: [{ name: 't' }] })
  expect(topics.map(({ errorCode }) => errorCode)).toEqual([ErrorCode.ILLEGAL_SASL_STATE])
  await client.closed
})

test.each(['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const)(
  'a client acts as the owner of a delegation token, until the token ends (%s)',
  async mechanism => {
    const { client: alice, connect } = await startLiveBroker({
      config: {
        ...withLogins,
        'sasl.enabled.mechanisms': `PLAIN,${mechanism}`,
        'sasl.jaas.config': 'PlainLoginModule required user_alice="secret";',
        'delegation.token.secret.key': 'a key',
      },
    })
    await logInTo(alice, { mechanism: 'PLAIN', user: 'alice', password: 'secret' })
    const anyToken = { renewers: [], maxLifetimeMs: -1 }
    const { tokenId, hmac } = await alice.request(CreateDelegationToken, 3, anyToken)
    const login = { mechanism, user: tokenId, password: hmac.toString('base64'), isToken: true }

    const program = await connect()
    expect(await logInTo(program, login)).toBeGreaterThan(0)
    const another = await program.request(CreateDelegationToken, 3, anyToken)
    expect(another).toMatchObject({
      errorCode: ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED,
      principalName: 'alice',
    })

    await expect(logInTo(await connect(), { ...login, isToken: false })).rejects.toThrow(
      'invalid credentials',
    )
    await alice.request(ExpireDelegationToken, 2, { hmac, expiryTimePeriodMs: -1 })
    expect((await alice.request(DescribeDelegationToken, 3, { owners: null })).tokens).toEqual([])
    await expect(program.request(Metadata, 9, { topics: [] })).rejects.toThrow()
    await expect(logInTo(await connect(), login)).rejects.toThrow('invalid credentials')
  },
)
