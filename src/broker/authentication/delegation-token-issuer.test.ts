import { expect, test } from 'vitest'
import { accessController } from '../../../test/support/fakes/access-controller.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { strictTasks } from '../../../test/support/fakes/strict-tasks.ts'
import { usersOf } from '../../../test/support/fakes/users.ts'
import { silentLogger } from '../../base/logger.ts'
import { RetentionClock } from '../../base/retention-clock.ts'
import { MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { isPasswordOf, ScramMechanism } from '../../security/credentials.ts'
import { loadConfig } from '../../settings/load.ts'
import { DelegationTokenIssuer } from './delegation-token-issuer.ts'

const people = { owner: 'User:alice', requester: 'User:alice', renewers: [] }

/** Creates an issuer whose tokens expire after 1000 ms, and are removed every 600 ms. */
function openIssuer(key: string | null = 'a secret') {
  const clock = new ManualClock(0)
  const metadata = new MetadataImage()
  const cluster = accessController(metadata)
  const overrides = {
    'delegation.token.expiry.time.ms': 1_000,
    'delegation.token.expiry.check.interval.ms': 600,
    ...(key !== null && { 'delegation.token.secret.key': key }),
  }
  const config = loadConfig({ overrides })
  const random = new SeededRandom(1)
  const issuer = new DelegationTokenIssuer({
    config,
    cluster,
    users: usersOf(config, metadata),
    clock,
    tasks: strictTasks(clock),
    time: new RetentionClock(clock),
    random,
    logger: silentLogger,
  })
  return { issuer, cluster, clock }
}

test.each([ScramMechanism.SHA_256, ScramMechanism.SHA_512])(
  'the owner can log in with the secret as the password (mechanism %i)',
  async mechanism => {
    const { issuer } = openIssuer()
    const { tokenId, secret } = await issuer.create(people, -1)
    const account = await issuer.findAccount(tokenId, mechanism)
    expect(account?.logIn()).toMatchObject({ user: 'alice', isByToken: true, expiresAt: 1_000 })
    expect(await isPasswordOf(account!.credential, mechanism, secret.toString('base64'))).toBe(true)
    expect(await isPasswordOf(account!.credential, mechanism, tokenId)).toBe(false)
  },
)

test('each token has a secret of its own, which depends on the key', async () => {
  const { issuer } = openIssuer()
  const secrets = [await issuer.create(people, -1), await issuer.create(people, -1)]
  const other = await openIssuer('another').issuer.create(people, -1)
  expect(other.tokenId).toBe(secrets[0]?.tokenId)
  expect(new Set([...secrets, other].map(({ secret }) => secret.toString('hex'))).size).toBe(3)
})

test('a token can be renewed with its secret, and ended', async () => {
  const { issuer, clock } = openIssuer()
  const { tokenId, secret } = await issuer.create(people, -1)
  const account = await issuer.findAccount(tokenId, ScramMechanism.SHA_256)
  const login = account?.logIn()
  await clock.advance(500)
  expect(await issuer.renew(secret, 'User:alice', -1)).toBe(1_500)
  expect(login?.isRevoked?.()).toBe(false)
  expect(await issuer.expire(secret, 'User:alice', 0)).toBe(500)
  expect(login?.isRevoked?.()).toBe(true)
  expect(account?.logIn()).toBeUndefined()
  expect(await issuer.expire(secret, 'User:alice', -1)).toBe(500)
  await expect(issuer.renew(secret, 'User:alice', -1)).rejects.toThrow('DELEGATION_TOKEN_NOT_FOUND')
})

test('nobody can log in with an expired token, and the controller removes it', async () => {
  const { issuer, cluster, clock } = openIssuer()
  const { tokenId } = await issuer.create(people, -1)
  await clock.advance(1_000)
  expect(await issuer.findAccount(tokenId, ScramMechanism.SHA_256)).toBeUndefined()
  expect(issuer.list()).toHaveLength(1)
  cluster.isController = false
  await clock.advance(600)
  expect(issuer.list()).toHaveLength(1)
  cluster.isController = true
  await clock.advance(600)
  expect(issuer.list()).toHaveLength(0)
  issuer.close()
  expect(clock.timers).toBe(0)
})

test('a clock that is ahead for a while removes no token', async () => {
  const { issuer, clock } = openIssuer()
  await issuer.create(people, -1)
  clock.leap(86_400_000)
  await clock.advance(900)
  expect(issuer.list()).toHaveLength(1)
})

test('a cluster has at most 10,000 tokens', async () => {
  const { issuer, cluster } = openIssuer()
  const times = { issuedAt: 0, expiresAt: 1, endsAt: 1 }
  for (let i = 1; i < 10_000; i++)
    cluster.metadata.tokens.replay(String(i), {
      owner: `User:${i}`,
      requester: `User:${i}`,
      renewers: [],
      ...times,
    })
  await issuer.create(people, -1)
  await expect(issuer.create(people, -1)).rejects.toThrow('a cluster is limited to 10000 delegation tokens')
})

test('without a key there are no tokens', async () => {
  const { issuer, clock } = openIssuer(null)
  const refusal = 'DELEGATION_TOKEN_AUTH_DISABLED'
  await expect(issuer.create(people, -1)).rejects.toThrow(refusal)
  await expect(issuer.renew(Buffer.alloc(64), 'User:alice', -1)).rejects.toThrow(refusal)
  expect(() => issuer.list()).toThrow(refusal)
  expect(await issuer.findAccount('', ScramMechanism.SHA_256)).toBeUndefined()
  expect(clock.timers).toBe(0)
})

test('tokens are limited in bytes: each one, those of an owner or a requester, and all together', async () => {
  const { issuer, cluster, clock } = openIssuer()
  const huge = { ...people, renewers: Array(100).fill('x'.repeat(32_000)) }
  await expect(issuer.create(huge, -1)).rejects.toMatchObject({ error: 'POLICY_VIOLATION' })
  const create = (owner: string, requester = owner) =>
    issuer.create({ owner, requester, renewers: ['x'.repeat(15_700)] }, -1)
  for (let i = 0; i < 64; i++) await create('User:a', 'User:b')
  await expect(create('User:a', 'User:c')).rejects.toThrow('the delegation tokens of User:a')
  await expect(create('User:c', 'User:b')).rejects.toThrow('the delegation tokens of User:b')
  await Promise.allSettled(Array.from({ length: 1_000 }, (_, i) => create(`User:${i}`)))
  await expect(create('User:c')).rejects.toThrow('a cluster is limited to')
  // Expired tokens make room before their periodic removal.
  await clock.advance(1_000)
  await create('User:a')
  expect(cluster.metadata.tokens.count).toBe(1)
})
